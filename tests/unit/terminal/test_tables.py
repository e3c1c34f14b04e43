"""Tables for people: nothing of the data is lost or wrapped, on whatever width."""

import io
import shlex

import pyte
import pytest
from rich.console import Console

from sloth.model.common_command_options import Options
from sloth.terminal import node_doctor_provider_tables

ROW = {
    "name": "work-1", "role": "worker", "provider": "local", "address": "192.0.2.1", "port": 22, "mesh": "10.90.0.1",
    "machine": "running", "ready": "Ready",
}  # fmt: skip


@pytest.fixture
def out(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("NO_COLOR", "1")
    return lambda show, data: (show(data, Options()), capsys.readouterr().out)[1]


def test_nodes(out):
    name = "a-rather-long-pool-name-" + "x" * 40
    text = out(
        node_doctor_provider_tables.print_nodes_table,
        {"cluster": "demo", "nodes": [ROW, {**ROW, "name": name, "ready": "unknown", "machine": "missing"}]},
    )
    head, first, second = text.splitlines()
    assert head.split() == ["NAME", "ROLE", "PROVIDER", "ADDRESS", "MESH", "MACHINE", "READY"]
    assert first.split() == ["work-1", "worker", "local", "192.0.2.1", "10.90.0.1", "running", "Ready"]
    assert second.split()[0] == name
    assert second.split()[-1] == "unknown"


def test_no_nodes(out):
    assert out(node_doctor_provider_tables.print_nodes_table, {"cluster": "demo", "nodes": []}) == "demo: no nodes\n"


def on_terminal(show, data, width):
    page = Console(file=io.StringIO(), force_terminal=True, width=width, color_system="standard", highlight=False)
    show(data, page)
    return page.file.getvalue()


def test_on_a_narrow_terminal_columns_are_left_out_unless_they_say_something_bad():
    rows = [{**ROW, "pods": "10.42.0.0/24", "version": "v1.36.3", "state": "joined"}]
    assert "PROVIDER" in on_terminal(node_doctor_provider_tables.show_nodes, {"cluster": "demo", "nodes": rows}, 120)
    head = on_terminal(node_doctor_provider_tables.show_nodes, {"cluster": "demo", "nodes": rows}, 60)
    assert "PROVIDER" not in head
    assert all(word in head for word in ("NAME", "ADDRESS", "READY"))
    rows.append({**rows[0], "name": "work-2", "machine": "missing"})
    assert "missing" in on_terminal(node_doctor_provider_tables.show_nodes, {"cluster": "demo", "nodes": rows}, 60)


def describe_check(title, hint="", **fields):
    return {"title": title, "ok": not hint, "checked": True, "required": True, "detail": "[6.1]", "hint": hint, **fields}


def test_doctor_leaves_out_what_was_not_checked(out):
    checks = [describe_check("kernel"), describe_check("clock", checked=False)]
    assert out(node_doctor_provider_tables.print_doctor_checks, {"checks": checks}) == "✓ kernel  [6.1]\n"


def test_doctor_counts_each_step_once_also_an_optional_one(out):
    fix = "sloth doctor --fix"
    checks = [describe_check("engine", fix), describe_check("plugin", fix)]
    assert out(node_doctor_provider_tables.print_doctor_checks, {"checks": checks}).endswith(
        f"✗ plugin  [6.1]\n    next: {fix}\n\nOne step is left: {fix}\n"
    )
    checks.append(describe_check("token", "read -rs TOKEN", required=False))
    assert out(node_doctor_provider_tables.print_doctor_checks, {"checks": checks}).endswith(
        f"\n\n2 steps are left:\n  1. {fix}\n  2. read -rs TOKEN\n"
    )


def test_doctor_breaks_no_word_and_its_commands_can_be_pasted(out, monkeypatch):
    hint = "uv pip install --python '/home/a  b/sloth' 'pulumi<4,>=3.272' 'pulumi-hcloud<2,>=1.43'"
    detail = "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?"
    data = {"checks": [describe_check("Docker engine is running", hint, detail=detail)]}
    piped = out(node_doctor_provider_tables.print_doctor_checks, data)
    assert hint in piped and detail in piped
    monkeypatch.setenv("TTY_COMPATIBLE", "1")
    monkeypatch.setenv("TERM", "xterm")
    for width in range(30, 100):
        monkeypatch.setenv("COLUMNS", str(width))
        text = out(node_doctor_provider_tables.print_doctor_checks, data)
        screen = pyte.Screen(width, 30)
        pyte.Stream(screen).feed(text.replace("\n", "\r\n"))
        assert " ".join(screen.display).split() == piped.split(), width
        assert shlex.split(text.splitlines()[-1].partition(":")[2]) == shlex.split(hint)
