"""What `sloth kubeconfig` refuses, and who can read its output. tests/observe/real has the logins themselves."""

import json
import os
from contextlib import redirect_stdout
from types import SimpleNamespace

import pytest

from sloth.cli.main import app
from sloth.model.secret import Reference, Secret
from sloth.model.spec import OidcSpec
from sloth.operations.logins import actions, oidc_kubeconfig_user

COVERS = ("sloth/operations/logins", "sloth/cli/kubeconfig.py", "sloth/cli/kubeconfig_credential_plugin.py")

REFUSED = {
    "kubeconfig/name": [
        ["--user", "ana", "--group", "system:masters"],
        ["--group", "kubeadm:cluster-admins"],
        ["--user", "system:node:work-1"],
        ["--user", "kubernetes-admin"],
        ["--user", "sloth:ana"],
        ["--user", "oidc:ana@example.com"],
        ["--user", "ana", "--group", " system:masters"],
        ["--user", "ana", "--group", ""],
        ["--user", "ana\x1b[2J"],
        ["--user", "\udcff"],
        ["--user", "ä" * 33],
        ["--user", "group:shop"],
        [f"--group=team-{number}" for number in range(33)],
    ],
    "kubeconfig/ttl": [["--user", "ana", "--ttl", ttl] for ttl in ("9m", "31d", "0", "-1h", "soon")],
    "usage/command-line": [["--user", ""]],
    "kubeconfig/options": [
        ["--ttl", ""],
        ["--ttl", "1h"],
        ["--tenant", "shop"],
        ["-n", "shop"],
        ["--oidc", "--user", "ana"],
    ],
}


@pytest.mark.parametrize(("code", "words"), [(code, words) for code, cases in REFUSED.items() for words in cases])
def test_refusal(envelope, world, code, words):
    world.spec.write_text(world.spec.read_text() + "  access: {oidc: {issuer: 'https://127.0.0.1:1', clientId: sloth}}\n")
    exit_code, document = envelope("kubeconfig", *words)
    assert (exit_code, document["errors"][0]["code"]) == (2, code)


def test_oidc_needs_a_provider(sloth, envelope):
    sloth("up", "--yes")
    assert envelope("kubeconfig", "--oidc")[1]["errors"][0]["code"] == "kubeconfig/no-oidc"


def test_oidc_asks_for_offered_scopes_and_has_no_client_secret(monkeypatch):
    monkeypatch.setattr(
        oidc_kubeconfig_user, "read_url", lambda *_, limit: json.dumps({"scopes_supported": ["openid", "groups", "phone"]})
    )
    secret = Reference({"env": "X"}, lambda _: Secret("client-secret-1"))
    warnings = []
    user = oidc_kubeconfig_user.build_oidc_user(
        OidcSpec(issuer="https://127.0.0.1:1", client_id="sloth", client_secret=secret), warnings.append
    )
    assert [word for word in user["exec"]["args"] if "scope" in word] == ["--oidc-extra-scope=groups"]
    assert "client-secret" not in json.dumps(user)
    assert "secret is not in this kubeconfig" in warnings[0]


def test_oidc_provider_that_does_not_answer_is_a_warning(monkeypatch):
    def refuse(*_, limit):
        raise ConnectionRefusedError

    monkeypatch.setattr(oidc_kubeconfig_user, "read_url", refuse)
    warnings = []
    user = oidc_kubeconfig_user.build_oidc_user(OidcSpec(issuer="https://127.0.0.1:1", client_id="sloth"), warnings.append)
    assert user["exec"]["args"][-2:] == ["--oidc-extra-scope=email", "--oidc-extra-scope=profile"]
    assert "set spec.access.oidc.scopes" in warnings[0]


def redirect_kubeconfig(path, *words):
    """Run the command as a shell does for `> path`, and return the file's permissions."""
    with path.open("w") as file, redirect_stdout(file):
        path.chmod(0o664)
        app(["kubeconfig", *words], standalone_mode=False)
    assert "current-context" in path.read_text()
    return path.stat().st_mode & 0o777


def test_redirected_kubeconfig_is_private_if_it_has_a_key(sloth, world, tmp_path, monkeypatch):
    sloth("up", "--yes")
    login = SimpleNamespace(record=world.state.load(), notes=(), context="ana", facts={}, text="current-context: ana")
    for name in ("create_login", "create_oidc_login"):
        monkeypatch.setattr(actions, name, lambda *_, **__: login)
    for words in ([], ["--json"], ["--user", "ana"]):
        assert redirect_kubeconfig(tmp_path / "out", *words) == 0o600
    assert redirect_kubeconfig(tmp_path / "out", "--oidc") == 0o664


def test_file_that_stays_readable_is_a_warning(sloth, tmp_path, monkeypatch, capsys):
    sloth("up", "--yes")
    monkeypatch.setattr(os, "fchmod", lambda *_: None)
    redirect_kubeconfig(tmp_path / "out")
    assert "cannot be made private" in capsys.readouterr().err
