"""Which values of a spec count as secrets, and which forms of a secret are masked."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, quote_plus

import pytest

from sloth.model.redaction import find_secrets, hide_secrets, is_secret_name, register_secrets_for_masking
from sloth.model.secret import learn, mask

COVERS = ("sloth/model/secret.py", "sloth/model/redaction")


@pytest.mark.parametrize("name", ["password", "PGPASSWORD", "apiKey", "jwtSecret", "SECRET_KEY_BASE", "smtp.pass", "sentryDSN"])
def test_secret_names(name):
    assert is_secret_name(name)


@pytest.mark.parametrize(
    "name", ["existingSecret", "secretName", "secretKeyRef", "imagePullSecrets", "token-auth-file", "hostKey", "key", "bypass"]
)
def test_other_names(name):
    assert not is_secret_name(name)


def test_references_switches_and_placeholders_are_no_secrets():
    values = {
        "secretKey": {"env": "SECRET_KEY"},
        "automountServiceAccountToken": False,
        "external-secrets": {"image": {"tag": "v1"}, "replicaCount": 2},
        "args": ["--password=$(PASSWORD)", "--token", "--verbose", "ssh://git@example.com:22/a"],
        "labels": {"secret": "high"},
        "password": "",
    }
    assert list(find_secrets(values)) == []


def test_short_and_numeric_secrets_are_hidden():
    assert hide_secrets({"password": "a", "token": 1234, "port": 80}) == {"password": "***", "token": "***", "port": 80}


def test_ordinary_word_as_a_password_leaves_messages_readable():
    register_secrets_for_masking({"password": "postgres", "token": "Postgres-17"})
    assert mask("postgres: Postgres-17") == "postgres: ***"


def test_encodings_of_a_secret_are_masked():
    secret = 'pä "ss/word 9'
    learn(secret)
    for form in (quote(secret, safe=""), quote_plus(secret), json.dumps(secret, ensure_ascii=False)[1:-1]):
        assert mask(form) == "***"
    assert mask(base64.b64encode(secret.encode()).decode()) == "***"
    for user in ("a:", "ab:", "abc:"):
        assert len(mask(base64.b64encode(f"{user}{secret}@db".encode()).decode())) < 20


def test_secrets_that_begin_alike_are_masked_whole_when_learnt_in_threads():
    values = ["same-head-" + "x" * (number * 37 % 200) for number in range(200)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(learn, values))
    assert {mask(value) for value in values} == {"***"}
