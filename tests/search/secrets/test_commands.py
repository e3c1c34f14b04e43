"""No mark is in a plan, a pull request, a support file, a log, the journal, the audit log or a trace."""

import base64
import gzip
import json
import re

import pytest

from sloth.model.node_step_types import Result
from tests.assistant.real.test_mcp import write_kubeconfig
from tests.assistant.repository import git, write_files, write_spec
from tests.kube.addons.toy import AddonWorld
from tests.search.secrets.planting import make, plant_config, plant_secret, plant_workload, read_files

SPEC = "prod/sloth.yaml"


@pytest.fixture
def search(marks, world, collector):
    """Search these texts, and all that the commands have left in files and traces."""

    def run(texts):
        assert collector.spans
        files = read_files(world.directory / "data", world.directory / "cache")
        assert files
        marks.assert_absent({**texts, **files, "traces": str(collector.resources)})

    return run


def run_all(sloth, *lines):
    texts = {}
    for line in lines:
        done = sloth(*line.split())
        assert done.exit_code == 0, done.output
        texts[line] = done.output
    return texts


def test_plans_of_manifests(marks, search, sloth, kube, namespace, tmp_path, monkeypatch):
    write_kubeconfig(kube, tmp_path / "config")
    for name in ("old", "new"):
        items = [plant_config(marks, namespace), plant_workload(marks, namespace), plant_secret(marks, namespace)[0]]
        (tmp_path / f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, items)))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    verbs = ["apply -f old.yaml", "diff -f new.yaml", "apply -f new.yaml --debug"]
    verbs.append(marks.plant("argument", f"create secret generic typed -n {namespace} --from-literal a=§ --debug"))
    search(run_all(sloth, *(f"kube {verb} --context test" for verb in verbs)))


def test_stored_values_are_in_no_error_and_no_saved_plan(marks, search, sloth, kube, client, namespace, tmp_path, monkeypatch):
    write_kubeconfig(kube, tmp_path / "config")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    config = plant_config(marks, namespace)
    for item in (config, plant_secret(marks, namespace)[0], plant_workload(marks, namespace)):
        client.create(item)
    place = ("-n", namespace, "--context", "test")
    texts = {}
    for target in ("secret/app", "configmap/files", "deployment/web"):
        for how in ("merge", "strategic"):
            for patch in ('{"metadata": {"labels": {"a": 1}}}', '{"unknown": 1}'):
                texts[f"{target} {how} {patch}"] = sloth("kube", "patch", target, "--type", how, "-p", patch, *place).output
    assert "kube/invalid" in str(texts)
    file, saved = tmp_path / "new.json", tmp_path / "saved.plan"
    file.write_text(json.dumps({**config, "data": dict.fromkeys(config["data"], "password = example")}))
    assert "unencrypted" in sloth("kube", "diff", "-f", str(file), "--force-conflicts", "--out", str(saved), *place).output
    search(texts | {"plan": saved.read_text()})
    assert sloth("kube", "apply", str(saved), "--context", "test").exit_code == 0


def test_pull_request_and_reconcile(marks, served, forge, search, sloth, client, namespace):
    """The secrets were set by hand, and the files would overwrite them."""
    items = [plant_config(marks, namespace), plant_workload(marks, namespace)]
    for item in items:
        client.create(item)
    items[0]["data"] = dict.fromkeys(items[0]["data"], "gone")
    text = re.sub(r"Zq7\w{13}", "$(GONE)", "\n---\n".join(map(json.dumps, items)))
    files = {SPEC: write_spec(manifests=["apps"], forge="github"), "prod/apps/all.yaml": text}
    write_files(served.mine, files)
    texts = run_all(sloth, "propose --pr")
    assert "data.f1" in str(forge.pulls)
    for item in (plant_secret(marks, namespace)[0], plant_config(marks, namespace), plant_workload(marks, namespace)):
        write_files(served.mine, {"prod/apps/all.yaml": json.dumps(item)})
        texts[f"pull request before a {item['kind']}"] = str(forge.pulls)
        texts[f"propose a {item['kind']}"] = sloth("propose", "--pr").output
    texts["commits"] = git(served.bare, "log", "--all", "--patch")
    served.commit(files)
    search(texts | run_all(sloth, "reconcile --dry-run", "reconcile --dry-run --output json", "reconcile"))


def test_support_file(marks, served, search, sloth, envelope, kube, client, namespace, monkeypatch):
    AddonWorld.served(served.world, kube, monkeypatch)
    secret, log = plant_secret(marks, namespace)
    client.create(secret)
    sections = {**marks.plant_texts("node"), "mailer": log}
    printed = "".join(f"\n=== {name}.log\n{text}\n" for name, text in sections.items())
    answer = base64.b64encode(gzip.compress(printed.encode())).decode()
    for host in served.world.living().values():
        host.handlers.insert(0, (re.compile(r".*section host .*", re.DOTALL), lambda *_: f"{answer}\nsloth-exit 0"))
    passphrase = envelope("support", "create", "help.sloth")[1]["data"]["passphrase"]
    assert sloth("support", "open", "help.sloth", env={"SLOTH_SUPPORT_PASSPHRASE": passphrase}).exit_code == 0
    content = "\n".join(read_files(served.mine / "prod/help").values())
    search({"support file": content})
    assert "tried *** in vain" in content


def test_output_of_a_step_that_fails(marks, search, sloth, monkeypatch):
    output = "\n".join([*marks.plant_texts("output").values(), "disk is full"])
    monkeypatch.setattr("tests.unit.commands.toy.ToyHost.run", lambda *_: [Result(exit=1, err=output)])
    done = sloth("up", "--yes", "--debug")
    search({"up": done.output})
    assert "disk is full" in done.output


def test_spec(marks, world, search, sloth, namespace):
    """Each form is either refused or accepted; neither shows it."""
    write_files(world.directory, {"shop/files.json": json.dumps(make("ConfigMap", namespace, "files"))})
    spec = world.spec.read_text()
    texts = {}
    for name, text in marks.plant_texts("spec", ["plain"]).items():
        addon = {
            "name": "shop",
            "path": "shop",
            "patches": [{"kind": "ConfigMap", "name": "files", "patch": {"data": {name: text}}}],
        }
        world.spec.write_text(f"{spec}  addons: [{json.dumps(addon)}]\n")
        done = sloth("config", "show")
        assert done.exit_code == 0 or re.search("config/(secret-literal|control-character)", done.output), done.output
        texts[name] = done.output
    arguments = marks.plant("spec/argument", {"oidc-client-secret": "§ §", "etcd-servers": "etcd://ana:§@localhost"})
    world.spec.write_text(f"{spec}  kubernetes: {json.dumps({'apiServer': {'args': arguments}})}\n")
    shown = run_all(sloth, "plan --out data/up.plan", "up --yes --debug", "state show")
    search({"config show": "\n".join(texts.values()), **shown})
