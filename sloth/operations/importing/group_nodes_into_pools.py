"""Builds pools. Other tools describe single nodes, so nodes with the same settings become one pool."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import Any, TypeVar

from sloth.config.rules.pools import CONTROL_PLANE_SIZES
from sloth.operations.importing.common_kubernetes_settings import MESH, OLD_PATH, is_node_path, to_dns_label
from sloth.operations.importing.draft_spec import Draft, Item, SpecLocation, spec_location
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.split_command_line_flags import Flags

CONTROL = "control-plane"
WORKER = "worker"
QUORUM = "sloth needs 1, 3, 5 or 7 control-plane nodes"
_OWN_TAINT = re.compile(r"node-role\.kubernetes\.io/(master|control-plane)(=\w*)?:NoSchedule")
# Flags of the kubelet, and their fields in KubeletConfiguration.
_KUBELET_NUMBERS = {
    "max-pods": "maxPods",
    "pod-max-pids": "podPidsLimit",
    "image-gc-high-threshold": "imageGCHighThresholdPercent",
    "image-gc-low-threshold": "imageGCLowThresholdPercent",
    "container-log-max-files": "containerLogMaxFiles",
}
_KUBELET_SWITCHES = {"fail-swap-on": "failSwapOn", "serialize-image-pulls": "serializeImagePulls"}
_KUBELET_TEXTS = {
    "container-log-max-size": "containerLogMaxSize",
    "cpu-manager-policy": "cpuManagerPolicy",
    "node-status-update-frequency": "nodeStatusUpdateFrequency",
}
_KUBELET_MAPS = {"kube-reserved": "kubeReserved", "system-reserved": "systemReserved", "eviction-hard": "evictionHard"}


@dataclass(eq=False)
class Profile:
    """The settings of a node or a pool, each with its location within a pool of the spec."""

    role: str
    sources: list[Setting]  # that say that it exists, and with which role
    values: list[tuple[SpecLocation, Any, Sequence[Setting]]] = field(default_factory=list)
    schedulable: bool = False

    def put(self, place: SpecLocation, value: Any, *sources: Setting) -> None:
        """Set a value, if any of its `sources` is present in the old files."""
        if any(source or source.value == "" for source in sources):
            self.values.append((place, value, sources))

    def add_labels(self, labels: Setting) -> None:
        """Add labels from a map, or from a text such as `a=1,b=2`."""
        for key, value in labels.fields.items():
            self.put(("labels", key), value.text, value)
        for pair in filter(None, labels.text.split(",")):
            key, _, text = pair.strip().partition("=")
            self.put(("labels", key), text, labels.add_part(text or pair, key))

    def add_taint(self, taint: str, *sources: Setting) -> None:
        """Add a taint in the syntax of kubectl."""
        if self.role == CONTROL and _OWN_TAINT.fullmatch(taint):
            self.schedulable = False
            self.sources += sources
        else:
            self.put(("taints", Item(taint)), taint.replace("=:", ":"), *sources)

    def add_taints(self, taints: Iterable[Setting]) -> None:
        """Add taints from texts with commas, or from maps with `key`, `value` and `effect`."""
        for taint in taints:
            if taint.fields:
                key, value, effect = (taint[name] for name in ("key", "value", "effect"))
                self.add_taint(f"{key.text}={value.text}:{effect.text}".removesuffix(":"), key, value, effect)
            for text in filter(None, taint.text.split(",")):
                self.add_taint(text.strip(), taint)

    def carry_node_ip(self, draft: Draft, address: Setting) -> None:
        """Skip the address that a flag gives the node, because a node of sloth uses its mesh address."""
        draft.skip(MESH, address)

    def add_kubelet_flags(self, draft: Draft, flags: Flags) -> None:
        """Add the flags that have a field in the kubelet's configuration or in a pool."""
        for name, value in flags:
            if name in _KUBELET_NUMBERS:
                self.put(("kubelet", _KUBELET_NUMBERS[name]), value.number, value)
            elif name in _KUBELET_SWITCHES:
                self.put(("kubelet", _KUBELET_SWITCHES[name]), value.switch, value)
            elif name in _KUBELET_TEXTS:
                self.put(("kubelet", _KUBELET_TEXTS[name]), value.text, value)
            elif name in _KUBELET_MAPS:
                pairs = [pair.replace("<", "=").partition("=") for pair in value.text.split(",")]
                self.put(("kubelet", _KUBELET_MAPS[name]), {key.strip(): amount or None for key, _, amount in pairs}, value)
            elif name == "node-labels":
                self.add_labels(value)
            elif name == "register-with-taints":
                self.add_taints(value)
            elif name == "node-ip":
                self.carry_node_ip(draft, value)
            else:
                draft.lose("sloth sets no flags of the kubelet; look for a field of kubernetes.kubelet.config", value)

    def add_kubelet_config(self, draft: Draft, config: Setting) -> None:
        """Add the fields of a KubeletConfiguration."""
        for name, value in config.fields.items():
            if is_node_path(value) and not name.endswith(("Cgroup", "Cgroups")):
                draft.lose(OLD_PATH, value)
            elif name not in ("kind", "apiVersion"):
                self.put(("kubelet", name), value.plain(), *value.walk())


_Node = TypeVar("_Node", bound=Profile)


def fit_control_plane_size(members: int) -> int:
    """Return the largest valid number of control-plane nodes that does not exceed `members`, and at least 1."""
    return max(size for size in CONTROL_PLANE_SIZES if size <= max(members, 1))


def group_nodes_by_settings(draft: Draft, nodes: Sequence[_Node]) -> list[list[_Node]]:
    """Group the nodes that can share a pool, control planes first."""
    members = [node for node in nodes if node.role == CONTROL]
    for node in members[fit_control_plane_size(len(members)) :]:
        node.role = WORKER
        draft.lose(f"{QUORUM}, so this one is a worker", node.sources[0])
    groups: dict[tuple[object, ...], list[_Node]] = {}
    for node in sorted(nodes, key=lambda node: node.role):
        values = sorted(repr((location, value)) for location, value, _ in node.values)
        groups.setdefault((node.role, node.schedulable and node.role == CONTROL, *values), []).append(node)
    return list(groups.values())


def add_pool(draft: Draft, provider: str, profiles: Sequence[Profile], name: Setting | None = None) -> SpecLocation:
    """Add a pool with the settings that the profiles share, and return its location in the draft."""
    role = profiles[0].role
    name = name or Setting()
    label = "" if draft.has_secret("name", name.text) else to_dns_label(name.text)
    taken = [entry.value["name"] for location, entry in draft.entries.items() if location[:-1] == spec_location("pools")]
    chosen = make_unique_name(label or ("control" if role == CONTROL else "work"), taken)
    if chosen != name.text:
        draft.lose(f"the pool is called {chosen}", name)
    pool = spec_location("pools", Item(chosen))
    header = {"name": chosen, "role": role, "provider": provider}
    draft.put(pool, header, restricts=True)
    for source in (name, *(source for profile in profiles for source in profile.sources)):
        draft.put(pool, header, source)
    if role == CONTROL and profiles[0].schedulable:
        draft.put((*pool, "schedulable"), True)
    for profile in profiles:
        for location, value, sources in profile.values:
            draft.put((*pool, *location), value, *sources)
    return pool


def import_autoscaling(
    draft: Draft, pool: SpecLocation, limits: dict[str, int | None], count: Setting, *sources: Setting
) -> bool:
    """Set a pool's autoscaling limits, and return whether they were set. If validation rejects them, the pool keeps its size."""
    if not draft.put((*pool, "autoscale"), limits, *sources):
        return False
    draft.skip("the pool starts at `autoscale.min`, and grows as needed", count)
    draft.on_removal[*pool, "autoscale"] = lambda: draft.put((*pool, "count"), count.number, count, fallback=limits["min"])
    return True


def make_unique_name(name: str, taken: Sequence[str]) -> str:
    """Return the name, with a number if it is taken."""
    return next(f"{name}{number}" for number in count(2) if f"{name}{number}" not in taken) if name in taken else name
