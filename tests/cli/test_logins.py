"""What `sloth kubeconfig` refuses before it asks a cluster. tests/observe/real has the logins themselves."""

import json

import pytest

from sloth.model.secret import Reference, Secret
from sloth.model.spec import OidcSpec
from sloth.operations.logins import oidc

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
    "kubeconfig/options": [
        ["--user", ""],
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
    monkeypatch.setattr(oidc, "read_url", lambda *_, limit: json.dumps({"scopes_supported": ["openid", "groups", "phone"]}))
    secret = Reference({"env": "X"}, lambda _: Secret("client-secret-1"))
    warnings = []
    user = oidc.describe_user(OidcSpec(issuer="https://127.0.0.1:1", client_id="sloth", client_secret=secret), warnings.append)
    assert [word for word in user["exec"]["args"] if "scope" in word] == ["--oidc-extra-scope=groups"]
    assert "client-secret" not in json.dumps(user)
    assert "secret is not in this kubeconfig" in warnings[0]


def test_oidc_provider_that_does_not_answer_is_a_warning(monkeypatch):
    def refuse(*_, limit):
        raise ConnectionRefusedError

    monkeypatch.setattr(oidc, "read_url", refuse)
    warnings = []
    user = oidc.describe_user(OidcSpec(issuer="https://127.0.0.1:1", client_id="sloth"), warnings.append)
    assert user["exec"]["args"][-2:] == ["--oidc-extra-scope=email", "--oidc-extra-scope=profile"]
    assert "set spec.access.oidc.scopes" in warnings[0]
