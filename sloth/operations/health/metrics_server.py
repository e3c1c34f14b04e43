"""Implements `sloth metrics`.

A Prometheus scrape never waits for the cluster. The scrape gets the result of the last check, as long as that result is recent.
"""

from __future__ import annotations

import ipaddress
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from prometheus_client import CollectorRegistry, Metric, generate_latest, start_http_server
from prometheus_client.registry import Collector

from sloth.engine import operation_log
from sloth.engine.fan_out import fan_out
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ManyErrors, SlothError, UsageError, flat
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.health.prometheus_gauges import HELP, PROBE, Sample, list_samples
from sloth.model.common_command_options import Options, Outcome
from sloth.model.timeout_factor import stretched
from sloth.operations.health.probe_for_polling_servers import read_health_view
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec, state_of

GRACE = 120.0  # seconds by which a check may be late; one with a silent node takes about a minute


@dataclass(frozen=True)
class Check:
    """The samples of one check. `began` is Unix time, which, unlike the monotonic clock, advances while a laptop sleeps."""

    began: float
    samples: list[Sample]


class ClusterMetrics(Collector):
    """The Prometheus collector of a cluster. The checking thread replaces `check` and `runs`; scrapes only read them."""

    def __init__(self, cluster: str, max_age: float, now: Callable[[], float] = time.time) -> None:
        self._cluster, self._max_age, self._now = cluster, max_age, now
        self.check: Check | None = None
        self.runs: list[Sample] = []

    def update(self, options: Options) -> None:
        """Check the cluster. Raises SlothError, ManyErrors."""
        self.runs = list(list_run_samples(cluster_dir(data_root(options), self._cluster) / "journal.jsonl"))
        began, check = self._now(), None
        try:
            view, _ = read_health_view(options, more=PROBE)
            samples = list_samples(view)
            times = {"sloth_check_timestamp_seconds": began, "sloth_check_duration_seconds": self._now() - began}
            check = Check(began, [*(Sample(name, {}, value) for name, value in times.items()), *samples])
        finally:
            self.check = check

    def list_samples(self) -> list[Sample]:
        check = self.check
        recent = check.samples if check and self._now() - check.began <= self._max_age else []
        samples = [Sample("sloth_up", {}, bool(recent)), *recent, *self.runs]
        return [Sample(name, {"cluster": self._cluster, **labels}, float(value)) for name, labels, value in samples]

    def collect(self) -> list[Metric]:
        families = {name: Metric(name, text, "gauge") for name, text in HELP.items()}
        for name, labels, value in self.list_samples():
            families[name].add_sample(name, dict(labels), value)
        return [family for family in families.values() if family.samples]


def list_run_samples(path: Path) -> Iterator[Sample]:
    """Yield samples for the last run of each subcommand in the operation log, which has the runs that may change something."""
    runs: dict[str, dict[str, Any]] = {}
    with suppress(OSError):
        for entry in operation_log.read_operation_log(path):
            if entry.get("kind") in ("run", "end") and isinstance(entry.get("at"), float | int):
                # A command may run several lists of phases under one name.
                run = runs.setdefault(str(entry.get("run")), {"verb": str(entry.get("verb", "")), "began": entry["at"]})
                run.update(ended=entry["at"], outcome=entry.get("outcome"))
    for verb, run in {run["verb"]: run for run in runs.values() if run["verb"]}.items():
        yield Sample("sloth_run_timestamp_seconds", {"verb": verb}, run["began"])
        yield Sample("sloth_run_success", {"verb": verb}, run["outcome"] == "ok")
        if run["outcome"]:
            yield Sample("sloth_run_duration_seconds", {"verb": verb}, round(run["ended"] - run["began"], 3))


def show_metrics(options: Options) -> Outcome:
    """Check the cluster once, and return the metrics. Raises SlothError."""
    metrics = ClusterMetrics(load_selected_spec(options).spec.name, max_age=float("inf"))
    metrics.update(options)
    data = {"samples": [sample._asdict() for sample in metrics.list_samples()]}
    return Outcome("Metrics", data=data, text=generate_latest(metrics).decode())


def serve_metrics(options: Options, bind: str, port: int, every: float) -> Outcome:
    """Serve until Ctrl-C or SIGTERM. Raises SlothError."""
    name, stop = load_selected_spec(options).spec.name, Stop("metrics")
    state_of(options, name).load()  # a missing passphrase is no state of the cluster
    metrics = ClusterMetrics(name, max_age=every + stretched(GRACE))
    with serve_http(metrics, bind, port) as url, stop.handle_signals(lambda: None):
        options.user.notify(f"{name}: metrics at {url}")
        if not ipaddress.ip_address(bind).is_loopback:
            options.user.warn("whoever reaches this address can read the names of nodes and their state")
        # In another thread, because in this one each check would take the signals for itself.
        fan_out({name: partial(_check_in_loop, metrics, options, every, stop)}, title="check the cluster", stop=stop)
    return Outcome("MetricsStopped", data={"cluster": name}, text=f"{name}: no metrics are served any more")


def _check_in_loop(metrics: ClusterMetrics, options: Options, every: float, stop: Stop) -> None:
    """Check the cluster until stopped. A failure is reported when its reason changes.

    Raises UsageError if there is no cluster to check.
    """
    last_problem = ""
    while not stop.requested:
        began, problem = time.monotonic(), ""
        try:
            metrics.update(options)
        except UsageError:
            raise
        except (SlothError, ManyErrors) as error:
            problem = "; ".join(f"{each.summary} ({each.code})" for each in flat([error]))
        if problem != last_problem:
            options.user.notify(f"the check failed: {problem}" if problem else "the check works again")
        last_problem = problem
        stop.wait(max(every - (time.monotonic() - began), 1.0))


@contextmanager
def serve_http(metrics: ClusterMetrics, bind: str, port: int) -> Iterator[str]:
    """Serve in other threads, and yield the URL. Raises UsageError."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(metrics)
    try:
        ipaddress.ip_address(bind)
        server, thread = start_http_server(port, bind, registry)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else "that is no IP address"
        hint = "choose another --port, or an address of this machine for --bind"
        raise UsageError("metrics/listen", f"cannot listen on {bind} port {port}: {reason}", hint=hint) from None
    try:
        yield f"http://{f'[{bind}]' if ':' in bind else bind}:{server.server_port}/metrics"
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
