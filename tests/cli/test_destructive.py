"""Every command is classified, and each that destroys something has `--dry-run` and `--allow-data-loss`."""

import re
from pathlib import Path

import pytest

from tests.cli.test_shared_flags import COMMANDS

COVERS = (
    "sloth/runtime/destructive_command_dry_run.py",
    "sloth/model/cli_command_catalogue.py",
    "sloth/model/dry_run_report.py",
    "sloth/cli/main.py",
)


def split(text):
    return {name.strip() for name in text.split(",")}


DESTRUCTIVE = split("""
    up, down, recover, nodes add, nodes remove, nodes replace, nodes drain, nodes reboot, nodes update, upgrade apply,
    addons add, app deploy, app rollback,
    addons apply, addons upgrade, addons rollback, addons remove, backup restore, backup prune, volumes reset, volumes restore,
    certs rotate, tenants create, tenants delete, state import, state rollback, images remove, micro deploy, micro undeploy,
    micro rollback, micro events discard, micro secret, offboard
""")
# They lose only what an approved plan has named, so no flag may allow more.
BY_APPROVAL = split("reconcile, approve, ui, autoscaler serve")
BY_APPROVAL |= {"maintain"}  # the applied spec is its approval
# They run what the user gives them.
USERS_OWN = split("ssh, nodes exec, micro run, app run, app exec, app psql")
# They add or edit, or withdraw a login that can be given again.
KEEPING = split("""
    init, kubeconfig, stop, start, unlock, doctor, propose, conformance, nodes cordon, nodes uncordon, images load, volumes adopt,
    backup create, backup verify, backup schedule, mesh client, state export, config migrate, mirror create, support create,
    support open, micro new, micro install, micro token, micro generate service, micro generate handler, micro generate client,
    ui users add, ui users passwd, ui users set-groups, ui users remove, ui tokens create, ui tokens revoke, export,
    nodes invite, state refresh, backup drill, micro events retry, app grant, app revoke, app restart
""")
READING = split("""
    help, list, app list, app logs,
    plan, status, health, validate, explain, ask, mcp, forecast, cost, suggest, scan, outdated, addons list, addons show,
    addons plan, addons outdated, addons history, images list, micro routes, tenants list, tenants show, tenants storage,
    volumes list, audit show, audit verify, nodes list, upgrade plan, backup list, backup show, certs check, autoscaler status,
    metrics serve, metrics show, mesh status, mesh check, mesh export, config show, config schema, providers list, providers show,
    state list, state show, state diff, mirror serve, ui users list, ui tokens list, micro events list
""")


def list_flags(name):
    return {word for option in COMMANDS[f"sloth {name}"].params for word in option.opts}


def test_every_command_is_in_one_class():
    classified = [name for names in (DESTRUCTIVE, BY_APPROVAL, USERS_OWN, KEEPING, READING) for name in names]
    assert sorted(classified) == sorted(name.removeprefix("sloth ") for name in COMMANDS)


@pytest.mark.parametrize("name", sorted(DESTRUCTIVE))
def test_destructive_command_has_both_flags(name):
    assert {"--dry-run", "--allow-data-loss"} <= list_flags(name)


def test_no_other_command_takes_consent():
    assert {name for name in BY_APPROVAL | USERS_OWN | KEEPING | READING if "--allow-data-loss" in list_flags(name)} == set()


def test_reference_says_what_the_flag_does_in_each():
    page = (Path(__file__).parents[2] / "docs/reference/consent.md").read_text()
    table = [line for line in page.splitlines() if line.startswith("| `")]
    assert {name for line in table for name in re.findall(r"`([a-z ]+)`", line.split("|")[1])} == DESTRUCTIVE
