"""Runs a command's Go builds in sequence, with one progress bar. Skips work that an interrupted run has finished."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass

from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.build_from_source.find_go_toolchain import Toolchain
from sloth.artifacts.build_from_source.run_one_go_build import (
    Build,
    WorkEstimate,
    estimate_work,
    estimate_work_offline,
    run_build,
)
from sloth.artifacts.build_progress import BuildProgress, count_cpu_cores
from sloth.contracts.provider import Emit
from sloth.model.progress_event_types import Activity, Event
from sloth.model.text_formatting import format_estimate

_PACE = "pace"  # the store's note of how quick this machine was
_DEFAULT_COST = 60.0  # CPU seconds of a module that nobody has measured
_MIN_SAMPLE_SECONDS = 60.0  # CPU seconds of work that say something of a machine
_MAJOR = re.compile(r"v\d+\Z")


@dataclass(frozen=True, kw_only=True)
class Batch:
    """Shared state of all builds."""

    store: Store
    toolchain: Toolchain
    emit: Emit
    costs: Mapping[str, float]  # CPU seconds by module folder, for those whose modules are not here yet
    meanwhile: Sequence[Callable[[], object]]  # jobs beside the compiler

    def run(self, builds: Sequence[Build], why: str) -> Iterator[tuple[str, Stored]]:
        """Yield each package with its program as soon as it is built. `why` is shown with the estimate. Raises MachinesError."""
        folders: set[str] = set()
        beside: list[Future[object]] = []
        works = [estimate_work_offline(build, self.toolchain, folders) for build in builds]
        total, pace = sum(map(self._estimate_cost, builds, works)), float(self.store.note(_PACE) or 1)
        bar = BuildProgress(self.emit, total, pace, lambda: _raise_background_errors(beside))
        estimate = format_estimate(bar.left())
        text = Activity(
            f"{why}building from source with {self.toolchain.version} takes {estimate} on {count_cpu_cores()} cores, once"
        )
        self.emit(Event(kind="note", title=text))
        with ThreadPoolExecutor() as pool:
            beside += [pool.submit(job) for job in self.meanwhile]
            for build, known in zip(builds, works, strict=True):
                bar.report(build.title)
                work = known or estimate_work(build, self.toolchain, folders)
                bar.correct(self._estimate_cost(build, work) - self._estimate_cost(build, known))
                yield from self._build(build, work, bar)
            bar.report("waiting for Debian packages")
        _raise_background_errors(beside)
        if bar.done >= _MIN_SAMPLE_SECONDS:
            self.store.note(_PACE, f"{bar.pace():.3f}")
        bar.finish()

    def _build(self, build: Build, work: WorkEstimate, bar: BuildProgress) -> Iterator[tuple[str, Stored]]:
        with self.store.scratch() as folder:
            run_build(build, self.toolchain, folder, bar, work)
            for package in build.packages:
                yield package, self.store.adopt(folder / _get_program_name(package))

    def _estimate_cost(self, build: Build, work: WorkEstimate | None) -> float:
        return work.total if work else self.costs.get(build.cost_name, _DEFAULT_COST)


def _raise_background_errors(beside: Sequence[Future[object]]) -> None:
    """Raise failures of background jobs immediately instead of after the build."""
    for future in beside:
        if future.done():
            future.result()


def _get_program_name(package: str) -> str:
    """Name that `go build -o FOLDER/` gives to a package's program."""
    names = [name for name in package.split("/") if not _MAJOR.match(name)]
    return names[-1]
