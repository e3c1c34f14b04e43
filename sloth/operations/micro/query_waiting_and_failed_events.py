"""Asks a project's broker for its waiting and failed events: from this machine, or from a service's pod."""

from __future__ import annotations

import asyncio
import shlex
from dataclasses import dataclass
from pathlib import Path

import msgspec

from sloth.add_options_to_hints import add_selection_options
from sloth.errors import UsageError
from sloth.kube.plain_table import align_columns
from sloth.micro import kept_events
from sloth.micro.kept_events import Answer, Request
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable, pluralize
from sloth.operations.micro.deployment.broker_query import broker_unreachable_error, query_broker_via_pod
from sloth.operations.micro.deployment.read_project_for_deploy import choose_namespace
from sloth.operations.micro.deployment.target_cluster import TargetOptions, open_target
from sloth.operations.micro.load_project import load_project
from sloth.operations.micro.read_local_env_variables import read_local_variables


@dataclass(frozen=True)
class Events:
    """Implements the subcommands of `sloth micro events`. Each raises SlothError."""

    options: Options
    where: TargetOptions
    deployed: bool

    def show(self, *, with_data: bool) -> Outcome:
        answer = self._ask(Request("list", with_data=with_data))
        last = f"next: {self._format_command('retry', '--all')}" if answer.failed else "no failed event is kept"
        return _build_outcome("ServiceEvents", answer, last)

    def retry(self, numbers: list[str], *, everything: bool) -> Outcome:
        if bool(numbers) == everything:
            summary = "name either the numbers of failed events or --all"
            raise UsageError("micro/unknown-event", summary, hint=self._format_command("list"))
        answer = self._ask(Request("retry", numbers, everything))
        sent = f"{pluralize(answer.failed_count, 'event')} sent again"
        if answer.without_handler:
            summary = f"{sent}; {answer.without_handler} left, because the handler has no subscription"
            raise UsageError("micro/unknown-event", summary, hint=self._format_command("list"))
        return _build_outcome("ServiceEventsRetried", answer, sent)

    def discard(self, names: list[str], *, dry_run: bool, is_allowed: bool) -> Outcome:
        answer = self._ask(Request("discard" if is_allowed and not dry_run else "list", names))
        lost = pluralize(answer.failed_count + sum(each.count for each in answer.waiting), "event")
        if dry_run:
            return _build_outcome("ServiceEvents", answer, f"dry run: {lost} would be deleted")
        if not is_allowed:
            summary = f"deleting {lost} needs --allow-data-loss"
            hint = self._format_command("list", "--data")
            raise UsageError("micro/events-lost", summary, detail="\n".join(_format_answer(answer)), hint=hint)
        return _build_outcome("ServiceEventsDiscarded", answer, f"{lost} deleted")

    def _ask(self, request: Request) -> Answer:
        project = load_project(Path())
        if self.deployed or self.where.is_cluster_selected(self.options):
            namespace = choose_namespace(project, self.where)
            with open_target(self.options, self.where) as target:
                answer = query_broker_via_pod(target, project.name, namespace, request)
        else:
            url = (read_local_variables(project) | project.environment).get("SLOTH_BROKER", "").strip()
            answer = asyncio.run(kept_events.answer_request(url, request))
        if answer.problem == "not-kept":
            detail = "SLOTH_BROKER is not a NATS address with ?jetstream=true"
            hint = "sloth explain micro/events-not-kept"
            raise UsageError("micro/events-not-kept", "this broker keeps no events", detail=detail, hint=hint)
        if answer.problem == "not-found":
            summary = make_printable(f"not found: {answer.detail}; nothing was changed")
            raise UsageError("micro/unknown-event", summary, hint=self._format_command("list"))
        if answer.problem:
            raise broker_unreachable_error("the broker failed", answer.detail)
        return answer

    def _format_command(self, *words: str) -> str:
        """Return a `sloth micro events` command that addresses the same broker."""
        flags = ["--deployed"] if self.deployed else []
        return add_selection_options(
            self.where.complete_hint(shlex.join(["sloth", "micro", "events", *words, *flags])), self.options
        )


def _build_outcome(kind: str, answer: Answer, last_line: str) -> Outcome:
    data = msgspec.to_builtins({"waiting": answer.waiting, "failed": answer.failed, "failedCount": answer.failed_count})
    return Outcome(kind, data=data, text="\n\n".join([*_format_answer(answer), last_line]))


def _format_answer(answer: Answer) -> list[str]:
    parts = []
    if answer.waiting:
        counts = [(each.subscription, each.event, each.count) for each in answer.waiting]
        parts.append(align_columns([("SUBSCRIPTION", "EVENT", "WAITING"), *counts], gap=2))
    stranded = [each.subscription for each in answer.waiting if each.stranded]
    if stranded:
        parts.append(
            make_printable(f"this version has no handler for {', '.join(stranded)}: sloth explain micro/stranded-events")
        )
    if answer.failed:
        head = ("NUMBER", "EVENT", "HANDLER", "REASON", "ATTEMPTS", "FAILED", "ID" if answer.failed[0].data is None else "DATA")
        rows = [(it.number, it.event, it.handler, it.reason, it.attempts, it.time, it.data or it.id) for it in answer.failed]
        parts.append(align_columns([head, *rows], gap=2))
    if answer.failed_count > len(answer.failed):
        parts.append(f"and {answer.failed_count - len(answer.failed)} more")
    return parts
