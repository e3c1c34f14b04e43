"""Removes secrets from the contents of a support file.

Strangers read support files, so more is removed than from sloth's other output.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from sloth.addon_manager.definition import load_addon_for_spec
from sloth.config.load import Loaded
from sloth.config.render_effective_spec import render_effective_spec
from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import SlothError
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.chart_values import ChartValues
from sloth.model.redaction import SecretValues, hide_secrets, may_be_token, redact, register_secrets_for_masking
from sloth.model.secret import MASK, learn
from sloth.model.spec import AddonSpec
from sloth.runtime.find_version_lock_file import spec_folder

_HOST_TEXTS = ("content", "onChange", "run", "unless", "undo")


def redact_text(text: str, stored: SecretValues | None = None) -> str:
    """Mask the secrets in one file's text, including the values of the cluster's Secrets if they could be read."""
    return stored.redact(text) if stored else redact(text)


def redact_spec(loaded: Loaded) -> str:
    """Return the spec without the texts of patches, charts' values and the host set-up: a secret can have any name there."""
    document = _mask_command_arguments(hide_secrets(loaded.raw))
    for entry, addon in zip(document["spec"].get("addons", ()), loaded.spec.addons, strict=True):
        values = entry.get("values") or {}
        values |= {name: _mask_values(value) for name, value in values.items() if addon.external or name == "chart"}
        for patch in entry.get("patches", ()):
            patch["patch"] = _mask_values(patch["patch"])
    for holder in (document["spec"], *document["spec"]["pools"]):
        host = holder.get("host", {})
        for entry in (*host.get("files", ()), *host.get("commands", ())):
            entry |= {name: _mask_values(entry[name]) for name in _HOST_TEXTS if name in entry}
    return render_effective_spec(replace(loaded, raw=document))


def learn_referenced_secrets(loaded: Loaded) -> None:
    """Read the secrets that the spec puts into the cluster, where possible, so that their values can be masked.

    Pod logs and events may contain these secrets.
    """
    spec, addons = loaded.spec, ExternalAddons(spec_folder(loaded))
    reads: list[Callable[[], object]] = [partial(each.read, each.source) for each in spec.node_references()]
    reads += [partial(each.read, each.source) for each in spec.kubernetes.list_config_secret_refs()]
    reads += [partial(each.read, each.source) for each in spec.host_references()]
    reads += [partial(resolve, each) for each in (spec.backup.access_key, spec.backup.secret_key) if each]
    reads += [partial(resolve, each) for each in (spec.backup.node_access_key, spec.backup.node_secret_key) if each]
    reads += [partial(resolve, each) for each in spec.network.dns.options.values() if isinstance(each, dict)]
    for addon in spec.addons:
        with suppress(SlothError):  # a plugin that is no longer installed
            references = [*addon.secrets.values(), *map(addon.values.get, load_addon_for_spec(addon).secrets())]
            reads += [partial(addons.secret, addon, each) for each in references if each]
        reads.append(partial(_learn_values_file_secrets, addon, spec_folder(loaded) or Path()))
        if addon.env_file:
            reads.append(partial(addons.fetch, addon))
    for read in reads:
        with suppress(SlothError):
            read()


def _learn_values_file_secrets(addon: AddonSpec, folder: Path) -> None:
    values = ChartValues(replace(addon, secrets={}), lambda name: folder / Path(name).expanduser(), str)
    register_secrets_for_masking(values.content())
    values.secrets()  # decrypts those of SOPS


def _mask_values(value: Any) -> Any:
    """Mask all nested values except booleans and small numbers, such as ports. Keys are kept."""
    if isinstance(value, Mapping):
        return {name: _mask_values(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [_mask_values(inner) for inner in value]
    if value is None or (isinstance(value, (int, float)) and abs(value) < 1 << 16):
        return value
    if may_be_token(str(value), min_length=12):
        learn(str(value))  # for the logs
    return MASK


def _mask_command_arguments(value: Any) -> Any:
    """Mask the arguments in the command of each secret reference, and keep only the program name."""
    if isinstance(value, list):
        return [_mask_command_arguments(inner) for inner in value]
    if not isinstance(value, dict):
        return value
    if list(value) == ["command"] and isinstance(value["command"], list):
        return {"command": [MASK if index else word for index, word in enumerate(value["command"])]}
    return {name: _mask_command_arguments(inner) for name, inner in value.items()}
