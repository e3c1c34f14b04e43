"""Fills in an application's secrets from the cluster where the local values are missing or outdated."""

from __future__ import annotations

import base64
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.describe_addon_changes import keyed_digest
from sloth.addon_manager.manifest_source_protocols import AppSecrets, Object
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.render import derive_file_secret_key
from sloth.errors import SlothError
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses.removed_keys_and_fields import is_foreign_value
from sloth.model.redaction import register_secrets_for_masking
from sloth.model.shared_cli_flag_names import RESTORE_SECRET
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_DELETED = "-"  # before the digest of a value that was deleted instead of overwritten


@dataclass(frozen=True)
class CompleteSecrets:
    """All secret variables and files of an application."""

    variables: dict[str, str]
    files: dict[str, bytes]


def complete_secrets(entry: AddonSpec, local: AppSecrets, client: Client, warn: Callable[[str], None]) -> CompleteSecrets:
    """Return the local secrets, with the cluster's value for each secret that this computer cannot read.

    Raises the secret's own error if the cluster lacks the value too. Raises ApiError.
    """
    given = (*local.variables.values(), *local.files.values(), local.env_file_error)
    is_complete = not any(isinstance(value, SlothError) for value in given)
    live_variables, live_files = ({} if is_complete else _read_managed_values(entry, part, client) for part in ("env", "files"))
    complete = CompleteSecrets({}, {})

    def keep(name: str, value: bytes | None, error: SlothError) -> bytes:
        if value is None:
            raise error
        warn(f"{name} keeps its value in the cluster: {error.summary}")
        return value

    if local.env_file_error:
        others = {name: value.decode() for name, value in live_variables.items() if name not in local.variables}
        if not live_variables:
            raise local.env_file_error
        warn(f"{entry.env_file} is not on this computer, so its variables keep their values in the cluster")
        complete.variables.update(others)
    for name, value in local.variables.items():
        complete.variables[name] = value if isinstance(value, str) else keep(name, live_variables.get(name), value).decode()
    for path, content in local.files.items():
        complete.files[path] = (
            content if isinstance(content, bytes) else keep(path, live_files.get(derive_file_secret_key(path)), content)
        )
    register_secrets_for_masking(complete.variables)
    return complete


def list_outdated_secrets(
    entry: AddonSpec, local: CompleteSecrets, client: Client, *, replaced: Collection[str], key: str
) -> list[str]:
    """List the variables and files whose local value has been replaced in the cluster. Raises ApiError.

    `replaced` has the digests from `digest_replaced_secrets`.
    """
    values = [("env", name, name, value.encode()) for name, value in local.variables.items()]
    values += [("files", path, derive_file_secret_key(path), content) for path, content in local.files.items()]
    outdated = []
    for part, title, name, value in values:
        digest = _digest_value(key, f"{entry.name}-{part}", name, base64.b64encode(value).decode())
        # `up` may add a deleted variable again, because that overwrites nothing.
        is_former = digest in replaced or (entry.is_deploy and _DELETED + digest in replaced)
        if is_former and _read_managed_values(entry, part, client).get(name) != value:
            outdated.append(title)
    return outdated


def keep_newer_secrets(
    entry: AddonSpec, local: CompleteSecrets, outdated: Collection[str], client: Client, warn: Callable[[str], None]
) -> CompleteSecrets:
    """Merge the local and the live secrets so that no variable is deleted and no outdated value is applied.

    Used for a deploy, and when local secrets are outdated.
    """
    variables = {name: value.decode() for name, value in _read_managed_values(entry, "env", client).items()}
    live_files = _read_managed_values(entry, "files", client)
    kept_files = {
        path: live_files[key] for path in outdated if path in local.files and (key := derive_file_secret_key(path)) in live_files
    }
    if outdated:
        flags = " ".join(f"{RESTORE_SECRET} {entry.name}/{name.lstrip('/')}" for name in outdated)
        names = ", ".join(outdated)
        warn(f"this computer's value of {names} has been replaced, and is not applied; to return to it, add {flags} to `up`")
    if missing := ", ".join(sorted(variables.keys() - local.variables.keys())):
        warn(f"this computer lacks {missing}, which only `sloth up` with up-to-date secrets deletes")
    variables |= {name: value for name, value in local.variables.items() if name not in outdated}
    register_secrets_for_masking(variables)
    return CompleteSecrets(variables, local.files | kept_files)


def digest_replaced_secrets(objects: Sequence[Object], client: Client, key: str) -> list[str]:
    """Return a digest of each secret value in the cluster that these objects overwrite or delete. Raises ApiError."""
    secrets = [fold_string_data(item) for item in objects if item["kind"] == "Secret"]
    return [
        ("" if name in (item.get("data") or {}) else _DELETED) + _digest_value(key, name_of(item), name, value)
        for item, live in zip(secrets, fetch_live_objects(secrets, client), strict=True)
        for name, value in ((live or {}).get("data") or {}).items()
        if (item.get("data") or {}).get(name) != value
    ]


def _digest_value(key: str, secret: str, name: str, encoded: str) -> str:
    return keyed_digest(key, [secret, name, encoded])[:16]


def _read_managed_values(entry: AddonSpec, part: str, client: Client) -> dict[str, bytes]:
    """Return the values in one of the application's Secrets, without the keys that other field managers have added."""
    (secret,) = client.look_up([(client.resource("secrets"), entry.namespace, f"{entry.name}-{part}")])
    if not secret or (secret["metadata"].get("labels") or {}).get(LABEL) != entry.name:
        return {}
    values = secret.get("data") or {}
    own = (key for key in values if key in entry.secrets or not is_foreign_value(secret, key, (client.manager,)))
    return {key: base64.b64decode(values[key]) for key in own}
