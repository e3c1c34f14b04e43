"""Chooses one login method for Azure and disables the others, because Pulumi would try each method in sequence."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from sloth.api import Credential, CredentialsError, Secret, log_in, resolve_secret

SECRET, FEDERATED, MANAGED, CLI = "secret", "federated", "managed-identity", "cli"
# The plugin prefers these, whatever the switches say (go-azure-sdk, auth.NewAuthorizerFromCredentials).
_KEYS = ("ARM_CLIENT_CERTIFICATE", "ARM_CLIENT_CERTIFICATE_PATH", "ARM_CLIENT_SECRET_FILE_PATH", "ARM_CLIENT_SECRET")
CREDENTIALS = (
    Credential("ARM_CLIENT_ID", "clientId", "Application id of the service principal", secret=False, ways=(SECRET, FEDERATED),
               identity=True, rivals=("ARM_CLIENT_ID_FILE_PATH",)),
    Credential("ARM_CLIENT_SECRET", "clientSecret", "Password of the service principal", ways=(SECRET,), rivals=_KEYS[:-1]),
    Credential("ARM_TENANT_ID", "tenantId", "Id of the Entra tenant", secret=False, ways=(SECRET, FEDERATED)),
    Credential("ARM_SUBSCRIPTION_ID", "subscriptionId", "Id of the subscription", secret=False, account=True),
    Credential("ARM_OIDC_TOKEN", "oidcToken", "Token of a federated identity", needed=False, ways=(FEDERATED,)),
)  # fmt: skip
_HINT = "export them, or run `az login` and set spec.providers.azure.login: cli (docs/clouds/azure.md)"
_SWITCHES = {FEDERATED: "ARM_USE_OIDC", MANAGED: "ARM_USE_MSI", CLI: "ARM_USE_CLI"}
_IN_AKS = "ARM_USE_AKS_WORKLOAD_IDENTITY"
_IDS_IN_AKS = {"ARM_CLIENT_ID": ("AZURE_CLIENT_ID",), "ARM_TENANT_ID": ("AZURE_TENANT_ID",)}
_TOKEN_FILES = ("ARM_OIDC_TOKEN_FILE_PATH", "AZURE_FEDERATED_TOKEN_FILE")
_TOKEN_URLS = ("ARM_OIDC_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_URL", "SYSTEM_OIDCREQUESTURI")


def build_login_variables(options: Mapping[str, Any]) -> dict[str, Secret | str]:
    """Build the environment variables with which Pulumi logs in to Azure. Raises CredentialsError."""
    way = choose_login(options)
    found = log_in("azure", _select_credentials(way, options), options, _HINT)
    if way == SECRET:
        return {**_clear_variables(_IN_AKS), **found}
    if way == CLI and not shutil.which("az"):
        raise _missing_credentials_error("the program az", "install the Azure CLI, then `az login`")
    if way == FEDERATED and "ARM_OIDC_TOKEN" not in found:
        found |= _read_oidc_token()
    # Ids that the chosen login did not take belong to the shell's service principal.
    ids = (
        ()
        if way == FEDERATED or not _has_secret_or_certificate()
        else ("ARM_CLIENT_ID", "ARM_CLIENT_ID_FILE_PATH", "ARM_TENANT_ID")
    )
    switches = {variable: str(name == way).lower() for name, variable in _SWITCHES.items()}
    return {**_clear_variables(*_KEYS, *_TOKEN_FILES, _IN_AKS, *ids), **found, **switches}


def choose_login(options: Mapping[str, Any]) -> str:
    """Return the login method that the spec or the environment selects, as a value of `login`."""
    if options.get("login"):
        return str(options["login"])
    if options.get("oidcToken"):
        return FEDERATED
    if options.get("clientSecret") or os.environ.get("ARM_CLIENT_SECRET"):
        return SECRET
    for way, variable in (*_SWITCHES.items(), (FEDERATED, _IN_AKS)):
        if _is_variable_true(variable):
            return way
    # A service principal whose secret was forgotten must not become the person who is logged in.
    names_principal = options.get("clientId") or os.environ.get("ARM_CLIENT_ID") or _has_secret_or_certificate()
    is_switched_off = os.environ.get("ARM_USE_CLI")
    return SECRET if names_principal or is_switched_off or not shutil.which("az") else CLI


def _has_secret_or_certificate() -> bool:
    return any(map(os.environ.get, _KEYS))


def _is_variable_true(variable: str) -> bool:
    return os.environ.get(variable, "").lower() in ("1", "true")


def _clear_variables(*names: str) -> dict[str, Secret | str]:
    return {name: "" for name in names if name in os.environ}


def _select_credentials(way: str, options: Mapping[str, Any]) -> list[Credential]:
    """Select the credentials that the login method `way` uses.

    Optional ids are included, because they choose among tenants or among a machine's identities.
    """
    selected = []
    for each in CREDENTIALS:
        applies = not each.ways or way in each.ways
        may_choose = not each.secret and (options.get(each.option) or not _has_secret_or_certificate())
        if applies or may_choose:
            # The token of a CI job serves every principal that trusts it.
            ways = (way,) if each.ways and each.variable != "ARM_OIDC_TOKEN" else ()
            also = _IDS_IN_AKS.get(each.variable, ()) if way == FEDERATED and _is_variable_true(_IN_AKS) else ()
            selected.append(replace(each, ways=ways, also=also, needed=applies and each.needed))
    return selected


def _read_oidc_token() -> dict[str, Secret | str]:
    """Read the OIDC token from its file, which Pulumi's own login check ignores (pulumi-azure, preConfigureCallback)."""
    for variable in _TOKEN_FILES:
        if path := os.environ.get(variable):
            return {"ARM_OIDC_TOKEN": resolve_secret({"file": path})}
    if any(map(os.environ.get, _TOKEN_URLS)):  # the plugin asks the CI service
        return {}
    raise _missing_credentials_error(
        "ARM_OIDC_TOKEN or ARM_OIDC_TOKEN_FILE_PATH", "export one; in GitHub Actions, permit `id-token: write`"
    )


def _missing_credentials_error(what: str, hint: str) -> CredentialsError:
    return CredentialsError(
        "cloud/no-credentials", f"azure: no credentials; missing: {what}", where="spec.providers.azure", hint=hint
    )
