"""Every command that can change something is in the audit log, with its author and without its secrets."""

import json

import pytest
import typer.main

from sloth.cli.main import app
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.model.identify_change_author import find_author, format_user_agent, parse_user_agent, person
from sloth.runtime import write_audit_log
from sloth.runtime.cli_command import ClusterCommand
from tests.cli.test_destructive import BY_APPROVAL, DESTRUCTIVE, KEEPING, READING, USERS_OWN, split

COVERS = ("sloth/runtime/write_audit_log.py", "sloth/runtime/run_event_bus.py", "sloth/model/identify_change_author.py")
ACTIONS = {"GITHUB_ACTIONS": "true", "GITHUB_ACTOR": "ana", "GITHUB_REPOSITORY": "acme/shop", "GITHUB_RUN_ID": "17"}
GITLAB = {"GITLAB_CI": "true", "GITLAB_USER_LOGIN": "ana", "CI_PROJECT_PATH": "acme/shop", "CI_PIPELINE_ID": "17"}


def read_log(sloth, *filters):
    calls = json.loads(sloth("audit", "show", "--json", *filters).stdout)["data"]["calls"]
    return [(call["name"], call["cluster"], call["by"], call["result"]["word"]) for call in calls]


def test_only_commands_that_change_nothing_are_left_out():
    commands = DESTRUCTIVE | BY_APPROVAL | USERS_OWN | KEEPING | READING  # the client logs each request of `sloth kube`
    local = split("""
        init, doctor, export, config migrate, mirror create, support create, support open, micro new, micro install, micro run,
        micro generate service, micro generate handler, micro generate client
    """)
    with_own_entries = BY_APPROVAL | {"kubeconfig", "propose"} | {name for name in KEEPING if name.startswith("ui ")}
    assert {name for name in commands if not write_audit_log.is_logged(name)} == READING | local | with_own_entries
    for name in filter(write_audit_log.is_logged, commands):
        command = typer.main.get_command(app)
        for word in name.split():
            command = command.get_command(typer.Context(command), word)
        assert isinstance(command, ClusterCommand), f"{name} bypasses the audit log"


def test_changes_of_nodes_are_listed_and_dry_runs_are_not(sloth):
    for line in ("plan", "up --dry-run", "up", "status", "nodes remove nowhere-1", "down --dry-run", "down --yes"):
        sloth(*line.split(), env={"SLOTH_AUDIT_USER": "Zoë B"})
    up, failed, down = read_log(sloth, "--of", "demo", "--user", "Zoë B")
    assert (up, down) == (("up", "demo", "Zoë B", "ok"), ("down --yes", "demo", "Zoë B", "ok"))
    assert failed[0] == "nodes remove nowhere-1" and "/" in failed[3]
    assert "sloth down --yes" in sloth("audit", "show").stdout and sloth("audit", "verify").exit_code == 0


def test_commands_and_values_of_the_user_stay_out_of_the_log(sloth, world):
    for line in ("ssh nowhere -- login hunter2", "nodes exec login hunter2", "addons add nothing --set word=hunter2"):
        sloth(*line.split())
    assert [name for name, *_ in read_log(sloth)] == ["ssh nowhere", "nodes exec", "addons add nothing"]
    assert "hunter2" not in (world.options.state_dir / "audit" / "audit.jsonl").read_text()


def test_unattended_run_is_listed_only_if_it_changes_something(sloth, world):
    for _ in range(2):
        bring_up(world.options, yes=True)
    assert read_log(sloth) == [("up", "demo", find_author(), "ok")]


def test_log_that_cannot_be_written_is_a_warning(sloth, world):
    world.options.state_dir.mkdir(mode=0o700, exist_ok=True)
    (world.options.state_dir / "audit").write_text("")
    done = sloth("up")
    assert done.exit_code == 0 and done.stderr.count("cannot write the audit log") == 1


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({}, None),
        (ACTIONS, "ana via GitHub acme/shop run 17"),
        (ACTIONS | {"GITEA_ACTIONS": "true"}, "ana via Gitea acme/shop run 17"),
        (ACTIONS | {"GITHUB_TRIGGERING_ACTOR": "bob"}, "bob via GitHub acme/shop run 17"),
        (GITLAB, "ana via GitLab acme/shop run 17"),
        ({"SLOTH_NODE": "cp-1"}, "maintenance@cp-1"),
        (ACTIONS | {"SLOTH_AUDIT_USER": "Zoë (李)\r\nX: 100%"}, "Zoë (李)␍␊X: 100%"),
    ],
)
def test_author_survives_the_header(monkeypatch, variables, expected):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    agent = format_user_agent("1.0", find_author())
    assert agent.isascii() and agent.isprintable()
    assert parse_user_agent(agent) == find_author() == (expected or person())
