"""Lists the actions that a spec makes sloth perform on the computer that uses the spec."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.model.autoscaler_server_placement import AUTOSCALER
from sloth.model.redaction import redact
from sloth.model.text_formatting import make_printable

_READS, _CONTACTS, _LOADS = "reads", "reads or contacts", "loads the plugin"
_SHARES, _LOGS_IN = "may give nodes this computer's keys:", "logs in with"
_REFERENCES = {"command": "runs", "file": _READS, "env": "reads the variable", "vault": "reads from Vault", "sops": "decrypts"}
# `{env: prod}` is no reference here, nor is a worker's `{command: [...]}`.
_FREE_FORM_FIELDS = ("metadata.labels", "spec.pools.*.labels", "spec.addons.*.patches", "spec.addons.*.values.workers")
# Below `spec`. An address counts if it may be a local path, or gets this computer's credentials.
FIELDS = {
    "access.oidc.issuer": "contacts",
    "addons.*.chart": _CONTACTS,
    "addons.*.git": _CONTACTS,
    "addons.*.oci": "contacts",
    "addons.*.path": _READS,
    "addons.*.values.envFile": _READS,
    "addons.*.values.file": _READS,
    "addons.*.values.files.*": _READS,
    "artifacts.mirror": _CONTACTS,
    "assistant.model.url": "contacts",
    "backup.to": "reads, writes and deletes at",
    "git.forgeUrl": "contacts",
    "git.manifests.*": _READS,
    "git.path": _READS,
    "git.repository": _CONTACTS,
    "kubernetes.distribution": _LOADS,
    "maintenance.prune": _SHARES,
    "mesh.links.*.cluster": "reads the state of",
    "mesh.links.*.from": _READS,
    "network.dns.options": "gives the DNS plugin",
    "network.dns.provider": _LOADS,
    "pools.*.mounts.*": "mounts",
    "pools.*.provider": _LOADS,
    "providers.*.authUrl": "contacts",
    "providers.*.cloud": _LOGS_IN,
    "providers.*.entryCertificate": _READS,
    "providers.*.knownHosts": _READS,
    "providers.*.login": _LOGS_IN,
    "providers.*.ports.*": "listens at",
    "providers.*.profile": _LOGS_IN,
    "scan.osv": _CONTACTS,
    "state": "reads and writes the state at",
}


@dataclass(frozen=True, order=True)
class Effect:
    """An action that a spec causes on this computer.

    The spec field is part of the effect, because another field would send a known secret elsewhere.
    """

    field: str
    action: str
    target: str  # JSON

    @classmethod
    def of(cls, field: str, action: str, target: object) -> Effect:
        return cls(field, action, json.dumps(target, sort_keys=True, default=str))

    def __str__(self) -> str:
        return make_printable(f"{self.action} {redact(self.target)} ({self.field})")


def list_spec_effects(document: Mapping[str, Any]) -> Iterator[Effect]:
    for field, action in FIELDS.items():
        yield from (Effect.of(f"spec.{field}", action, value) for value in select_values(document, f"spec.{field}"))
    if "workers" in select_values(document, "spec.selfHeal.*"):
        yield Effect.of("spec.selfHeal", _SHARES, "workers")
    if not any(map(_keeps_autoscaler_off_nodes, select_values(document, "spec.addons.*"))):
        scaled = [pool for pool in select_values(document, "spec.pools.*") if isinstance(pool, Mapping) and "autoscale" in pool]
        yield from (Effect.of("spec.pools.*.autoscale", _SHARES, pool.get("provider")) for pool in scaled)
    for field, reference in find_references(document):
        ((kind, target),) = reference.items()
        yield Effect.of(field, _REFERENCES[kind], target)


def _keeps_autoscaler_off_nodes(entry: Any) -> bool:
    if not isinstance(entry, Mapping) or entry.get("name") != AUTOSCALER:
        return False
    return (
        entry.get("enabled") is False or any(select_values(entry, "values.address")) or any(select_values(entry, "values.image"))
    )


def find_references(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield every value shaped like a reference, with its field. Any field counts, because a recorded spec is not validated."""
    field = ".".join(path)
    if field in _FREE_FORM_FIELDS:
        return
    if isinstance(value, Mapping):
        for name, child in value.items():
            if len(value) == 1 and name in _REFERENCES and isinstance(child, (list, tuple) if name == "command" else str):
                yield field, value
            yield from find_references(child, (*path, str(name)))
    elif isinstance(value, (list, tuple)):
        for child in value:
            yield from find_references(child, (*path, "*"))


def select_values(document: Any, *patterns: str) -> Iterator[Any]:
    """Yield the values at these dotted paths, unless they are empty. `*` stands for every key or item."""
    for pattern in patterns:
        found = [document]
        for step in pattern.split("."):
            found = [child for value in found for child in _list_children(value, step) if child]
        yield from found


def _list_children(value: Any, step: str) -> list[Any]:
    if isinstance(value, Mapping):
        return list(value.values()) if step == "*" else [value.get(step)]
    if step != "*":
        return []
    return list(value) if isinstance(value, (list, tuple)) else [value]
