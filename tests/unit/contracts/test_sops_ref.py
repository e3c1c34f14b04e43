"""`{sops: FILE#KEY}`: with the real sops and age, and with a script that shows its arguments."""

import subprocess

import pytest

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError
from tests import tools

TEXT = "cloud:\n  token: s3cret-of-sops\nlist:\n  - first\n  - s3cret-of-a-list\n"


def test_the_program_is_asked_for_one_value(tmp_path, monkeypatch):
    program = tmp_path / "sops"
    program.write_text('#!/bin/sh\necho "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.chdir(tmp_path)
    asked = resolve({"sops": "my secrets.yaml#cloud.tokens.0"}).reveal()
    assert asked == f'--decrypt --extract ["cloud"]["tokens"][0] {tmp_path}/my secrets.yaml'
    assert '["data"]["key.json"][0] ' in resolve({"sops": 'a#["data"]["key.json"][0]'}).reveal()


def test_it_is_not_there_or_the_reference_is_wrong(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(CredentialsError) as caught:
        resolve({"sops": "secrets.yaml#token"})
    assert caught.value.code == "credentials/command"
    for odd in ("secrets.yaml", "#token", 'a#b"]["c', "a#b..c"):
        with pytest.raises(CredentialsError) as caught:
            resolve({"sops": odd})
        assert caught.value.code == "credentials/reference"


def test_a_file_encrypted_with_age(tmp_path, monkeypatch):
    for folder in (tools.conda("go-sops", "3.13.1"), tools.conda("age", "1.3.1")):
        monkeypatch.setenv("PATH", str(folder), prepend=":")
    monkeypatch.setenv("SOPS_AGE_KEY_FILE", str(tmp_path / "key"))
    made = subprocess.run(["age-keygen", "-o", str(tmp_path / "key")], capture_output=True, text=True, check=True)
    recipient = made.stderr.split()[-1]
    file = tmp_path / "secrets.yaml"
    file.write_text(TEXT)
    subprocess.run(["sops", "--encrypt", "--in-place", "--age", recipient, str(file)], check=True, capture_output=True)
    assert "s3cret" not in file.read_text()
    assert resolve({"sops": f"{file}#cloud.token"}).reveal() == "s3cret-of-sops"
    assert resolve({"sops": f"{file}#list.1"}).reveal() == "s3cret-of-a-list"
    with pytest.raises(CredentialsError) as caught:
        resolve({"sops": f"{file}#cloud.none"})
    assert "none" in caught.value.detail
    monkeypatch.setenv("SOPS_AGE_KEY_FILE", str(tmp_path / "other"))
    with pytest.raises(CredentialsError):
        resolve({"sops": f"{file}#cloud.token"})
