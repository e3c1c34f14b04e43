"""Say what the tests will install, which of them this machine will skip, and how to get what they need.

Standard library only: `make test` runs this before it installs anything.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

SHARED = Path(__file__).resolve().parents[3] / "shared"


class Gap(NamedTuple):
    """Something that the machine lacks."""

    name: str
    skipped: str
    remedy: str


DOCKER = Gap("Docker", "real clusters", "install it, then `sudo usermod -aG docker $USER` and log in again")
ROOT_USER = Gap("root", "tests of file owners and mounts", "run as root in a virtual machine")
PUBLIC_FILES = Gap("../shared", "tests on other projects' release files", "see docs/testing.md")
PROGRAMS = (
    Gap("npm", "the checks of the web UI's scripts", "install Node.js 20 or newer: https://nodejs.org"),
    Gap("go", "tests that build Go programs", "https://go.dev/doc/install"),
    Gap("micromamba", "ShellCheck, and tests with the real Helm, sops and others", "https://mamba.readthedocs.io"),
    Gap("apt-get", "tests with Debian's packages", "use Debian or Ubuntu"),
    Gap("ssh", "tests with OpenSSH", "sudo apt-get install openssh-client"),
    Gap("curl", "tests of downloads on nodes", "sudo apt-get install curl"),
    Gap("openssl", "tests of encryption on nodes", "sudo apt-get install openssl"),
    Gap("ps", "tests that look at processes", "sudo apt-get install procps"),
    Gap("mount", "tests of mounted volumes", "sudo apt-get install mount"),
    Gap("ss", "a test of ports in use", "sudo apt-get install iproute2"),
)


def succeeds(*command: str) -> bool:
    """Return whether a program exists and ends with 0."""
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=15, check=False).returncode == 0
    except (OSError, subprocess.TimeoutExpired):
        return False


def can_use_docker() -> bool:
    """Return whether an engine answers, or this user can install and start one."""
    if succeeds("docker", "version"):
        return True
    if os.environ.get("DOCKER_HOST"):
        return False
    return os.geteuid() == 0 and any(map(shutil.which, ("dockerd", "apt-get")))


def find_gaps() -> list[Gap]:
    """List what the machine lacks and the tests cannot install."""
    present = {DOCKER: can_use_docker(), ROOT_USER: os.geteuid() == 0}
    present.update({gap: bool(shutil.which(gap.name)) for gap in PROGRAMS})
    present[PUBLIC_FILES] = SHARED.is_dir()
    return [gap for gap, found in present.items() if not found]


def list_installations() -> list[str]:
    """Say what a run installs where it is missing."""
    lines = [
        "into .venv: sloth, the test tools and the SDKs of all clouds",
        "into caches: the programs that tests run, such as ShellCheck and npm's packages",
    ]
    if can_use_docker():
        lines.append("into sloth's cache and Docker: Kubernetes and the node image")
    if os.geteuid() == 0 and shutil.which("apt-get"):
        lines.append("with apt, without asking: Docker, mmdebstrap and Go; it starts Docker and changes kernel settings for it")
        lines.append("with apt, for suites that need them: Nix, Chromium, nftables and QEMU")
    return lines


def main() -> int:
    """Print the installations and the gaps. Return 1 if CI lacks a tool."""
    print("The tests install what is missing:", *list_installations(), sep="\n  ")
    gaps = find_gaps()
    for gap in gaps:
        print(f"no {gap.name}: skipping {gap.skipped} ({gap.remedy})")
    tools = [gap.name for gap in gaps if gap is not PUBLIC_FILES]
    if tools and os.environ.get("CI"):
        print(f"CI is set, so nothing may be skipped for a missing tool: {', '.join(tools)}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
