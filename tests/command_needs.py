"""Collects the needs that commands declare, wherever they open their runs."""

import ast
from functools import cache
from importlib import import_module
from pathlib import Path

from sloth.cluster.up_and_plan_requirements import COMPARE

ROOT = Path(__file__).resolve().parent.parent


@cache
def list_declared():
    """Return each `Command("name", …)` of the source, and the comparison that is derived from `up`."""
    found = [COMPARE]
    for path in sorted(ROOT.glob("sloth/**/*.py")):
        text = path.read_text()
        if "command_preconditions" not in f"{path.name} {text}":
            continue
        names = vars(import_module(".".join(path.relative_to(ROOT).with_suffix("").parts)))
        for call in ast.walk(ast.parse(text)):
            if isinstance(call, ast.Call) and ast.unparse(call).startswith(("Command('", "Command(VERB")):
                found.append(eval(ast.unparse(call), names))
    return found


def declared(name):
    """Return the one declaration with this name."""
    (command,) = {command for command in list_declared() if command.name == name}
    return command
