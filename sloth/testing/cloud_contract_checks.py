"""Contract checks for cloud plugins, in addition to those for providers."""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Mapping
from ipaddress import ip_network
from pathlib import Path

from sloth.contracts.cloud_plugin_base import Cloud

CLOUD_PARTS: Mapping[str, Mapping[str, list[str]]] = {  # module -> function -> its arguments
    "program": {
        "network": ["plan"],
        "server": ["plan", "server", "shared"],
        "balancer": ["plan", "shared", "servers"],
    },
    "dns": {"records": ["plan"]},
    "questions": {"survey": ["cloud", "spec"], "catalogue": ["cloud", "spec", "wanted"]},
}
_FAULTS = {"credentials", "no-credentials", "quota", "capacity", "not-found", "rate-limit", "in-use", "conflict", "failed"}


def check_cloud(plugin: Cloud) -> list[str]:
    """Check parts, imports, credentials and data of a cloud."""
    folder, name = Path(inspect.getfile(type(plugin))).parent, plugin.name
    complaints = _check_required_functions(plugin, folder)
    if plugin.sdk.module in _list_top_level_imports(Path(inspect.getfile(type(plugin))).read_text(encoding="utf-8")):
        complaints.append(
            f"{name}: the class's module imports {plugin.sdk.module}: that belongs into program.py and questions.py"
        )
    known = plugin.options_schema()["provider"]["properties"]
    for each in plugin.credentials:
        field = known.get(each.option) if each.option else {"$ref": each.secret}
        if field is None or bool(field.get("$ref")) is not each.secret:
            complaints.append(
                f"{name}: the option `{each.option}` of {each.variable} is not there, or not a secret where it shall be"
            )
        if not each.what:
            complaints.append(f"{name}: the credential {each.variable} has no description")
    if not plugin.credentials:
        complaints.append(f"{name}: it names no credentials")
    return [*complaints, *_check_declared_data(plugin)]


def _check_required_functions(plugin: Cloud, folder: Path) -> list[str]:
    """Check that each function in CLOUD_PARTS exists in its module, or as a method of the plugin's class."""
    complaints = []
    for module, functions in CLOUD_PARTS.items():
        file = folder / f"{module}.py"
        tree = ast.parse(file.read_text(encoding="utf-8") if file.is_file() else "")
        given = {node.name: [arg.arg for arg in node.args.args] for node in tree.body if isinstance(node, ast.FunctionDef)}
        for function, arguments in functions.items():
            needless = {"balancer": not plugin.abilities.balancer, "records": not plugin.abilities.dns}.get(function, False)
            own = getattr(type(plugin), function) is not getattr(Cloud, function)
            if given.get(function) != arguments and not own and not needless:
                complaints.append(f"{plugin.name}: {module}.py has no {function}({', '.join(arguments)})")
    return complaints


def _check_declared_data(plugin: Cloud) -> list[str]:
    """Check example, network and faults."""
    complaints = [f"{plugin.name}: the example has no {field}" for field in ("size", "location") if not plugin.example.get(field)]
    for pattern, kind, _hint in plugin.faults:
        if kind not in _FAULTS:
            complaints.append(f"{plugin.name}: fault {pattern!r} is of the unknown kind {kind}")
        try:
            re.compile(pattern)
        except re.error as error:
            complaints.append(f"{plugin.name}: fault {pattern!r} is not a regular expression: {error}")
    shortest, longest = plugin.prefixes
    if not shortest <= ip_network(plugin.default_network).prefixlen <= longest:
        complaints.append(f"{plugin.name}: its own default network {plugin.default_network} has a prefix that it refuses")
    return complaints


def _list_top_level_imports(text: str) -> set[str]:
    """Top-level packages that a module imports when it is loaded."""
    found = set()
    for node in ast.parse(text).body:
        if isinstance(node, ast.Import):
            found |= {alias.name.partition(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and not node.level:
            found.add((node.module or "").partition(".")[0])
    return found
