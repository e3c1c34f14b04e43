"""Defines the findings of `sloth doctor`, and the context through which checks access the machine."""

from __future__ import annotations

import grp
import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from sloth.config.load import Loaded
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.model.spec import NetworkSpec

Membership = Literal["none", "next-login", "active"]
Say = Callable[[str], None]
Work = Callable[[Say], object]  # says how it gets on; raises MachinesError


@dataclass(frozen=True, kw_only=True)
class Finding:
    """The result of one check. `fix` describes what `--fix` would do ("" = nothing)."""

    id: str
    title: str
    ok: bool  # no fault was found
    checked: bool = True  # false: it cannot be checked here, or not yet
    detail: str = ""
    fix: str = ""
    hint: str = ""  # what to type or do by hand
    required: bool = True  # false: worse without, but it works
    packages: tuple[str, ...] = ()  # Debian packages that the fix installs
    commands: tuple[tuple[str, ...], ...] = ()  # commands of the fix, run as root
    engine: bool = False  # the fix starts the Docker engine
    work: Work | None = None  # the fix is sloth's own work, as `fix` says
    work_line: str = ""  # the command that it runs, as this user

    def as_dict(self) -> dict[str, object]:
        names = ("id", "title", "ok", "checked", "required", "detail", "fix", "hint")
        return {name: getattr(self, name) for name in names}


@dataclass(frozen=True, kw_only=True)
class Context:
    """The machine that checks inspect. Tests use another `root`."""

    providers: tuple[str, ...]
    data_dir: Path
    lock: Path | None = None  # sloth.lock beside the spec, if one is at hand
    loaded: Loaded | None = None  # that spec
    root: Path = Path("/")
    platform: str = sys.platform
    uid: int = field(default_factory=os.geteuid)

    @property
    def network(self) -> NetworkSpec:
        """The network settings, which name the CAs that downloads trust."""
        return self.loaded.spec.network if self.loaded else NetworkSpec()

    @property
    def linux(self) -> bool:
        """Whether nodes share this machine's kernel; on other systems Docker runs them in a virtual machine."""
        return self.platform == "linux"

    @property
    def local(self) -> bool:
        """Whether any node is a local container."""
        return DEFAULT_PROVIDER in self.providers

    def path(self, name: str) -> Path:
        """Return the path of a system file, such as `proc/meminfo`, below `root`."""
        return self.root / name.lstrip("/")

    def read(self, name: str) -> str:
        """Text of a system file, "" if it cannot be read."""
        try:
            return self.path(name).read_text(encoding="utf-8", errors="replace")
        except OSError:
            return ""

    def which(self, name: str) -> str:
        """Path of a command, "" if not found. Also searches directories for root."""
        search_path = os.pathsep.join([os.environ.get("PATH", ""), "/usr/local/sbin", "/usr/sbin", "/sbin"])
        return shutil.which(name, path=search_path) or ""

    def ask(self, *command: str, timeout: float = 15.0) -> tuple[int, str]:
        """Exit status and output of a read-only command; 127 if not found, 124 after `timeout` s."""
        english = {**os.environ, "LC_ALL": "C"}  # checks read the output, which apt translates
        try:
            done = subprocess.run(
                command, capture_output=True, text=True, errors="replace", check=False, timeout=timeout, env=english
            )
        except OSError as error:
            return 127, str(error)
        except subprocess.TimeoutExpired:
            return 124, f"timed out after {timeout:.0f} s"
        return done.returncode, (done.stdout + done.stderr).strip()

    def reaches(self, host: str, port: int = 443, timeout: float = 3.0) -> bool:
        """Whether a TCP connection to this address succeeds."""
        try:
            socket.create_connection((host, port), timeout).close()
        except OSError:
            return False
        return True

    def find_package_version(self, package: str) -> str:
        """Return the version that apt would install; "" if its lists have none, as before the first `apt-get update`."""
        if not self.debian:
            return ""
        candidate = re.search(r"Candidate: (\d\S*)", self.ask("apt-cache", "policy", package)[1])
        return candidate[1] if candidate else ""

    def find_membership(self, user: str, group: str) -> Membership:
        """Return whether the user is in the group. A process keeps the groups that its login began with."""
        try:
            entry = grp.getgrnam(group)
        except KeyError:
            return "none"
        if entry.gr_gid in (os.getegid(), *os.getgroups()):
            return "active"
        return "next-login" if user in entry.gr_mem else "none"

    @property
    def debian(self) -> bool:
        """Whether this is a Debian-based system with apt."""
        lines = dict(line.split("=", 1) for line in self.read("etc/os-release").splitlines() if "=" in line)
        words = f"{lines.get('ID', '')} {lines.get('ID_LIKE', '')}".replace('"', "").split()
        return self.linux and bool({"debian", "ubuntu"} & set(words))

    @property
    def systemd(self) -> bool:
        """Whether systemd is the init process (the test in sd_booted(3))."""
        return self.path("run/systemd/system").is_dir()
