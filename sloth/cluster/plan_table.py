"""Prints a plan, and builds its full table, which `--verbose`, the Markdown summary and the web page show."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from shlex import quote

from rich.console import Console
from rich.table import Table
from rich.text import Text

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.addon_manager.definition import UNVERSIONED
from sloth.cluster import plan_overview
from sloth.cluster.plan_overview import (
    BOOKKEEPING,
    DESTRUCTIVE_ACTIONS,
    Line,
    describe_fields,
    display_action,
    is_addon_step,
    list_standalone_steps,
)
from sloth.model.addon_plan import AddonPlan, ObjectChange, describe_test_status
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import REBUILT, Volume
from sloth.model.persistent_public_ip_tags import KEPT_ADDRESS
from sloth.model.plan import SERVER, MachineChange
from sloth.model.predicted_outage_types import Outages
from sloth.model.text_formatting import format_short_list, pluralize
from sloth.model.up_plan import Counts, ManagedPlan, NodeChange, PlannedStep, RestoredVolume, UpPlan
from sloth.phases.volumes.guard import describe_data_recovery
from sloth.terminal.console import print_table, stdout
from sloth.terminal.word_wrap import print_sentences

STEPS_IN_FULL = 60  # in lines; for a longer plan, only the number of steps is shown
_MAX_LISTED_PEERS = 10  # the maximum number of new nodes whose addresses are listed individually
_MAX_SUBJECT_WIDTH = 30  # the maximum width to which line subjects are padded
_MARKS = {
    "create": ("+", "green"), "import": ("+", "green"), "start": ("~", "yellow"), "update": ("~", "yellow"),
    "change": ("~", "yellow"), "run": ("»", "yellow"), "replace": ("±", "bold red"), "delete": ("-", "bold red"),
    "keep": ("!", "yellow"),
}  # fmt: skip
_REMOVING = ("Remove nodes", "Remove old nodes")
_KUBERNETES = (*_REMOVING, "Control plane", "Workers", "Cluster services", "Kubeconfig", "Nodes", "kube-proxy")  # phases


@dataclass(frozen=True)
class Row:
    """One line of the table."""

    action: str  # a key of _MARKS, or "" to continue the previous row
    what: str
    on: str = ""
    detail: str = ""
    predicted: bool = False


def print_plan(data: UpPlan, options: Options) -> None:
    """Print a plan."""
    show_plan(
        data,
        stdout(options),
        full=options.verbose or options.debug,
        up=add_program_path(add_selection_options("sloth up", options)),
    )


def show_plan(data: UpPlan, console: Console, *, full: bool = False, up: str = "sloth up") -> None:
    """Print a plan on this console. `full` lists every step, and `up` is the command that applies a saved plan."""
    lines = plan_overview.list_change_lines(data)
    print_sentences(console, Text(plan_overview.describe_heading(data), style="bold" if lines else ""))
    if full:
        _show_table(data, console)
    else:
        _show_lines(lines, console)
    _show_sentence(plan_overview.describe_edited_fields(data), console)
    _show_sentence(plan_overview.describe_joining_hosts(data), console)
    for sentence in (str(data.bill or ""), *data.background.autoscaling, *data.background.dependencies):
        _show_sentence(sentence, console)
    if full or data.machines or data.saved or data.background.is_new:
        _show_accounts(data, console)
    if data.later:
        print_sentences(console, Text(describe_removal_order(data)))
    _show_outage(data.outage, console)
    if data.managed:
        _show_managed(data.managed, console, with_notes=full or bool(data.machines))
    else:
        _show_refused_drains(data.outage, console)
    for addon in data.addons:
        for loss in addon.losses:
            print_sentences(console, Text(f"{addon.name}: {loss.text}", style="bold red" if loss.needs else ""))
    _show_volume_backups(data, console)
    flag = " --allow-data-loss" if data.loses_data else ""
    if flag:
        print_sentences(console, Text(f"data is lost: `sloth up` needs{flag}", style="bold red"))
    if data.saved and up:
        _show_sentence(f"saved in {data.saved.file}, {data.saved.digest}", console)
        _show_sentence(f"next: {up} {quote(data.saved.file)}{flag}", console)


def _show_lines(lines: Sequence[Line], console: Console) -> None:
    """Print the lines in aligned columns. In a terminal, long lines wrap between words and are never truncated."""
    width = max((len(line.subject) for line in lines if len(line.subject) <= _MAX_SUBJECT_WIDTH), default=0)
    for line in lines:
        mark, style = _MARKS[line.action]
        text = f"{mark} {line.subject.ljust(width)}  {line.text}"
        if console.is_terminal:
            indent = " " * (width + 4)
            text = textwrap.fill(text, console.width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
        shown = Text(text)
        shown.stylize(style, 0, None if line.action in DESTRUCTIVE_ACTIONS else 1)
        console.print(shown, soft_wrap=True)


def _show_sentence(text: str, console: Console) -> None:
    if text:
        print_sentences(console, Text(text))


def _show_managed(managed: ManagedPlan, console: Console, *, with_notes: bool) -> None:
    for text in managed.losses:
        print_sentences(console, Text(text, style="bold red"))
    if with_notes or managed.is_support_ending:
        _show_sentence("\n".join(managed.notes), console)


def _show_table(data: UpPlan, console: Console) -> None:
    if found := build_sections(data, full=True):
        print_table(console, _build_table(found), shrink="WHAT")
        console.print()
        _show_addon_test_status(data, console)
        print_sentences(
            console, Text.assemble((summarize_counts(data.summary), "bold"), (_describe_predicted_steps(data), "dim"))
        )


def _show_addon_test_status(data: UpPlan, console: Console) -> None:
    for text in describe_test_status({addon.name: addon.tested for addon in data.addons}):
        print_sentences(console, Text(text))


def _show_accounts(data: UpPlan, console: Console) -> None:
    for account in data.accounts:
        print_sentences(console, Text(str(account)))


def _show_outage(outages: Outages, console: Console) -> None:
    """Print the outages outside the table, because the table would truncate the reasons."""
    lasting = set(map(str, outages.lasting))
    for text in outages.lines:
        print_sentences(console, Text(text, style="bold red" if text in lasting else "yellow"))


def _show_refused_drains(outages: Outages, console: Console) -> None:
    if nodes := sorted({node for each in outages.workloads if each.kind == "Pod" for node in each.nodes}):
        drain = f"sloth nodes drain {' '.join(nodes)} --allow-data-loss"
        print_sentences(console, Text(f"a running pod without a controller stops `sloth up`; first: {drain}", style="bold red"))


def build_sections(data: UpPlan, *, full: bool = False) -> dict[str, list[Row]]:
    """Map each section title to its rows, omitting empty sections."""
    groups = _group_nodes_by_steps(list_standalone_steps(data), [lease.node for lease in data.leases])
    every_object = full
    full = full or sum(len(titles) for _, titles, _ in groups) <= STEPS_IN_FULL
    mine = {
        title: [group for group in groups if _section_for_phase(group[0]) == title] for title in ("Mesh", "Hosts", "Kubernetes")
    }
    found = {
        "Cloud" if data.managed else "Machines": list(_machine_rows(data.machines)),
        "Drift that stays": [_drift_row(change) for change in data.drift],
        "Volumes": [
            *map(_lost_volume_row, data.volumes),
            *map(_kept_volume_row, data.kept_volumes),
            *map(_moved_volume_row, data.moved_volumes),
            *(Row("change", volume.title, volume.nodes[0], REBUILT) for volume in data.rebuilt_volumes),
        ],
        "Mesh": [*_peer_rows(data), *_step_rows(mine["Mesh"], full)],
        "Hosts": list(_step_rows(mine["Hosts"], full)),
        "Kubernetes": [*_node_change_rows(data.objects), *_step_rows(mine["Kubernetes"], full)],
        "Addons": _addon_rows(data.addons, full=every_object),
        "Secrets": [Row("change", f"store {x.value}", x.addon, f"from {x.source}") for x in data.secrets],
    }
    return {title: rows for title, rows in found.items() if rows}


def describe_removal_order(data: UpPlan) -> str:
    """Describe which nodes are removed before the new nodes join, and which are removed afterwards."""
    early = [name for name in data.remove if name not in data.later]
    steps = [f"remove {format_short_list(early, 'nodes')} (not in service)"] if early else []
    steps += [
        f"join {format_short_list(data.successors, 'nodes')} and wait until Ready",
        f"drain and remove {format_short_list(data.later, 'nodes')}",
    ]
    return f"order: {'; then '.join(steps)}"


def summarize_counts(summary: Counts) -> str:
    """Summarize the counts, as in `3 to create, 0 to replace, 1 to delete, 2 nodes to change; 5 unchanged`."""
    nodes = summary.nodes
    changing = f"{pluralize(nodes['change'], 'node')} to change"
    rare = [f"{nodes[word]} to {word}" for word in ("import", "start") if nodes[word]]
    words = [f"{nodes['create']} to create", *rare, *(f"{nodes[word]} to {word}" for word in ("replace", "delete")), changing]
    if summary.addons and not any(nodes[word] for word in ("create", "import", "start", "replace", "delete")):
        words = [changing]  # "0 to delete" would be misleading, because it counts only machines
    parts = [", ".join(words), f"{nodes['unchanged']} unchanged"]
    parts = parts if summary.pools is None else []  # a managed cluster's plan deals with pools instead of individual nodes
    for counts, title in (
        (summary.pools, "pools"),
        (summary.resources, "shared resources"),
        (summary.addons, "objects of addons"),
    ):
        if counts:
            parts.append(f"{title}: {', '.join(f'{count} to {action}' for action, count in counts.items())}")
    return "; ".join(parts) or "no resource changes"


def _describe_predicted_steps(data: UpPlan) -> str:
    guessed = sum(step.predicted and not is_addon_step(step, data) for step in data.steps)
    steps = pluralize(len(data.steps), "step")
    return f" ({steps}, {guessed} predicted: not checked against the cluster)" if guessed else ""


def _addon_rows(addons: Iterable[AddonPlan], *, full: bool) -> list[Row]:
    """Build the rows for addons, with deletions first.

    If a catalogue addon could not be compared with the cluster, its objects are listed only with `full`.
    """
    rows = []
    for addon in addons:
        name, guessed, objects = addon.name, addon.predicted, addon.changes
        if objects and (full or addon.digest or not guessed):
            rows += [_addon_object_row(name, each, predicted=guessed) for each in objects]
        elif guessed:
            action = objects[0].action if objects else "change"
            rows.append(Row(action, f"install {name}", "", "" if addon.version == UNVERSIONED else addon.version, True))
        else:
            rows.append(Row("change", "take over fields, without changing them", name))
    return sorted(rows, key=lambda row: row.action not in ("delete", "replace"))


def _addon_object_row(addon: str, change: ObjectChange, *, predicted: bool) -> Row:
    return Row(display_action(change), f"{change.action} {change.title}", addon, describe_fields(change), predicted)


def _section_for_phase(phase: str) -> str:
    return "Mesh" if phase == "Mesh" else "Kubernetes" if phase in _KUBERNETES else "Hosts"


def _machine_rows(changes: Iterable[MachineChange]) -> Iterator[Row]:
    """Yield the rows for machines, with replacements and deletions first. Machines with identical changes share a row."""
    folded: dict[tuple[str, ...], list[str]] = {}
    for x in sorted(changes, key=lambda x: list(_MARKS)[::-1].index(x.action)):
        what = f"{x.action} {'machine' if x.kind == SERVER else x.kind}"
        name = "" if x.kind == SERVER and x.name in (x.node, "") else x.name
        detail = plan_overview.describe_kept_address(x) if x.kind == KEPT_ADDRESS else x.detail
        key = (x.action, what, x.provider, detail, ", ".join(x.cause), "" if x.node else name)
        folded.setdefault(key, []).append(x.node)
    for (action, what, provider, detail, cause, name), nodes in folded.items():
        why = f"because of {cause}" if cause else ""
        yield Row(
            action, what, name or format_short_list(nodes, "nodes"), "; ".join(word for word in (why, provider, detail) if word)
        )


def _show_volume_backups(data: UpPlan, console: Console) -> None:
    lines = [f"{volume.title}: {data.copies[volume.name]}" for volume in data.volumes if volume.name in data.copies]
    if lines:
        print_sentences(console, Text("\n".join([*lines, *describe_data_recovery(lines)])))


def _drift_row(change: MachineChange) -> Row:
    return Row("keep", f"{change.kind} {change.name}", change.provider, ", ".join(change.cause))


def _kept_volume_row(volume: RestoredVolume) -> Row:
    return Row("create", volume.title, volume.node, "gets its data from the volume backup")


def _moved_volume_row(volume: Volume) -> Row:
    return Row("change", volume.title, volume.nodes[0], "moves to another node with its data")


def _lost_volume_row(volume: Volume) -> Row:
    fate = "data is lost already" if volume.gone else "data is lost"
    return Row("delete", volume.title, format_short_list(volume.nodes, "nodes"), ", ".join(filter(None, (fate, volume.size))))


def _peer_rows(data: UpPlan) -> Iterator[Row]:
    mesh = data.mesh
    leases = {lease.node: lease for lease in data.leases}
    if len(mesh.new) <= _MAX_LISTED_PEERS:
        for name in mesh.new:
            yield Row("create", "new peer", name, f"{leases[name].mesh}, pods {leases[name].pods}")
    else:
        first, last = leases[mesh.new[0]], leases[mesh.new[-1]]
        yield Row("create", f"{len(mesh.new)} new peers", format_short_list(mesh.new, "nodes"), f"{first.mesh} … {last.mesh}")
    if mesh.gone:
        yield Row("delete", "remove peer", format_short_list(mesh.gone, "nodes"))
    if mesh.peers:
        yield Row("change", "update peers", format_short_list(mesh.peers, "nodes"))


def _node_change_rows(objects: Iterable[NodeChange]) -> Iterator[Row]:
    folded: dict[tuple[str, str, str], list[str]] = {}
    for thing in objects:
        folded.setdefault((thing.action, thing.kind, thing.detail), []).append(thing.name)
    for (action, kind, detail), names in folded.items():
        yield Row(action, kind, format_short_list(names, "nodes"), detail)


Group = tuple[str, tuple[tuple[str, bool], ...], list[str]]  # phase, steps (title, predicted), nodes


def _group_nodes_by_steps(steps: Iterable[PlannedStep], order: Sequence[str]) -> list[Group]:
    """Group the nodes that have the same steps in a phase."""
    lists: dict[str, dict[str, list[tuple[str, bool]]]] = {}
    for step in steps:
        lists.setdefault(step.phase, {}).setdefault(step.node, []).append((step.title, step.predicted))
    position = {name: number for number, name in enumerate(order)}
    found: list[Group] = []
    for phase, nodes in lists.items():
        groups: dict[tuple[tuple[str, bool], ...], list[str]] = {}
        for node in sorted(nodes, key=lambda name: position.get(name, -1)):
            groups.setdefault(tuple(nodes[node]), []).append(node)
        found += [(phase, titles, names) for titles, names in groups.items()]
    return found


def _step_rows(groups: Iterable[Group], full: bool) -> Iterator[Row]:
    for phase, titles, nodes in groups:
        guessed = all(predicted for _, predicted in titles)
        count = pluralize(len(titles), "step")
        on = format_short_list(nodes, "nodes") if any(nodes) else "the cluster"
        yield Row("change", f"{phase}: {count}", on, "predicted" if guessed else "", guessed)
        if full:
            for title, predicted in (each for each in titles if not BOOKKEEPING.fullmatch(each[0])):
                yield Row("", f"  {title}", "", "predicted" if predicted and not guessed else "", predicted)


def _build_table(found: dict[str, list[Row]]) -> Table:
    table = Table(box=None, pad_edge=False, header_style="bold", show_header=True)
    for header in ("", "WHAT", "ON", "DETAIL"):
        table.add_column(header, no_wrap=True)
    for title, rows in found.items():
        table.add_row("", Text(title, style="bold cyan"), "", "")
        for row in rows:
            mark, style = _MARKS.get(row.action, ("", "dim"))
            red = style if row.action in ("replace", "delete") else ""
            dim = "dim" if row.predicted or not row.action else red
            table.add_row(
                Text(mark, style=style), Text(row.what, style=style), Text(row.on, style=red), Text(row.detail, style=dim)
            )
    return table
