"""What does not apply to a managed cluster is refused, with what to use instead."""

from __future__ import annotations

import io
import re
from pathlib import Path

import pytest
import yaml

from sloth import phases
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.cli import init_questions
from sloth.config.load import load
from sloth.errors import ConfigError, UsageError
from sloth.managed.saved_pool_layout import build_initial_layout, build_managed_plan
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.operations.outdated import actions as outdated
from sloth.runtime.run_context import run_context
from sloth.web.runs.new_cluster_form import ClusterForm, list_choices, render_spec
from tests.managed.flows.conftest import WORK

FIELDS = [
    ({"pools": [WORK, {**WORK, "name": "control", "role": "control-plane", "count": 1}]}, "is a control plane"),
    ({"pools": [WORK, {"name": "here", "role": "worker", "provider": "local"}]}, "all nodes of Rented Kubernetes are at aws"),
    ({"pools": [{**WORK, "hosts": [{"name": "a", "address": "203.0.113.1"}]}]}, "hosts"),
    ({"pools": [{**WORK, "volumes": [{"name": "data", "size": "10Gi"}]}]}, "PersistentVolumeClaims"),
    ({"pools": [{**WORK, "image": "ubuntu-24.04"}]}, "chooses the image"),
    ({"providers": {"aws": {"image": "ubuntu-24.04"}}}, "chooses the image"),
    ({"pools": [{**WORK, "kubelet": {"maxPods": 50}}]}, "configures the kubelet"),
    ({"pools": [{**WORK, "labels": {"node-role.kubernetes.io/web": "yes"}}]}, "reserves the labels of kubernetes.io"),
    ({"kubernetes": {"apiServer": {"args": {"v": "2"}}}}, "configures the control plane"),
    ({"kubernetes": {"registries": {"mirrors": {"docker.io": ["https://m.example.com"]}}}}, "pull images"),
    ({"kubernetes": {"api": {"hostname": "api.example.com"}}}, "names the API"),
    ({"mesh": {"port": 51821}}, "cloud's network"),
    ({"backup": {"schedule": "0 3 * * *"}}, "velero"),
    ({"backup": {"volumes": {"exclude": ["shop/*"], "mounted": True}}}, "`spec.backup.volumes.mounted` has no effect"),
    ({"addons": ["volume-snapshots"]}, "no snapshot controller"),
    ({"network": {"kubeProxy": {"mode": "iptables"}}}, "kubeProxy"),
    ({"addons": ["node-local-dns"]}, "the cloud sees to DNS"),
    ({"network": {"cni": "cilium"}}, "pod network"),
    ({"network": {"dnsDomain": "shop.local"}}, "dnsDomain"),
    ({"version": "1.36.3"}, "takes a minor version"),
    ({"access": {"api": []}}, "everybody"),
    *(({"addons": [name]}, f"{name} cannot run") for name in ("aws-csi", "metallb", "kured", "longhorn", "cilium")),
]
COMMANDS = [
    "nodes update", "nodes update --abort",
    "ssh work-1", "nodes exec -- true", "nodes remove work-1", "nodes replace work-1", "nodes reboot work-1", "certs check",
    "backup create", "backup list", "backup prune", "recover", "images list", "volumes list", "stop", "start", "mesh status",
    "up --target work-1", "plan --target work-1", "upgrade apply --batch 2", "export ansible",
    "kubeconfig --user ann", "audit show --api",
]  # fmt: skip


@pytest.mark.parametrize(("change", "words"), FIELDS)
def test_a_field_without_effect_is_refused_with_its_reason(project, change, words):
    project.write(**change)
    with pytest.raises(ConfigError) as caught:
        load([project.folder / "sloth.yaml"])
    problems = caught.value.problems or [caught.value]
    assert any(words in each.summary for each in problems), [each.summary for each in problems]


def test_autoscaling_is_the_clouds_own(project, monkeypatch):
    project.write(pools=[{**WORK, "autoscale": {"min": 2, "max": 5}}])
    project.text("validate")
    monkeypatch.setattr(project.service, "autoscales", False)
    assert "no autoscaler" in project.error("validate")["summary"]


def test_snapshots_are_refused_in_a_cluster_with_own_nodes(project):
    pools = [{"name": "control", "role": "control-plane", "provider": "local", "count": 1}]
    project.write(version="1.37", pools=pools, kubernetes={"distribution": "kubeadm"}, addons=["volume-snapshots"])
    assert "only on EKS, GKE and AKS" in str(project.answer("validate")["errors"])


def test_no_plan_is_made_without_networks(project):
    spec = load([project.folder / "sloth.yaml"]).spec
    with pytest.raises(ConfigError, match="everybody"):
        build_managed_plan(spec, build_initial_layout(spec, (), ""))


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_that_needs_nodes_is_refused(project, line):
    assert project.error(line)["code"] == "usage/managed"


def test_a_command_that_the_table_does_not_know_is_refused_when_it_asks_for_machines(project):
    loaded = load([project.folder / "sloth.yaml"])
    with run_context(Options(), loaded, Command("new"), lock=False) as context, pytest.raises(UsageError, match="does not apply"):
        context.machines("aws")


def test_critical_pods_get_a_quota_in_their_namespace(project):
    project.write(addons=["cert-manager"])
    (addon,) = chosen(load([project.folder / "sloth.yaml"]).spec, "1.35")
    blank = {"version": "", "kind": "image", "sha256": "", "size": 0, "file": ""}
    images = tuple(Artifact(name=need.name, ref=need.ref.format(version=need.version), **blank) for need in addon.needs())
    quotas = [each for each in addon.objects(Delivery(artifacts=images)) if each["kind"] == "ResourceQuota"]
    assert [each["metadata"]["namespace"] for each in quotas] == ["cert-manager"]


def test_init_and_outdated_show_fee_and_end_of_support(project, monkeypatch):
    monkeypatch.setattr(outdated, "fetch_releases", lambda *_: [])
    text = project.text("outdated --exit-code", exit=3)
    assert "0.10 USD an hour" in text and "1.35 ends on 2099-03-27" in text
    text = project.text("init shop --template rented")
    assert "0.10 USD an hour" in text and "1.36 ends on 2099-08-02" in text
    assert max(map(len, text.splitlines())) <= 80
    (project.folder / "sloth.yaml").write_text(text)
    project.text("validate")


def test_the_list_of_addons_marks_those_that_cannot_run(project):
    project.write()
    lines = {line.split()[0]: line for line in project.text("addons list").splitlines() if line.strip()}
    assert "not for rented" in lines["cilium"] and "not installed" in lines["velero"]


def test_init_offers_the_service_among_the_providers(project, monkeypatch, capsys):
    monkeypatch.setattr(init_questions, "price_list", lambda cloud: None)
    monkeypatch.setattr(init_questions, "fetch_monthly_price", lambda *_: 80.0)
    monkeypatch.setattr("sys.stdin", io.StringIO("rented\n\n\n3\n"))
    answers = init_questions.ask_init_questions()
    assert (answers.service, answers.provider, answers.workers) == ("rented", "aws", 3)
    said = capsys.readouterr().err
    assert "0.10 USD an hour" in said and "240.00 USD a month" in said


def test_no_shared_phase_asks_whether_the_cluster_is_managed():
    folder = Path(phases.__file__).parent
    texts = {str(path.relative_to(folder)): path.read_text() for path in (*folder.glob("*.py"), *folder.glob("*/*.py"))}
    del texts["addons/crossplane_removal_guard.py"]  # "Managed Resources" is Crossplane's own term
    assert [name for name, text in texts.items() if "PhaseRun" in text and re.search(r"\.(is_)?managed|\bManaged\b", text)] == []


def test_the_form_writes_a_spec_for_every_service(project):
    for service in list_choices().services:
        form = ClusterForm(name="new", distribution=service.name, location=service.location, size=service.size, workers=3)
        (pool,) = yaml.safe_load(render_spec(form))["spec"]["pools"]
        assert (pool["provider"], pool["count"]) == (service.provider, 3)
