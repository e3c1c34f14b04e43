"""Implements `sloth maintain`."""

from __future__ import annotations

import time
from dataclasses import asdict, replace

from sloth.errors import ManyErrors, UsageError
from sloth.health.app_observation_types import collect_tallies
from sloth.health.maintenance import describe_maintenance_runs, read_maintenance_state
from sloth.health.rule_input_types import View
from sloth.model.common_command_options import Options, Outcome
from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE, get_local_node_name
from sloth.model.maintenance_state import parse_newest_state
from sloth.model.text_formatting import make_printable, pluralize
from sloth.operations.maintenance.repairs import run_repairs
from sloth.operations.maintenance.run import VERB, Busy, MaintenanceRun
from sloth.operations.maintenance.schedule_window_jobs import is_job_interrupted, run_window_jobs
from sloth.operations.maintenance.select_problems_to_notify import (
    SETTLING_SECONDS,
    Problem,
    error_to_problem,
    group_findings,
    queue_new_problems,
    queue_resolved_problems,
)
from sloth.operations.maintenance.send_webhook_notifications import compose_message, send_heartbeat, send_message
from sloth.runtime.applied_spec import find_applied_spec
from sloth.runtime.gather_health_facts import probe_cluster_health, read_local_maintenance_state
from sloth.runtime.load_spec_and_state import load_selected_spec, state_of
from sloth.runtime.run_context import RunContext

_MARK_RUN_STARTED = f"touch -c {MAINTENANCE_STATE_FILE}"  # the timers of the other nodes skip their turn while it is fresh
_CANNOT_CHECK_KEY = "blind//"  # the key of a problem that no node hears of
_ISOLATED_DELAY_SECONDS = 900
_LONGEST_SKIP = 6 * 3600  # seconds; a command that waits at a question may hold the lock for ever
_OUTBOX_LINES = 30


def send_test_notification(options: Options, *, dry_run: bool = False) -> Outcome:
    """Send a message and a heartbeat to the addresses of the spec's file. Raises SlothError."""
    spec = load_selected_spec(options).spec
    sent = [name for name, url in (("a test message", spec.notify.url), ("a heartbeat", spec.notify.heartbeat)) if url]
    if not sent:
        hint = "add `notify: {url: {env: NOTIFY_URL}}` to the spec"
        raise UsageError("maintain/not-sent", "spec.notify is not set, so there is nobody to tell", hint=hint)
    if not dry_run:
        send_message(spec, compose_message(spec.name, ["This is a test of sloth's messages. There is nothing to do."]))
        send_heartbeat(spec)
    data = {"cluster": spec.name, "message": bool(spec.notify.url), "heartbeat": bool(spec.notify.heartbeat), "dry_run": dry_run}
    return Outcome("MaintenanceTest", data=data, text=f"{spec.name}: {'would send' if dry_run else 'sent'} {' and '.join(sent)}")


def run_maintenance(options: Options, *, dry_run: bool = False) -> Outcome:
    """Perform one maintenance run. Problems of the cluster do not count as a failure of the run. Raises SlothError."""
    this = MaintenanceRun(options=replace(options, log_name=VERB), loaded=find_applied_spec(options), dry_run=dry_run)
    spec = this.loaded.spec
    if not this.read_record().founded:
        raise UsageError("usage/unknown-cluster", f"cluster {spec.name} does not exist yet", hint="sloth up")
    view, problems, messages, is_skipped = None, [], [], False
    try:
        with this.attempt(), this.open_read_only() as context:
            view = _probe_and_load_state(this, context)
            is_skipped = context.guard.is_locked_elsewhere or state_of(options, spec.name).is_in_use
        if is_skipped:  # outside the run, which would log it as a defect
            raise Busy
        problems = _repair_and_queue_alerts(this, view) if view and this.has_majority else _report_cannot_check(this, view)
        messages += _send_outbox(this)
        if view and this.has_majority and not view.managed and not this.actions:  # a repair has outdated the view
            run_window_jobs(this, view, group_findings(view).down)
            messages += _send_outbox(this) if not this.errors or this.actions or this.state.halt else []
        this.save()
    except Busy:
        is_skipped = True  # and nothing is saved, since the other one may be a round
    if view and this.has_majority and not dry_run and _can_report_problems(this, view, is_skipped=is_skipped):
        with this.attempt():
            send_heartbeat(spec)
    return _describe_maintenance_run(this, view, problems, messages, is_skipped=is_skipped)


def _probe_and_load_state(this: MaintenanceRun, context: RunContext) -> View:
    view, this.cluster = probe_cluster_health(context, first="" if this.dry_run else _MARK_RUN_STARTED, quick=True)
    this.state = read_maintenance_state(view)
    if told := parse_newest_state([view.local_round]).told.get(_CANNOT_CHECK_KEY):
        this.state.told[_CANNOT_CHECK_KEY] = told
    this.state.tallies = {name: tally for name, tally in this.state.tallies.items() if name in view.addons}
    this.state.tallies |= {name: asdict(tally) for name, tally in collect_tallies(view.applications).items()}
    this.servers = [lease.name for lease in view.servers if view.answered(lease.name)]
    this.has_majority = bool(view.managed) or 2 * len(this.servers) > len(view.servers)
    return view


def _can_report_problems(this: MaintenanceRun, view: View, *, is_skipped: bool) -> bool:
    """Return whether a problem would be reported to a person. If not, the missing heartbeat must alert that person."""
    if is_skipped:
        return not this.state.at or view.now - this.state.at < _LONGEST_SKIP
    return _is_api_available(view) and not this.state.outbox


def _is_api_available(view: View) -> bool:
    return view.managed.api_error is None if view.managed else any(state == "ok" for _, state in view.spoken("kube.api"))


def _repair_and_queue_alerts(this: MaintenanceRun, view: View) -> list[Problem]:
    """Run the allowed repairs, queue messages about new and resolved problems, and return the remaining problems."""
    state, now = this.state, int(view.now)
    if is_job_interrupted(state, view.record):  # what is wrong now is the window's doing
        return []
    problems = group_findings(view, is_recreating=bool(state.short_pool))
    if not view.managed:
        run_repairs(this, view, problems)
    queue_new_problems(state, problems.found, now)
    queue_resolved_problems(state, problems)
    return list(problems.found.values())


def _report_cannot_check(this: MaintenanceRun, view: View | None) -> list[Problem]:
    """Queue a message that this run cannot assess the cluster, unless another node or the missing heartbeat will report it."""
    spec, own = this.loaded.spec, get_local_node_name()
    if view is None:
        this.state = parse_newest_state([read_local_maintenance_state(this.options, spec.name)])
        problem = replace(
            error_to_problem(this.errors[0], f"{own or 'sloth'} cannot check the cluster"), patience=SETTLING_SECONDS
        )
    else:
        count = f"{len(this.servers)} of {pluralize(len(view.servers), 'control-plane node')}"
        problem = Problem(f"{own or 'sloth'} reaches {count}: the cluster is down, or cut off from there", "sloth status")
        # A node that is alone cannot know whether the others live. If they do, they tell; if not, the heartbeat stops.
        if own and 2 * sum(map(view.answered, view.names)) <= len(view.names):
            if spec.notify.heartbeat:
                return [problem]
            problem = replace(problem, patience=_ISOLATED_DELAY_SECONDS)
    queue_new_problems(this.state, {"minority//" if this.servers else _CANNOT_CHECK_KEY: problem}, int(time.time()))
    return [problem]


def _send_outbox(this: MaintenanceRun) -> list[str]:
    """Send the queued notifications as one message, and return that message.

    If the webhook rejects the message, the notifications stay queued for the next run.
    """
    state, spec = this.state, this.loaded.spec
    state.outbox = state.outbox[-_OUTBOX_LINES:]
    if not state.outbox:
        return []
    text = compose_message(spec.name, state.outbox)
    with this.attempt() as failures:
        if not this.dry_run:
            send_message(spec, text)
        state.outbox = []
    return [] if failures else [text]


def _describe_maintenance_run(
    this: MaintenanceRun, view: View | None, problems: list[Problem], messages: list[str], *, is_skipped: bool
) -> Outcome:
    spec = this.loaded.spec
    rounds = describe_maintenance_runs(view) if view else None
    open_lines = [*filter(None, [this.state.halt]), *(problem.line for problem in problems)]
    data = {
        "cluster": spec.name,
        "dry_run": this.dry_run,
        "skipped": is_skipped,
        "actions": this.actions,
        "problems": open_lines,
        "messages": messages,
        "maintenance": asdict(rounds) if rounds else None,
    }
    verdict = "maintenance is under way" if this.state.jobs and not open_lines else pluralize(len(open_lines), "open problem")
    lines = [f"{spec.name}: {'skipped, because another command is at work' if is_skipped else verdict}", *open_lines]
    if this.dry_run:
        lines += [f"would {action}" for action in this.actions]
    label = "would tell" if this.dry_run else "told" if spec.notify.url else "news"
    lines += [f"{label}: {line.removeprefix(f'{spec.name}: ')}" for message in messages for line in message.splitlines()]
    lines += [rounds.summary] if rounds else []
    failure = ManyErrors("parts of the maintenance run failed", this.errors) if this.errors else None
    text = "\n".join(map(make_printable, lines))
    return Outcome(
        "Maintenance", data=data, text=text, failure=failure, reports_failure=bool(failure), exit=failure.exit if failure else 0
    )
