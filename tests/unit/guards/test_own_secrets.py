"""The command line keeps its secrets from the programs that it starts."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import sloth
from sloth.contracts.resolve_secret_references import resolve
from sloth.fleet.plans.run_sloth_subprocess import build_environment
from sloth.model import hide_secret_env_variables
from sloth.model.common_command_options import Options
from sloth.state.passphrase import SOURCES, passphrase

COVERS = ("sloth/model/hide_secret_env_variables.py", "sloth/fleet/plans/run_sloth_subprocess.py")

SECRETS = {name: f"secret of {name}" for name in hide_secret_env_variables.VARIABLES}
USER = "{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: %s}}}"
KUBECONFIG = f"""current-context: c
contexts: [{{name: c, context: {{cluster: c, user: u}}}}]
clusters: [{{name: c, cluster: {{server: "https://127.0.0.1:1"}}}}]
users: [{USER}]
"""


@pytest.fixture
def withheld(monkeypatch):
    monkeypatch.setattr(hide_secret_env_variables, "_withheld", {})
    for name, value in SECRETS.items():
        monkeypatch.setenv(name, value)
    hide_secret_env_variables.hide_secret_variables()


@pytest.mark.parametrize(("program", "expected"), [("login-helper", set()), ("sloth", set(SECRETS))])
def test_only_sloth_itself_inherits_them(tmp_path, program, expected):
    child, seen, config = tmp_path / program, tmp_path / "seen", tmp_path / "kubeconfig"
    child.write_text(f"#!/bin/sh\nenv >{seen}\nexit 1\n")
    child.chmod(0o755)
    config.write_text(KUBECONFIG % child)
    env = {**os.environ, **SECRETS, "KUBECONFIG": str(config)}
    subprocess.run([sys.executable, "-m", "sloth", "kube", "get", "pods"], env=env, cwd=tmp_path, check=False)
    assert {name for name in SECRETS if f"{name}=" in seen.read_text()} == expected


def test_sloth_still_reads_them(withheld, tmp_path):
    assert not SECRETS.keys() & os.environ.keys()
    assert passphrase(tmp_path).reveal() == SECRETS["SLOTH_PASSPHRASE"]
    assert resolve({"env": "SLOTH_SUDO_PASSWORD"}).reveal() == SECRETS["SLOTH_SUDO_PASSWORD"]
    assert SECRETS.items() <= build_environment(Options(), "me", (), None).items()


def test_a_replaced_passphrase_is_withheld_too_and_the_first_returns(withheld, tmp_path):
    (tmp_path / "new").write_text("new")
    for values in ({"SLOTH_PASSPHRASE": "new"}, {"SLOTH_PASSPHRASE_FILE": str(tmp_path / "new")}):
        with hide_secret_env_variables.override_variables(SOURCES, values):
            assert passphrase(tmp_path).reveal() == "new" and "SLOTH_PASSPHRASE" not in os.environ
        assert passphrase(tmp_path).reveal() == SECRETS["SLOTH_PASSPHRASE"]


def test_every_variable_for_a_password_is_listed():
    texts = (path.read_text() for path in Path(sloth.__file__).parent.rglob("*.py"))
    names = {name for text in texts for name in re.findall(r"\bSLOTH_\w*(?:PASSPHRASE|PASSWORD)\b", text)}
    assert names <= set(hide_secret_env_variables.VARIABLES)
