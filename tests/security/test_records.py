"""The part of a scan that starts from a record, on toy machines."""

from importlib.resources import files

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.config.load import load as load_files
from sloth.errors import ConfigError
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.model.node_step_types import Result
from sloth.operations.scan import nodes
from tests.unit.commands.toy import Toy
from tests.unit.commands.world import ToySession, World

COVERS = (
    "sloth/operations/scan/actions.py",
    "sloth/operations/scan/read_exceptions_and_trivy.py",
    "sloth/operations/scan/nodes.py",
)

ANSWER = files("sloth.demo").joinpath("node_answer.txt").read_text()


def test_each_node_is_asked_once_and_a_silent_one_is_not_checked(tmp_path, monkeypatch):
    world = World(tmp_path).install(monkeypatch)
    monkeypatch.chdir(tmp_path)
    done = CliRunner().invoke(app, ["up", "--yes"])
    assert done.exit_code == 0, done.output
    batches = []
    monkeypatch.setattr(ToySession, "run", lambda _, steps: batches.append(steps) or [Result(out=ANSWER)] * len(steps))
    monkeypatch.setattr(Toy, "cis_layout", lambda _: CisLayout(pki="/pki", admin=()), raising=False)
    world.refused.add("work-2")
    report = nodes.scan_nodes(world.options).report
    assert sorted(map(len, batches)) == [1, 2]  # the control plane is asked for the state too
    assert {each.number: each.nodes for each in report.controls}["4.2.1"] == {
        "cp-1": "pass",
        "work-1": "pass",
        "work-2": "not-checked",
    }
    assert any(each.failed and each.why.startswith("work-2: ") for each in report.not_checked)


@pytest.fixture
def load(tmp_path):
    def read(text):
        (tmp_path / "spec.yaml").write_text(f"apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {{name: shop}}\n{text}\n")
        return load_files([tmp_path / "spec.yaml"])

    return read


def test_managed_cluster_has_its_api_firewall_checked_and_no_node(load, tmp_path, monkeypatch):
    loaded = load("""spec:
      kubernetes: {distribution: eks}
      providers: {aws: {location: [eu-west-1a, eu-west-1b]}}
      access: {api: [0.0.0.0/0]}
      pools: [{name: work, role: worker, provider: aws, count: 1, size: t3.medium}]""")
    monkeypatch.setattr(nodes, "load_selected_spec", lambda _: loaded)
    monkeypatch.setattr(nodes, "run_context", None)
    report = nodes.scan_nodes(World(tmp_path).options).report
    assert [(each.check, each.subject) for each in report.findings] == [("exposure/cloud-firewall", "api")]
    assert [(each.area, each.failed) for each in report.not_checked] == [("cis", False)]


@pytest.mark.parametrize("entry", ["reason: a", "reason: a, until: '2027-02-30'", "reason: ' ', until: '2027-01-01'"])
def test_exception_in_the_spec_needs_a_reason_and_a_day(load, entry):
    text = "spec: {pools: [{name: a, role: control-plane, count: 1}], scan: {exceptions: [{check: cis/1, %s}]}}"
    assert load(text % "reason: a, until: '2027-01-01'").spec.scan.exceptions[0].subject == "*"
    with pytest.raises(ConfigError):
        load(text % entry)
