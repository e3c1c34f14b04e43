"""Selects the secrets on the operator's computer that the nodes need for maintenance runs and the autoscaler.

Each is a JSON file with `references` (the spec's reference as JSON -> its text), `variables` or `backup_keys`.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping
from functools import partial, reduce
from operator import getitem
from typing import Any

from sloth.backup.state_entries import get_keyring
from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.config.load import Loaded
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.resolve_secret_references import identify, next_to_spec, resolve_verbatim
from sloth.errors import CredentialsError
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.phases.maintenance.install import InheritedFile
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.list_file_and_env_references import list_references

Content = Mapping[str, Any]
# Besides `notify`, these are settings of nodes, which repairs and patches write again.
_ALWAYS_NEEDED_FIELDS = (
    "notify.",
    "kubernetes.",
    "network.proxy.",
    "network.certificateAuthorities.",
    "access.oidc.certificateAuthority",
    "mesh.",
)


def list_secret_readers(loaded: Loaded) -> dict[str, Callable[[], Content]]:
    """Map the name of each secret file to a function that reads the file's content or raises CredentialsError."""
    readers: dict[str, Callable[[], Content]] = {}
    for reference in list_references(loaded.raw):
        field = ".".join(map(str, reference.path[1:]))
        if _is_needed(field, loaded.spec):
            document: Any = loaded.raw
            source = reduce(getitem, reference.path, document)
            readers[_secret_file_name(field, source)] = partial(_read_reference, loaded, field, source)
    return readers | {
        f"login-{cloud.name}": partial(_read_cloud_login, cloud, loaded) for cloud in list_node_managed_clouds(loaded.spec)
    }


def list_inherited_files(loaded: Loaded) -> dict[str, InheritedFile]:
    """Map each secret file of an environment's own variables to the node's file for the main cluster's inherited reference."""
    found = {}
    for reference in list_references(loaded.raw):
        if inherited := loaded.environment.replaced.get(reference.target):
            field, source = ".".join(map(str, reference.path[1:])), {reference.kind: reference.target}
            found[_secret_file_name(field, source)] = InheritedFile(_secret_file_name(field, inherited), identify(source))
    return found


def _secret_file_name(field: str, source: Mapping[str, Any]) -> str:
    # With the source in the name, no node keeps the value of a former one.
    return re.sub(r"[^\w.]", "-", field, flags=re.ASCII) + "-" + hashlib.sha256(identify(source).encode()).hexdigest()[:8]


def read_backup_keys(record: Record) -> Content:
    """Return the backups' private keys by certificate. Raises CredentialsError if this computer lacks the current key."""
    ring = get_keyring(record)
    if ring and not ring[0].key:
        summary = "spec.maintenance.prune needs the backups' private key, which this computer lacks"
        raise CredentialsError("credentials/for-nodes", summary, hint="run `sloth up` on a computer that has it")
    return {"backup_keys": {keys.certificate: keys.key.reveal() for keys in ring if keys.key}}


def _is_needed(field: str, spec: ClusterSpec) -> bool:
    backup = spec.backup
    if field.startswith("backup.") and not spec.has_rounds:
        return False
    if field in ("backup.nodeAccessKey", "backup.nodeSecretKey"):
        return bool(backup.schedule)
    if field in ("backup.accessKey", "backup.secretKey"):  # a schedule without a key of its own has put these on the nodes
        return spec.prunes_in_rounds or bool(backup.schedule and not backup.node_access_key)
    clouds = list_node_managed_clouds(spec)
    if re.match(r"(pools\.\d+\.)?host\.", field):
        return bool(clouds)
    logins = [f"providers.{cloud.name}.{each.option}" for cloud in clouds for each in cloud.credentials]
    return field in logins or field.startswith(
        (*_ALWAYS_NEEDED_FIELDS, *(f"providers.{cloud.name}.bastion." for cloud in clouds))
    )


def _read_reference(loaded: Loaded, field: str, source: Mapping[str, Any]) -> Content:
    if field.startswith("providers."):
        _refuse_inherited_login(loaded, field)
    if field.startswith("notify."):
        value = getattr(loaded.spec.notify, field.removeprefix("notify.")).value  # which refuses what is no URL
    else:
        folder = spec_folder(loaded)
        value = resolve_verbatim(next_to_spec(source, folder, lambda _: None) if folder else source)
    return {"references": {identify(source): value.reveal()}}


def _refuse_inherited_login(loaded: Loaded, field: str) -> None:
    """Keep the main cluster's cloud login off an environment's nodes. The operator's computer still uses that login."""
    if loaded.environment.inherits_option(field):
        raise CredentialsError(
            "credentials/for-nodes",
            f"the control plane of {loaded.spec.name} needs spec.{field}, which an environment does not inherit",
            detail="Autoscaling and self-healing store it there. To share it, repeat the main cluster's reference.",
            hint=f"set spec.{field} in {loaded.environment.file}",
        )


def _read_cloud_login(cloud: Cloud, loaded: Loaded) -> Content:
    spec = loaded.spec
    variables = cloud.environment(spec)
    given = [each for each in cloud.credentials if variables.get(each.variable)]
    # A profile is a file of this computer, and the optional secrets are the tokens of sessions.
    if {each.needed for each in given if each.secret} != {True}:
        summary = f"the control plane needs a lasting key of {cloud.name}: {cloud.name_login(spec)} would not work there"
        raise CredentialsError("credentials/for-nodes", summary, hint=f"set a key or token in spec.providers.{cloud.name}")
    for each in given:
        if each.secret:
            _refuse_inherited_login(loaded, f"providers.{cloud.name}.{each.option}")
    values = {each.variable: variables[each.variable] for each in given}
    return {"variables": {name: value.reveal() if isinstance(value, Secret) else value for name, value in values.items()}}
