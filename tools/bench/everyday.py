"""The CPU time and memory of everyday work: commands with an application's credential, `audit show`, and the web server."""

from __future__ import annotations

import json
import os
import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urljoin

import httpx2

from sloth.demo.fake_api_server import DemoKube
from sloth.demo.sample_app_releases import NAME
from sloth.kube.audit import files
from sloth.kube.audit.hash_chain import START, sealed
from sloth.kube.audit.non_api_changes import describe_change, describe_result
from sloth.testing.kube import FakeKube
from tests.mirrored import newest
from tests.web.churn import Churn
from tests.web.overview import await_overview
from tests.web.rows import Table
from tests.web.tab import Tab
from tools.bench.measure import median, once, paired

RUNS = 3
PODS = 5_000
DEPLOYS = (100, 10_000)
WRITES = 25  # API writes in the audit log for each deploy
_FILE_LINES = 128_000  # about 64 MiB
_SITE, _IMAGE = f"deployment/{NAME}", f"registry.example/{NAME}:2"
# sloth's command, and kubectl's equivalent. The first is the yardstick.
COMMANDS = {
    f"kube logs {_SITE}": f"logs {_SITE}",
    "app logs": f"logs --prefix --tail=-1 --selector=app.kubernetes.io/name={NAME}",
    "app exec -- hostname": f"exec {_SITE} -- hostname",
    f"app deploy {_IMAGE} --dry-run": "",
}


@contextmanager
def open_home(kube: FakeKube) -> Iterator[tuple[Path, dict[str, str]]]:
    """Yield the directory and the variables of a user who has only a kubeconfig for the application's namespace."""
    kube.tokens[""] = "bench"  # kubectl sends no token without TLS
    config = {
        "current-context": "bench",
        "clusters": [{"name": "bench", "cluster": {"server": kube.url}}],
        "users": [{"name": "bench", "user": {"token": next(iter(kube.tokens))}}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench", "namespace": NAME}}],
    }
    with tempfile.TemporaryDirectory() as home:
        Path(home, "kubeconfig").touch(0o600)
        Path(home, "kubeconfig").write_text(json.dumps(config))
        yield Path(home), {"PATH": os.environ["PATH"], "HOME": home, "KUBECONFIG": f"{home}/kubeconfig"}


def measure_commands(sloth: str, kubectl: str) -> dict[str, object]:
    """Run all commands in turns, so that a changing load treats them alike."""
    lines = {words: [sloth, *words.split()] for words in COMMANDS}
    lines |= {peer: [kubectl, *peer.split()] for peer in COMMANDS.values() if peer}
    with DemoKube() as kube, open_home(kube) as (home, env):
        rounds = [{words: once(line, cwd=home, env=env) for words, line in lines.items()} for _ in range(RUNS + 1)]
    cpu = {words: median([each[words] for each in rounds[1:]]).cpu for words in lines}
    rows = [{"command": words, "sloth": cpu[words], "kubectl": cpu.get(peer)} for words, peer in COMMANDS.items()]
    return {"commands": rows, "load": os.getloadavg()[0]}


def write_deploys(folder: Path, deploys: int) -> None:
    """Write an intact audit log. `Journal` would take minutes, because it locks the log for each line."""
    folder.mkdir(mode=0o700, parents=True)
    at, mark, lines = {"at": "2026-01-02T03:04:05.000000Z"}, START, list[bytes]()
    command, write = describe_change("run", "commands", "app deploy", "ci"), describe_change("apply", "objects", NAME, "ci")
    for deploy in range(deploys):
        entries = [{"event": "begin", "id": str(deploy), **command}]
        for number in range(WRITES):
            call = f"{deploy}-{number}"
            entries += [{"event": "begin", "id": call, **write}, {"event": "end", "id": call, **describe_result()}]
        for entry in (*entries, {"event": "end", "id": str(deploy), **describe_result()}):
            if len(lines) == _FILE_LINES:
                (folder / files.format_rotated_name(mark.seq - len(lines) + 1, mark.seq)).write_bytes(b"".join(lines))
                lines.clear()
            line, mark = sealed(at | entry, mark)
            lines.append(line)
    (folder / files.CURRENT).write_bytes(b"".join(lines))
    files.write_head(folder, files.Head(START, mark))


def measure_audit(sloth: str) -> dict[str, object]:
    with tempfile.TemporaryDirectory() as home:
        for deploys in DEPLOYS:
            write_deploys(Path(home, str(deploys), "audit"), deploys)
        few, many = ([sloth, "audit", "show", f"--state-dir={home}/{deploys}"] for deploys in DEPLOYS)
        figures = zip(DEPLOYS, paired(few, many, runs=RUNS), strict=True)
    logs = [{"deploys": deploys, "cpu": each.cpu, "peak": each.peak} for deploys, each in figures]
    return {"logs": logs, "load": os.getloadavg()[0]}


def measure_server(sloth: str, kubectl: str) -> dict[str, object]:
    """Open the table of pods and the overview, as a browser does."""
    from tools.bench.ui import QuickKube, make_large_pod, start_ui  # needs Playwright, which the other measurements do not

    with QuickKube() as kube, open_home(kube) as (home, env):
        Churn(kube, PODS, make_large_pod)
        with (
            start_ui(sloth, kube) as (pid, address),
            httpx2.Client(base_url=urljoin(address, "/api"), trust_env=False, timeout=120) as http,
        ):
            http.post("/session", json={"ticket": address.partition("#ticket=")[2]}).raise_for_status()
            idle = _read_peak(pid)
            with Tab(http) as tab:
                assert len(Table(tab, "pods", cluster="bench").until().rows) == PODS
                await_overview(http, "/clusters/bench")
                peak = _read_peak(pid)
        peer = once([kubectl, "get", "pods", "--all-namespaces"], cwd=home, env=env)
    return {"pods": PODS, "idle": idle, "peak": peak, "kubectl": peer.peak, "load": os.getloadavg()[0]}


def _read_peak(pid: int) -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def run(sloth: str) -> dict[str, object]:
    """`sloth` is the program of an installation with the extra `web`."""
    kubectl = str(newest("kubectl"))
    return {
        "everyday-commands": measure_commands(sloth, kubectl),
        "everyday-audit": measure_audit(sloth),
        "everyday-server": measure_server(sloth, kubectl),
    }
