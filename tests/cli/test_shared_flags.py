"""A flag that several commands share is declared once, and each of them takes all its spellings."""

import pytest
from typer.main import get_command

from sloth.cli.main import app
from sloth.model import shared_cli_flag_names
from sloth.runtime.shared_cli_flags import SharedFlag
from tests.kube.verbs import parsers
from tools.release.manual import list_commands

COVERS = ("sloth/runtime/shared_cli_flags.py", "sloth/model/shared_cli_flag_names.py")

IDEAS = [value for value in vars(shared_cli_flag_names).values() if isinstance(value, tuple)]
COMMANDS = {name: command for name, command in list_commands(get_command(app), "sloth") if name != "sloth kube"}
# Words of these ideas, in a spelling that nobody should add.
LOOKALIKES = ("data-loss", "lose-", "dry", "-secrets", "assume-yes", "no-confirm")
OTHER_IDEAS = {("sloth audit show", "--no-dry-runs")}
OTHER_IDEAS |= {("sloth app rollback", "--secrets")}  # restores values, and shows none


def list_declarations(command):
    """Return what the command's function says about each of its parameters."""
    hints = command.callback.__wrapped__.__annotations__
    return {name: getattr(hint, "__metadata__", [None])[0] for name, hint in hints.items()}


@pytest.mark.parametrize("name", COMMANDS)
def test_shared_flag_has_the_one_declaration(name):
    command = COMMANDS[name]
    declarations = list_declarations(command)
    for option in command.params:
        spellings = [word for word in option.opts if word[0] == "-" and (name, word) not in OTHER_IDEAS]
        idea = next((idea for idea in IDEAS if set(idea) & set(spellings)), None)
        if idea:
            assert tuple(option.opts) == idea
            assert isinstance(declarations[option.name], SharedFlag), f"declare {idea[0]} with sloth.runtime.shared_cli_flags"
        else:
            assert not [word for word in spellings if any(part in word for part in LOOKALIKES)]


def test_verbs_of_kube_take_every_spelling_of_consent():
    for parser in parsers().values():
        for idea in (shared_cli_flag_names.DATA_LOSS, shared_cli_flag_names.YES):
            assert set(idea) & set(parser.flags) in (set(), set(idea))


def test_json_is_the_output_format(sloth):
    assert sloth("config", "show", "--json").stdout == sloth("config", "show", "-o", "json").stdout
    assert sloth("config", "show", "--json").stdout.startswith("{")


def test_node_and_target_are_one_list(sloth, envelope):
    assert sloth("up").exit_code == 0
    code, document = envelope("plan", "--node", "work-1", "--target", "work-2")
    assert (code, document["data"]["targets"]) == (0, ["work-1", "work-2"])
