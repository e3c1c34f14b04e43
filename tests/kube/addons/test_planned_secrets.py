"""A pull request's job plans without the values of secrets, and the merge applies that plan with the real API server."""

import base64
import json
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app as command_line

COVERS = ("sloth/manifests/plan_with_unreadable_secrets.py",)

pytestmark = pytest.mark.kube


@pytest.fixture
def sloth(real_world, monkeypatch):
    monkeypatch.chdir(real_world.directory)
    return lambda line, **env: CliRunner().invoke(command_line, line.split(), env=env, prog_name="sloth")


def read_variables(app):
    data = app.client.get("secrets", f"{app.name}-env", app.name)["data"]
    return {name: base64.b64decode(value).decode() for name, value in data.items()}


def test_new_secret_is_planned_without_its_value_and_applied_with_it(app, sloth):
    app.write(entry={"secrets": {"STRIPE_KEY": {"env": "STRIPE"}}})
    done = sloth("plan --or-validate --out change.plan --summary plan.md")
    assert done.exit_code == 0, done.output
    assert "STRIPE\\_KEY is planned without its value" in (app.world.directory / "plan.md").read_text()
    before = app.read()
    done = sloth("up change.plan")
    assert (done.exit_code, "STRIPE is not set" in done.output, app.read()) == (11, True, before), done.output
    done = sloth("up change.plan", STRIPE="first-stripe-value")
    assert done.exit_code == 0, done.output
    assert read_variables(app) == {"TOKEN": "first-token", "STRIPE_KEY": "first-stripe-value"}
    assert sloth("up change.plan", STRIPE="first-stripe-value").exit_code == 0, "a repeated job has nothing to do"
    assert sloth("plan --exit-code").exit_code == 0


def test_merge_keeps_a_secret_that_the_plan_has_kept(app, sloth):
    entry = {"secrets": {"STRIPE_KEY": {"env": "STRIPE"}}}
    app.write(entry=entry)
    assert sloth("up", STRIPE="first-stripe-value").exit_code == 0
    app.write(entry=entry, env={"MODE": "fast"})
    done = sloth("plan --out change.plan")
    assert (done.exit_code, "store STRIPE_KEY" in done.output) == (0, False)
    done = sloth("up change.plan", STRIPE="second-stripe-value")
    assert (done.exit_code, "STRIPE_KEY keeps its value in the cluster" in done.output) == (0, True), done.output
    assert read_variables(app)["STRIPE_KEY"] == "first-stripe-value"

    app.write(entry={"secrets": {"STRIPE_KEY": {"env": "STRIPE_2"}}}, env={"MODE": "fast"})
    assert sloth("plan --out change.plan").exit_code == 0
    for line in ("up change.plan", "up"):
        done = sloth(line)
        assert (done.exit_code, "STRIPE_2 is not set" in done.output) == (11, True), "the rotation must not seem done"
    assert sloth("up change.plan", STRIPE_2="second-stripe-value").exit_code == 0
    assert read_variables(app)["STRIPE_KEY"] == "second-stripe-value"


def test_chart_is_planned_without_a_new_secret_but_needs_an_applied_one(shop, sloth):
    chart = shop.world.directory / "keys"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: keys\nversion: 1.0.0\n")
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {key: '{{ .Values.key }}'}}"
    (chart / "templates/secret.yaml").write_text(secret)
    shop.world.addons("[]")
    assert sloth("up").exit_code == 0
    entry = {"name": shop.name, "namespace": shop.name, "chart": "./keys", "secrets": {"key": {"env": "CHART_KEY"}}}
    shop.world.addons(json.dumps([entry]))
    assert sloth("plan --out change.plan").exit_code == 0
    done = sloth("up change.plan", CHART_KEY="the-chart-value")
    assert done.exit_code == 0, done.output
    assert base64.b64decode(shop.client.get("secrets", "key", shop.name)["data"]["key"]) == b"the-chart-value"
    assert sloth("plan --or-validate").exit_code == 11, "the cluster is accessible, so validation is not enough"


def test_summary_has_every_warning_of_the_terminal(app, sloth):
    record = app.world.state.load()
    app.world.state.save(replace(record, addons={**record.addons, "older": "1"}))
    done = CliRunner().invoke(command_line, ["plan", "--summary", "plan.md"], prog_name="sloth")
    shown = [line.partition("warning: ")[2] for line in done.stderr.splitlines() if "warning: " in line]
    assert any("sloth addons remove older" in text for text in shown)
    summary = (app.world.directory / "plan.md").read_text().replace("\\", "")
    assert [text for text in shown if text not in summary] == []
