"""Texts at the real API server: no running value changes unnoticed, and the stated limits fit into the cluster."""

import base64
import json
import secrets
from dataclasses import replace

import pytest

from sloth.applications.application import Application
from sloth.cli.app.one_off_job import _render_job
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.operations.addons.actions import plan_addons
from tests.applications.kube.containers import start
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = ("sloth/applications/detect_unintended_env_changes.py", "sloth/applications/variable_resolution.py")


def write_texts(app, dollar, backslashes):
    """With `$$` and one backslash, the pods are those that sloth 0.5.0 made of `$` and two backslashes."""
    env = {"KEY": f"{dollar}{{TOKEN}}", "SALT": f"a{dollar}{dollar}b"}
    job = {"schedule": "@daily", "command": f"a && b {dollar}{dollar}"}
    app.write(token=f"'{backslashes}server'", env=env, command=["run", f"{dollar}TOKEN"], jobs={"cleanup": job})


def read_refusal(app):
    before = app.read()
    with pytest.raises(SlothError) as caught:
        bring_up(app.world.options, yes=True)
    assert caught.value.code == "addons/data-loss" and app.read() == before
    return caught.value.detail


def test_value_that_was_literal_changes_only_with_consent(app):
    write_texts(app, "$$", "\\")
    up(app.world)
    write_texts(app, "$", "\\\\")
    plan, refusal = json.dumps(plan_addons(app.world.options, ()).data), read_refusal(app)
    for name in (
        "variable KEY",
        "variable SALT",
        "secret variable TOKEN",
        f"of {app.name} changes",
        f"{app.name}-cleanup changes",
    ):
        assert name in plan and name in refusal
    app.write(token="'\\server'")
    assert "KEY loses its value" in read_refusal(app)
    write_texts(app, "$$", "\\")
    assert up(app.world)["changed_addons"] == []


def test_reference_follows_its_variable_and_needs_no_env_file_on_this_computer(app):
    app.deploy(env={"A": "a"})
    app.deploy(env={"A": "${TOKEN}:${Z}", "Z": {"database": "password"}}, entrypoint=["init", "$TOKEN"], command="serve")
    with Client(replace(app.client.connection, namespace=app.name)) as client:
        job = _render_job(Application(name=app.name, namespace=app.name), ["echo", "$TOKEN"], client, tty=False)
    assert job["spec"]["template"]["spec"]["containers"][0]["command"] == ["init", "$(TOKEN)", "echo", "$$TOKEN"]
    container = app.read()["deployments", app.name]["template"]["spec"]["containers"][0]
    assert start(container, {"TOKEN": "first-token"})[0]["A"] == "first-token:db-password"
    (app.world.directory / "production.env").unlink()
    assert up(app.world)["changed_addons"] == []
    app.write(env={"A": "${TYPO}"})
    (app.world.directory / "production.env").unlink()
    with pytest.raises(SlothError, match="TYPO"):
        up(app.world)


def test_variables_at_their_limits_are_deployed(app):
    app.write(env={f"A{number}": "word " * 2500 for number in range(10)})
    lines = [f"B{number}={secrets.token_urlsafe(98_000)}\n" for number in range(4)]
    (app.world.directory / "production.env").write_text("".join(lines))
    assert up(app.world)["changed_addons"] == [app.name]
    assert len(base64.b64decode(app.read()["secrets", f"{app.name}-env"]["B3"])) > 130_000
