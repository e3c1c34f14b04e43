"""The checks of addons: their specs, their refusals, and that none passes without evidence."""

import re
import signal
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from sloth import registry
from sloth.config.load import load_recorded_spec
from tests.accept.reports import list_steps
from tests.accept.test_run import LOCAL, assert_deleted, assert_nothing_created, commands, stand_in
from tests.runner.suites import ROOT
from tools.accept.addons import ENTRIES, add_addons, find_upgrade, name_variable
from tools.accept.commands import Failed, Sloth, Stopped
from tools.accept.probes import USES, AddonCheck
from tools.accept.run import main
from tools.accept.spec import apply_settings, read_first_spec

COVERS = ("sloth/cluster/delete_cluster.py",)

CHECKED = [name for name, entry in ENTRIES.items() if entry.use]
FACTS = {"image": "busybox", "worker1": "work-1", "worker2": "work-2", "spare": ""}
GIVEN = "abcdef01-0000-4000-8000-000000000000"


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    monkeypatch.setattr("tools.accept.commands._ATTEMPTS_PER_MINUTE", 0)
    monkeypatch.delenv("ADDON_TOKEN", raising=False)
    monkeypatch.delenv("ADDON_IMAGE", raising=False)


def load_with(names, provider):
    document = read_first_spec("accept-01234567", provider, "kubeadm")
    apply_settings(document["spec"], {}, provider)
    document["spec"]["kubernetes"]["version"] = find_upgrade("kubeadm")[0]
    add_addons(document, names, provider)
    return load_recorded_spec(document).spec


def check_with(name, kube):
    return AddonCheck(SimpleNamespace(folder=Path(), kube=kube, run=kube, raise_if_stopped=lambda: None), name)


def test_every_addon_has_a_check_or_a_reason():
    assert sorted(ENTRIES) == sorted(registry.names("addons"))
    assert all(bool(entry.use) != bool(entry.refused) for entry in ENTRIES.values())
    assert {ENTRIES[name].use for name in CHECKED} == {file.stem for file in USES.glob("*.yaml")}


@pytest.mark.parametrize("name", CHECKED)
def test_its_spec_is_valid(name, monkeypatch):
    entry = ENTRIES[name]
    for value in entry.asks:
        monkeypatch.setenv(name_variable(value), GIVEN)
    provider = next(filter(entry.fits, ("local", "hcloud", entry.provider)))
    assert name in [addon.name for addon in load_with([name], provider).addons]


@pytest.mark.parametrize("name", CHECKED)
def test_commands_that_merely_succeed_pass_no_check(name):
    with pytest.raises(Failed, match="answered"):
        check_with(name, lambda *_: "").run(FACTS)


def test_only_the_policys_own_message_is_a_refusal_and_later_rounds_ask_for_it_again():
    messages = {}

    def kube(verb, *words):
        if verb == "apply":
            text = Path("addon.yaml").read_text()
            messages[re.search(r"accept-kyverno-\d", text)[0]] = re.search("message: (.*)", text)[1]
        if "forbidden" in words:
            raise Failed(messages[words[1]])
        return ""

    check = check_with("kyverno", kube)
    assert check.run(FACTS) == check.run(FACTS)
    messages["accept-kyverno-1"] = "the webhook timed out"
    with pytest.raises(Failed, match="timed out"):
        check.run(FACTS)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("flux,external-dns", "external-dns has no check"),
        ("sloth-ui", "set ADDON_IMAGE"),
        ("fluks", "fluks"),
        ("longhorn", "longhorn cannot be checked"),
        ("metallb --provider hcloud", "metallb cannot be checked"),
        ("hcloud-csi --provider hcloud", "set ADDON_TOKEN"),
        ("metrics-server --distribution k3s", "metrics-server cannot be checked"),
        ("metallb --distribution k3s", "metallb cannot be checked"),
        ("cilium,network-policy", "network-policy"),
    ],
)
def test_an_addon_that_cannot_be_checked_is_refused_by_name(words, reason, capsys):
    assert main([*LOCAL, "--addons", *words.split()], stand_in({})) == 2
    assert reason in capsys.readouterr().err
    assert_nothing_created()


@pytest.mark.parametrize(
    ("fault", "failed"),
    [
        ({}, []),
        ({"upgrade": ":"}, ["upgrade"]),
        ({"backup restore": "touch broken"}, ["metrics-server after the restore"]),
    ],
)
def test_an_addon_is_used_again_after_the_upgrade_and_the_restore(fault, failed):
    install = r"""sed -n 's/.* version: .\([0-9.]*\).*/v\1.0/p' sloth.yaml >running"""
    answers = {
        "up ": install,
        "upgrade": install,
        "kube get": 'case "$*" in *kubeletVersion*) cat running; exit ;; esac',
        "kube top": "test -e broken || echo web-1 1m 2Mi",
    }
    assert main([*LOCAL, "--addons", "metrics-server"], stand_in(answers | fault)) == len(failed)
    assert list_steps("failed") == failed
    assert ("metrics-server after the upgrade" in list_steps("passed")) == (failed != ["upgrade"])
    assert_deleted()


def test_ctrl_c_ends_the_wait_for_a_load_balancer(monkeypatch):
    def press_ctrl_c(_host):
        signal.raise_signal(signal.SIGINT)
        raise Failed("timed out")

    monkeypatch.setattr("tools.accept.commands._ATTEMPTS_PER_MINUTE", 1)
    monkeypatch.setattr("tools.accept.commands._PAUSE", 0)
    monkeypatch.setattr("tools.accept.probes._get_page", press_ctrl_c)
    sloth = Sloth(stand_in({"kube get": "echo localhost; exit"}), Path(), "demo")
    with sloth.catch_signals(), pytest.raises(Stopped):
        AddonCheck(sloth, "hcloud-ccm").run(FACTS)


@pytest.mark.parametrize(("code", "deleted"), [("down/no-api", True), ("down/no-record", False)])
def test_only_crossplanes_refusal_of_a_silent_api_is_forced(code, deleted):
    refuse = f"test -e $world/server && {{ fail | sed s,cloud/refused,{code},; exit 1; }}"
    faults = {"kube": "fail", "down --yes --forget-backups --output": refuse}
    assert main([*LOCAL, "--addons", "crossplane"], stand_in(faults)) == 1
    assert Path("server").exists() != deleted


def test_an_own_image_is_on_the_nodes_before_its_addon_is_installed(monkeypatch):
    monkeypatch.setenv("ADDON_IMAGE", "sloth:1")
    main([*LOCAL, "--addons", "sloth-ui"], stand_in({"up ": "grep -o sloth-ui sloth.yaml >>$world/commands"}))
    up = "up --yes --output json"
    assert commands()[1:5] == [up, "images load sloth:1 --output json", up, "sloth-ui"]


def test_longhorn_needs_a_healthy_replica_on_each_worker():
    def run(robustness, nodes):
        def kube(_verb, *words):
            text = re.search(r"echo (t\w+)", Path("addon.yaml").read_text())[1]
            answers = {"volumeName}": "pvc-1", "robustness}": robustness, "nodeID}": nodes}
            return answers.get(words[-1].rpartition(".")[2], f"web-{text}")

        return check_with("longhorn", kube).run(FACTS)

    assert "replica" in run("healthy", "work-2 work-1")
    for answers in (("degraded", "work-1 work-2"), ("healthy", "work-1 work-1")):
        with pytest.raises(Failed, match="answered"):
            run(*answers)


def test_headscales_key_reaches_the_clients_in_no_argument():
    def kube(_verb, *words):
        assert GIVEN not in str(words)
        return f'{{"id": 1, "key": "{GIVEN}"}}'

    with pytest.raises(Failed, match="ip -4"):
        check_with("headscale", kube).run(FACTS)
    assert yaml.safe_load(Path("addon.yaml").read_text())["stringData"] == {"key": GIVEN}


def test_the_long_workflow_checks_every_addon_that_is_not_of_one_cloud(monkeypatch):
    monkeypatch.setenv("ADDON_IMAGE", "sloth:1")
    jobs = yaml.safe_load((ROOT / ".github/workflows/long.yml").read_text())["jobs"]
    checked = set()
    local = [{"cloud": "local", "addons": names} for names in jobs["addons"]["strategy"]["matrix"]["addons"]]
    for row in (*local, *jobs["clouds"]["strategy"]["matrix"]["include"]):
        if "addons" in row:
            load_with(row["addons"].split(","), row["cloud"])
            checked.update(row["addons"].split(","))
    assert checked == {name for name in CHECKED if ENTRIES[name].provider in ("", "local", "cloud")}
