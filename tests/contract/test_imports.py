"""Plugins import only `sloth.api`, only the views print, and `sloth --help` loads nothing heavy."""

import ast
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

COVERS = ("sloth/api", "sloth/cli/main.py", "sloth/cli/entry.py", "sloth/cli/lazy_groups.py")

ROOT = Path(__file__).resolve().parents[2]
HEAVY = [
    "paramiko",
    "jsonschema",
    "cryptography",
    "yaml",
    "asyncssh",
    "keyring",
    "concurrent.futures.process",
    "urllib.request",
    "httpx2",
    "msgspec",
]


def imported(tree):
    """Names of modules that a module imports, wherever in it; siblings by relative import are left out."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from ((alias.name, node.lineno) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.level == 0:
            yield from ((f"{node.module}.{alias.name}", node.lineno) for alias in node.names)


def within(name, modules):
    return any(name == module.rstrip(".") or name.startswith(f"{module.rstrip('.')}.") for module in modules)


def forbidden_imports(path, text):
    """Imports of sloth in a plugin that are not `sloth.api`."""
    return [
        f"{path}:{line} imports {name}"
        for name, line in imported(ast.parse(text))
        if within(name, ("sloth", "providers", "distributions")) and not within(name, ("sloth.api",))
    ]


def sources(folder):
    return [(path.relative_to(ROOT), path.read_text()) for path in sorted((ROOT / folder).rglob("*.py"))]


@pytest.mark.parametrize("folder", ["providers", "distributions", "addons"])
def test_plugins_import_only_the_api(folder):
    assert [wrong for path, text in sources(folder) for wrong in forbidden_imports(path, text)] == []


def test_a_planted_violation_is_seen():
    assert forbidden_imports("x", "from sloth.model.node_step_types import Do")
    assert not forbidden_imports("x", "from sloth.api import Do\nfrom .docker import Docker\nimport json")


# Commands and their views. Everything else must work in a server.
MAY_USE_STREAMS = re.compile(
    r"sloth/(cli/|terminal/|demo/__main__)"
    r"|sloth/runtime/(cli_command|terminal_prompts_and_progress|show_errors|execute_and_print_outcome)\.py"
    r"|sloth/((operations|cluster)/.*(command\w*|table|/print_\w+)|operations/backup/snapshot/yaml_output)\.py"
    r"|sloth/cluster/up_and_plan_requirements\.py"
    r"|sloth/micro/(await_job|describe|kept_events|serve|serve_together)\.py"  # programs of their own
)
STREAM_NAMES = re.compile(r"print|input|getpass\.getpass|sys\.(__)?std(in|out|err)(__)?")
TERMINAL_MODULES = (
    "typer",
    "sloth.terminal.console",
    "sloth.terminal.error_panel",
    "sloth.runtime.terminal_prompts_and_progress",
    "sloth.runtime.show_errors.report_error",
    "sloth.runtime.execute_and_print_outcome",
    "sys.stdin",
    "sys.stdout",
    "sys.stderr",
    "getpass.getpass",
)
ALLOWED_STREAMS = {
    "sloth/demo/runs.py": {"sys.stdout", "sys.stderr"},  # stands in for the command line
    "sloth/runtime/duration_option.py": {"typer"},  # declares an option
    "sloth/runtime/shared_cli_flags.py": {"typer.models.OptionInfo"},  # declares options
    "sloth/config/load.py": {"sys.stdin"},  # the file name `-`
    "sloth/manifests/read_apply_sources.py": {"sys.stdin"},  # the file name `-`
    "sloth/kube/credentials.py": {"sys.stdin", "sys.stderr"},  # asks whether a kubeconfig's exec plugin has a terminal
}


def find_stream_uses(text):
    tree = ast.parse(text)
    names = {ast.unparse(node) for node in ast.walk(tree) if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name)}
    names |= {node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)} & {"print"}
    names |= {node.func.id for node in ast.walk(tree) if isinstance(node, ast.Call) and isinstance(node.func, ast.Name)}
    return set(filter(STREAM_NAMES.fullmatch, names)) | {name for name, _ in imported(tree) if within(name, TERMINAL_MODULES)}


def test_only_views_print():
    """Nor does anything else write to the standard streams, read from them, or prompt."""
    found = {
        str(path): uses
        for folder in ("sloth", "providers", "distributions")
        for path, text in sources(folder)
        if not MAY_USE_STREAMS.match(str(path)) and re.search(r"print\b|input\(|getpass|std|typer|terminal|runtime", text)
        if (uses := find_stream_uses(text) - ALLOWED_STREAMS.get(str(path), set()))
    }
    assert found == {}


@pytest.mark.parametrize(
    "text",
    [
        "run(tell=print)",
        "input('sure?')",
        "sys.stderr.write('x')",
        "from sys import stdout",
        "import typer",
        "def ask():\n    from sloth.runtime.terminal_prompts_and_progress import say",
        "from sloth.terminal.console import stdout",
    ],
)
def test_stream_use_is_found(text):
    assert find_stream_uses(text)


@pytest.mark.parametrize("words", [["--help"], ["up", "--help"], ["kube", "get", "--help"], ["--version"], ["nonsense"]])
def test_help_loads_nothing_heavy(words):
    text = (
        "import json, sys\nfrom sloth.cli.main import app\n"
        f"try:\n    app({words!r}, prog_name='sloth')\nexcept SystemExit:\n    pass\n"
        "sys.stderr = sys.__stderr__\nprint('\\n' + json.dumps(sorted(sys.modules)))"
    )
    done = subprocess.run([sys.executable, "-c", text], cwd=ROOT, capture_output=True, text=True, timeout=60, check=True)
    loaded = set(json.loads(done.stdout.splitlines()[-1]))
    # The options of `sloth kube` are structs of msgspec, which is imported in 2 ms.
    assert loaded & set(HEAVY) <= ({"msgspec"} if words in (["kube", "get", "--help"], ["nonsense"]) else set())
    if words == ["nonsense"]:  # it is shown like every error
        loaded = {name for name in loaded if not name.startswith("sloth.terminal.")}
    assert not [
        name
        for name in loaded
        if name.startswith(("sloth.ssh", "sloth.state", "sloth.pulumi", "sloth.terminal.", "sloth.engine", "sloth.providers"))
    ]


def test_up_loads_no_more_modules():
    """Imports are most of an idle `up`. Import what only some runs need where it is used."""
    text = "import sys, sloth.cli.main, sloth.cluster.create_or_update_cluster\nprint(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", text], cwd=ROOT, capture_output=True, text=True, timeout=60, check=True)
    loaded = set(done.stdout.split())
    assert sum(name.startswith("sloth.") for name in loaded) <= 666
    assert not loaded & {
        "asyncio",
        "sloth.cluster.dry_run",
        "sloth.cluster.managed_cluster_up_workflow",
        "sloth.phases.collect_health_data",
    }
