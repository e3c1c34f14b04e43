"""`{vault: PATH#KEY}`, read from a Vault on the loopback."""

import os
import ssl

import pytest

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError
from sloth.model.secret import mask
from tests.kube.trust.loopback import authority, server_context
from tests.unit.contracts.fake_vault import TOKEN, vault


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Nobody's own Vault."""
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in [name for name in os.environ if name.startswith(("VAULT_", "BAO_"))]:
        monkeypatch.delenv(name)
    return tmp_path


@pytest.fixture
def server(monkeypatch):
    with vault() as running:
        monkeypatch.setenv("VAULT_ADDR", running.address)
        monkeypatch.setenv("VAULT_TOKEN", TOKEN)
        yield running


def refused(place):
    with pytest.raises(CredentialsError) as caught:
        resolve({"vault": place})
    assert TOKEN not in f"{caught.value.summary}{caught.value.detail}{caught.value.hint}"
    return caught.value


@pytest.mark.parametrize(
    ("place", "value"),
    [
        ("secret/cloud#token", "s3cret-of-vault"), ("secret/cloud#port", "8200"), ("old/cloud#token", "s3cret-of-version-1"),
        ("team/kv/cloud#token", "s3cret-of-a-team"),
    ],
)  # fmt: skip
def test_both_versions_of_the_engine(server, place, value):
    assert resolve({"vault": place}).reveal() == value


def test_what_was_read_is_masked(server):
    resolve({"vault": "secret/cloud#token"})
    assert mask("it is s3cret-of-vault") == "it is ***"


def test_the_token_of_vault_login_and_the_names_of_openbao(server, home, monkeypatch):
    monkeypatch.delenv("VAULT_TOKEN")
    assert "~/.vault-token" in refused("secret/cloud#token").detail
    (home / ".vault-token").write_text(TOKEN)
    assert resolve({"vault": "secret/cloud#token"})
    monkeypatch.setenv("BAO_TOKEN", "another")
    monkeypatch.setenv("BAO_NAMESPACE", "team")
    assert "permission denied" in refused("secret/cloud#token").detail
    assert server.asked[-1][1] == "team"


def test_what_is_not_there(server):
    assert "no key `tokens`, but: port, token" in refused("secret/cloud#tokens").detail
    assert "no secret at this path" in refused("secret/none#token").detail
    assert "preflight" in refused("elsewhere/cloud#token").detail
    for odd in ("secret/cloud", "#token", "secret/../sys/seal#x"):
        assert "PATH#KEY" in refused(odd).detail


def test_the_token_goes_to_no_other_address(server, monkeypatch):
    with vault() as other:
        monkeypatch.setenv("http_proxy", other.address)
        assert resolve({"vault": "secret/cloud#token"})
        server.leads_to = other.address
        monkeypatch.setenv("VAULT_DISABLE_REDIRECTS", "true")
        assert "HTTP 307" in refused("secret/cloud#token").detail
        assert other.asked == []


@pytest.mark.needs("openssl")
def test_only_verified_tls_leaves_this_machine(tls, tls_authority, monkeypatch):
    monkeypatch.setenv("VAULT_TOKEN", TOKEN)
    assert "VAULT_ADDR is not set" in refused("secret/cloud#token").detail
    monkeypatch.setenv("VAULT_ADDR", "http://vault.example.com:8200")
    assert "not https" in refused("secret/cloud#token").detail
    with vault(tls) as running:
        monkeypatch.setenv("VAULT_ADDR", running.address)
        monkeypatch.setenv("VAULT_SKIP_VERIFY", "true")
        assert "certificate" in refused("secret/cloud#token").detail
        monkeypatch.setenv("VAULT_CACERT", str(tls_authority))
        assert resolve({"vault": "secret/cloud#token"}).reveal() == "s3cret-of-vault"


def test_a_vault_that_does_not_answer(server, monkeypatch):
    server.shutdown()
    server.server_close()
    assert refused("secret/cloud#token").hint == "vault status"


def test_one_redirect_of_standby_is_followed(server):
    with vault() as active:
        server.leads_to = active.address
        assert resolve({"vault": "secret/cloud#token"}).reveal() == "s3cret-of-vault"
        active.leads_to = server.address
        assert "HTTP 307" in refused("secret/cloud#token").detail


@pytest.mark.needs("openssl")
def test_redirect_away_from_tls_is_refused(server, tls, tls_authority, monkeypatch):
    with vault(tls) as standby:
        standby.leads_to = server.address
        monkeypatch.setenv("VAULT_ADDR", standby.address)
        monkeypatch.setenv("VAULT_CACERT", str(tls_authority))
        assert "HTTP 307" in refused("secret/cloud#token").detail
    assert server.asked == []


def test_folder_of_authorities_server_name_and_client_certificate(home, monkeypatch):
    (home / "authorities").mkdir()
    (home / "authorities/company.pem").write_bytes(authority())
    context = server_context(home, "vault.test")
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(cadata=authority().decode())
    server_context(home, "client.test")
    client = str(home / "client.test.pem")
    settings = {"CAPATH": str(home / "authorities"), "TLS_SERVER_NAME": "vault.test", "CLIENT_CERT": client, "CLIENT_KEY": client}
    with vault(context) as running:
        monkeypatch.setenv("VAULT_ADDR", running.address)
        monkeypatch.setenv("VAULT_TOKEN", TOKEN)
        for name, value in settings.items():
            refused("secret/cloud#token")
            monkeypatch.setenv(f"VAULT_{name}", value)
        assert resolve({"vault": "secret/cloud#token"}).reveal() == "s3cret-of-vault"


def test_agent_comes_first_and_needs_no_token(server, home, monkeypatch):
    monkeypatch.delenv("VAULT_TOKEN")
    monkeypatch.chdir(home)  # the path of a socket must be short
    with vault(agent_socket="agent.sock") as agent:
        monkeypatch.setenv("VAULT_AGENT_ADDR", agent.address)
        assert resolve({"vault": "secret/cloud#token"}).reveal() == "s3cret-of-vault"
    assert server.asked == []


@pytest.mark.parametrize("form", ['# token_helper = "/old"\ntoken_helper = "%s"\n', '{"token_helper": "%s"}'])
def test_token_helper_replaces_token_file(server, home, monkeypatch, form):
    monkeypatch.delenv("VAULT_TOKEN")
    (home / ".vault-token").write_text("outdated")
    (home / ".vault").write_text(form % (home / "helper"))
    assert "token helper failed" in refused("secret/cloud#token").detail
    (home / "helper").write_text(f'#!/bin/sh\n[ "$1" = get ] && printf {TOKEN}\n')
    (home / "helper").chmod(0o755)
    assert resolve({"vault": "secret/cloud#token"}).reveal() == "s3cret-of-vault"
