"""The operator's computer: a container with this machine's programs, read-only, this checkout's wheel, and no Docker."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Collection, Mapping
from pathlib import Path

from sloth.runtime.maintenance.pack_sloth_code import select_pins
from tests import tools
from tests.e2e.test_existing_hosts import DRIVER
from tests.installed import ROOT, UV, build_wheel, describe_uv, download_libraries
from tests.realistic_lab.line import Line
from tests.realistic_lab.network import USER_ID, Network, run

HOME = "/home/operator"


class Laptop:
    """Runs commands as a user who is not root. `home` and `programs` are its folders as this machine sees them."""

    def __init__(
        self, network: Network, folder: Path, cgroup: str, env: Mapping[str, str], extra: str = "state", driver: str = DRIVER
    ) -> None:
        """guide/backup.md names the extra `state` for a bucket."""
        self.address = str(network.subnet[3])
        self.home = folder / "home"
        self.programs = folder / "programs"
        self._cgroup = cgroup
        self.home.mkdir(parents=True)
        os.chown(self.home, USER_ID, USER_ID)
        self.programs.mkdir()
        (self.programs / "driver.py").write_text(driver)
        (self.programs / "uv").symlink_to(UV)
        self._add_command("sloth", '"$(uv tool dir)/sloth-kubernetes/bin/python"')
        shared = {"/usr", "/etc/alternatives", "/etc/ld.so.cache", "/etc/ssl/certs", sys.base_prefix, sys.prefix}
        shared |= {os.path.realpath(path) for path in shared}
        shared.add(str(download_libraries(extra)))
        options = [f"--volume={path}:{path}:ro" for path in sorted(shared)]
        options += [f"--volume={self.home}:{HOME}", f"--volume={self.programs}:/lab:ro", "--user=operator", f"--workdir={HOME}"]
        variables = {"PATH": "/lab:/usr/bin", "LANG": "C.UTF-8", "SLOTH_VERSION_CHECK": "off", **env}
        variables |= describe_uv(Path("/tmp/uv"), extra)  # not in the home, which tests delete
        variables["SLOTH_TIMEOUT_FACTOR"] = os.environ.get("SLOTH_TIMEOUT_FACTOR", "1")
        options += [f"--env={name}={value}" for name, value in variables.items()]
        # A shell as the first process collects orphans: the zombie of a killed sloth would keep its lock.
        idle = ["bash", "-c", "sleep infinity & wait"]
        self.container = network.start_container("laptop", self.address, options, idle)
        self.line = Line(self.container)
        wheel = build_wheel(self.programs)
        self.type(f"uv tool install --quiet '/lab/{wheel.name}[{extra}]'")

    def download_wheels(self, extras: Collection[str], python: str) -> None:
        """Fill /lab/wheels with what pip chooses for the sloth of nodes that have this version of Python."""
        pins = [f"{pin.name}=={pin.version}" for pin in select_pins(extras)]
        options = ["--quiet", "--no-deps", "--only-binary=:all:", f"--python-version={python}"]
        run(sys.executable, "-m", "pip", "download", *options, "--dest", self.programs / "wheels", *pins)

    def install_release(self, commit: str) -> str:
        """Add a command that runs the code of an earlier commit with today's libraries. Return its name."""
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit, ":!tests"], capture_output=True, check=False)
        if archive.returncode:
            tools.missing(f"this clone lacks commit {commit}: git fetch --unshallow")
        (self.programs / commit).mkdir()
        run("tar", "-xC", self.programs / commit, stdin=archive.stdout)
        # It reads from its own metadata which libraries its nodes need.
        script = "from hatchling import build; build.prepare_metadata_for_build_wheel('.')"
        run("env", "-C", self.programs / commit, sys.executable, "-c", script)
        run(sys.executable, "-m", "compileall", "-q", self.programs / commit / "sloth")
        self._add_command(f"sloth-{commit}", shlex.join(["env", f"PYTHONPATH=/lab/{commit}", sys.executable]))
        return f"sloth-{commit}"

    def write(self, name: str, text: str) -> None:
        """Write a private file in the operator's home."""
        file = self.home / name
        file.touch(mode=0o600)
        file.write_text(text)
        os.chown(file, USER_ID, USER_ID)

    def type(self, line: str, code: int | None = 0, *, quiet: bool = False) -> str:
        """Run a line in the operator's shell, and require this exit code. Return all that it printed."""
        words = ["docker", "exec", "--env=COLUMNS=400", self.container, "sh", "-c", f"exec 2>&1\n{line}"]
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        print(f"$ {line}\n{'' if quiet else done.stdout}", flush=True)
        assert code in (None, done.returncode), f"{line} -> {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def count_bytes_of(self, line: str) -> int:
        """Run a line, and return the bytes that crossed the operator's line meanwhile."""
        before = self.line.count_bytes()
        self.type(line)
        count = self.line.count_bytes() - before
        print(f"{count:,} bytes on the operator's line", flush=True)
        return count

    def _add_command(self, name: str, python: str) -> None:
        (self.programs / name).write_text(f'#!/bin/sh\nexec {python} /lab/driver.py {self._cgroup} "$@"\n')
        (self.programs / name).chmod(0o755)
