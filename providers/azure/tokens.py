"""Gets a token for Azure Resource Manager with the login that `login.py` has chosen. Failures are LookupErrors."""

from __future__ import annotations

import base64
import json
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlencode

from sloth.api import CloudReader

from .certificates import sign_assertion

_CLOUDS = {  # environment -> Resource Manager, Entra (learn.microsoft.com, "National clouds")
    "public": ("https://management.azure.com", "https://login.microsoftonline.com"),
    "usgovernment": ("https://management.usgovcloudapi.net", "https://login.microsoftonline.us"),
    "china": ("https://management.chinacloudapi.cn", "https://login.chinacloudapi.cn"),
}
_METADATA = "http://169.254.169.254/metadata/identity/oauth2/token"
_ASSERTION = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
_CLI_TIMEOUT = 120  # seconds


def get_resource_manager_url(reader: CloudReader) -> str:
    """Return the URL of the Azure Resource Manager that Pulumi uses."""
    return _find_endpoint(reader, "ARM_ENDPOINT", 0)


def fetch_token(reader: CloudReader) -> str:
    """Return an access token."""
    resource = f"{get_resource_manager_url(reader)}/"
    if reader.variable("ARM_USE_CLI") == "true" and not reader.variable("ARM_CLIENT_SECRET"):
        return _fetch_token_from_cli(reader, resource)
    ident = _read_setting(reader, "ARM_CLIENT_ID")
    client = {"client_id": ident} if ident else {}
    if reader.variable("ARM_USE_MSI") == "true" and not reader.variable("ARM_CLIENT_SECRET"):
        query = urlencode({"api-version": "2018-02-01", "resource": resource, **client})
        answer = reader.get_json(f"{reader.endpoint(_METADATA, 'ARM_MSI_ENDPOINT')}?{query}", {"Metadata": "true"})
        return str(answer["access_token"])
    url = f"{_find_endpoint(reader, 'AZURE_AUTHORITY_HOST', 1)}/{reader.variable('ARM_TENANT_ID')}/oauth2/v2.0/token"
    form = {
        "grant_type": "client_credentials",
        "scope": f"{resource}.default",
        **client,
        **_build_client_credentials(reader, ident, url),
    }
    return str(reader.post_form(url, form)["access_token"])


def _find_endpoint(reader: CloudReader, variable: str, column: int) -> str:
    name = reader.variable("AZURE_ENVIRONMENT") or reader.variable("ARM_ENVIRONMENT")  # in the order of pulumi-azure
    known = _CLOUDS.get(name.lower() or "public")
    if not reader.variable(variable) and (known is None or reader.variable("ARM_METADATA_HOSTNAME")):
        raise LookupError(f"the endpoints of this Azure cloud are unknown: set {variable}")
    return reader.endpoint(known[column] if known else "", variable)


def _build_client_credentials(reader: CloudReader, client: str, url: str) -> dict[str, str]:
    """Return the form fields that authenticate the client.

    Like Pulumi, prefer a certificate, then a secret, then a federated token.
    """
    if bundle := _read_certificate(reader):
        assertion = sign_assertion(bundle, reader.variable("ARM_CLIENT_CERTIFICATE_PASSWORD"), client, url)
    elif secret := _read_setting(reader, "ARM_CLIENT_SECRET"):
        return {"client_secret": secret}
    else:
        assertion = reader.variable("ARM_OIDC_TOKEN") or _fetch_github_oidc_token(reader)
    return {"client_assertion_type": _ASSERTION, "client_assertion": assertion}


def _read_certificate(reader: CloudReader) -> bytes:
    try:
        return base64.b64decode(reader.variable("ARM_CLIENT_CERTIFICATE")) or _read_file(reader, "ARM_CLIENT_CERTIFICATE_PATH")
    except ValueError:
        raise LookupError("ARM_CLIENT_CERTIFICATE is not base64") from None


def _read_setting(reader: CloudReader, variable: str) -> str:
    """Return the value of `variable`, or else the content of the file that the matching `*_FILE_PATH` variable names."""
    return reader.variable(variable) or _read_file(reader, f"{variable}_FILE_PATH").decode(errors="replace").strip()


def _read_file(reader: CloudReader, variable: str) -> bytes:
    path = reader.variable(variable)
    try:
        return Path(path).read_bytes() if path else b""
    except OSError as error:
        raise LookupError(f"{variable}: {error.strerror}") from None


def _fetch_github_oidc_token(reader: CloudReader) -> str:
    """Return the OIDC token of the GitHub Actions job (docs.github.com, "OpenID Connect reference")."""
    for prefix in ("ARM_OIDC_REQUEST", "ACTIONS_ID_TOKEN_REQUEST"):
        if url := reader.variable(f"{prefix}_URL"):
            query = urlencode({"audience": "api://AzureADTokenExchange"})
            headers = {"Authorization": f"Bearer {reader.variable(f'{prefix}_TOKEN')}"}
            return str(reader.get_json(f"{url}{'&' if '?' in url else '?'}{query}", headers)["value"])
    raise LookupError("the token of the federated identity was not found: export ARM_OIDC_TOKEN")


def _fetch_token_from_cli(reader: CloudReader, resource: str) -> str:
    words = [shutil.which("az") or "az", "account", "get-access-token", "--output", "json", "--resource", resource]
    words += ["--subscription", reader.variable("ARM_SUBSCRIPTION_ID")]
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=True, timeout=_CLI_TIMEOUT, stdin=subprocess.DEVNULL)
        return str(json.loads(done.stdout)["accessToken"])
    except subprocess.CalledProcessError as error:
        raise LookupError(f"az account get-access-token: {error.stderr.strip()}") from None
    except (OSError, ValueError, subprocess.TimeoutExpired) as error:
        raise LookupError(f"az account get-access-token: {error}") from None
