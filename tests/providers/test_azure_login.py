"""The real provider logs in with the environment that sloth gives it. Entra, `az` and the identity endpoint are stand-ins."""

import json
import os
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from sloth import registry
from sloth.api import ClusterSpec, Found, revealed
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from tests.managed.services.fence import fenced
from tests.providers.azure.api import Azure
from tests.providers.azure.catalogue import PUBLIC
from tests.providers.azure.resources import GUID
from tests.providers.bed import open_adapter
from tests.providers.values import to_config

ACCOUNT = {"id": GUID, "tenantId": GUID, "isDefault": True, "user": {"type": "user"}}
TOKEN = {"accessToken": PUBLIC["token"]["access_token"], "tokenType": "Bearer", "expiresOn": "2099-01-01 00:00:00.000000"}
AZ = f"""#!/bin/sh
case "$*" in
version*) echo '{{"azure-cli": "2.80.0"}}' ;;
*get-access-token*) touch "$0.asked"; echo '{json.dumps(TOKEN)}' ;;
'account list'*) echo '{json.dumps([ACCOUNT])}' ;;
*) echo '{json.dumps(ACCOUNT)}' ;;
esac
"""


class Entra(Azure):
    settings = {"features": {}}
    logins = ""

    def respond(self, method, target, data):
        if "/token" in target:
            self.logins += f"{target} {data.decode()}\n"
        return super().respond(method, target, data)


def log_in_with_provider(api, folder):
    with open_adapter(folder, api) as adapter:
        kind = "azurerm_resource_group"
        config = to_config(adapter.provider.schema(kind, source=True), {"name": "names"}, kind, set())
        assert adapter.provider.read_source(kind, config)["id"].endswith("/names")


def log_in_for_locks(api, folder):
    azure = registry.provider("azure")
    group = Found(kind="group", id=api.locked[0], name="locked")
    with patch.dict(os.environ, api.env, clear=True), patch("socket.getaddrinfo", fenced):
        (found,) = azure.read_protected([group], PulumiReader(azure, SimpleNamespace(variables=dict)))
    assert found.protection.startswith(f"az lock delete --ids {group.id}/")


@pytest.mark.parametrize("log_in", [log_in_with_provider, log_in_for_locks])
@pytest.mark.parametrize("way", ["secret", "cli", "federated", "managed-identity"])
def test_only_the_chosen_way_is_used_where_all_would_work(way, log_in, tmp_path):
    (tmp_path / "az").write_text(AZ)
    (tmp_path / "az").chmod(0o755)
    (tmp_path / "token").write_text("federated-assertion\n")
    with closing(Entra(tmp_path)) as api:
        api.allows = lambda right: right.endswith("/read")
        api.env |= {
            "PATH": f"{tmp_path}:{os.environ['PATH']}",
            "ARM_OIDC_TOKEN_FILE_PATH": str(tmp_path / "token"),
            "ARM_MSI_ENDPOINT": f"{api.url}/machine/token",
            "ARM_USE_MSI": "true",
        }
        spec = ClusterSpec(name="shop", pools=(), providers={"azure": {"login": way}})
        with patch.dict(os.environ, api.env, clear=True):
            api.env |= revealed(registry.provider("azure").environment(spec))
        log_in(api, tmp_path)
    used = {
        "secret": "client_secret=test" in api.logins,
        "cli": (tmp_path / "az.asked").exists(),
        "federated": "client_assertion=federated-assertion" in api.logins.replace("&", " ").split(),
        "managed-identity": "/machine/token" in api.logins,
    }
    assert [name for name in used if used[name]] == [way]
