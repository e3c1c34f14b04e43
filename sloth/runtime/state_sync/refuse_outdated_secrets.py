"""Remembers the secrets that sloth has stored in the cluster, and refuses a value that has been replaced.

An application keeps its replaced values in its own journal (`sloth.applications.fill_secrets_from_cluster`),
and keeps the newer value.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Any

from sloth.add_options_to_hints import add_selection_options
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.web_ui_addon_settings import NAME as UI
from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.errors import CredentialsError, SlothError
from sloth.model.applied_spec_history import SecretHistory
from sloth.model.saved_cluster_state import FIRST_SCHEMA, Record
from sloth.model.secret import Reference, Secret
from sloth.model.shared_cli_flag_names import RESTORE_SECRET
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.state_sync.spec_digests import IN_FILE, digest_value

_MAX_DIGESTS = 50  # of one secret


def with_secret_digests(context: OpenRun, record: Record, scope: Callable[[str], bool]) -> Record:
    """Return the record with digests of the secrets that a successful run applied. A failed run's values replace nothing."""
    if record.mesh_seed is None or record.schema == FIRST_SCHEMA:
        return record
    found = dict(record.secret_histories)
    for name, digest in _digest_secrets(context, record.mesh_seed, scope):
        known = found.get(name, SecretHistory(digests=(digest,)))
        if digest not in known.digests or (digest != known.digests[-1] and name in context.options.restored_secrets):
            digests = (*(each for each in known.digests if each != digest), digest)[-_MAX_DIGESTS:]
            known = SecretHistory(digests=digests, replaced_at=time.time() - context.elapsed)
        found[name] = known
    return replace(record, secret_histories=found)


def list_replaced_secrets(context: OpenRun, scope: Callable[[str], bool]) -> list[str]:
    """List the secrets whose value on this computer has been replaced in the cluster."""
    key, histories = context.record.mesh_seed, context.record.secret_histories
    if key is None or not histories:
        return []
    return [
        name
        for name, digest in _digest_secrets(context, key, scope)
        if name in histories and digest in histories[name].digests[:-1] and name not in context.options.restored_secrets
    ]


def refuse_replaced_secrets(context: OpenRun, scope: Callable[[str], bool]) -> None:
    """Raise CredentialsError if the run would put back a replaced secret."""
    if names := list_replaced_secrets(context, scope):
        command = add_selection_options(f"sloth up {_format_restore_flags(names)}", context.options)
        advice = f"Get the newer value. To return to the older value on purpose: {command}"
        summary = f"this computer's value of {', '.join(names)} has been replaced in the cluster: nothing was changed"
        raise CredentialsError("credentials/replaced", summary, detail=advice, hint="sloth plan")


def refuse_older_revision(context: OpenRun, addon: str, when: str) -> None:
    """Raise CredentialsError if a secret of the addon has been replaced since the revision from the time `when`."""
    seconds = datetime.fromisoformat(when).timestamp() if when else 0
    names = [
        name
        for name, history in context.record.secret_histories.items()
        if name.startswith(f"{addon}/") and history.replaced_at > seconds and name not in context.options.restored_secrets
    ]
    if names:
        flags = _format_restore_flags(names)
        advice = f"Revert the spec and run `sloth up` instead. To return to the older value on purpose, add {flags}"
        summary = f"the revision has a value of {', '.join(names)} that has been replaced: nothing was changed"
        raise CredentialsError("credentials/replaced", summary, detail=advice, hint=f"sloth addons history {addon}")


def can_restore_secret(context: OpenRun, entry: AddonSpec, name: str) -> bool:
    """Tell whether an application's variable or file may get back an earlier value. A file in Git is no secret."""
    if f"{entry.name}/{name.lstrip('/')}" in context.options.restored_secrets:
        return True
    if entry.is_deploy or name not in entry.config_files:
        return False
    from sloth.git.history import read_history  # rarely needed

    history = read_history(spec_folder(context.loaded))
    return context.loaded.copied or bool(history and history.read_files("HEAD", [entry.config_files[name]]))


def _format_restore_flags(names: list[str]) -> str:
    return " ".join(f"{RESTORE_SECRET} {name}" for name in names)


def _digest_secrets(context: OpenRun, key: Secret, scope: Callable[[str], bool]) -> Iterator[tuple[str, str]]:
    """Yield the name and digest of each secret in `scope`.

    An unreadable secret is skipped: the code that uses it reports that.
    """
    spec, read = context.loaded.spec, context.fetcher.read_secret
    readers: dict[str, Callable[[], str]] = {name: partial(_reveal, each) for name, each in _list_node_secrets(spec)}
    readers |= {name: partial(read, each) for name, each in _list_node_logins(spec).items() if each and isinstance(each, Mapping)}
    withheld = {name for name in readers if name.startswith("providers.") and context.loaded.environment.inherits_option(name)}
    readers = {name: reader for name, reader in readers.items() if scope(f"spec.{name}") and name not in withheld}
    for entry in spec.addons:
        if entry.enabled and not entry.use and scope(f"spec.addons[{entry.name}]{IN_FILE}"):
            values: dict[str, Any] = {name: entry.values.get(name) for name in load_addon_for_spec(entry).secrets()} | dict(
                entry.secrets
            )
            if entry.name == UI and spec.access.oidc and spec.access.oidc.client_secret:
                values["clientSecret"] = spec.access.oidc.client_secret.source
            readers |= {f"{entry.name}/{name}": partial(read, each) for name, each in values.items() if each}
    for name, reader in readers.items():
        with suppress(SlothError):
            yield name, digest_value(key, [name, reader().strip()])


def _reveal(reference: Reference) -> str:
    return reference.value.reveal()


def _list_node_logins(spec: ClusterSpec) -> dict[str, Any]:
    """List the bucket and cloud credentials that the nodes get. Other credentials may differ between operators."""
    backup = spec.backup
    found: dict[str, Any] = {}
    if backup.schedule:
        found |= {"backup.nodeAccessKey": backup.node_access_key, "backup.nodeSecretKey": backup.node_secret_key}
    if spec.prunes_in_rounds or (backup.schedule and not backup.node_access_key):
        found |= {"backup.accessKey": backup.access_key, "backup.secretKey": backup.secret_key}
    for cloud in list_node_managed_clouds(spec):
        given = spec.providers.get(cloud.name, {})
        found |= {f"providers.{cloud.name}.{each.option}": given.get(each.option, {}) for each in cloud.credentials}
    return found


def _list_node_secrets(spec: ClusterSpec) -> list[tuple[str, Reference]]:
    config = spec.kubernetes.options.get("config")
    found: dict[str, object] = {
        "notify.url": spec.notify.url,
        "notify.heartbeat": spec.notify.heartbeat,
        "network.proxy.url": spec.network.proxy and spec.network.proxy.url,
        "mesh.tailscale.authKey": spec.mesh.tailscale.auth_key,
        **{f"kubernetes.registries.logins.{host}": login.password for host, login in spec.kubernetes.logins.items()},
        **{f"kubernetes.config.{name}": value for name, value in (config if isinstance(config, Mapping) else {}).items()},
    }
    for prefix, setup in {"host": spec.host, **{f"pools.{pool.name}.host": pool.host for pool in spec.pools}}.items():
        for file in setup.files:
            if isinstance(file.content, Reference) and "file" not in file.content.source:  # a file counts as part of the spec
                found[f"{prefix}.files.{file.path}"] = file.content
        for number, command in enumerate(setup.commands):
            found |= {f"{prefix}.commands.{command.name or number}.{name}": each for name, each in command.env.items()}
    return [(name, each) for name, each in found.items() if isinstance(each, Reference) and not isinstance(each.source, str)]
