"""Whatever a login does around sloth's script, batches, uploads and downloads carry exactly their bytes, or fail."""

import hashlib
import random
import shlex
import shutil
import subprocess
from contextlib import ExitStack, closing

import pytest

from sloth.errors import ConnectError, StepError
from sloth.model.node_step_types import Ask, Upload
from sloth.ssh import run_script_over_channel
from sloth.ssh.download import SavedOutput, download_file, save_output
from sloth.ssh.script_framing import Frame, Outcome
from sloth.ssh.step_batch_session import SshTransport
from tests.unit.ssh.ssh_server import Server

DATA = random.Random(1).randbytes(300_000)
DIGEST = hashlib.sha256(DATA).hexdigest()
LOGINS = {
    "greeting": "echo Welcome; @",
    "no line end": r"printf '\033]0;title\007\377'; @",
    "farewell": "@; echo Goodbye; echo Goodbye >&2",
    "much noise": "head -c 200000 /dev/zero; head -c 200000 /dev/zero >&2; @",
    "warning of sudo": "echo 'sudo: unable to resolve host' >&2; @",
    "own exit code": "@; exit 7",
    "merged streams": "exec 2>&1; @",
    "no stderr": "exec 2>/dev/null; @",
    "question": "read -r answer; @",
}
SHELLS = [name for name in ("bash", "tcsh", "zsh", "fish") if shutil.which(name)]


class Host(Server):
    """Runs a command as sshd does: `SHELL -c COMMAND` (session.c, do_child). `@` in `around` stands for that."""

    def execute(self, channel, command):
        super().execute(channel, self.around.replace("@", shlex.join([self.shell, "-c", command])))


@pytest.fixture
def serve(tmp_path):
    with ExitStack() as stack:

        def start(around="@", shell="sh"):
            host = stack.enter_context(closing(Host(tmp_path)))
            host.around, host.shell = around, shell
            return host

        yield start


def run(login, *steps):
    with closing(SshTransport().open(login)) as session:
        return session.run(steps)


@pytest.mark.parametrize(("login", "shell"), [*((name, "sh") for name in LOGINS), *(("greeting", name) for name in SHELLS)])
def test_data_goes_there_and_back_unchanged(serve, tmp_path, login, shell):
    host = serve(LOGINS[login], shell)
    source, there, back = tmp_path / "source", tmp_path / "it's !a\\\\ $file\n2", tmp_path / "back"
    source.write_bytes(DATA)
    upload = Upload(path=str(there), source=str(source), sha256=DIGEST)
    results = run(host.login(), upload, Ask(title="ask", run="echo out; echo err >&2"))
    assert [(result.exit, result.out, result.err) for result in results] == [(0, "", ""), (0, "out", "err")]
    script = f"cat\ncat {shlex.quote(str(there))}\necho changed >&2\nexit 3"
    assert save_output(host.login(), script, "copy", back) == SavedOutput(3, "changed", DIGEST)
    assert back.read_bytes() == DATA
    assert set(host.commands) == {"sh"}
    download_file(host.login(), str(source), back, DIGEST)


@pytest.mark.parametrize(
    ("around", "code"),
    [
        ("@ | dd bs=1 count=1000", "connect/lost"),
        ("@ | sed '3i You have mail'", "connect/garbled"),
        ("@ | sed 3d", "connect/garbled"),
        ("echo Please log in as ubuntu", "connect/lost"),
        ("yes", "step/too-much-output"),
    ],
)
def test_a_stream_that_is_cut_or_changed_leaves_no_file(serve, tmp_path, monkeypatch, around, code):
    monkeypatch.setattr(run_script_over_channel, "_MAX_NOISE", 100_000)
    with pytest.raises((ConnectError, StepError)) as caught:
        save_output(serve(around).login(), "seq 1000", "copy", tmp_path / "back")
    assert caught.value.code == code
    assert not (tmp_path / "back").exists()


def test_a_program_in_the_background_neither_spoils_nor_holds_a_batch(serve, tmp_path, monkeypatch):
    monkeypatch.setattr(run_script_over_channel, "_TICK", 0.05)
    wait = "until [ -e {} ]; do sleep 0.05; done".format
    host = serve(f"({wait('begun')}; printf mail; touch said; {wait('done')}) & @")
    try:
        [result] = run(host.login(), Ask(title="ask", run=f"cd {tmp_path}; touch begun; {wait('said')}; echo out"))
    finally:
        (tmp_path / "begun").touch()
        (tmp_path / "done").touch()
    assert result.out == "out"


def test_a_refusal_of_sudo_is_recognised_after_a_greeting(serve, tmp_path):
    host = serve("echo Welcome >&2; echo 'sudo: a password is required' >&2; exit 1")
    with pytest.raises(ConnectError) as caught:
        save_output(host.login(sudo=True), "true", "copy", tmp_path / "back")
    assert caught.value.code == "connect/sudo-refused"


@pytest.mark.parametrize(
    "refusal",
    [
        "sudo-rs: interactive authentication is required",  # trifectatechfoundation/sudo-rs, src/common/error.rs
        "tester is not in the sudoers file.",
        "Sorry, user tester is not allowed to execute '/usr/bin/sh' as root on host.",
    ],
)
def test_other_refusals_of_sudo_are_no_lost_connection(serve, tmp_path, refusal):
    host = serve(f'echo "{refusal}" >&2; exit 1')
    with pytest.raises(ConnectError) as caught:
        save_output(host.login(sudo=True), "true", "copy", tmp_path / "back")
    assert caught.value.code == "connect/sudo-refused"


def test_a_sudo_that_wants_a_terminal_gets_its_own_hint(serve, tmp_path):
    host = serve("echo 'sudo: sorry, you must have a tty to run sudo' >&2; exit 1")
    with pytest.raises(ConnectError, match="only in a terminal") as caught:
        save_output(host.login(sudo=True), "true", "copy", tmp_path / "back")
    assert "!requiretty" in caught.value.hint


def test_no_path_reaches_a_login_shell_that_may_misread_it(serve, tmp_path):
    with pytest.raises(ValueError, match="misread"):
        save_output(serve().login(), "true", "copy", tmp_path / "back", path="/a!b")


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_output_may_arrive_in_any_pieces_and_counts_only_when_whole(shell):
    out = bytearray()
    frame = Frame(b"printf 0123456789abcdef; printf err >&2", out.extend, digest=True)
    for byte in subprocess.run([shell], input=frame.program, capture_output=True, check=True).stdout:
        assert frame.outcome is None
        frame.feed(bytes([byte]))
    assert out == b"0123456789abcdef"
    assert frame.outcome == Outcome(exit=0, err=b"err", sha256=hashlib.sha256(out).hexdigest())


def test_a_script_that_arrives_in_part_does_not_start(tmp_path):
    program = Frame(b"touch ran\ntrue", bytearray().extend).program
    for size in range(0, len(program) - 2, 5):
        subprocess.run(["sh"], input=program[:size], cwd=tmp_path, capture_output=True, check=False)
    assert not (tmp_path / "ran").exists()
