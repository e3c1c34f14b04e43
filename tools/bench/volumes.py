"""Backup and restore of a worker's volume under realistic conditions, beside the bare pipe with curl.

`python -m tools.bench.volumes MB…` prints the figures of other sizes, and saves nothing.
"""

from __future__ import annotations

import json
import os
import shlex
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from tests.e2e.cluster import docker
from tests.realistic_lab.files import CLAIM, Files
from tests.realistic_lab.lab import MB, VOLUME_BYTES, Lab, realistic_lab

SIZES = (1, 250, VOLUME_BYTES // MB)  # the first shows what a command costs without data
HOSTS = ("control", "worker")
_PACK = "tar -c . | zstd -q -1 | age -e -i /root/floor.key"
_CHATTER_MB = 20  # that the control-plane node receives from the worker, the bucket and the operator in any case
_CURL = "curl -fsS"
_MEASURE = "import sys; from measure import once; figure = once(sys.argv[1:]); print(figure.wall, figure.peak)"


def run(sizes: Sequence[int] = SIZES) -> dict[str, object]:
    """Create the cluster, measure each size in MB, and delete it."""
    with realistic_lab(HOSTS) as lab:
        lab.write_spec(HOSTS, {})
        lab.laptop.type("sloth up --yes")
        Files(lab).deploy()
        lab.inside("worker", "age-keygen -o /root/floor.key")
        # The floor has an open bucket of its own, because curl 7.88 signs an upload from a pipe wrongly.
        lab.bucket.request("-floor", "--fail", "-X", "PUT", "-H", "x-amz-acl: public-read-write")
        lab.laptop.write("measure.py", Path(__file__).with_name("measure.py").read_text())
        return {"volumes": {"sizes": {str(size): _measure_size(lab, size) for size in sizes}, "load": os.getloadavg()[1]}}


def _measure_size(lab: Lab, size: int) -> dict[str, dict[str, float]]:
    files = Files(lab)
    written = files.fill(size * MB)
    url = f"{lab.bucket.url}-floor/copy"
    # S3 takes no upload of unknown length, so the floor learns it beforehand, for free.
    length = files.run(f"{_PACK} | wc -c")
    headers = f"-H Transfer-Encoding: -H 'Content-Length: {length}' -H 'x-amz-acl: public-read'"
    upload = f"cd {files.find_folder()}; {_PACK} | {_CURL} -T - {headers} {url}"
    received = _count_received_bytes(lab, "control")
    backup = {"floor": _time_script(lab, upload), **_measure_command(lab, "sloth backup create")}
    if _count_received_bytes(lab, "control") - received > (_CHATTER_MB + size / 10) * MB:
        raise RuntimeError("the worker did not upload directly")
    files.run("truncate -s 1 part-*")
    download = f"mkdir /var/floor; {_CURL} {url} | age -d -i /root/floor.key | zstd -q -d | tar -xC /var/floor"
    restore = {"floor": _time_script(lab, download), **_measure_command(lab, f"sloth volumes restore {CLAIM} --yes")}
    lab.inside("worker", "rm -r /var/floor")
    if files.describe() != written:
        raise RuntimeError("the restored files differ")
    files.wait_for_pod()
    return {"backup": backup, "restore": restore}


def _count_received_bytes(lab: Lab, host: str) -> int:
    return int(lab.inside(host, "cat /sys/class/net/eth0/statistics/rx_bytes"))


def _time_script(lab: Lab, script: str) -> float:
    os.sync()  # so that no run pays for the writes of the one before
    started = time.monotonic()
    lab.inside("worker", script)
    return time.monotonic() - started


def _measure_command(lab: Lab, command: str) -> dict[str, float]:
    os.sync()
    before = lab.laptop.line.count_bytes()
    done = threading.Event()
    with ThreadPoolExecutor() as pool:
        peaks = [pool.submit(_watch_memory, lab.containers[host], done) for host in HOSTS]
        try:
            wall, peak = lab.laptop.type(f"{shlex.join([sys.executable, '-c', _MEASURE])} {command}").split()
        finally:
            done.set()
    return {
        "wall": float(wall),
        "line_mb": (lab.laptop.line.count_bytes() - before) / MB,
        "peak_mb": float(peak),
        "node_peak_mb": max(each.result() for each in peaks),
    }


def _watch_memory(container: str, done: threading.Event) -> float:
    """Return the most MB that a host's new processes had allocated together, looking five times a second."""
    processes = Path(f"/proc/{docker('inspect', '--format={{.State.Pid}}', container)}/root/proc")
    earlier = set(processes.glob("[0-9]*"))
    peak = 0
    while not done.wait(0.2):
        peak = max(peak, sum(map(_read_allocated_pages, set(processes.glob("[0-9]*")) - earlier)))
    return peak * os.sysconf("SC_PAGE_SIZE") / 2**20


def _read_allocated_pages(process: Path) -> int:
    with suppress(OSError):  # it has just ended
        _, resident, of_files, *_ = map(int, (process / "statm").read_text().split())
        return resident - of_files
    return 0


if __name__ == "__main__":
    print(json.dumps(run([int(size) for size in sys.argv[1:]] or SIZES), indent=2))
