"""Decides who may change which field of a spec: in the editor, in a new cluster, and in a plan of the assistant.

A dry run uses the edited spec before anybody has approved the edit, with this machine's files, variables and credentials. The
owner has access to those anyway. Other users may change only the fields that this module's tables allow.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, TypeAlias

from sloth.addon_manager.definition import is_in_catalogue, load_addon
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.config.yaml_tree_with_positions import Path, format_path
from sloth.errors import UsageError
from sloth.fleet.plans.planned_change import refuse_change
from sloth.model.change import EditSpec
from sloth.model.mask_guessable_secrets import is_for_member, note_member_words
from sloth.model.redaction import contains_mask, find_secrets
from sloth.model.redaction.secret_patterns import is_ordinary_word

Fields: TypeAlias = Mapping[Path, Any]  # plain values, with pools and addons by name

# Plain values below `spec`. `*` is one name or key, `#` one item of a list. Nothing below them is open.
OPEN = (
    "pools.*.name|role|provider|count|size|location|disk|spot|price|keepAddresses",
    "pools.*.size|location|taints.#", "pools.*.labels.*",
    "pools.*.autoscale.min|max", "pools.*.disruption.maxUnavailable|drainTimeout",
    "kubernetes.version", "kubernetes.etcd.args.quota-backend-bytes", "upgrade.batch|canary|pause|timeout", "mesh.mtu",
    "backup.schedule", "backup.keep.last|hourly|daily|weekly", "backup.volumes.scheduled|mounted",
    "backup.volumes.include|exclude.#",
    "scan.exceptions.#.check|subject|reason|until",
    "addons.*.name|enabled",
    "addons.cert-manager|cilium|envoy-gateway|kyverno|longhorn|metrics-server|monitoring|opentelemetry.values.replicas",
    "addons.autoscaler|eks-autoscaler.values.idleTime|utilization|expander",
    "addons.kured.values.days|start|end|timeZone",
    "addons.monitoring.values.retention|retentionSize|interval",
    "addons.traefik.values.redirect|accessLog|logLevel",
)  # fmt: skip
# Why the others are closed, with all that is below them. A test requires every field of the schema in one of the tables.
CLOSED = {
    "it can name files, variables or commands of the server, or where its credentials go": (
        "providers|assistant|git|artifacts|host|network", "scan.osv", "mesh.tailscale|links", "kubernetes.config|registries|api",
        "state", "backup.to|accessKey|secretKey|nodeAccessKey|nodeSecretKey", "pools.*.hosts|host|mounts",
        "addons.*.values|use|chart|path|git|ref|oci|secrets|login", "notify",
    ),
    "it decides what runs on nodes, which hold secrets and may be containers of the server": (
        "kubernetes.distribution|disable|addons|kubelet|apiServer|controllerManager|scheduler|etcd", "backup.volumes.hooks",
        "pools.*.image|kubelet|volumes|schedulable|cpus|memory", "pools.*.autoscale.resources", "kubernetes.containerd|runc",
        "addons.*.version|patches|namespace|releaseName|wait|timeout|ignore",
    ),
    "it grants access, or lifts a protection": (
        "access|protect|isolateApplications|selfHeal|maintenance", "mesh.kind|cidr|clients|port|trusted|relays",
        "kubernetes.safeDefaults|hardening|encryption|secretsEncryption|clusterLogging|clusterEndpoints|support|channel|tier",
        "kubernetes.nodeAccount|admins|identities|identity", "pools.*.public|securityGroups|policies|identity|serviceAccount",
    ),
}  # fmt: skip
NAME: Path = ("metadata", "name")
_SCHEDULE: Path = ("spec", "backup", "schedule")
_BY_NAME = (("spec", "pools"), ("spec", "addons"))
# Clouds put them into the host names and paths of requests that carry the credentials.
_WORDS = {"location": re.compile(r"[\w-]+"), "size": re.compile(r"\w[\w.-]*")}
_SHOWN = 10  # refused fields


def can_change_field(path: Path, *, by_owner: bool) -> bool:
    """Return whether this user may change the spec field at `path`."""
    return by_owner or any(
        len(path) == _count_path_segments(pattern) and _matches_pattern_prefix(path, pattern) for pattern in OPEN
    )


def explain_owner_only_field(path: Path) -> str:
    """Return why only the owner may change a field, or "" if `CLOSED` does not list the field."""
    if path[:1] in (("apiVersion",), ("kind",), ("metadata",)):
        return "it identifies the cluster"
    for reason, patterns in CLOSED.items():
        if any(len(path) >= _count_path_segments(pattern) and _matches_pattern_prefix(path, pattern) for pattern in patterns):
            return reason
    return ""


def check_edit_permissions(before: object, after: object, *, by_owner: bool) -> None:
    """Refuse spec changes that this user may not make. Raises UsageError.

    `after` need not be a valid spec, and nothing in `after` is resolved.
    """
    old, new = list_fields(before), list_fields(after)
    if NAME in new and old.get(NAME) != new[NAME]:  # without a name the spec is invalid, and loading it names the line
        summary = "metadata.name cannot change: that would be the spec of another cluster"
        raise UsageError("web/spec-field", summary, hint=f"keep `name: {old.get(NAME)}`")
    if by_owner:
        return
    reasons = {path: _explain_refusal(path, old, new) for path in list_changed_paths(old, new)}
    lines = [f"{format_path(path)[:120]}: {reason}" for path, reason in reasons.items() if reason]
    if lines:
        summary = "only the owner of the server may make this edit of the spec"
        raise UsageError("web/spec-field", summary, detail="\n".join(lines[:_SHOWN]), hint="undo the edit of these fields")
    register_member_fields(after)


def register_member_fields(document: object) -> None:
    """Tell the masker which names and values of a spec may be a member's."""
    if not is_for_member():
        return
    # Loading the spec masks these, whoever wrote them, so their masks confirm nothing.
    secrets = {secret for _, secret in find_secrets(document) if not is_ordinary_word(secret)}
    for path, value in list_fields(document).items():
        if can_change_field(path, by_owner=False):
            note_member_words(path if str(value) in secrets else [*path, value])


def list_fields(document: object) -> Fields:
    """Return every plain value and empty section of a spec by its path."""
    return dict(_walk_fields(document, ()))


def list_changed_paths(old: Fields, new: Fields) -> list[Path]:
    """Return the paths that were added, removed or changed."""
    # `repr` tells 1 from true.
    return [path for path in {**old, **new} if path not in old or path not in new or repr(old[path]) != repr(new[path])]


def is_resize(edit: EditSpec) -> bool:
    """Return whether the edit sets only the counts of pools."""
    return all(path.split(".")[2:] == ["count"] for path in edit.values)


def check_editable_fields(edit: EditSpec) -> None:
    """Refuse owner-only fields before the spec is read. The assistant never counts as the owner. Raises UsageError."""
    for path, value in edit.values.items():
        if not can_change_field(("spec", *path.split(".")), by_owner=False):
            raise refuse_change(f"a plan cannot set spec.{path[:80]}: edit the file, then `sloth plan`", ", ".join(OPEN))
        if not isinstance(value, (str, int)):
            raise refuse_change(f"spec.{path[:80]} takes a text, a whole number, true or false")
        if contains_mask(value):
            raise refuse_change(
                f"spec.{path[:80]} would get a placeholder as its value", "give the real value, or leave the field out"
            )


def _walk_fields(value: object, path: Path) -> Iterator[tuple[Path, Any]]:
    if isinstance(value, Mapping) and value:
        for key, inner in value.items():
            yield from _walk_fields(inner, (*path, key))
    elif isinstance(value, list) and value:
        items = _key_items_by_name(value, path) if path in _BY_NAME else enumerate(value)
        for key, inner in items:
            yield from _walk_fields(inner, (*path, key))
    else:
        yield path, value


def _key_items_by_name(items: list[Any], path: Path) -> Iterator[tuple[str | int, Any]]:
    """Yield pools or addons keyed by name. Items without a unique name keep their index, so only the owner may edit them."""
    defaults = {"provider": DEFAULT_PROVIDER} if path[-1] == "pools" else {"enabled": True}
    entries = [{**defaults, **(item if isinstance(item, Mapping) else {"name": item})} for item in items]
    uses = Counter(str(entry.get("name")) for entry in entries)
    for index, entry in enumerate(entries):
        name = entry.get("name")
        yield name if isinstance(name, str) and uses[name] == 1 else index, entry


def _count_path_segments(pattern: str) -> int:
    return len(pattern.split(".")) + 1  # with `spec`


def _matches_pattern_prefix(path: Path, pattern: str) -> bool:
    """Return whether `path` matches `pattern` up to the length of the shorter one."""
    return all(
        wanted == "#" if isinstance(step, int) else wanted == "*" or (wanted != "#" and step in wanted.split("|"))
        for step, wanted in zip(path, ["spec", *pattern.split(".")], strict=False)
    )


def _is_member_editable(path: Path, value: object) -> bool:
    if value in ({}, []):
        return any(len(path) < _count_path_segments(pattern) and _matches_pattern_prefix(path, pattern) for pattern in OPEN)
    return can_change_field(path, by_owner=False)


def _explain_refusal(path: Path, old: Fields, new: Fields) -> str:
    """Return why only the owner may make this change, or "" if other users may make the change too."""
    if not all(_is_member_editable(path, fields[path]) for fields in (old, new) if path in fields):
        return explain_owner_only_field(path) or "it is not a field that others may change"
    return _explain_refused_value(path, old, new) if path in new else ""


def _explain_refused_value(path: Path, old: Fields, new: Fields) -> str:
    """Return why only the owner may give an open field this value; nothing if everybody may."""
    match path:
        case ("spec", "pools", _, "role") if path in old or new[path] != "worker":
            return "control-plane nodes get the cluster's keys"
        case ("spec", "pools", _, "provider") if path in old or new[path] not in _list_providers(old):
            return "another provider uses other credentials of the server"
        case ("spec", "pools", _, "location" | "size" as field, *_) if not _WORDS[field].fullmatch(str(new[path])):
            return "this value could change where the cloud's credentials go"
        case ("spec", "addons", str(name), "enabled") if new[path] is not False and not _is_plain_addon(name, new):
            return "switching this addon on can bring files or secrets of the server into the cluster"
    if path == _SCHEDULE and not old.get(path) and _shares_bucket_key(new):
        return "without `nodeAccessKey`, a schedule gives nodes the server's key of the bucket"
    return ""


def _list_providers(fields: Fields) -> list[object]:
    return [value for path, value in fields.items() if path[:2] == ("spec", "pools") and path[3:] == ("provider",)]


def _is_plain_addon(name: str, fields: Fields) -> bool:
    """Return whether the addon is in the catalogue, takes no secret, and has only settings that members may change."""
    settings = [path for path, value in fields.items() if path[:3] == ("spec", "addons", name) and value not in ({}, [])]
    return (
        is_in_catalogue(name)
        and not load_addon(name).secrets()
        and all(can_change_field(path, by_owner=False) for path in settings)
    )


def _shares_bucket_key(fields: Fields) -> bool:
    given = {path[:3] for path in fields}
    return ("spec", "backup", "accessKey") in given and ("spec", "backup", "nodeAccessKey") not in given
