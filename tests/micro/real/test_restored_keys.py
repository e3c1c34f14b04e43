"""A restore replaces the signing keys in the objects that `sloth micro deploy` really writes. The API server is real."""

import base64
import json

import pytest
from joserfc import jwt
from joserfc.jwk import KeySet

from sloth.backup import rotate_restored_signing_keys
from sloth.backup.rotate_restored_signing_keys import list_key_ids, replace_keys_except
from tests.micro.real import test_deploy
from tests.micro.real.test_rollout import ISSUING

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop
KINDS = ("configmaps", "services", "cronjobs", "deployments")


def read_key(client, name, namespace):
    return json.loads(base64.b64decode(client.get("secrets", name, namespace)["data"]["key.json"]))


def interrupt(*_):
    raise KeyboardInterrupt


def test_no_object_trusts_a_replaced_key_even_after_an_interruption(shop, client, monkeypatch):
    guest = f"{shop.name}-guest"
    as_guest = "-n", guest, "--prefix", f"/{guest}"
    (shop.folder / "shop.py").write_text(ISSUING)
    shop.deploy()
    shop.write(services=("Orders",))  # without an issuer, these services trust the gateway's key
    shop.deploy(*as_guest)
    names = [f"{shop.name}-login-key", "sloth-gateway-key"]
    old = [read_key(client, name, shop.name) for name in names]
    assert replace_keys_except(list_key_ids(client), client) == {}

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(rotate_restored_signing_keys, "_list_checksum_patches", interrupt)
        replace_keys_except([], client)
    assert replace_keys_except([], client) == {f"{shop.name}/{name}": "" for name in names}

    everything = json.dumps([list(client.list(kind, "*")) for kind in KINDS])
    assert not [key[part] for key in old for part in ("x", "y", "kid") if key[part] in everything]
    assert shop.deploy(*as_guest)["changes"] == []
    shop.write()
    assert shop.deploy()["changes"] == []  # also the checksum that restarts the gateway is as a deploy writes it
    trusted = test_deploy.list_variables(client.get("deployments", "orders", shop.name))["SLOTH_AUTH_JWKS"]
    token = shop.json("token", "--deployed", "--subject", "ann")["token"]
    assert jwt.decode(token, KeySet.import_key_set(json.loads(trusted))).claims["sub"] == "ann"
