"""The real Vault judges `{vault: PATH#KEY}`, and the fake of the unit tests."""

import json
import os
import subprocess

import pytest

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError
from tests.e2e.cluster import eventually
from tests.ports import free_port
from tests.tools import conda
from tests.unit.contracts import fake_vault
from tests.unit.contracts.test_vault_ref import home  # noqa: F401  a fixture

POLICY = 'path "secret/data/*" { capabilities = ["read"] }'
PLACES = [
    *(f"{path}#{key}" for path, values in fake_vault.SECRETS.items() for key in values),
    *("secret/cloud#tokens", "secret/none#token", "old/none#token", "elsewhere/cloud#token"),
]


class Vault:
    def __init__(self, folder):
        self.program, self.port = conda("vault", "2.0.1") / "vault", free_port()
        self.address = f"http://127.0.0.1:{self.port}"
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "VAULT_ADDR": self.address, "VAULT_TOKEN": "root"}

    def run(self, *words, stdin=""):
        done = subprocess.run([self.program, *words], env=self.env, input=stdin, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout


@pytest.fixture(scope="module")
def vault(tmp_path_factory):
    """It has the fake's engines and secrets."""
    made = Vault(tmp_path_factory.mktemp("vault"))
    options = ["-dev", "-dev-root-token-id=root", "-dev-no-store-token", f"-dev-listen-address=127.0.0.1:{made.port}"]
    with subprocess.Popen([made.program, "server", *options], env=made.env, stdout=subprocess.DEVNULL) as process:
        try:
            eventually(lambda: made.run("read", "secret/config"), 120)
            for mount in fake_vault.MOUNTS.keys() - {"secret/"}:
                made.run("secrets", "enable", f"-path={mount}", "kv-v2" if fake_vault.MOUNTS[mount] else "kv")
            for path, values in fake_vault.SECRETS.items():
                eventually(lambda path=path, values=values: made.run("kv", "put", path, "-", stdin=json.dumps(values)))
            yield made
        finally:
            process.terminate()


@pytest.fixture
def read(monkeypatch):
    def read(place, address, token):
        """Return the value, or the reason of the refusal."""
        monkeypatch.setenv("VAULT_ADDR", address)
        monkeypatch.setenv("VAULT_TOKEN", token)
        try:
            return resolve({"vault": place}).reveal()
        except CredentialsError as error:
            return error.detail

    return read


@pytest.mark.parametrize("place", PLACES)
def test_fake_and_real_give_the_same_result(vault, read, place):
    with fake_vault.vault() as fake:
        assert read(place, vault.address, "root") == read(place, fake.address, fake_vault.TOKEN)


def test_token_needs_only_the_right_to_read_its_path(vault, read):
    vault.run("policy", "write", "reader", "-", stdin=POLICY)
    token = vault.run("token", "create", "-policy=reader", "-no-default-policy", "-field=token")
    assert read("secret/cloud#token", vault.address, token) == "s3cret-of-vault"
    assert "HTTP 403" in read("old/cloud#token", vault.address, token)
    vault.run("token", "revoke", token)
    assert "permission denied" in read("secret/cloud#token", vault.address, token)


def test_deleted_version_gives_no_older_value(vault, read):
    for value in ("first", "second"):
        vault.run("kv", "put", "secret/gone", f"token={value}")
    assert read("secret/gone#token", vault.address, "root") == "second"
    vault.run("kv", "delete", "secret/gone")
    assert "no secret at this path" in read("secret/gone#token", vault.address, "root")
