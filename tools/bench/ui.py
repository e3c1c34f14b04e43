"""`sloth ui` in Chromium: the time to its first page, and a table of many pods that change 150 times a second.

The API server is a fake one that answers at once: a real one would take minutes to fill, and most of the cores.
"""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urljoin, urlsplit

import msgspec
from playwright.sync_api import Browser

from sloth.testing.fake_kube_request_handlers import Reply
from sloth.testing.kube import TOKEN, FakeKube
from tests.web.chromium import launch, open_page
from tests.web.churn import PODS, Churn, make_pod

SIZES = {5_000: 3, 50_000: 1}  # pods, and rounds
CHANGES, SECONDS = 150, 8  # a second, and for how long they are measured
_VARIABLES = [{"name": f"SETTING_{number}", "value": f"a value of an ordinary length, {number}"} for number in range(60)]
_OWNED = {"f:env": {f'k:{{"name":"{each["name"]}"}}': {".": {}, "f:name": {}, "f:value": {}} for each in _VARIABLES}}
# Counts what the socket brings, and notes when the first rows, and then all of them, are on the screen.
_PROBE = """
window.probe = { bytes: 0 }
window.WebSocket = class extends WebSocket {
  constructor(...values) {
    super(...values)
    this.addEventListener("message", ({ data }) => { probe.bytes += data.length })
  }
}
const note = (name) => requestAnimationFrame(() => setTimeout(() => { probe[name] ??= performance.now() / 1000 }))
const observer = new MutationObserver(() => {
  if (document.querySelector("[role=gridcell]")) note("first")
  if (document.querySelector(".table-summary [role=status]")?.textContent !== "Live") return
  note("usable")
  observer.disconnect()
})
observer.observe(document, { subtree: true, childList: true, characterData: true })
"""


def make_large_pod(number: int, restarts: int = 0) -> dict[str, Any]:
    """About 9 kB, as pods of real clusters have."""
    pod: dict[str, Any] = make_pod(number, restarts)
    pod["spec"]["containers"][0]["env"] = _VARIABLES
    pod["metadata"]["managedFields"] = [{"manager": "kube-controller-manager", "fieldsV1": _OWNED}]
    return pod


class QuickKube(FakeKube):
    """Serves pages of pods from a snapshot. FakeKube sorts all objects again for each page."""

    def answer(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Reply:
        query = dict(parse_qsl(urlsplit(target).query))
        if urlsplit(target).path != PODS.path() or "watch" in query:
            return super().answer(method, target, headers, body)
        if "continue" not in query:
            with self.state.lock:
                self._snapshot = self.state.version, self.state.listed(PODS, "")
        (version, pods), start = self._snapshot, int(query.get("continue", 0))
        end = start + int(query["limit"])
        meta = {"resourceVersion": str(version), "continue": str(end) if end < len(pods) else ""}
        page = {"apiVersion": "v1", "kind": "PodList", "metadata": meta, "items": pods[start:end]}
        return Reply(200, msgspec.json.encode(page), {"Content-Type": "application/json"})


@contextmanager
def _keep_changing(churn: Churn) -> Iterator[None]:
    stop, start = threading.Event(), time.monotonic()

    def change() -> None:
        done = 0
        while not stop.wait(0.05):
            due = int((time.monotonic() - start) * CHANGES)
            churn.change(due - done)
            done = due

    thread = threading.Thread(target=change)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextmanager
def start_ui(sloth: str, kube: FakeKube, *options: str) -> Iterator[tuple[int, str]]:
    """Yield the process id and the address, of a server that knows only this cluster."""
    config = {
        "current-context": "bench",
        "clusters": [{"name": "bench", "cluster": {"server": kube.url}}],
        "users": [{"name": "bench", "user": {"token": TOKEN}}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
    }
    with tempfile.TemporaryDirectory() as home:
        Path(home, "kubeconfig").write_text(json.dumps(config))
        env = {"PATH": os.environ["PATH"], "HOME": home, "KUBECONFIG": f"{home}/kubeconfig"}
        command = [sloth, "ui", "--no-browser", "--port", "0", *options]
        with subprocess.Popen(command, cwd=home, env=env, stdout=subprocess.PIPE, text=True) as process:
            try:
                found = (re.search(r"http\S+#ticket=\S+", line) for line in process.stdout or ())
                yield process.pid, next(each[0] for each in found if each)
            finally:
                process.terminate()


def read_cpu(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _measure_start(sloth: str, browser: Browser, kube: FakeKube, *options: str) -> dict[str, float]:
    with open_page(browser) as page:
        start = time.monotonic()
        with start_ui(sloth, kube, *options) as (pid, address):
            page.goto(address, wait_until="commit")
            page.wait_for_selector("h1")
            return {"wall": time.monotonic() - start, "cpu": read_cpu(pid)}


def _measure_table(sloth: str, browser: Browser, kube: FakeKube) -> dict[str, float]:
    """From a browser that is logged in, and a server that has not listed pods yet."""
    with start_ui(sloth, kube) as (pid, address), open_page(browser) as page:
        page.goto(address)
        page.wait_for_selector("h1")
        page.add_init_script(_PROBE)
        cpu = read_cpu(pid)
        page.goto(urljoin(address, "/clusters/bench/objects/pods"), wait_until="commit")
        deadline = time.monotonic() + 120
        while not (times := page.evaluate("window.probe ?? {}")).get("usable"):
            assert time.monotonic() < deadline, page.inner_text("main")[:300]
            page.wait_for_timeout(250)
        list_cpu = read_cpu(pid) - cpu
        page.wait_for_timeout(3000)  # for the changes that happened during the list
        before, cpu = page.evaluate("[probe.bytes, performance.now()]"), read_cpu(pid)
        page.wait_for_timeout(SECONDS * 1000)
        after, cpu = page.evaluate("[probe.bytes, performance.now()]"), read_cpu(pid) - cpu
        session = page.context.new_cdp_session(page)
        session.send("HeapProfiler.collectGarbage")
        return {
            "first": times["first"],
            "usable": times["usable"],
            "kb_per_second": (after[0] - before[0]) / (after[1] - before[1]),
            "heap_mb": session.send("Runtime.getHeapUsage")["usedSize"] / 1e6,
            "list_cpu": list_cpu,
            "cpu_share": cpu / SECONDS,
            "peak_mb": int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024,
        }


def _take_medians(rounds: list[dict[str, float]]) -> dict[str, float]:
    return {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}


def run(sloth: str) -> dict[str, object]:
    """`sloth` is the program of an installation with the extra `web`."""
    results: dict[str, object] = {}
    with launch() as browser:
        with FakeKube() as kube:
            for name, options in {"ui-start": (), "ui-start-demo": ("--demo",)}.items():
                results[name] = _take_medians([_measure_start(sloth, browser, kube, *options) for _ in range(3)])
        for pods, rounds in SIZES.items():
            with QuickKube() as kube, _keep_changing(Churn(kube, pods, make_large_pod)):
                results[f"ui-pods-{pods}"] = _take_medians([_measure_table(sloth, browser, kube) for _ in range(rounds)])
    return results
