"""What suites need besides the virtual environment. The runner prepares each once, while it has the network."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from sloth.operations.doctor.checks import stop_engine
from sloth.operations.doctor.docker import is_docker_running
from sloth.pulumi.install import install_pulumi_cli
from tests.clouds.govultr import download as download_govultr
from tests.providers.install import PINNED, install
from tests.runner.homes import new_home
from tests.runner.prerequisites import can_use_docker, succeeds

SLOTH = Path(sys.executable).with_name("sloth")
_AS_ROOT = ("--map-root-user",) if os.geteuid() else ()
# Runs the command that follows in a network namespace with loopback only.
OFFLINE = ("unshare", "--net", *_AS_ROOT, "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


class UnavailableError(Exception):
    """This machine cannot provide a service."""


@contextmanager
def docker() -> Iterator[None]:
    """Provide a Docker engine and the mirror. An engine that was started here is stopped afterwards."""
    if not can_use_docker():
        raise UnavailableError("needs Docker")
    ours = not is_docker_running()
    # An ordinary user is not asked for sudo's password in the middle of a run.
    fix = [] if os.geteuid() else ["--fix", "--yes"]
    with new_home() as env:
        try:
            if subprocess.run([SLOTH, "doctor", *fix], env=env, cwd=env["HOME"], check=False).returncode:
                raise UnavailableError("this machine cannot run nodes: .venv/bin/sloth doctor --fix")
            subprocess.run([SLOTH, "mirror", "create"], env=env, cwd=env["HOME"], check=True)
            yield
        finally:
            if ours:
                stop_engine(Path(env["XDG_DATA_HOME"]) / "sloth")


@contextmanager
def pulumi() -> Iterator[None]:
    """Download or build Pulumi."""
    install_pulumi_cli(lambda event: print(f"  {event.title} {event.detail}", flush=True) if event.kind == "note" else None)
    yield


@contextmanager
def govultr() -> Iterator[None]:
    """Download the source of Vultr's client."""
    if not shutil.which("go"):
        raise UnavailableError("needs Go")
    download_govultr()
    yield


@contextmanager
def hcloud_go() -> Iterator[None]:
    """Download the source of Hetzner's client."""
    if not shutil.which("go"):
        raise UnavailableError("needs Go")
    subprocess.run(["go", "mod", "download"], cwd=Path(__file__).parents[1] / "clouds" / "hcloud_go", check=True)
    yield


@contextmanager
def npm() -> Iterator[None]:
    """Check for Node.js."""
    if not shutil.which("npm"):
        raise UnavailableError("needs npm")
    yield


@contextmanager
def offline() -> Iterator[None]:
    """Check that a suite can get a network namespace."""
    if not succeeds(*OFFLINE, "true"):
        raise UnavailableError("needs a network namespace: Linux with iproute2, as root or with user namespaces")
    yield


@contextmanager
def provider(name: str) -> Iterator[None]:
    """Install a cloud's real provider."""
    if not shutil.which("micromamba"):
        raise UnavailableError("needs micromamba")
    install(name)
    yield


SERVICES = {"docker": docker, "pulumi": pulumi, "npm": npm, "govultr": govultr, "hcloud-go": hcloud_go, "offline": offline}
SERVICES |= {f"{name}-provider": partial(provider, name) for name in PINNED}
