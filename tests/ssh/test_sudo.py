"""The real sudo with a password, on every way to a host. pam_faillock counts the failures."""

import hashlib
import logging
import os
import pty
import select
import subprocess
import sys
import termios
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from sloth.errors import SlothError
from sloth.model.node_step_types import Upload
from sloth.ssh.download import download_file
from sloth.ssh.interactive_shell import Streams
from sloth.ssh.step_batch_session import SshTransport, interactive
from tests.ssh.conftest import ONE_TRY, make_login, run_as_root
from tests.ssh.lab import PASSWORD, SECOND_PASSWORD
from tests.ssh.test_configurations import RACK, Typist

FROM_VARIABLE = {"sudoPassword": {"env": "LAB_PASSWORD"}}


@pytest.fixture(autouse=True)
def rack(alice, monkeypatch):
    alice.write("config", RACK)
    monkeypatch.setenv("LAB_PASSWORD", PASSWORD)


@pytest.fixture
def count_failures():
    """Count the failures of a user in this test."""
    root = make_login()
    run_as_root(root, "faillock --user admin --reset; faillock --user second --reset")
    return lambda user: int(run_as_root(root, f"faillock --user {user} | grep -c ' V$' || :"))


def as_user(name, provider=FROM_VARIABLE, user=None, **fields):
    return make_login(fields={"user": name, **fields}, provider=provider, user=user)


def fail(login):
    with pytest.raises(SlothError) as caught:
        run_as_root(login)
    return caught.value


@pytest.mark.parametrize("name", ["admin", "free"])
def test_batches_uploads_downloads_and_commands(name, tmp_path, caplog):
    caplog.set_level(logging.DEBUG)
    login, content = as_user(name), os.urandom(200_000)
    digest = hashlib.sha256(content).hexdigest()
    (tmp_path / "up").write_bytes(content)
    session = SshTransport(ONE_TRY).open(login)
    assert session.run([Upload(source=str(tmp_path / "up"), path=f"/root/{name}", sha256=digest)])[0].ok
    session.close()
    download_file(login, f"/root/{name}", tmp_path / "down", digest)
    with (tmp_path / "up").open() as stdin, (tmp_path / "out").open("w") as out:
        assert interactive(login, "id -u; sha256sum; exit 7", Streams(stdin, out, out)) == 7
    assert (tmp_path / "out").read_text() == f"0\n{digest}  -\n"
    assert "horse" not in caplog.text + run_as_root(login, "cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ | tr -d '\\0'")


def test_a_sudo_that_does_not_ask_gets_nothing_even_from_a_login_that_echoes(monkeypatch):
    monkeypatch.delenv("LAB_PASSWORD")  # reading it would fail
    run_as_root(make_login(), "echo 'set -xv' >/home/alice/.bashrc")
    try:
        assert run_as_root(as_user("alice")) == "0 alice"
    finally:
        run_as_root(make_login(), "rm /home/alice/.bashrc")


def test_the_host_s_password_wins_and_the_variable_is_last(monkeypatch, tmp_path):
    (tmp_path / "password").write_bytes(b"\xef\xbb\xbf" + SECOND_PASSWORD.encode() + b"\r\n")
    monkeypatch.setenv("SLOTH_SUDO_PASSWORD", PASSWORD)
    assert run_as_root(as_user("second", sudoPassword={"file": str(tmp_path / "password")})) == "0 second"
    assert run_as_root(as_user("admin", provider={})) == "0 admin"


@pytest.mark.parametrize("source", ["spec", "variable", "terminal"])
def test_a_host_whose_key_nobody_has_confirmed_gets_no_password(monkeypatch, source):
    if source == "variable":
        monkeypatch.setenv("SLOTH_SUDO_PASSWORD", PASSWORD)
    typist = Typist(PASSWORD)
    login = as_user("admin", provider=FROM_VARIABLE if source == "spec" else {}, user=typist if source == "terminal" else None)
    error = fail(replace(login, unconfirmed_key="SHA256:caller"))
    assert (error.code, typist.questions) == ("connect/sudo-refused", [])
    assert "SHA256:caller" in error.detail and "hostKey" in error.hint
    assert run_as_root(login) == "0 admin"


def test_a_wrong_password_is_tried_once(monkeypatch, count_failures):
    monkeypatch.setenv("LAB_PASSWORD", "not the horse")
    with ThreadPoolExecutor() as pool:
        errors = list(pool.map(fail, [as_user("admin")] * 3))
    assert {error.code for error in errors} == {"connect/sudo-password"}
    assert "horse" not in f"{vars(errors[0])}"
    assert count_failures("admin") == 1


def test_a_password_is_not_called_wrong_for_another_host_with_the_same_address(monkeypatch, count_failures):
    monkeypatch.setenv("LAB_PASSWORD", "not the horse")
    fail(as_user("admin"))
    fail(replace(as_user("admin"), node="other-home"))
    assert count_failures("admin") == 2


@pytest.mark.parametrize(
    ("name", "password", "code", "words"),
    [
        ("admin", "one\ntwo\nthree", "connect/sudo-refused", "more than one line"),
        ("admin", "", "credentials/env", "LAB_PASSWORD"),
        ("admin", None, "connect/sudo-refused", "providers.ssh.sudoPassword"),
        ("guest", PASSWORD, "connect/sudo-refused", "may not use sudo"),
    ],
)
def test_refusals_cost_no_failure(monkeypatch, count_failures, name, password, code, words):
    monkeypatch.setenv("LAB_PASSWORD", password or "")
    error = fail(as_user(name, {} if password is None else FROM_VARIABLE))
    assert error.code == code
    assert words in f"{error.summary} {error.detail}"
    assert count_failures(name) == 0


def test_one_question_serves_all_hosts_but_one_with_another_password(host, count_failures):
    user = Typist(PASSWORD, SECOND_PASSWORD)
    logins = [as_user("admin", {}, user, port=port) for port in (host.port, host.other_port)] + [as_user("free", {}, user)]
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(run_as_root, logins)) == ["0 admin", "0 admin", "0 free"]
    assert user.questions == ["sudo password of admin on rack-a:"]
    assert [run_as_root(login) for login in [as_user("second", {}, user), *logins] * 2][:2] == ["0 second", "0 admin"]
    assert (len(user.questions), count_failures("admin"), count_failures("second")) == (2, 0, 1)


def test_a_typo_reaches_one_host(host, count_failures):
    login = as_user("admin", {}, Typist("typo"))
    assert [fail(each).code for each in (login, login, replace(login, port=host.other_port))][:2] == ["connect/sudo-password"] * 2
    assert count_failures("admin") == 1


SHELL = """
import sys
from sloth.model.common_command_options import Options
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.ssh.interactive_shell import Streams
from sloth.ssh.step_batch_session import interactive
from tests.ssh.conftest import make_login
login = make_login(fields={"user": "admin"}, user=TerminalUser(Options()))
sys.exit(interactive(login, "", Streams(sys.stdin, sys.stdout, sys.stderr)))
"""


def test_a_shell_at_a_real_terminal_shows_no_password():
    near, far = pty.openpty()
    screen = b""

    def wait_for(text):
        nonlocal screen
        while text not in screen:
            assert select.select([near], [], [], 60)[0], screen
            screen += os.read(near, 4096)

    with subprocess.Popen([sys.executable, "-c", SHELL], stdin=far, stdout=far, stderr=far) as process:
        try:
            wait_for(b"sudo password of admin on rack-a:")
            os.write(near, f"{PASSWORD}é\x7f\r".encode())
            wait_for(b"# ")
            os.write(near, b"echo is-$(id -u)-in-$PWD; exit 3\r")
            wait_for(b"is-0-in-/home/root")
            assert process.wait(60) == 3
        finally:
            process.kill()
    assert b"horse" not in screen
    assert termios.tcgetattr(far)[3] & termios.ECHO
    os.close(near)
    os.close(far)
