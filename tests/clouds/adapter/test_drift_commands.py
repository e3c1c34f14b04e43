"""What `plan`, `status --drift` and a saved plan make of changes at the cloud; without the phases that log in to nodes."""

from __future__ import annotations

import json

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.cluster import dry_run
from sloth.cluster.change import run_batches
from sloth.errors import ConfigError
from sloth.model.command_preconditions import Command
from sloth.operations.health import drift_action
from tests.clouds.fakes.hcloud import Fake
from tests.clouds.fakes.zones import ZONE

PHASES = ("Leases", "Preflight", "Machines", "MachineDrift", "Dns", "DnsDrift")
SPEC = {
    "access": {"ssh": ["198.51.100.7/32"], "api": ["198.51.100.7/32"]},
    "providers": {"hcloud": {"size": "cx23", "location": "fsn1"}},
    "kubernetes": {"api": {"hostname": f"api.{ZONE}"}},
    "network": {"dns": {"provider": "hcloud", "zone": ZONE}},
    "pools": [{"name": "control", "role": "control-plane", "provider": "hcloud", "count": 1}],
}


def without_nodes(phases):
    return lambda *args: [phase for phase in phases(*args) if type(phase).__name__ in PHASES]


@pytest.fixture
def fake(tool, tmp_path, monkeypatch):
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": SPEC}
    (tmp_path / "sloth.yaml").write_text(json.dumps(document))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setenv("HCLOUD_TOKEN", "hcloud-token-k2Jx81q")
    monkeypatch.setattr(Command, "fetches", False)
    for module, name in ((dry_run, "list_phases"), (run_batches, "list_phases"), (drift_action, "drift_phases")):
        monkeypatch.setattr(module, name, without_nodes(getattr(module, name)))
    fake = Fake()
    with fake.serve() as attached:
        monkeypatch.setenv("PULUMI_DEBUG_PROVIDERS", attached)
        yield fake


def sloth(line, code=0):
    result = CliRunner().invoke(app, line.split(), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def test_a_saved_plan_restores_only_the_drift_that_it_has_shown(fake):
    sloth("up --yes")
    sloth("plan --out clean.plan")
    fake.edit(fake.all("Firewall")[0], rules=[])
    fake.edit(fake.all("Server")[0], serverType="cx33")
    fake.forget(item for item in fake.all("ZoneRrset") if item["type"] == "A")
    for output in (sloth("up clean.plan -o json", 16), sloth("status --drift -o json", 4)):
        assert "update firewall" in output
        assert f"DNS record api.{ZONE}" in output
    shown = sloth("plan --out drift.plan")
    assert [word for word in ("update firewall", "DNS record", "serverType") if word not in shown] == []
    assert "changed: resources at hcloud" in sloth("up drift.plan")
    assert "Drift that stays" in sloth("plan --exit-code", 3)
    fake.edit(fake.all("Server")[0], serverType="cx23")
    assert "no drift" in sloth("status --drift")


def test_a_volume_grows_never_shrinks_and_a_size_from_the_console_ends_as_no_drift(fake, tmp_path):
    def write(gib, **more):
        pool = {**SPEC["pools"][0], "volumes": [{"name": "data", "size": f"{gib}Gi"}], **more}
        document = json.loads((tmp_path / "sloth.yaml").read_text())
        document["spec"] = {"access": SPEC["access"], "providers": SPEC["providers"], "pools": [pool]}
        (tmp_path / "sloth.yaml").write_text(json.dumps(document))

    write(50)
    sloth("up --yes")
    write(100)
    assert "grows from 50 to 100 GiB" in sloth("plan --exit-code -o json", 3)
    sloth("up --yes")
    assert fake.all("Volume")[0]["size"] == 100
    write(80)
    assert "cloud/shrink" in sloth("up --yes -o json", ConfigError.exit)
    fake.edit(fake.all("Volume")[0], size=200)
    fake.edit(fake.all("Server")[0], serverType="cx33")
    write(200, size="cx33")
    assert "nodes replace" not in sloth("plan --exit-code")
    fake.calls.clear()
    sloth("up --yes")
    assert [call.name for call in fake.calls if call.method == "Update"] == []
