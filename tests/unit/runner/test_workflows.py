"""The repository's own GitHub workflows."""

import os
import re
import subprocess

import pytest
import yaml

from sloth.config.load import load_recorded_spec
from tests import tools
from tests.clouds.plugins import CLOUDS
from tests.pythons import SUPPORTED
from tests.runner.suites import ROOT, SUITES
from tools.accept.spec import add_site, read_first_spec

COVERS = (".github/workflows", ".github/actions")

WORKFLOWS = ROOT / ".github/workflows"


def test_actionlint_accepts_them():
    program = tools.conda("actionlint", "1.7.12") / "actionlint"
    done = subprocess.run([program, *WORKFLOWS.iterdir()], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_release_pins_its_actions_and_attests_before_it_publishes():
    jobs = yaml.safe_load((WORKFLOWS / "release.yml").read_text())["jobs"]
    actions = [step["uses"] for job in jobs.values() for step in job["steps"] if "uses" in step]
    assert [action for action in actions if not re.fullmatch(r"[-\w/]+@[0-9a-f]{40}", action)] == []
    assert [name for name, job in jobs.items() if "id-token" in job.get("permissions", {})] == ["publish"]
    *_, image, files, last = jobs["publish"]["steps"]
    assert "subject-digest" in image["with"] and "subject-path" in files["with"] and "gh release create" in last["run"]


def test_gate_runs_on_the_oldest_and_the_newest_python():
    matrix = yaml.safe_load((WORKFLOWS / "gate.yml").read_text())["jobs"]["gate"]["strategy"]["matrix"]
    assert matrix["python"] == [SUPPORTED[0], SUPPORTED[-1]]


def test_long_workflow_runs_every_suite_that_the_gate_does_not(tmp_path):
    script = yaml.safe_load((WORKFLOWS / "long.yml").read_text())["jobs"]["list"]["steps"][-1]["run"]
    output = tmp_path / "output"
    subprocess.run(["bash", "-ec", script], cwd=ROOT, env={**os.environ, "GITHUB_OUTPUT": str(output)}, check=True)
    listed = yaml.safe_load(output.read_text().removeprefix("suites="))
    assert listed == [suite.name for suite in SUITES if suite.kind not in ("test", "gate")]


def test_each_cloud_runs_weekly_with_the_secrets_that_the_reference_names():
    job = yaml.safe_load((WORKFLOWS / "long.yml").read_text())["jobs"]["clouds"]
    [given] = [step["env"] for step in job["steps"] if "make accept" in step.get("run", "")]
    page = (ROOT / "docs/reference/accept.md").read_text()
    rows = job["strategy"]["matrix"]["include"]
    assert {row["cloud"] for row in rows} == set(CLOUDS)
    for row in rows:
        variables = {each.variable for each in CLOUDS[row["cloud"]].credentials} & given.keys()
        assert row["secret"] in variables
        assert all(f"`{name}`" in page and given[name] == f"${{{{ secrets.ACCEPT_{name} }}}}" for name in variables)


@pytest.mark.parametrize("cloud", CLOUDS)
def test_secrets_of_a_cloud_are_a_login_although_the_others_are_empty(cloud, monkeypatch):
    steps = yaml.safe_load((WORKFLOWS / "long.yml").read_text())["jobs"]["clouds"]["steps"]
    [given] = [step["env"] for step in steps if "make accept" in step.get("run", "")]
    own = {each.variable for each in CLOUDS[cloud].credentials}
    for name in own:
        monkeypatch.delenv(name, raising=False)
    for name in given:
        monkeypatch.setenv(name, "5f3a9c01-0000-4000-8000-000000000000" if name in own else "")
    document = read_first_spec("weekly", cloud, "kubeadm")
    add_site(document, cloud)
    assert CLOUDS[cloud].environment(load_recorded_spec(document).spec)
