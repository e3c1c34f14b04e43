"""Every command, route, tool and writing module is in ways_in.yaml: with the ways that search it, or the reason for none."""

import ast
import re
from pathlib import Path

import pytest
import typer.main
import yaml

from sloth.assistant.tools.definitions import TOOLS
from sloth.cli.main import app
from sloth.web.routes import PRIVATE, PUBLIC
from tests.kube.verbs import parsers
from tests.runner.suites import ROOT
from tests.search.objects.ways import WAYS

TABLE = yaml.safe_load(Path(__file__).with_name("ways_in.yaml").read_text())
# `create` is missing because it never touches an object that exists.
WRITING = {"apply", "patch", "replace", "delete", "delete_many", "delete_matching", "scale", "scale_many", "drain"}
WRITING |= {"undo", "restart"}
HTTP_WRITING = {"PUT", "PATCH", "DELETE"}
_CLIENT = re.compile(r"client|\bapi\b|\.manifests|\.rollout")


def list_commands(command=None, words=()):
    command = command or typer.main.get_command(app)
    if words == ("kube",):
        yield from (f"kube {verb}" for verb in parsers())
    elif hasattr(command, "list_commands"):
        context = typer.Context(command)
        for name in command.list_commands(context):
            yield from list_commands(command.get_command(context, name), (*words, name))
    else:
        yield " ".join(words)


def list_routes():
    routes = [route for router in (*PUBLIC, *PRIVATE) for route in router.routes]
    return [route.name for route in routes if getattr(route, "methods", None) != {"GET"}]


def writes_objects(source):
    """Whether a module uses a writing method of the Kubernetes client, or builds such a request."""
    if "sloth.kube" not in source and not re.search(r"\bclient\.", source):
        return False
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Attribute) and node.attr in WRITING and ast.unparse(node.value) != "router":
            is_client = _CLIENT.search(ast.unparse(node.value))
            if is_client or ("sloth.kube" in source and node.attr != "replace"):  # texts have that method too
                return True
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "Request" and node.args:
            method = node.args[0]
            if not isinstance(method, ast.Constant) or method.value in HTTP_WRITING:
                return True
    return False


def list_modules():
    for folder in ("sloth", "providers", "distributions"):
        for path in (ROOT / folder).rglob("*.py"):
            name = path.relative_to(ROOT).as_posix().removeprefix("sloth/").removesuffix(".py")
            if not name.startswith(("kube/", "demo/", "testing/")) and writes_objects(path.read_text()):  # the client and fakes
                yield name


FINDERS = {"commands": list_commands, "routes": list_routes, "tools": TOOLS.keys, "modules": list_modules}


@pytest.mark.parametrize("section", FINDERS)
def test_every_way_in_is_in_the_table(section):
    listed = {name for row in TABLE for name in row.get(section, ())}
    found = set(FINDERS[section]())
    assert not found - listed, f"add a way that tries these, or the reason for none, to ways_in.yaml: {sorted(found - listed)}"
    assert not listed - found, f"remove these from ways_in.yaml: {sorted(listed - found)}"


def test_every_row_has_ways_or_a_reason():
    assert all(bool(row.get("ways")) != bool(row.get("reason")) for row in TABLE)
    assert {name for row in TABLE for name in row.get("ways", ())} == set(WAYS)


@pytest.mark.parametrize(
    "code",
    ["admin.delete(kind, name)", "partial(scope.client.replace, item)", "own.manifests.apply(plan)", "Request('PUT', path)"],
)
def test_a_new_writer_is_noticed(code):
    assert writes_objects(f"import sloth.kube\n{code}")
