"""Builds the probe script that `sloth scan` runs on each node, and parses the script's output."""

from __future__ import annotations

from dataclasses import dataclass, field
from shlex import join, quote
from typing import Any

from sloth.files import parse_yaml_like_go
from sloth.files.compose_limited_yaml import TooLarge, UnreadableYaml
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.node_setup.file_templates import Texts, merged
from sloth.security.cis_controls import CONTROL_PLANE, ON_EVERY_NODE, SETTINGS

# What the script and the special cases of `evaluate_cis_controls.py` read, besides the settings of the controls.
_FLAGS = "kubeconfig config config-dir config-file data-dir authentication-config authorization-config rotate-server-certificates"
_FIELDS = ("anonymous.enabled", "anonymous.conditions.path", "authorizers.type", "serverTLSBootstrap")


@dataclass(frozen=True)
class File:
    """A file on a node, with its mode and owner. `mode` is None if the file is missing."""

    path: str
    mode: int | None = None
    owner: str = ""


@dataclass
class NodeProbeResult:
    """The parsed output of the probe on one node."""

    flags: dict[str, dict[str, list[str]]] = field(default_factory=dict)  # running component -> flag -> values, in order
    configs: dict[str, dict[str, Any]] = field(default_factory=dict)  # with drop-ins merged
    unread: dict[str, str] = field(default_factory=dict)  # configuration -> what is wrong with one of its files
    files: dict[str, list[File]] = field(default_factory=dict)  # by group
    sockets: list[str] | None = None  # lines of `ss`
    addresses: list[tuple[str, str]] = field(default_factory=list)  # interface, address
    firewall: list[str] = field(default_factory=list)  # lines of `nft list table`
    runc: str = ""
    trusted: str = ""  # the network on which its pods talk without the tunnel
    ebpf: str = ""  # `bypass`: its pod network delivers past its firewall; `early-filter`: it will after the next `up`


def build_probe_script(layout: CisLayout | None, unit: str, *, control_plane: bool) -> str:
    """Return the probe's shell script. Without a `layout`, the script reports only the ports."""
    paths = [path.split(".") for path in (*_FIELDS, *(each.field for each in SETTINGS if each.field))]
    components = (*(CONTROL_PLANE if control_plane else ()), *ON_EVERY_NODE) if layout else ()
    layout = layout or CisLayout(pki="", admin=())
    return Texts(__package__).text(
        "probe.sh",
        COMPONENTS=" ".join(components),
        FLAGS=" ".join(sorted({*_FLAGS.split(), *(each.flag for each in SETTINGS)})),
        SECTIONS=" ".join(sorted({word for path in paths for word in path[:-1]})),
        KEYS=" ".join(sorted({path[-1] for path in paths})),
        MANIFESTS=quote(layout.manifests if control_plane else ""),
        PKI=quote(layout.pki),
        ADMIN=join(layout.admin),
        CNI=join(layout.cni),
        UNIT=quote(unit),
        EMBEDDED=quote(layout.embedded_etcd_config),
    )


def parse_probe_output(text: str) -> NodeProbeResult:
    """Parse the probe's output. Raises ValueError if the output is incomplete or malformed."""
    lines = text.rstrip().split("\n")
    if lines[-1] != "end":
        raise ValueError("its response is incomplete")
    answer = NodeProbeResult()
    documents: list[tuple[str, list[str]]] = []
    for line in lines:
        kind, _, rest = line.partition(" ")
        if kind == "config":
            documents.append((rest, []))
        elif kind == "|" and documents:
            documents[-1][1].append(rest)
        elif kind in ("trusted", "ebpf"):
            setattr(answer, kind, rest)
        elif kind == "nft":
            answer.firewall.append(rest)
        else:
            _parse_probe_line(answer, kind, rest)
    for name, content in documents:
        try:
            found: Any = next((value for value, _ in parse_yaml_like_go.parse_documents("\n".join(content))), {})
        except (UnreadableYaml, TooLarge):
            found = None
        if isinstance(found, dict):
            answer.configs[name] = merged(answer.configs.get(name, {}), found)
        else:
            answer.unread[name] = "a configuration file is not valid YAML"
    return answer


def _parse_probe_line(answer: NodeProbeResult, kind: str, rest: str) -> None:
    first, _, more = rest.partition(" ")
    match kind:
        case "running":
            answer.flags[rest] = {}
        case "flag":
            name, _, value = more.partition(" ")
            answer.flags.setdefault(first, {}).setdefault(name, []).append(value)
        case "file":
            mode, owner, path = more.split(" ", 2)
            answer.files.setdefault(first, []).append(File(path, int(mode, 8), owner))
        case "missing":
            answer.files.setdefault(first, []).append(File(more))
        case "unread":
            answer.unread[first] = f"{more} is missing"
        case "sockets":
            answer.sockets = []
        case "socket" if answer.sockets is not None and rest:
            answer.sockets.append(rest)
        case "address":
            answer.addresses.append((first, more.partition("/")[0]))
        case "runc":
            answer.runc = first
