"""The provider under the real terraform with the real sloth: on toy machines, and once on a real one-node cluster."""

import json
import os
import re
import secrets
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from sloth import __version__
from sloth.config.starter_specs import render_starter_spec
from sloth.kube import Client
from sloth.runtime.connect_kubernetes_client import parse_kubeconfig
from sloth.testing import FakeMachines
from tests.tools import conda
from tests.unit.commands.world import SPEC
from tools.release import facts, terraform

ROOT = Path(__file__).parents[2]
EXAMPLE = re.search(r"```hcl\n(.*?)```", (ROOT / "docs/reference/terraform.md").read_text(), re.S)[1]
ADDRESS = "sloth_cluster.main"
APPLY, DESTROY, PLAN = "apply -auto-approve", "destroy -auto-approve", "plan -detailed-exitcode"


class Project:
    """A folder with the guide's example."""

    def __init__(self, folder, plugins):
        self.folder = folder
        self.program = conda("terraform", "1.15.5") / "terraform"
        self.env = {**os.environ, "CHECKPOINT_DISABLE": "1", "TF_INPUT": "0", "TF_CLI_ARGS": "-no-color"}
        self.env |= {"SLOTH_DATA_DIR": str(folder / "data")}
        self.env.pop("SLOTH_STATE", None)
        (folder / "main.tf").write_text(EXAMPLE)
        self.terraform(f"init -plugin-dir={plugins}")

    def run(self, words, code):
        done = subprocess.run(words, cwd=self.folder, env=self.env, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return " ".join((done.stdout + done.stderr).split())

    def terraform(self, words, code=0):
        return self.run([self.program, *words.split()], code)

    def sloth(self, words):
        return self.run(["sloth", *words.split()], 0)

    def spec(self, name="demo", control=1, workers=1, protect="false"):
        (self.folder / "sloth.yaml").write_text(SPEC.format(name=name, control=control, workers=workers, protect=protect))

    def machines(self):
        return {machine.name: machine.id for machine in FakeMachines(self.folder).survey() if machine.running}

    def state(self):
        return json.loads((self.folder / "terraform.tfstate").read_text())["resources"][0]["instances"][0]

    @contextmanager
    def paused_create(self):
        (self.folder / "pause").touch()
        options = {"cwd": self.folder, "env": self.env, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        with subprocess.Popen([self.program, *APPLY.split()], start_new_session=True, **options) as process:
            while not (self.folder / "paused").exists():
                assert process.poll() is None, process.stdout.read()
                time.sleep(0.05)
            yield process


@pytest.fixture(scope="module")
def plugins(tmp_path_factory):
    """The archives of a release, where the guide says to put them."""
    folder = tmp_path_factory.mktemp("plugins")
    (folder / "sloth.dev/sloth/sloth").mkdir(parents=True)
    release = __version__.partition(".dev")[0]
    terraform.build(ROOT, folder / "sloth.dev/sloth/sloth", facts.read(ROOT, release, "tests", int(time.time())))
    return folder


@pytest.fixture
def toy(tmp_path, plugins):
    project = Project(tmp_path, plugins)
    program = tmp_path / "bin/sloth"
    program.parent.mkdir()
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m tests.integrations.toy_sloth "$@"\n')
    program.chmod(0o755)
    project.env |= {"PATH": f"{program.parent}:{os.environ['PATH']}", "TOY_WORLD": str(tmp_path), "PYTHONPATH": str(ROOT)}
    project.spec()
    return project


def test_create_repair_drift_shrink_and_destroy(toy):
    toy.spec(workers=2)
    assert "kubeconfig = <sensitive>" in toy.terraform(APPLY)
    assert "current-context: demo" in toy.terraform("output -raw kubeconfig")
    toy.terraform(PLAN)
    FakeMachines(toy.folder).stop("work-1")
    assert "start server" in toy.terraform(APPLY)
    assert set(toy.machines()) == {"cp-1", "work-1", "work-2"}
    toy.spec(workers=1)
    shown = toy.terraform(APPLY)
    assert "drain and delete node work-2" in shown and "~ kubeconfig" not in shown
    assert toy.state()["attributes"]["nodes"] == sorted(toy.machines()) == ["cp-1", "work-1"]
    toy.spec(control=3)
    assert "~ kubeconfig" in toy.terraform(PLAN, 2)
    toy.terraform(DESTROY)
    assert not toy.machines() and not list(toy.folder.glob(".sloth-*"))


def test_broken_addon_does_not_taint_a_new_cluster_but_fails_an_update(toy):
    (toy.folder / "broken").touch()
    assert "Warning: shop is not ready" in toy.terraform(APPLY)
    assert "status" not in toy.state()
    toy.spec(workers=2)
    assert "Error: shop is not ready" in toy.terraform(APPLY, 1)


@pytest.mark.parametrize("then", ["continue", "destroy"])
def test_an_interrupted_create_leaves_no_orphans(toy, then):
    with toy.paused_create() as process:
        os.killpg(process.pid, signal.SIGINT)  # as a terminal does
        next(line for line in process.stdout if "Stopping operation" in line)
        time.sleep(3)  # the signal travels from terraform through the provider to sloth
        (toy.folder / "pause").unlink()
        assert "Cluster demo is incomplete" in process.stdout.read()
    created = toy.machines()
    assert created and toy.state()["status"] == "tainted"
    if then == "continue":
        toy.terraform(f"untaint {ADDRESS}")
        toy.terraform(APPLY)
        assert toy.machines() == created and toy.state()["attributes"]["kubeconfig"]
    else:
        toy.terraform(DESTROY)
        assert not toy.machines()


def test_after_terraform_was_killed_the_cluster_can_be_imported(toy):
    with toy.paused_create() as process:
        os.killpg(process.pid, signal.SIGKILL)
    (toy.folder / "pause").unlink()
    while json.loads(toy.sloth("state list -o json"))["data"]["clusters"][0]["locked"]:
        time.sleep(0.5)
    created = toy.machines()
    toy.terraform(f"import {ADDRESS} demo")
    toy.terraform(APPLY)
    assert toy.machines() == created and toy.state()["attributes"]["kubeconfig"]


def test_an_existing_cluster_is_only_taken_over_by_import_and_stays_protected(toy):
    shared = f"file://{toy.folder}/shared"
    toy.env["SLOTH_STATE"] = shared
    toy.spec(protect="true")
    toy.sloth("up")
    del toy.env["SLOTH_STATE"]
    (toy.folder / "provider.tf").write_text(f'provider "sloth" {{ state = "{shared}" }}\n')
    created = toy.machines()
    assert "terraform import" in toy.terraform(APPLY, 1)
    toy.terraform(f"import {ADDRESS} demo")
    assert "0 to add, 1 to change, 0 to destroy" in toy.terraform(APPLY)
    assert "demo is protected" in toy.terraform(DESTROY, 1)
    (toy.folder / "provider.tf").unlink()
    assert "Record of cluster demo not found" in toy.terraform(DESTROY, 1)
    assert toy.machines() == created and toy.state()["attributes"]["name"] == "demo"


def test_nothing_is_deleted_that_the_plan_did_not_show(toy):
    toy.terraform(APPLY)
    toy.spec(name="other")
    assert "metadata.name is immutable" in toy.terraform(APPLY, 1)
    toy.spec(protect="true")
    toy.terraform("plan -out=saved")
    toy.spec(workers=2)
    toy.sloth("up")
    toy.spec(protect="true")
    assert "Node work-2 was added since" in toy.terraform("apply saved", 1)
    assert "work-2" in toy.machines()


def test_volumes_are_lost_only_with_lose_volumes(toy):
    toy.spec(workers=2)
    toy.terraform(APPLY)
    (toy.folder / "volume").write_text("work-2")
    toy.spec(workers=1)
    shown = toy.terraform(APPLY, 1)
    assert "lose the data of PVC shop/orders" in shown and "set lose_volumes = true" in shown
    assert "work-2" in toy.machines()
    (toy.folder / "main.tf").write_text(EXAMPLE.replace("  spec = ", "  lose_volumes = true\n  spec = "))
    toy.terraform(APPLY)
    assert "work-2" not in toy.machines()


def test_a_spec_from_another_resource_and_a_broken_cluster_can_be_destroyed(toy):
    source = 'file("${path.module}/sloth.yaml")'
    text = EXAMPLE.replace(source, 'terraform_data.spec.output\n  directory = "bin"')
    (toy.folder / "main.tf").write_text(f'{text}resource "terraform_data" "spec" {{ input = {source} }}\n')
    assert "spec = (known after apply)" in toy.terraform(APPLY)
    (toy.folder / "refused").write_text("cp-1 work-1")
    assert "cannot compare" in toy.terraform(DESTROY)
    assert not toy.machines()


def test_all_problems_of_a_spec_are_reported_by_the_plan(toy):
    toy.spec(workers=-1, protect="perhaps")
    assert re.findall(r"SPEC:(\d+):", toy.terraform("plan", 1)) == ["5", "8"]


@pytest.mark.parametrize(
    ("setting", "message"),
    [('executable = "./nowhere"', "sloth not found"), ('executable = "false"', "no valid result"), ('state = ""', "is empty")],
)
def test_a_wrong_setting(toy, setting, message):
    (toy.folder / "provider.tf").write_text(f'provider "sloth" {{ {setting} }}\n')
    assert message in toy.terraform("plan", 1)


@pytest.mark.e2e
@pytest.mark.timeout(1800)
def test_a_real_cluster(tmp_path, plugins):
    project, name = Project(tmp_path, plugins), f"tf{secrets.token_hex(3)}"
    (tmp_path / "sloth.yaml").write_text(render_starter_spec(name, "ci"))
    try:
        assert "client-key-data" not in project.terraform(APPLY)
        with Client(
            parse_kubeconfig(json.loads((tmp_path / "terraform.tfstate").read_text())["outputs"]["kubeconfig"]["value"])
        ) as client:
            assert client.get("nodes", "control-1")["status"]["nodeInfo"]["kubeletVersion"].startswith("v1.")
            project.terraform(PLAN)
            client.delete("storageclasses", "local-path")
            assert "run Addons" in project.terraform(APPLY)
            assert client.get("storageclasses", "local-path")
        project.terraform(DESTROY)
        assert project.run(["docker", "ps", "--all", "--quiet", "--filter", f"name={name}"], 0) == ""
    finally:
        project.sloth("down --yes")
