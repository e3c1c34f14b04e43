"""What is taken out of texts that strangers read."""

import pytest

from sloth.model.redaction import hide_secrets
from sloth.model.secret import learn
from sloth.operations.support.redact import _mask_command_arguments, _mask_values, redact_text

COVERS = ("sloth/model/redaction", "sloth/operations/support/redact.py")


@pytest.mark.parametrize(
    ("text", "secret"),
    [
        ("a {} b", "-----BEGIN EC PRIVATE KEY-----\nabc\n-----END EC PRIVATE KEY-----"),
        ("cut off: {}", "-----BEGIN PRIVATE KEY-----\nabc"),
        ("got {} back", "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbmEifQ.c2ln"),
        ("join with {} now", "abcdef.0123456789abcdef"),
        ("sent Bearer {} twice", "abc"),
        ("https://ana:{}@example.com/", "hunter2"),
        ('password="{}" user=ana', "two words"),
        ("apiKey: {}\nport: 80", "abc"),
    ],
)
def test_secret_is_known_by_its_form_and_the_rest_stays(text, secret):
    assert redact_text(text.format(secret)) == text.format("***")


@pytest.mark.parametrize("text", ["{0}", "a{0}", "{0} and {0}.", "{0}{0}"])
def test_known_secret_is_masked_wherever_it_stands(text):
    learn("Zq8/x7")
    assert redact_text(text.format("Zq8/x7")) == text.format("***")


@pytest.mark.parametrize(
    "document",
    [
        lambda secret: {"image": "web", "args": ["serve", "--password", secret, "--token", "--port", "80"]},
        lambda secret: {"env": [{"name": "DB_PASSWORD", "value": secret}, {"name": "MODE", "value": "fast"}]},
        lambda secret: [{"kind": "Secret", "data": {"a": secret}}, {"kind": "ConfigMap", "data": {"a": "plain"}}],
        lambda secret: {"kind": "Secret", "patch": {"type": "Opaque", "stringData": {"$patch": "replace", "a": secret}}},
        lambda secret: {"tokens": [secret], "credentials": {"a": secret, "username": "ana"}},
    ],
)
def test_secret_is_known_by_its_place_and_the_rest_stays(document):
    assert hide_secrets(document("hunter2")) == document("***")


def test_values_of_charts_keep_only_switches_and_small_numbers():
    kept = [None, True, 80, 65535]
    assert _mask_values({"a": [*kept, 65536, "word", "r4nd0mT3xt9876"]}) == {"a": [*kept, "***", "***", "***"]}
    assert redact_text("log: r4nd0mT3xt9876") == "log: ***"


def test_command_that_reads_a_secret_keeps_only_its_program():
    assert _mask_command_arguments([{"a": {"command": ["echo", "hunter2"]}, "b": 1}]) == [
        {"a": {"command": ["echo", "***"]}, "b": 1}
    ]
