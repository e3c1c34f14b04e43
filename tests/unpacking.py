"""Runs the nodes' real program for copies of volumes on this machine, for toy nodes."""

import os
import re
import shlex
import subprocess
from functools import cache
from tempfile import NamedTemporaryFile

from sloth.backup.install_node_programs import install_age_and_zstd
from sloth.backup.rewrap_age_header import MAGIC
from sloth.backup.unpack_volume_on_node import JOBS, PROGRAM
from sloth.model.node_step_types import Do, Put, Result
from sloth.node_setup.wait_for_data_disks import _DEFAULT_ROOTS
from tests.ports import free_port
from tests.tools import system
from tests.unit.commands import toy


def require_packers():
    """Install age and zstd, or skip the test."""
    for program in ("age", "zstd"):
        system(program, program)


def pack_in_earlier_format(folder, certificate):
    """Return a copy as the releases up to 0.2.0 made it."""
    with NamedTemporaryFile("w") as file:
        print(certificate, file=file, flush=True)
        command = (
            'tar -C "$0" -czf - . | openssl cms -encrypt -binary -stream -aes-256-gcm -outform DER -recip "$1" '
            "-keyopt rsa_padding_mode:oaep -keyopt rsa_oaep_md:sha256 -keyopt rsa_mgf1_md:sha256"
        )
        return subprocess.check_output(["sh", "-c", command, folder, file.name])


def read_copy(file, key):
    """Return the tar archive in a copy of either format, opened as the reference says."""
    command = 'openssl cms -decrypt -inform DER -inkey /dev/stdin -in "$0" | gzip -d'
    if file.read_bytes().startswith(MAGIC):
        require_packers()
        command = 'age -d -i - "$0" | zstd -d'
    return subprocess.check_output(["sh", "-c", command, file], input=key.reveal().encode())


@cache
def _find_port(_recipient):
    """Return the port for both ends of one transfer."""
    require_packers()
    system("socat", "socat")
    return free_port()


def _meet_on_loopback(command):
    """Let the two ends of a move meet on loopback."""
    found = re.search(r"sender=\S+ receiver=\S+ port=\d+(?= recipient=(\w+))", command)
    if not found:
        assert "sender=" not in command
        return command
    command = command.replace(found[0], f"sender=127.0.0.1 receiver=127.0.0.1 port={_find_port(found[1])}")
    # Toy nodes may take turns at one link to their disks, but these two work at once.
    return re.sub(r"\b(sent|folder)=(/\S+)", lambda path: f"{path[1]}={os.path.realpath(path[2])}", command)


def keep_off_this_machine(command, disk):
    """Move the provisioners' default folders below `disk`. This machine may have volumes of its own there."""
    return re.sub(rf"(?<![\w/.-])(?={'|'.join(_DEFAULT_ROOTS)})", str(disk), command)


def run_unpack_step(step, jobs):
    """Run a step of a transfer, with the folder `jobs` as the node's memory. Return None for other steps."""
    if step == install_age_and_zstd():
        return Result()
    if isinstance(step, Put) and step.path.startswith(f"{JOBS}/"):
        jobs.mkdir(exist_ok=True)
        # `sync -f` would wait for all that this machine writes.
        (jobs / "new").write_text(step.content.replace("sync -f", "sync").replace("/etc/sloth", str(jobs)))
        (jobs / "new").replace(jobs / os.path.basename(step.path))
        return Result(changed=True)
    if not getattr(step, "run", "").startswith(f"sh {PROGRAM} "):
        return None
    env = {"PATH": os.environ["PATH"]} | {name: value.reveal() for name, value in getattr(step, "env", {}).items()}
    command = shlex.split(_meet_on_loopback(keep_off_this_machine(step.run, jobs.parent)).replace(JOBS, str(jobs)))
    done = subprocess.run(command, input=getattr(step, "data", b""), env=env, capture_output=True, check=False)
    out, err = (text.decode(errors="replace").rstrip("\n") for text in (done.stdout, done.stderr))
    return Result(exit=done.returncode, out=out, err=err, changed=isinstance(step, Do))


def let_toys_unpack(patch, before=lambda _host, _step: None):
    """Make sure that toy hosts can run the real program. `before` is called for each step that runs it."""
    require_packers()
    run_other = toy.ToyHost._step

    def run(host, step):
        if getattr(step, "run", "").startswith(f"sh {PROGRAM} "):
            before(host, step)
        return run_unpack_step(step, host.directory / "unpack") or run_other(host, step)

    patch.setattr(toy.ToyHost, "_step", run)
