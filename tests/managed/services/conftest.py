"""Fakes and their credentials, in an environment without anybody's real ones."""

from __future__ import annotations

import os
import socket
import sys
from contextlib import ExitStack

import pytest

from sloth.managed import pin_addon_images
from sloth.pulumi.install import install_pulumi_cli
from tests.clouds import fakes
from tests.clouds.conftest import pytest_configure
from tests.clouds.fakes.control_plane import control_plane
from tests.clouds.runs.bed import Forks
from tests.managed.services.bed import ServiceBed
from tests.managed.services.fence import fenced
from tests.managed.services.samples import SERVICES

__all__ = ["pytest_configure"]


@pytest.fixture(autouse=True)
def alone(monkeypatch, tmp_path):
    monkeypatch.setattr(socket, "getaddrinfo", fenced)
    monkeypatch.setattr(pin_addon_images, "find_digest", lambda ref, spec: "sha256:" + "ab" * 32)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "aws-config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "aws-credentials"))
    for variable in [*os.environ]:
        mine = variable in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_EC2_METADATA_DISABLED")
        if not mine and (variable.startswith(("AWS_", "GOOGLE_", "ARM_")) or variable.lower().endswith("_proxy")):
            monkeypatch.delenv(variable)


@pytest.fixture(params=SERVICES)
def name(request):
    return request.param


@pytest.fixture
def fake(name, monkeypatch):
    """Without an API server; its credentials are in this process's environment."""
    made = fakes.find(name)()
    with ExitStack() as stack:
        for variable, value in stack.enter_context(made.credentials()).items():
            monkeypatch.setenv(variable, value)
        yield made


@pytest.fixture(scope="session")
def plane(tmp_path_factory):
    with control_plane(tmp_path_factory.mktemp("control-plane")) as made:
        yield made


@pytest.fixture(scope="session")
def forks_of():
    """What forks runs for a service. Only the last one is kept, because each holds an SDK in memory."""
    install_pulumi_cli()
    running = {}

    def get(name):
        for other in {*running} - {name}:
            running.pop(other).close()
        if name not in running:
            running[name] = Forks([sys.executable, "-m", "tests.managed.services.driver", name])
        return running[name]

    yield get
    for forks in running.values():
        forks.close()


@pytest.fixture
def shop(name, plane, forks_of, tmp_path):
    """A user whose cluster does not exist yet."""
    with ExitStack() as stack:
        yield ServiceBed(tmp_path / "user", forks_of(name), stack, plane, name)
