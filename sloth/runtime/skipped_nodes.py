"""Completes the outcome of a command that skipped unreachable nodes, or whose changes do not work."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from sloth.add_options_to_hints import add_cluster_option, add_program_path, add_selection_options
from sloth.clouds.resolve_firewall_sources import add_firewall_hint
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.model.lost_node_hints import REPLACING_DELETES, advise_abandoning_node
from sloth.model.missed_changes import IF_ANY_SUFFIX, describe_missed, is_excluded_from_mesh
from sloth.model.text_formatting import format_name_ranges, make_printable


def with_errors(outcome: Outcome, errors: Sequence[SlothError]) -> Outcome:
    """Return the outcome with `errors` as its failure, so that the command shows its results and then fails."""
    if not errors:
        return outcome
    failure = errors[0] if len(errors) == 1 else ManyErrors("changes do not work", errors)
    return replace(outcome, failure=failure, reports_failure=True, exit=failure.exit)


def with_unreachable_nodes(outcome: Outcome, cluster: Cluster, *, then: str = "sloth up") -> Outcome:
    """Add the unreachable nodes to an outcome, with their missed changes, their errors and the resulting exit code.

    Call this function last, after the state and the spec are saved. `then` is the command that applies the missed changes to a
    node.
    """
    names = cluster.silent_staying
    failure = build_unreachable_failure(cluster, then=then, beside=outcome.failure)
    if not names or failure is None:
        return outcome
    rows = [{"node": name, "waiting": _list_missed_changes(name, cluster)} for name in names]
    data = {**outcome.data, "silent": rows} if isinstance(outcome.data, Mapping) else outcome.data
    # A host that has never answered may have a wrong address, so its evidence is needed.
    is_routine = outcome.failure is None and all(_was_member(name, cluster) for name in names)
    brief = partial(_describe_skipped_nodes, cluster, then) if is_routine else None
    return replace(outcome, data=data, failure=failure, reports_failure=True, brief_failure=brief, exit=failure.exit)


def build_unreachable_failure(
    cluster: Cluster, *, then: str = "sloth up", beside: SlothError | ManyErrors | None = None
) -> SlothError | ManyErrors | None:
    """Return the failure of a run: the errors of the unreachable nodes, combined with the other failure `beside`."""
    names = cluster.silent_staying
    if not names:
        return beside
    errors = [*flat([beside] if beside else []), *(_build_node_error(name, cluster, then) for name in names)]
    return errors[0] if len(errors) == 1 else ManyErrors("nodes are unreachable", errors)


def _describe_skipped_nodes(cluster: Cluster, then: str, options: Options) -> str:
    """Summarize the skipped nodes: a line for each cause, the changes that the nodes still need, and the next step."""
    names = cluster.silent_staying
    causes = {name: flat([cluster.silent[name]])[0] for name in names}
    lines = []
    for code in dict.fromkeys(cause.code for cause in causes.values()):
        lines.append(f"Skipped {format_name_ranges([name for name in names if causes[name].code == code])}: unreachable [{code}]")
    waiting: dict[str, list[str]] = {}
    for name in names:
        if changes := "; ".join(text for text in _list_missed_changes(name, cluster) if not text.endswith(IF_ANY_SUFFIX)):
            waiting.setdefault(changes, []).append(name)
    lines += [f"waiting for {format_name_ranges(nodes)}: {changes}" for changes, nodes in waiting.items()]
    if stopped := [node.name for node in cluster.nodes if node.name in names and not node.machine.running]:
        hints = list(dict.fromkeys(add_program_path(add_selection_options(causes[name].hint, options)) for name in stopped))
    else:
        again, recover = (add_program_path(add_selection_options(command, options)) for command in (then, "sloth recover"))
        subject = "it is" if len(names) == 1 else "they are"
        hints = [f"when {subject} back, `{again}`; if {subject} lost, `{recover}`"]
    return "\n".join(map(make_printable, [*lines, *(f"next: {hint}" for hint in hints)]))


def _was_member(name: str, cluster: Cluster) -> bool:
    return cluster.record.node(name).joined or is_excluded_from_mesh(cluster.record, name)


def _list_missed_changes(name: str, cluster: Cluster) -> list[str]:
    return [*describe_missed(cluster.record, name), *cluster.waiting.get(name, ())]


def _build_node_error(name: str, cluster: Cluster, then: str) -> SlothError:
    """Return an unreachable node's error with its original code. The missed changes go in the summary, which no view shortens."""
    (cause, *_) = flat([cluster.silent[name]])
    waiting = "; ".join(_list_missed_changes(name, cluster))
    summary = f"{cause.summary}; it was left as it is" + (f"\nwaiting for {name}: {waiting}" if waiting else "")
    error = type(cause)(cause.code, summary, detail=cause.detail, where=name, hint=cause.hint)
    add_firewall_hint(error, cluster.record)
    # The hint of a new host, or of a stopped machine, says how to get it going.
    if _was_member(name, cluster) and all(node.machine.running for node in cluster.nodes if node.name == name):
        lease = next(lease for lease in (*cluster.record.leases, *cluster.plan.leases) if lease.name == name)
        advice = [error.hint, f"if it is gone for good: {advise_abandoning_node(lease)}", REPLACING_DELETES]
        advice.append("when it is back, type the next command")
        error.detail = "\n".join([error.detail, *advice]).strip()
        error.hint = then
    error.hint = add_cluster_option(error.hint, cluster.record.cluster)
    return error
