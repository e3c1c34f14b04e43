"""Runs the Docker fixes of `sloth doctor` against a release's real packages, in apt's simulation. Nothing is installed."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from sloth.operations.doctor import docker_and_go_checks
from sloth.operations.doctor.checks import Context, apply_fixes
from tests.debian_sources import format_source


@dataclass(frozen=True, kw_only=True)
class SimulatedSystem(Context):
    """A system with systemd and AppArmor, without packages, whose apt has never fetched its lists."""

    requested: list[str] = field(default_factory=list)  # packages, as doctor named them
    programs: set[str] = field(default_factory=set)

    def which(self, name: str) -> str:
        return name if name in self.programs else ""

    def ask(self, *command: str, timeout: float = 15.0) -> tuple[int, str]:
        if command[0] == "apt-cache":
            return 0, self.run_apt(*command)
        return (0, "") if {"docker", "dockerd"} <= self.programs else (1, "")

    def run_apt(self, *command: str) -> str:
        env = {**os.environ, "APT_CONFIG": str(self.root / "apt.conf"), "LC_ALL": "C"}
        done = subprocess.run(command, cwd=self.root, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def run_fix(self, command: Sequence[str]) -> None:
        if "update" in command:
            self.run_apt(*command, "--error-on=any")
        elif "install" in command:
            self.requested.extend(word for word in command[command.index("install") + 1 :] if not word.startswith("-"))
            simulation = self.run_apt(*command, "--simulate")
            self.run_apt("apt-get", "download", *re.findall(r"^Inst (docker\S*|apparmor) ", simulation, re.MULTILINE))
            for package in self.root.glob("*.deb"):
                contents = self.run_apt("dpkg-deb", "--contents", str(package))
                self.programs.update(re.findall(r"/s?bin/([^/\s]+)", contents))


def fix_docker(release: str, root: Path) -> SimulatedSystem:
    """Return the system as one `sloth doctor --fix` leaves it."""
    folders = {"State::Lists": "lists", "Cache": "cache", "Etc::SourceParts": "empty", "Etc::PreferencesParts": "empty"}
    places = {**folders, "State::status": "status", "Etc::SourceList": "sources.list"}
    files = {
        "apt.conf": "".join(f'Dir::{key} "{root / name}";\n' for key, name in places.items()),
        "sources.list": format_source(release),
        "status": "",
        "etc/os-release": "ID=debian\n",
        "sys/module/apparmor/parameters/enabled": "Y\n",
    }
    for name in ("lists/partial", "cache/archives/partial", "empty", "run/systemd/system"):
        (root / name).mkdir(parents=True)
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    system = SimulatedSystem(providers=("local",), data_dir=root / "data", root=root, platform="linux", uid=0)
    apply_fixes(
        lambda: [docker_and_go_checks.check_docker_cli(system), docker_and_go_checks.check_docker_running(system)],
        system.data_dir,
        say=print,
        ask=lambda _: True,
        run=system.run_fix,
        context=system,
    )
    return system
