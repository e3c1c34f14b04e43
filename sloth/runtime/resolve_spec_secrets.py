"""Resolves the secrets that a spec refers to at the start of a run."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from sloth.addon_manager.cloud_addon_facts import get_addon_provider
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.contracts.resolve_secret_references import resolve
from sloth.dns.load_octodns_provider import load_provider
from sloth.errors import ConfigError, CredentialsError
from sloth.model.command_preconditions import Command
from sloth.model.octodns_provider_list import is_octodns

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.model.secret import Secret
    from sloth.model.spec import AddonSpec

NON_INTERACTIVE_KINDS = (
    "env",
    "file",
)  # the others run a program or ask a server, and a password manager would ask its owner twice


def require_cloud_addon_secrets(loaded: Loaded) -> None:
    """Check the secrets of the cloud addons.

    Raises CredentialsError if a variable or file is missing, and ConfigError if pods cannot use a secret.
    """
    for addon_spec in loaded.spec.addons:
        if addon_spec.enabled and get_addon_provider(addon_spec):
            for name in filter(addon_spec.values.get, load_addon_for_spec(addon_spec).secrets()):
                reference = addon_spec.values[name]
                if reference.keys() & NON_INTERACTIVE_KINDS:
                    try:
                        _refuse_unusable_secret(addon_spec, name, resolve(reference))
                    except CredentialsError as error:
                        advice = f"{addon_spec.name} stores its `{name}` in the cluster, so create a separate one for the cluster"
                        error.detail = f"{error.detail}\n{advice}".strip()
                        raise


def _refuse_unusable_secret(addon_spec: AddonSpec, name: str, secret: Secret) -> None:
    cloud = find_cloud(get_addon_provider(addon_spec))
    if not cloud or name not in cloud.unfit_addon_secrets:
        return
    pattern, what, hint = cloud.unfit_addon_secrets[name]
    if re.match(pattern, secret.reveal()):
        summary = f"{addon_spec.name} cannot log in: its value `{name}` is {what}"
        raise ConfigError("config/cloud-addon", summary, where=f"spec.addons[{addon_spec.name}].values.{name}", hint=hint)


def read_references(loaded: Loaded, command: Command) -> None:
    """Resolve the command's secrets now, so that a missing password or extra stops the run before a machine is created.

    Raises CredentialsError or ConfigError.
    """
    dns = loaded.spec.network.dns
    if command.lifecycle == "creates" and is_octodns(dns.provider):
        load_provider(dns.provider, dns.options)
    for reference in loaded.spec.node_references() if "nodes" in command.secrets else ():
        _ = reference.value
    if "control plane" in command.secrets:
        for reference in loaded.spec.kubernetes.list_config_secret_refs():
            _ = reference.value
    for reference in loaded.spec.host_references() if "host set-up" in command.secrets else ():
        _ = reference.value
