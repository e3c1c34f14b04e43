"""Hosts of one's own with a shared disk for backups, and an operator who has a home, a terminal and a passphrase."""

import os
import re
import select
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from sloth.files.data_and_cache_directories import cache_dir
from tests.e2e.cluster import docker
from tests.e2e.test_existing_hosts import DRIVER, Hosts, container_at

PASSPHRASE = "what only the operator knows"


class Rack(Hosts):
    """The hosts. All have the folder `place` mounted, as from a file server."""

    def __init__(self, bed):
        super().__init__(bed)
        # Not below /tmp, which a host empties at its boot.
        self.place = Path(tempfile.mkdtemp(prefix="sloth-backups-", dir="/var/tmp"))

    def build(self, names):
        self.make(names, {"mounts": [{"hostPath": str(self.place), "nodePath": str(self.place)}]})
        self.containers = {name: container_at(self, name) for name in names}
        self.serve()

    def describe(self, name):
        """Return the host's entry for a pool."""
        return {"name": name, "address": self.addresses[name], "hostKey": self.keys[name]}

    def inside(self, name, *words):
        done = subprocess.run(["docker", "exec", self.containers[name], *words], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def destroy_hosts(self, *names):
        docker("rm", "--force", "--volumes", *(self.containers[name] for name in names))

    def delete(self):
        super().delete()
        shutil.rmtree(self.place)


class Operator:
    """Types in the project's folder, which is in the home with all else that sloth keeps."""

    def __init__(self, rack):
        self.name = rack.bed.name
        self.home = rack.bed.folder / "home"
        self.project = self.home / "shop"
        self.project.mkdir(parents=True)
        self.typed = []
        programs = rack.bed.folder / "bin"
        programs.mkdir()
        (programs / "driver.py").write_text(DRIVER)
        driver = shlex.join([sys.executable, str(programs / "driver.py"), rack.cgroup])
        (programs / "sloth").write_text(f'#!/bin/sh\nexec {driver} "$@"\n')
        (programs / "sloth").chmod(0o755)
        inherited = {key: value for key, value in rack.bed.env.items() if not key.startswith(("XDG_", "SLOTH_DATA_DIR"))}
        # The cache has only downloads, which a new machine would fetch again.
        own = {"HOME": str(self.home), "XDG_CACHE_HOME": str(cache_dir().parent), "PATH": f"{programs}:{os.environ['PATH']}"}
        self.env = inherited | own | {"COLUMNS": "400"}

    def lose_home(self):
        shutil.rmtree(self.home)
        self.project.mkdir(parents=True)

    def type(self, line, code=0):
        """Run the line at a terminal, and answer its questions. Return what it printed."""
        self.typed.append(line)
        keyboard, terminal = os.openpty()
        words = ["setsid", "--wait", "--ctty", *shlex.split(line)]
        process = subprocess.Popen(
            words, cwd=self.project, env=self.env, stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        try:
            with process:
                said = self._converse(process.stdout.fileno(), keyboard)
        finally:
            os.close(terminal)
            os.close(keyboard)
        print(f"$ {line}\n{said}", flush=True)
        assert code in (None, process.returncode), f"{line} -> {process.returncode}\n{said}"
        assert PASSPHRASE not in said
        return said

    def _converse(self, output, keyboard):
        """A passphrase is asked for on the terminal itself, all else on the output."""
        answers = {r"Type the cluster's name[^\n]*: ": self.name, r"\[y/N\] ": "y", r"(?i:passphrase|again)[^\n]*: ": PASSPHRASE}
        said = b""
        while True:
            source = select.select([output, keyboard], [], [])[0][0]
            piece = os.read(source, 65536)
            if not piece:
                return said.decode(errors="replace")
            said += piece
            for question, answer in answers.items():
                if re.search(rf"{question}\n?\Z".encode(), said):
                    os.write(keyboard, f"{answer}\n".encode())
                    break
