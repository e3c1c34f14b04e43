"""Every command in every half-done state: it runs, or it is refused with a command that runs."""

from dataclasses import replace
from functools import reduce
from itertools import combinations

import pytest
import typer.main

from sloth.backup.query_node_volumes import KeptVolume, with_kept_volume
from sloth.backup.state_entries import UnfinishedRestore, with_unfinished_restore
from sloth.cli.main import app
from sloth.errors import SlothError, UsageError
from sloth.model.command_preconditions import STRICT, Command
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.os_updates import UpdateProgress
from sloth.model.secret import Secret
from sloth.operations.backup.action_schedule import _SCHEDULE
from sloth.operations.recover.actions import _SELF_HEALING
from sloth.phases.unfinished_operations import find_blocker, refuse_if_blocked
from sloth.runtime import run_context
from sloth.runtime.load_spec_and_state import load
from tests.command_needs import declared

COVERS = (
    "sloth/phases/unfinished_operations.py",
    "sloth/health/unfinished_operations.py",
    "sloth/model/cli_command_catalogue.py",
    "sloth/runtime/run_context.py",
    "sloth/model/command_preconditions.py",
    "sloth/cluster/up_and_plan_requirements.py",
    "sloth/operations/backup/command_requirements.py",
)

KEY = Secret("{}", known=False)
COPY = VolumeCopy(volume="pvc-1", claim="shop/db", node="work-1", path="/opt/db", file="f", size=1, sha256="0", taken=1)
KEPT = KeptVolume(copy=COPY, key=KEY, place="here")
STATES = {
    "restore": lambda record: with_unfinished_restore(
        record, UnfinishedRestore(name="cp-1", begun=1, node="cp-1", survivor=True)
    ),
    "leaving": lambda record: with_kept_volume(record, KEPT).with_node("work-1", leaving=True),
    "deleted": lambda record: with_kept_volume(record, KEPT).without_node("work-1"),
    "ca": lambda record: replace(record, authorities=KEY),
    "tokens": lambda record: replace(record, join_tokens=KEY),
    "ssh": lambda record: replace(record, ssh_next=KEY),
    "accounts": lambda record: replace(record, service_account_key=KEY),
    "upgrade": lambda record: replace(record, upgrade={"to": "v1.36.3"}),
    "update": lambda record: replace(record, update=UpdateProgress(note="update-1", remaining=("work-1",))),
}
REPLACE = "nodes replace work-1 --keep-volumes"
REFUSALS = {
    "restore": ("backup/restore-unfinished", "backup restore --survivor cp-1"),
    "leaving": ("volumes/half-replaced", REPLACE),
    "deleted": ("volumes/half-replaced", REPLACE),
    "ca": ("certs/rotation-unfinished", "certs rotate --ca"),
    "tokens": ("certs/rotation-unfinished", "certs rotate --join-tokens"),
    "upgrade": ("upgrade/unfinished", "upgrade apply --resume"),
}
# The states that refuse them -> commands.
TABLE = {
    "": """
        status, health, metrics show, ssh cp-1, stop, down, volumes list, nodes list, nodes cordon work-2, nodes uncordon work-2,
        nodes drain work-2, nodes reboot work-2, nodes exec hostname, upgrade plan, backup verify, backup restore, certs check,
        backup restore --survivor cp-1, mesh status, mesh check, mesh export, recover --dry-run, images list, addons plan,
        nodes update --abort
    """,
    "restore": f"""
        {REPLACE}, start, recover, addons apply, volumes reset a/b, volumes restore a/b, volumes adopt work-2:/a a/b,
        backup restore --namespace a, certs rotate --backup-key --yes, state refresh
    """,
    "restore leaving": "up, up --lose-volumes, plan, nodes add work, nodes replace work-2, recover --replace work-2",
    "restore leaving deleted": """
        nodes remove work-2 --lose-volumes, certs rotate --ca --yes, certs rotate --ssh-key --yes, certs rotate --mesh-keys --yes,
        certs rotate --encryption-key --yes, offboard --yes
    """,
    "restore leaving deleted ca": "certs rotate --join-tokens --yes",
    "restore leaving deleted ca tokens": "upgrade apply, certs rotate --service-account-key --yes",
    "restore leaving deleted ca tokens upgrade": "nodes update",
    "ca": "certs rotate --yes",
    "tokens": "backup create",
}
# Commands that reach the gate only with more than a toy cluster: their run's name or gate, and what refuses it.
INDIRECT = {
    "addons remove": ("addons-remove", "restore"),
    "addons add, addons upgrade, addons rollback, app rollback": ("addons", "restore"),
    "app deploy": ("app-deploy", "restore"),
    "addons history": ("plan", ""),
    "micro deploy, micro undeploy": ("micro-deploy", "restore"),
    "reconcile": ("up", "restore leaving"),
    "autoscaler serve": (STRICT, " ".join(STATES)),
    "ui": (_SELF_HEALING, "restore upgrade update"),
    "backup schedule": (_SCHEDULE.gate, ""),
    "images load": ("images-load", ""),
    "images remove": ("images-remove", ""),
    "conformance": ("conformance", ""),
    "maintain": ("maintain", ""),
    "scan": ("scan", ""),
    "audit show": ("audit", ""),
    "export": ("export", ""),
    "nodes invite": ("nodes-invite", "ssh"),
    "mesh client": ("mesh-client", ""),
    "support create": ("support", ""),
    "metrics serve": ("health", ""),
    "app logs, app run, app exec, app psql, app restart, app grant, app revoke": ("kube", ""),
    "forecast, cost, suggest": ("history", ""),
    "kube, tenants create, tenants list, tenants show, tenants delete, tenants storage": ("kube", ""),
}
# They touch no node, or only through the commands above.
WITHOUT_NODES = """
    help, list, micro secret, app list,
    init, kubeconfig, ask, approve, mcp, propose, addons list, addons show, addons outdated, micro new, micro routes, micro run,
    micro install, micro rollback, micro events list, micro events retry, micro events discard,
    micro token, micro generate service, micro generate handler, micro generate client, audit verify, backup list, backup show,
    backup prune, autoscaler status, outdated, doctor, explain, support open, unlock, validate, config show, config schema,
    config migrate, providers list, providers show, state list, state show, state diff, state export, state import,
    state rollback, mirror create, mirror serve, backup drill
"""


def split(text):
    return [line.strip() for line in text.split(",")]


def list_commands(command, words=()):
    names = command.list_commands(None) if hasattr(command, "list_commands") else ()
    if not names:
        yield " ".join(words)
    for name in names:
        yield from list_commands(command.get_command(None, name), (*words, name))


@pytest.fixture
def attempt(sloth, monkeypatch):
    """Run a command as far as the gate; return its output if that refuses it."""

    def stop(*_):
        raise UsageError("usage/passed", "the gate was passed", hint="nothing")

    def run(line):
        output = sloth(*line.split()).output
        return "" if "the gate was passed" in output else output

    assert sloth("up").exit_code == 0
    monkeypatch.setattr(run_context, "prepare_deliveries", stop)
    yield run
    sloth("--version")  # or the fixture `sloth` would type the last hint


def test_every_command_is_in_a_table():
    lines = split(",".join([*TABLE.values(), *INDIRECT, WITHOUT_NODES]))
    commands = list_commands(typer.main.get_command(app))
    assert [name for name in commands if not any(f"{line} ".startswith(f"{name} ") for line in lines)] == []


@pytest.mark.parametrize("state", STATES)
def test_command_runs_or_names_what_to_finish(world, attempt, state):
    record = world.state.save(STATES[state](world.state.load()))
    spec = world.spec.read_text()
    for refusing, lines in TABLE.items():
        for line in split(lines):
            refusal = attempt(line)
            if state in refusing.split():
                code, hint = REFUSALS[state]
                assert code in refusal and f"next: sloth {hint}\n" in refusal, line
            else:
                assert not refusal, line
    for operation, refusing in INDIRECT.values():
        gate = declared(operation).gate if isinstance(operation, str) else operation
        assert bool(find_blocker(load(world.options).spec, record, gate)) == (state in refusing.split()), operation
    assert (world.state.load(), world.spec.read_text()) == (record, spec)


def test_unknown_operation_is_refused_and_no_two_states_block_each_other(world, attempt):
    spec, healthy = load(world.options).spec, world.state.load()
    for states in [*combinations(STATES, 1), *combinations(STATES, 2)]:
        record = reduce(lambda record, state: STATES[state](record), states, healthy)
        world.state.save(replace(record, revision=world.state.load().revision))
        with pytest.raises(SlothError) as refusal:
            refuse_if_blocked(spec, record, Command("new").gate)
        assert not attempt(f"{refusal.value.hint.removeprefix('sloth ')} --yes"), states
