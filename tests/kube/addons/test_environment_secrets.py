"""A running environment keeps the secrets that it has inherited, and gets none of the main cluster's newer values."""

import base64
import json

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app as command_line

COVERS = ("sloth/addon_manager/read_live_environment_secrets.py",)

pytestmark = pytest.mark.kube


def sloth(line, **env):
    done = CliRunner().invoke(command_line, line.split(), env=env, prog_name="sloth")
    assert done.exit_code == 0, done.output
    return " ".join(done.output.split())


def test_running_environment_keeps_its_values_until_it_has_its_own(app, monkeypatch):
    world, chart = app.world, app.world.directory / "keys"
    monkeypatch.chdir(world.directory)
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: keys\nversion: 1.0.0\n")
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {key: '{{ .Values.db.key }}'}}"
    (chart / "templates/secret.yaml").write_text(secret)
    keys = {"name": f"{app.name}-keys", "namespace": f"{app.name}-keys", "chart": "./keys", "secrets": {"db.key": {"env": "DB"}}}
    app.write(entry={"secrets": {"PAY": {"env": "PAY"}}}, before=[keys])
    first = {"PAY": "first-live-pay", "DB": "first-live-key"}
    sloth("up", **first)

    def read():
        data = app.client.get("secrets", f"{app.name}-env", app.name)["data"]
        data |= app.client.get("secrets", "key", keys["namespace"])["data"]
        return {name: base64.b64decode(value).decode() for name, value in data.items()}

    # The running cluster becomes an environment of another main cluster, as if 0.5.0 had applied the overlay.
    before = read()
    world.spec.write_text(world.spec.read_text().replace("name: demo", "name: live", 1))
    (world.directory / "sloth.d").mkdir()
    (world.directory / "sloth.d/test.yaml").write_text(json.dumps({"metadata": {"name": "demo"}}))
    plan = sloth("plan --env test", **first)
    assert "env PAY (now TEST_PAY)" in plan and "equal the main cluster's: PAY, TOKEN" in plan
    assert "TEST_DB, which is also the main cluster's" in plan

    (world.directory / "production.env").write_text("TOKEN=second-token\n")
    second = {"PAY": "second-live-pay", "DB": "second-live-key"}
    sloth("plan --env test --out change.plan", **second)
    for line in ("up change.plan --env test", "up --env test --yes"):
        sloth(line, **second)
        assert read() == before

    (world.directory / "sloth.d/test.env").write_text("TOKEN=own-token\n")
    sloth("up --env test --yes", TEST_PAY="own-pay-value", TEST_DB="own-key-value", **second)
    assert read() == {"TOKEN": "own-token", "PAY": "own-pay-value", "key": "own-key-value"}
