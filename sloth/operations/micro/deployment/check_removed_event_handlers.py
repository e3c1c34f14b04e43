"""Finds the events that a deploy would leave without their handler."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from sloth.errors import SlothError, UsageError
from sloth.kube.wire import Object
from sloth.micro.brokers.broker_protocol import HANDLERS_VARIABLE, SOLE_OWNER, parse_handlers
from sloth.micro.brokers.jetstream_stream_setup import build_consumer_name
from sloth.micro.brokers.stranded_subscriptions import Version
from sloth.micro.kept_events import Answer, Request
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.common_command_options import Options
from sloth.model.overridable_refusal import Waiver
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import make_printable, pluralize
from sloth.operations.micro.deployment.broker_objects import format_broker_url, jetstream_name
from sloth.operations.micro.deployment.broker_query import query_broker_via_pod
from sloth.operations.micro.deployment.common_workload_objects import OwnBroker
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target
from sloth.runtime.prompt_for_override_flags import ask_waiver

_EXPLAIN = "sloth explain micro/stranded-events"


def check_subscriptions(release: Release, target: Target, *, is_allowed: bool) -> None:
    """Refuse to remove a handler that may have waiting events, and warn about subscriptions without a handler.

    Raises SlothError.
    """
    wanted = {build_consumer_name(*each) for service in release.services for each in service.handlers}
    project, namespace = release.project.name, release.namespace
    _check_handlers(release.options, target, project, namespace, wanted, has_nats=release.has_nats, is_allowed=is_allowed)


def check_rollback_subscriptions(
    options: Options, target: Target, project: str, namespace: str, objects: Sequence[Object], *, is_allowed: bool
) -> None:
    """Check the subscriptions for a rollback to these objects. Raises SlothError."""
    lists = [_read_broker_and_handlers(each)[1] for each in objects if each["kind"] == "Deployment"]
    wanted = {build_consumer_name(*each) for text in lists for each in parse_handlers(text)}
    _check_handlers(options, target, project, namespace, wanted, has_nats=True, is_allowed=is_allowed)


def _check_handlers(
    options: Options, target: Target, project: str, namespace: str, wanted: set[str], *, has_nats: bool, is_allowed: bool
) -> None:
    deployed = _list_deployed_handlers(target, project, namespace)
    removed = {name: group for name, group in deployed.items() if name not in wanted}
    is_own = deployed and has_nats and target.find("services", jetstream_name(project), namespace)
    if not deployed:
        return
    answer = _query_broker(target, project, namespace)
    counts = {each.subscription: each.count for each in answer.waiting if not each.temporary}
    if answer.problem == "broker":
        stranded = dict.fromkeys(removed, f"its events cannot be counted ({answer.detail})")
    else:
        version = Version(SOLE_OWNER if is_own else project, frozenset(wanted))
        # Earlier releases have marked no subscriptions.
        owners = {each.subscription: each.owner for each in answer.waiting} | dict.fromkeys(removed, project)
        ours = [name for name in counts if version.has_no_handler_for(name, owners[name])]
        stranded = {name: f"it has {pluralize(counts[name], 'waiting event')}" for name in ours}
    risks = [f"{removed[name]}: {text}" for name, text in stranded.items() if name in removed and counts.get(name) != 0]
    listed = "\n  ".join(["This version lacks these handlers, so their events stay unhandled:", *map(make_printable, risks)])
    if risks and not (is_allowed or ask_waiver(options, Waiver(ALLOW_DATA_LOSS, listed, project))):
        summary = "this version removes or renames a handler whose events would stay unhandled: nothing was changed"
        raise UsageError("micro/stranded-events", summary, detail="\n".join(map(make_printable, risks)), hint=_EXPLAIN)
    for name, text in stranded.items():
        warning = f"the subscription {name} has no handler in this version, and grows until you discard it; {text}: {_EXPLAIN}"
        options.user.warn(make_printable(warning))


def warn_of_broker_change(release: Release, target: Target, objects: Sequence[Object]) -> None:
    """Warn about events that stay at the user's previous JetStream.

    This only warns, since the new address may be the same server.
    """
    project, namespace = release.project.name, release.namespace
    before = _list_durable_brokers(target.client.list("deployments", namespace, labels=f"{PROJECT_LABEL}={project}"))
    after = _list_durable_brokers(each for each in objects if each["kind"] == "Deployment")
    own = format_broker_url(project, OwnBroker(stage="jetstream"))  # the loss of its claim needs consent
    if not before - after - {own}:
        return
    answer = _query_broker(target, project, namespace)
    if answer.problem == "not-kept":  # a Secret named a broker that keeps nothing
        return
    waiting = sum(each.count for each in answer.waiting if not each.temporary)
    count = "they cannot be counted" if answer.problem else f"now {waiting} waiting, {answer.failed_count} failed"
    _warn_events_not_moved(release, count)


def warn_of_exported_changes(release: Release, earlier: str) -> None:
    """Warn about broker and handler changes that an export can detect without a cluster.

    `earlier` is the replaced text, or "".
    """
    own = format_broker_url(release.project.name, OwnBroker(stage="jetstream"))  # its claim stays
    handlers = {each for text in _read_chart_variable(earlier, HANDLERS_VARIABLE) for each in parse_handlers(text)}
    wanted = {each for service in release.services for each in service.handlers}
    urls = _read_chart_variable(earlier, "SLOTH_BROKER") or [""]
    before = {_identify_durable_broker(url, may_be_secret=bool(handlers) and "envFrom:" in earlier) for url in urls} - {""}
    after = set()
    for service in release.services:
        workload = release.settings.for_service(service.name)
        url = workload.env.get("SLOTH_BROKER", release.settings.broker)
        is_unset = url == "none"
        after.add(_identify_durable_broker("" if is_unset else url, may_be_secret=bool(is_unset and wanted and workload.secrets)))
    if before - after - {own}:
        _warn_events_not_moved(release, "an export cannot count them")
    elif not earlier and any(after):
        release.options.user.notify(
            "an export cannot see the events at your broker, and moves none: change `broker` only when none waits"
        )
    for group, topic in sorted(handlers - wanted) if before else ():
        release.options.user.warn(f"this version lacks the handler {group}, so its events {topic} stay unhandled: {_EXPLAIN}")


def _read_chart_variable(text: str, variable: str) -> list[str]:
    """Return the values of a variable in a chart's template, which is not YAML yet."""
    return [value.strip("'\"") for value in re.findall(rf"- name: {variable}\n +value: (.*)", text)]


def _warn_events_not_moved(release: Release, count: str) -> None:
    release.options.user.warn(  # without the addresses, which may have passwords
        f"{release.project.name} changes its broker, and the events at the old JetStream are not moved ({count}):"
        " to handle them, deploy with the old address, and stop publishing until none waits"
    )


def _query_broker(target: Target, project: str, namespace: str) -> Answer:
    try:
        return query_broker_via_pod(target, project, namespace, Request("list"))
    except SlothError as error:
        return Answer(problem="broker", detail=error.summary)


def _list_durable_brokers(deployments: Iterable[Object]) -> set[str]:
    return {_read_broker_and_handlers(each)[0] for each in deployments} - {""}


def _read_broker_and_handlers(deployment: Object) -> tuple[str, str]:
    """Return a Deployment's broker, or "" if the broker is known not to store events, and the Deployment's list of handlers."""
    containers = deployment["spec"]["template"]["spec"]["containers"]
    container = next((each for each in containers if each.get("name") == "service"), containers[0])  # beside injected ones
    variables = {variable["name"]: variable.get("value", "") for variable in container.get("env", ())}
    url, handlers = variables.get("SLOTH_BROKER", ""), variables.get(HANDLERS_VARIABLE, "")
    return _identify_durable_broker(url, may_be_secret=bool(handlers) and "envFrom" in container), handlers


def _identify_durable_broker(url: str, *, may_be_secret: bool) -> str:
    if url:
        return url if "jetstream=" in url else ""
    return "in a Secret" if may_be_secret else ""


def _list_deployed_handlers(target: Target, project: str, namespace: str) -> dict[str, str]:
    """Return the group of each deployed handler by subscription, except where the broker is known not to store events."""
    found: dict[str, str] = {}
    for each in target.client.list("deployments", namespace, labels=f"{PROJECT_LABEL}={project}"):
        store, handlers = _read_broker_and_handlers(each)
        if store:
            found |= {build_consumer_name(group, topic): group for group, topic in parse_handlers(handlers)}
    return found
