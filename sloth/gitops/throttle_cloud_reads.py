"""Throttles reconcile runs that read a cloud. Hetzner allows a project 3,600 requests an hour, shared with cluster drivers."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.files.atomic_write import replace_file
from sloth.gitops.reconcile_loop import describe_source, has_failed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import make_printable, pluralize
from sloth.runtime.load_spec_and_state import git_cache_dir, state_of
from sloth.runtime.locate_spec_in_git import GitSource, fetch_git_source

_MIN_INTERVAL = 900.0  # seconds between two rounds for the same commit
_SECONDS_PER_RESOURCE = 15.0  # seconds for each machine and volume: a round reads every one
_RETRY_DELAY = 120.0  # seconds after a first failure, which may have been a lock or a lost answer


@dataclass(frozen=True, kw_only=True)
class _LastRun:
    commit: str
    ended: float  # Unix seconds
    exit: int
    failures: int  # in a row, of this commit


@dataclass(kw_only=True)
class ReconcileThrottle:
    """Reconciles for each new commit, and otherwise only at intervals. With `saves`, the next process continues the schedule."""

    options: Options
    run: Callable[[GitSource], Outcome]
    saves: bool = False
    clock: Callable[[], float] = time.time
    _last: _LastRun | None = None

    def __call__(self) -> Outcome:
        """Fetch the branch, and reconcile if a run is due. Raises SlothError, ManyErrors."""
        source = fetch_git_source(self.options)
        interval = compute_run_interval(state_of(self.options, source.cluster).load())
        if not interval:
            return self.run(source)
        last = self._load_last_run(source)
        if last:
            pause = _RETRY_DELAY if last.failures == 1 else interval
            passed = self.clock() - last.ended
            if 0 <= passed < pause:
                return _build_skipped_outcome(source, last, pause - passed)
        failures = last.failures if last else 0
        try:
            outcome = self.run(source)
        except Interrupted:
            raise
        except (SlothError, ManyErrors, OSError) as error:
            is_busy = isinstance(error, SlothError) and error.code == "state/locked"  # a colleague's run ends by itself
            self._record_run(source, getattr(error, "exit", SlothError.exit), 1 if is_busy else failures + 1)
            raise
        self._record_run(source, outcome.exit, failures + 1 if has_failed(outcome) else 0)
        return outcome

    def _load_last_run(self, source: GitSource) -> _LastRun | None:
        """Return the last run if it was for this commit."""
        if self.saves:
            with suppress(OSError, ValueError, TypeError):
                self._last = _LastRun(**json.loads(self._get_last_run_path(source).read_bytes()))
        return self._last if self._last and self._last.commit == source.commit else None

    def _record_run(self, source: GitSource, code: int, failures: int) -> None:
        self._last = _LastRun(commit=source.commit, ended=self.clock(), exit=code, failures=failures)
        if self.saves:
            with suppress(OSError):  # the round's own result matters more
                replace_file(self._get_last_run_path(source), json.dumps(asdict(self._last)).encode())

    def _get_last_run_path(self, source: GitSource) -> Path:
        return git_cache_dir(self.options, source.cluster) / "last-round.json"


def compute_run_interval(record: Record | None) -> float:
    """Return the seconds between reconcile runs for the same commit; 0 for a cluster without a cloud."""
    if record is None:
        return 0.0
    known = {lease.provider for lease in record.leases} & set(registry.names("providers"))
    clouds = [name for name in known if isinstance(registry.provider(name), Cloud)]
    if not (clouds or record.managed):
        return 0.0
    parts = sum(1 + len(placement.get("volumes", ())) for name in clouds for placement in record.placements(name).values())
    return max(_MIN_INTERVAL, parts * _SECONDS_PER_RESOURCE)


def _build_skipped_outcome(source: GitSource, last: _LastRun, left: float) -> Outcome:
    """Return the outcome of a skipped run. It repeats the last exit code, so that a timer's unit stays failed."""
    ending = f"; the last run ended with exit code {last.exit}" if last.exit else ""
    text = f"{source.cluster}: {source.label}: no new commit{ending}; next run in {pluralize(math.ceil(left / 60), 'minute')}"
    data = {**describe_source(source), "dry_run": False, "spec": [], "objects": [], "waiting": None, "skipped": True}
    return Outcome("Reconcile", data=data, text=make_printable(text), exit=last.exit)
