"""Decides which jobs of the maintenance window a run performs, and handles their failures."""

from __future__ import annotations

import time
from collections.abc import Sequence

from sloth.errors import SlothError
from sloth.health.rule_input_types import View
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.model.maintenance_state import MaintenanceState, find_unfinished_job
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.operations.maintenance.run import MaintenanceRun, has_unfinished_user_operation
from sloth.operations.maintenance.select_problems_to_notify import error_to_problem
from sloth.phases.nodes.reboot import OWN_REBOOT_DELAY

# In their order. A patch that the window's end interrupts stays unfinished, so it comes before the hosts.
_JOBS = {
    "backup": "back up",
    "prune": "prune backups",
    "patches": "install patches of Kubernetes",
    "os": "update the hosts",
    "defragment": "defragment etcd",
}
_BOOT_SECONDS = 600
_DAY = 86400


def is_job_interrupted(state: MaintenanceState, record: Record) -> bool:
    """Return whether a node may be in the middle of its update, which is completed even after the window has ended."""
    return state.jobs[:1] == [find_unfinished_job(record)] and not state.halt


def run_window_jobs(this: MaintenanceRun, view: View, down: Sequence[str]) -> None:
    """Run the jobs that are due. Jobs wait while a node is `down` or a user's operation is unfinished. Raises Busy."""
    state, record, maintenance = this.state, view.record, view.spec.maintenance
    if maintenance is None:
        state.jobs, state.halt = [], ""
        return
    start = maintenance.find_open_window(view.now)
    # A window that opens before the last one has ended continues it.
    if start and start >= state.window + maintenance.duration and not is_job_interrupted(state, record):
        _close_window(state)
        state.window, state.jobs, state.rebooted, state.halted_node = start, _list_jobs(maintenance), {}, ""
    end = state.window + maintenance.duration if start else 0
    if (state.halt or (find_unfinished_job(record) == "os" and not is_job_interrupted(state, record))) and not this.dry_run:
        _recheck_halted_updates(this)
    resumes = is_job_interrupted(state, this.read_record())
    if resumes:
        waits = any(view.now - at < (_BOOT_SECONDS if x in down else 2 * OWN_REBOOT_DELAY) for x, at in state.rebooted.items())
    else:
        waits = bool(down or record.goal or has_unfinished_user_operation(view))
    if _list_due_jobs(state) and not waits and (resumes or view.now < end):
        if this.dry_run:
            this.actions += [_JOBS[job] for job in _list_due_jobs(state)]
            return
        _run_jobs(this, end)
        resumes = is_job_interrupted(state, this.read_record())
    if not resumes and (not state.jobs or time.time() >= end):
        _close_window(state)


def _list_due_jobs(state: MaintenanceState) -> list[str]:
    """Return the remaining jobs. While a health check fails, omit the jobs that restart nodes."""
    return [job for job in state.jobs if not state.halt or job in ("backup", "prune")]


def _recheck_halted_updates(this: MaintenanceRun) -> None:
    """Repeat the health check after a failed batch.

    Notify when the check starts to fail, daily while it fails, and when it passes.
    """
    from sloth.operations.maintenance.run_window_jobs import Jobs  # slow to import for an idle round

    state, now, awaited = this.state, int(time.time()), ""
    if find_unfinished_job(this.read_record()):  # else a person has finished the job, taken it over, or given it up
        with this.attempt() as failures:
            awaited = Jobs(this, 0).check()
        awaited = failures[0].summary if failures else awaited
    was_halted = bool(state.halt)
    state.halt = f"Updates are halted until this is over: {awaited}. Next: sloth health" if awaited else ""
    if state.halt and (not was_halted or now - state.halt_told >= _DAY):
        state.halt_told = now
        state.outbox.append(state.halt)
    elif was_halted and not state.halt:
        state.outbox.append("Well again: updates are no longer halted.")


def _list_jobs(maintenance: MaintenanceSpec) -> list[str]:
    chosen = {"backup", "defragment", *maintenance.updates, *(["prune"] if maintenance.prune else [])}
    return [job for job in _JOBS if job in chosen]


def _run_jobs(this: MaintenanceRun, end: float) -> None:
    from sloth.operations.maintenance.run_window_jobs import Jobs  # slow to import for an idle round

    state, jobs = this.state, Jobs(this, end)
    while _list_due_jobs(state):
        job = state.jobs[0]
        this.actions.append(_JOBS[job])
        this.save()
        with this.attempt() as failures:
            jobs.run(job)
        record = this.read_record()
        if find_unfinished_job(record) == job:  # without a failure, this node is about to reboot
            if failures:
                _handle_failed_batch(this, failures[0], record.update.begun[0] if record.update else jobs.node or job)
            return
        if failures and job == "backup":
            state.results.append(error_to_problem(failures[0], "Could not back up, so nothing was updated").line)
            state.jobs = [each for each in state.jobs if each in (job, "prune")]  # the location may be full
        elif failures:
            state.results.append(error_to_problem(failures[0], f"Could not {_JOBS[job]}").line)
        state.jobs = state.jobs[1:]
        if time.time() >= end:
            return


def _handle_failed_batch(this: MaintenanceRun, error: SlothError, node: str) -> None:
    """Handle a failed batch, so that the next run continues if the health check passes.

    After a node's second failure, the job waits for the next window.
    """
    state = this.state
    if error.code == "upgrade/paused":
        state.results.append(error_to_problem(error, "The window has ended, and the next one continues").line)
        state.jobs = []
        return
    if state.halted_node == node:
        error.hint = error.hint.replace("nodes update --resume", "nodes update")
        state.results.append(error_to_problem(error, f"Could not {_JOBS[state.jobs[0]]}; the next window tries again").line)
        state.jobs = []
    state.halted_node = node
    _recheck_halted_updates(this)


def _close_window(state: MaintenanceState) -> None:
    """Add a summary of the window's finished and unfinished jobs to the outbox."""
    if state.updated:
        state.outbox.append(f"Updated the hosts of {format_short_list(state.updated)}.")
    state.outbox += state.results
    if left := [_JOBS[job] for job in state.jobs if job != "defragment"]:
        state.outbox.append(f"The window ended before sloth could {', '.join(left)}. Next: sloth status")
    state.jobs, state.results, state.updated = [], [], []
