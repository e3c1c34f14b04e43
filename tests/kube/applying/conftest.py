"""Fixtures: planning and applying in a namespace of the test's own, and `sloth kube` on the command line."""

import os
import subprocess

import pytest

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube._sync.apply import carry_out
from sloth.kube._sync.plan import make_plan
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.testing.kube import FakeKube
from tests.kube.command import command


@pytest.fixture
def plan(client, space):
    """`plan(*items)`: what applying these in the test's namespace would do. Items may be YAML text."""
    client.namespace = space

    def made(*items, chosen=None, force=False, recreate=False, take_over=()):
        text = "---\n".join(item if isinstance(item, str) else yaml_text(item) for item in items)
        found = parse_manifests([("test.yaml", text.encode())])
        return make_plan(client, found, chosen, force=force, recreate=recreate, take_over=take_over)

    return made


@pytest.fixture
def apply(client, plan):
    """`apply(*items)`: plan, and carry it out."""

    def done(*items, chosen=None, force=False, recreate=False):
        made = plan(*items, chosen=chosen, force=force, recreate=recreate)
        carry_out(client, made, chosen, force=force)
        return made

    return done


@pytest.fixture
def kubectl(server, run, tmp_path, kubectl_path, monkeypatch):
    """`kubectl(*words, stdin=…)`: the finished process; `run` has written the kubeconfig."""
    if isinstance(server, FakeKube):
        monkeypatch.setitem(server.tokens, "", "tester")  # kubectl sends no token without TLS
    env = {"HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "config"), "PATH": os.environ["PATH"], "KUBECTL_APPLYSET": "true"}

    def called(*words, stdin=""):
        command = [str(kubectl_path), *words]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, env=env, check=False)

    return called


@pytest.fixture
def run(server, space, tmp_path, monkeypatch):
    """`run("get", "cm")` in the test's own namespace: exit code, stdout, stderr."""
    return command(server.connection, space, tmp_path, monkeypatch)
