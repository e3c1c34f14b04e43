"""Keys in files, as ssh takes them: made by ssh-keygen and openssl, compared with what ssh-keygen reads."""

import asyncio
import subprocess
import threading
from pathlib import Path

import asyncssh
import pytest

from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.secret import Secret
from sloth.ssh.keys import Encrypted, generate_key_pair, parse_private_key
from tests.unit.ssh.test_connect import agent, connected, encrypted, refusal, server  # noqa: F401  fixtures


def command(*words, **more):
    return subprocess.run([str(word) for word in words], check=True, capture_output=True, text=True, **more).stdout


def keygen(path, *words, kind="rsa", phrase=""):
    command("ssh-keygen", "-q", "-t", kind, *(("-b", "2048") if kind == "rsa" else ()), "-N", "", "-f", path)
    if words or phrase:
        command("ssh-keygen", "-q", "-p", *words, "-N", phrase, "-f", path)
    return path


FORMS = {
    "openssh": lambda path: keygen(path, kind="ed25519"),
    "pkcs8 of rsa": lambda path: keygen(path, "-m", "PKCS8"),
    "pkcs8 of ecdsa": lambda path: keygen(path, "-m", "PKCS8", kind="ecdsa"),
    "pkcs1": lambda path: keygen(path, "-m", "PEM"),
    "sec1 after its parameters": lambda path: command("openssl", "ecparam", "-name", "secp384r1", "-genkey", "-out", path),
}
TYPED = {
    "as it was made": lambda text: text,
    "windows": lambda text: text.replace("\n", "\r\n"),
    "text before it": lambda text: f"Bag Attributes\n    friendlyName: é\n{text}",
}


@pytest.mark.parametrize("typed", TYPED)
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.needs("ssh", "openssl")
def test_what_ssh_reads_is_read(tmp_path, form, typed):
    path = tmp_path / "id"
    FORMS[form](path)
    path.chmod(0o600)
    key = parse_private_key(Secret(TYPED[typed](path.read_text())))
    assert f"{key.get_name()} {key.get_base64()}" == " ".join(command("ssh-keygen", "-y", "-f", path).split()[:2])


@pytest.mark.needs("ssh", "openssl")
def test_an_ed25519_key_of_openssl_is_read(tmp_path):
    """As ssh does from OpenSSH 9.6 on (its release notes)."""
    path = tmp_path / "id"
    command("openssl", "genpkey", "-algorithm", "ed25519", "-out", path)
    command("openssl", "pkey", "-in", path, "-pubout", "-outform", "DER", "-out", tmp_path / "public")
    assert parse_private_key(Secret(path.read_text())).asbytes()[-32:] == (tmp_path / "public").read_bytes()[-32:]


@pytest.mark.parametrize("form", ["RFC4716", "PKCS8", "PEM"])
@pytest.mark.needs("ssh", "openssl")
def test_a_passphrase_is_noticed_in_every_form(tmp_path, form):
    with pytest.raises(Encrypted):
        parse_private_key(Secret(keygen(tmp_path / "id", "-m", form, phrase="a passphrase").read_text()))


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("PuTTY-User-Key-File-3: ssh-ed25519\nEncryption: none\n", "puttygen"),
        ("", "no private key"),
        ("---- BEGIN SSH2 PUBLIC KEY ----\nAAAA\n---- END SSH2 PUBLIC KEY ----\n", "no private key"),
        (generate_key_pair().private.reveal().replace("\n", "\\n"), "line breaks"),
    ],
)
def test_what_is_no_key_for_ssh_either_has_its_cause(text, why):
    with pytest.raises(ConnectError) as caught:
        parse_private_key(Secret(text))
    assert (caught.value.code, why in caught.value.detail) == ("connect/key-unreadable", True)
    assert ("puttygen" in caught.value.hint) == (why == "puttygen")


@pytest.mark.parametrize("given", ["private", "public beside it", "public"])
@pytest.mark.needs("ssh", "openssl")
def test_the_agent_s_key_that_belongs_to_the_file_is_the_only_one_that_is_shown(server, agent, tmp_path, given):  # noqa: F811
    for _ in range(3):
        agent(generate_key_pair())
    agent(server.user_key)
    path = Path(encrypted(tmp_path, server.user_key))
    if given != "private":
        path.with_suffix(".pub").write_text(server.user_key.public)
    if given == "public beside it":
        path.write_text("-----BEGIN ENCRYPTED PRIVATE KEY-----\nsays nothing\n-----END ENCRYPTED PRIVATE KEY-----\n")
        command("openssl", "genpkey", "-algorithm", "ed25519", "-aes256", "-pass", "pass:secret", "-out", path)
    connected(server.login(key=None, key_file=str(path.with_suffix(".pub") if given == "public" else path)))
    assert len(server.logins) == 1


@pytest.mark.needs("ssh", "openssl")
def test_an_agent_without_the_key_of_the_file_shows_no_other(server, agent, tmp_path):  # noqa: F811
    agent(generate_key_pair())
    file = encrypted(tmp_path, server.user_key)
    error = refusal(server.login(key=None, key_file=file))
    assert (error.code, error.hint, server.logins) == ("connect/no-key", f"ssh-add {file}", [])


def test_a_key_that_others_can_read_is_not_used(server, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    file = tmp_path / "id"
    file.write_text(server.user_key.private.reveal())
    file.chmod(0o640)
    error = refusal(server.login(key=None, key_file=str(file)))
    assert (error.code, error.hint, server.logins) == ("connect/no-key", f"chmod 600 {file}", [])


@pytest.fixture
def signed_only(tmp_path):
    """An SSH server that knows an authority and no key; gives its port and host key."""
    keygen(tmp_path / "ca", kind="ed25519")
    trusted = asyncssh.import_authorized_keys(f"cert-authority {(tmp_path / 'ca.pub').read_text()}")
    host, loop = asyncssh.generate_private_key("ssh-ed25519"), asyncio.new_event_loop()
    listening = loop.run_until_complete(asyncssh.listen("127.0.0.1", 0, server_host_keys=[host], authorized_client_keys=trusted))
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    yield listening.get_port(), host.export_public_key().decode().strip()

    async def end():
        listening.close()
        await listening.wait_closed()

    asyncio.run_coroutine_threadsafe(end(), loop).result(10)
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


@pytest.mark.parametrize("held", ["file", "agent"])
@pytest.mark.parametrize("kind", ["ed25519", "rsa", "ecdsa"])
@pytest.mark.needs("ssh", "openssl")
def test_a_certificate_beside_the_key_is_shown(signed_only, agent, tmp_path, kind, held):  # noqa: F811
    port, host = signed_only
    file = keygen(tmp_path / "id", kind=kind)
    command("ssh-keygen", "-q", "-s", tmp_path / "ca", "-I", "me", "-n", "admin", f"{file}.pub")
    if held == "agent":
        command("ssh-add", "-q", "-", input=file.read_text())
        command("ssh-keygen", "-q", "-p", "-N", "a passphrase", "-f", file)
    connected(Login(node="n", address="127.0.0.1", port=port, user="admin", key_file=str(file), host_keys=(host,)))
