"""Summarizes a plan for people, with one line per pool, node or addon. `plan_table` lists the steps for `--verbose`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from sloth.config.diff_against_applied_spec import format_edited_paths
from sloth.model.addon_plan import AddonPlan, ObjectChange
from sloth.model.cost_estimate import describe_total
from sloth.model.local_volume_types import REBUILT
from sloth.model.managed_cluster_types import POOL
from sloth.model.persistent_public_ip_tags import KEPT_ADDRESS
from sloth.model.plan import SERVER, MachineChange
from sloth.model.text_formatting import format_name_ranges, format_short_list, pluralize
from sloth.model.up_plan import MESH_TEST, PlannedStep, UpPlan

BOOKKEEPING = re.compile(r"(begin|stamp) \S+|settled")  # steps that only write completion markers
DESTRUCTIVE_ACTIONS = ("delete", "replace")
_MAX_FIELDS = 3  # how many changed fields are listed per object
_MAX_OBJECTS = 8  # how many objects per addon get their own line, not counting deletions
_INSTALLING = ("Addons", "Start addons", "Cluster services")  # phases that install addons
# The work of these phases is implied by the added and removed nodes.
_MEMBERSHIP = ("Machines", "Connect", "Control plane", "Workers", "Kubeconfig", "Remove nodes", "Remove old nodes", "Nodes")
_PREPARE, _SETTLE = "Prepare hosts", "Cluster services"
_FEATURES = {"Schedule backups": "backup schedule", "Schedule maintenance": "maintenance schedule", "Virtual IP": "virtual IP"}
_FEATURES["Serve the autoscaler"] = "autoscaler's server"
_TOPICS = {
    **_FEATURES,
    "Mesh": "mesh",
    "Control plane settings": "control plane settings",
    "Worker settings": "worker settings",
    "Hardening": "hardening",
    "Links and clients": "links and clients",
    "Packages for addons": "packages for addons",
    "Renew certificates": "new certificates",
}
_FILES = {  # a substring of a path -> a description of the file
    "kubelet": "kubelet settings",
    "registries": "registry settings",
    "containerd": "containerd settings",
    "api-balancer": "API load balancer",
    "/etc/rancher/": "Kubernetes settings",
    "/etc/kubernetes/": "Kubernetes settings",
}


@dataclass(frozen=True)
class Line:
    """A line that describes one change. `action` selects the line's symbol and colour."""

    action: str
    subject: str
    text: str


def list_change_lines(plan: UpPlan) -> list[Line]:
    """List the changes, deletions first. A plan that has changes has at least one line."""
    plan = replace(plan, steps=[step for step in plan.steps if step.title not in MESH_TEST])
    lines = [*_node_lines(plan), *_resource_lines(plan), *_volume_lines(plan), *_setting_lines(plan), *_addon_lines(plan)]
    lines += [Line("change", f"addon {x.addon}", f"store {x.value} from {x.source}") for x in plan.secrets]
    # The cluster services phase runs after every other change and usually has nothing to do, so it is rarely shown.
    is_relabelled = any(re.match(r"spec\.pools\[.*\]\.(labels|taints|schedulable)", path) for path in plan.background.edits)
    if any(step.phase == _SETTLE for step in plan.steps) and (is_relabelled or not lines):
        lines.append(Line("change", "cluster", "labels and taints of nodes, cluster services"))
    if plan.steps and not lines:
        lines.append(Line("change", "cluster", format_short_list(list(dict.fromkeys(step.title for step in plan.steps)))))
    lines += [Line("keep", x.provider, f"Drift that stays: {x.kind} {x.name}: {', '.join(x.cause)}") for x in plan.drift]
    return sorted(lines, key=lambda line: line.action not in DESTRUCTIVE_ACTIONS)


def describe_heading(plan: UpPlan) -> str:
    """Return the plan's heading, such as `Create cluster shop: kubeadm, Kubernetes v1.37.2`."""
    if not (plan.has_changes or plan.addons):
        result = "only the stored spec changes" if plan.background.edits else "nothing to change"
        return f"{plan.cluster}: {result}"
    verb = "Create" if plan.background.is_new else "Change"
    return f"{verb} cluster {plan.cluster}: {plan.background.distribution}, Kubernetes {plan.kubernetes}"


def describe_edited_fields(plan: UpPlan) -> str:
    """List the spec fields that differ from the applied spec, or return "" if there are none."""
    return f"Edited: {format_edited_paths(plan.background.edits)}" if plan.background.edits else ""


def describe_joining_hosts(plan: UpPlan) -> str:
    """Describe the changes that sloth will make to existing hosts that join, or return "" if there are no such hosts."""
    background = plan.background
    if not background.logins:
        return ""
    steps = [step for step in plan.steps if step.node in background.logins]
    parts = [f"Each new host gets {background.distribution}, containerd, the kubelet and {background.mesh}"]
    for title, words in (("turn off swap", "swap is turned off on"), ("reboot", "sloth reboots")):
        if names := sorted({step.node for step in steps if step.title == title}):
            parts.append(f"{words} {format_name_ranges(names)}")
    return f"{'; '.join(parts)}."


def describe_fields(change: ObjectChange) -> str:
    """List the changed fields of an addon's object, without their values."""
    fields = [path for path, _, _ in change.fields if path not in change.random]
    fields.sort(key=lambda path: "metadata." in path)  # labels and checksums are the least informative
    shown = len(fields) if change.kind == "Secret" else _MAX_FIELDS
    more = [f"{len(fields) - shown} more"] if len(fields) > shown else []
    details = [f"{change.hook} hook" if change.hook else "", ", ".join([*fields[:shown], *more])]
    details += [f"new random value: {', '.join(change.random)}" if change.random else ""]
    return _join_nonempty("; ", *details)


def describe_kept_address(change: MachineChange) -> str:
    """Describe the change of a kept address, with the price of the address."""
    price = "price unknown" if change.price is None else f"{change.price:.2f} {change.currency} a month"
    return f"{change.detail}; {price}"


def display_action(change: ObjectChange) -> str:
    """Return the action that selects the symbol for an addon's object."""
    return {"recreate": "replace", "adopt": "change"}.get(change.action, change.action)


def list_standalone_steps(plan: UpPlan) -> list[PlannedStep]:
    """List the steps that are not already shown as a machine or addon change."""
    machines = {(change.node, change.title) for change in plan.machines}
    return [step for step in plan.steps if (step.node, step.title) not in machines and not is_addon_step(step, plan)]


def is_addon_step(step: PlannedStep, plan: UpPlan) -> bool:
    """Return whether the step installs addons that the plan already lists."""
    if step.phase not in _INSTALLING:
        return False
    verb, _, titles = step.title.partition(" ")
    names = {title.partition(" ")[0] for title in titles.split(", ")}
    return verb in ("install", "start", "remove") and names <= {addon.name for addon in plan.addons}


def _join_nonempty(separator: str, *parts: str) -> str:
    return separator.join(filter(None, parts))


def _list_joining_nodes(plan: UpPlan) -> list[str]:
    return list(dict.fromkeys([*plan.background.joining, *plan.mesh.new]))


def _node_lines(plan: UpPlan) -> Iterator[Line]:
    """Yield the lines for added, removed and changed nodes. Nodes in the same pool with the same change share a line."""
    servers = [change for change in plan.machines if change.kind == SERVER]
    roles = {lease.node: lease.role.replace("-", " ") for lease in plan.leases}
    width = max((len(roles.get(name, "")) for name in _list_joining_nodes(plan)), default=0)
    sizes = {x.name: _join_nonempty(" in ", x.size, x.location) for x in plan.bill.after} if plan.bill else {}
    logins = plan.background.logins
    fates = []  # node, action, text
    for change in servers:
        name = change.node or change.name
        if change.action == "create":
            location = logins.get(name) or _join_nonempty(" ", change.provider, sizes.get(name) or change.detail)
            fates.append(
                (name, "create", _join_nonempty("  ", roles.get(name, "").ljust(width), location, _describe_cause(change)))
            )
        elif name not in plan.background.leaving_hosts:
            drain = "drain, " if name in plan.remove else ""
            text = _join_nonempty(
                "; ", f"{drain}{change.action} machine ({change.provider})", _describe_cause(change), change.detail
            )
            fates.append((name, change.action, text))
    born = {name for name, action, _ in fates if action in ("create", "replace")}
    for name in _list_joining_nodes(plan):
        if name not in born:
            fates.append((name, "create", f"{roles.get(name, '').ljust(width)}  {logins.get(name, 'joins')}"))
    deleted = {name for name, action, _ in fates if action == "delete"}
    for name in dict.fromkeys([*plan.remove, *plan.background.leaving_hosts]):
        if name not in deleted:
            cleaning = ", delete its data on the host" if name in plan.background.leaving_hosts else ""
            fates.append((name, "delete", f"drain, remove from the cluster{cleaning}"))
    order = {name: number for number, name in enumerate(roles)}
    groups: dict[tuple[str, str, str], list[str]] = {}
    for name, action, text in sorted(fates, key=lambda fate: order.get(fate[0], -1)):
        groups.setdefault((action, text, name.rpartition("-")[0]), []).append(name)
    for (action, text, _), names in groups.items():
        yield Line(
            action,
            format_name_ranges(names),
            _join_nonempty("  ", text, _describe_price(plan, names) if action == "create" else ""),
        )


def _describe_cause(change: MachineChange) -> str:
    return f"because of {', '.join(change.cause)}" if change.cause else ""


def _describe_price(plan: UpPlan, names: Sequence[str]) -> str:
    items = plan.bill.select(names) if plan.bill else []
    if plan.bill and len(items) == len(plan.bill.after) and not plan.bill.before:  # the plan's total will show the same amount
        return ""
    return describe_total(items) if any(item.count for item in items) else ""


def _resource_lines(plan: UpPlan) -> Iterator[Line]:
    """Yield the lines for resources other than machines. Resources created with a new cluster or node are only counted."""
    joining = set(_list_joining_nodes(plan))
    created: dict[str, list[str]] = {}
    for change in plan.machines:
        if change.kind == SERVER:
            continue
        is_routine = change.action == "create" and (plan.background.is_new or change.node in joining)
        if change.kind == POOL:
            text = _join_nonempty(
                "; ", "" if change.action == "create" else f"{change.action} {POOL}", _describe_cause(change), change.detail
            )
            yield Line(change.action, change.name, _join_nonempty("  ", text, _describe_price(plan, [change.name])))
        elif change.kind == KEPT_ADDRESS:
            yield Line(change.action, change.provider, f"{change.title}; {describe_kept_address(change)}")
        elif is_routine:
            created.setdefault(change.provider, []).append(change.kind)
        else:
            yield Line(change.action, change.provider, _join_nonempty("; ", change.title, _describe_cause(change), change.detail))
    for provider, kinds in created.items():
        counts = {kind: kinds.count(kind) for kind in kinds}
        yield Line("create", provider, ", ".join(kind if count == 1 else f"{count} x {kind}" for kind, count in counts.items()))


def _volume_lines(plan: UpPlan) -> Iterator[Line]:
    for volume in plan.volumes:
        fate = "data is lost already" if volume.gone else "data is lost"
        yield Line("delete", format_name_ranges(volume.nodes), _join_nonempty(", ", f"{volume.title}: {fate}", volume.size))
    for kept in plan.kept_volumes:
        yield Line("create", kept.node, f"{kept.title} gets its data from the volume backup")
    for volume in plan.moved_volumes:
        yield Line("change", volume.nodes[0], f"{volume.title} moves to another node with its data")
    for volume in plan.rebuilt_volumes:
        yield Line("change", volume.nodes[0], f"{volume.title} {REBUILT}")


def _setting_lines(plan: UpPlan) -> Iterator[Line]:
    """Yield the lines that describe the changes and restarts on the remaining nodes."""
    moving = {*_list_joining_nodes(plan), *plan.remove}
    implied = {_SETTLE, *_MEMBERSHIP} if moving or plan.machines else {_SETTLE}
    phases: dict[str, dict[str, list[str]]] = {lease.node: {} for lease in plan.leases}
    for step in list_standalone_steps(plan):
        if step.node not in moving and step.phase not in implied:
            phases.setdefault(step.node, {}).setdefault(step.phase, []).append(step.title)
    action = "create" if plan.background.is_new else "change"
    for titles in phases.pop("", {}).values():
        yield Line(action, "cluster", ", ".join(dict.fromkeys(titles)))
    groups: dict[str, list[str]] = {}
    for node, own in phases.items():
        topics = dict.fromkeys(topic for phase, titles in own.items() for topic in _summarize_steps(phase, titles, bool(moving)))
        restarts = ", ".join(plan.background.restarts.get(node, ()))
        reboot = "reboots" if any("reboot" in titles for titles in own.values()) else ""
        if text := _join_nonempty("; ", ", ".join(topics), restarts and f"restarts {restarts}", reboot):
            groups.setdefault(text, []).append(node)
    for text, names in groups.items():
        yield Line("change", format_name_ranges(names), text)
    features = dict.fromkeys(_FEATURES[step.phase] for step in plan.steps if step.phase in _FEATURES)
    if features and plan.background.is_new:
        yield Line("create", "cluster", ", ".join(features))


def _summarize_steps(phase: str, titles: Sequence[str], has_other_peers: bool) -> list[str]:
    """Summarize a node's steps in a phase. If the phase has no entry in `_TOPICS`, the step titles are used."""
    if phase in _TOPICS:
        return ["mesh peers" if phase == "Mesh" and has_other_peers else _TOPICS[phase]]
    titles = [title for title in dict.fromkeys(titles) if not BOOKKEEPING.fullmatch(title)]
    paths = [title.removeprefix("write ") for title in titles if title.startswith("write /")]
    if phase != _PREPARE or not paths:
        return [format_short_list(titles)] if titles else []
    topics = {path: next((topic for word, topic in _FILES.items() if word in path), "") for path in paths}
    others = format_short_list([path for path, topic in topics.items() if not topic])
    # No changed file reveals these actions.
    actions = [title for title in titles if title.startswith(("install ", "remove ", "turn off "))]
    return list(filter(None, [*topics.values(), others, *actions]))


def _addon_lines(plan: UpPlan) -> Iterator[Line]:
    new = [addon.name for addon in plan.addons if _is_first_install(addon, plan)]
    if new:
        yield Line("create", "addons", ", ".join(new))
    for addon in plan.addons:
        if addon.name not in new:
            yield from _addon_object_lines(addon)


def _is_first_install(addon: AddonPlan, plan: UpPlan) -> bool:
    only_creates = all(change.action in ("create", "run") for change in addon.changes)
    return only_creates and addon.name not in plan.background.installed_addons


def _addon_object_lines(addon: AddonPlan) -> Iterator[Line]:
    subject = f"addon {addon.name}"
    if addon.predicted:
        yield Line("change", subject, "apply again; its objects could not be compared")
        return
    if not addon.changes:
        yield Line("change", subject, "take over fields, without changing them")
    minor = [change for change in addon.changes if _is_minor(change)]
    hidden = set(minor[_MAX_OBJECTS:])
    for change in addon.changes:
        if change not in hidden:
            text = _join_nonempty(": ", f"{change.action} {change.title}", describe_fields(change))
            yield Line(
                display_action(change), subject, _join_nonempty("; ", text, "its pods restart" if _restarts_pods(change) else "")
            )
    if hidden:
        yield Line("change", subject, f"{pluralize(len(hidden), 'more object')}, which --verbose lists")


def _is_minor(change: ObjectChange) -> bool:
    return change.action in ("create", "change") and change.kind != "Secret" and not (change.random or _restarts_pods(change))


def _restarts_pods(change: ObjectChange) -> bool:
    is_workload = change.kind in ("Deployment", "StatefulSet", "DaemonSet")
    return is_workload and any(path.startswith("spec.template.") for path, _, _ in change.fields)
