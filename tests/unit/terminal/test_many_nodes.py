"""Output for a thousand nodes fits a few screens, and the one that differs is never hidden."""

import io

import pytest
from rich.console import Console

from sloth.errors import ConnectError, ManyErrors
from sloth.health.finding_constructors import warning
from sloth.model.common_command_options import Options
from sloth.operations.health.print_command_output import show_findings, show_problems
from sloth.operations.upgrade.print_upgrade_plan import show_upgrade_plan
from sloth.terminal.error_panel import render_error
from sloth.terminal.merge_similar_node_lines import MANY, merge_similar_findings, merge_similar_nodes, shorten_lists
from sloth.terminal.plain_json_and_log_output import PlainView
from tests.unit.terminal.test_views import console, event, feed, rich, shown, whole_script

COVERS = ("sloth/operations/upgrade/print_upgrade_plan.py",)

NAMES = [f"work-{number}" for number in range(1, 1001)]


def print_with(show):
    page = console(terminal=False)
    show(page)
    return page.export_text()


def finding(name, summary, severity="critical"):
    return {"area": "nodes", "subject": name, "severity": severity, "summary": summary, "hint": f"sloth ssh {name}"}


@pytest.mark.parametrize("show", [show_findings, show_problems])
def test_findings_that_are_alike_share_a_line(show):
    rows = [finding(name, f"{name}: 192.0.2.{number} does not answer") for number, name in enumerate(NAMES[:100])]
    rows += [finding(name, "50 % are free", "healthy") for name in NAMES[100:150]]
    data = {"cluster": "demo", "severity": "critical", "findings": [*rows, finding("work-777", "1 % are free")]}
    text = print_with(lambda page: show(data, page))
    assert len(text.splitlines()) < 10
    assert "work-1 … work-100 (100 in all)" in text
    assert "(the first of 100)" in text
    assert "work-777" in text
    assert print_with(lambda page: show(data, page, full=True)).count("does not answer") == 100


def test_a_node_that_differs_keeps_its_row():
    rows = [{"name": name, "address": name, "ready": "NotReady" if name == "work-7" else "Ready"} for name in NAMES]
    assert merge_similar_nodes(rows) == [
        {"name": "work-1 … work-6, work-8 … work-1000 (999 nodes)", "address": "", "ready": "Ready"},
        rows[6],
    ]
    assert merge_similar_nodes(rows[:MANY]) == rows[:MANY]


def test_long_lists_are_shortened():
    assert shorten_lists(f"not ready (on {', '.join(sorted(NAMES))}): x") == "not ready (on work-1 … work-1000 (1000 in all)): x"
    assert shorten_lists(", ".join(NAMES[:MANY])) == ", ".join(NAMES[:MANY])


def test_progress_names_the_first_failures_and_counts_the_rest():
    events = [event("phase-started")]
    events += [each for number, name in enumerate(NAMES) for each in whole_script(name, ok=number >= 300)]
    events += [event("warning", title=f"{name}: does not answer") for name in NAMES[:300]]
    events += [event("warning", title="work-900: its disk is small"), event("phase-finished")]
    plain, debug = io.StringIO(), io.StringIO()
    feed(PlainView(plain), *events)
    feed(PlainView(debug, debug=True), *events)
    for text in (plain.getvalue(), shown(feed(rich(), *events))):
        assert len(text.splitlines()) < 50
        assert "also failed: work-21 … work-300 (280 nodes)" in text
        assert "work-900: its disk is small" in text
    assert "work-301 … work-1000 (700 nodes)" in plain.getvalue()
    assert debug.getvalue().count("does not answer") == 300


def test_an_error_of_all_nodes_is_short():
    errors = [ConnectError("connect/unreachable", f"{name} does not answer", where=name, hint="sloth status") for name in NAMES]
    text = print_with(lambda page: render_error(ManyErrors("silent", errors), page))
    assert len(text) < 1000
    assert "and 992 more" in text


def test_the_plan_of_an_upgrade_is_short():
    data = {"cluster": "demo", "from": "v1.36.3", "to": "v1.37.2", "reachable": [], "removed": []}
    data |= dict.fromkeys(("under_way", "snapshot", "backup"))
    data["nodes"] = [{"name": name, "role": "worker", "kubelet": "v1.36.3", "server": "", "ready": "Ready"} for name in NAMES]
    data["findings"] = [{"level": "blocks", "check": "nodes", "text": f"{name} is silent", "hint": "sloth up"} for name in NAMES]
    data["order"] = [["cp-1"], *([name] for name in NAMES)]
    text = print_with(lambda page: show_upgrade_plan(data, page, Options()))
    assert len(text.splitlines()) < 20
    assert "work-1 is silent (and 999 more like it)" in text
    assert "work-1 … work-1000  workers, one at a time" in text


def test_another_cause_is_shown_after_many_failures():
    events = [event("phase-started"), *(each for name in NAMES[:50] for each in whole_script(name, ok=False))]
    events += [event(kind, node="work-51", title="third", ok=False) for kind in ("step-finished", "script-finished")]
    events += [event("warning", title=f"{name}: does not answer") for name in NAMES[:49]]
    events += [event("warning", title="work-50: its host key has changed"), event("phase-finished")]
    plain = io.StringIO()
    feed(PlainView(plain), *events)
    for text in (plain.getvalue(), shown(feed(rich(), *events))):
        assert "failed at: third" in text
        assert "work-50: its host key has changed" in text
        assert text.count("does not answer") == MANY


def test_a_node_with_more_changes_keeps_its_line():
    events = [each for name in [*NAMES[:30] * 2, "work-30"] for each in whole_script(name)]
    plain = io.StringIO()
    feed(PlainView(plain), event("phase-started"), *events, event("phase-finished"))
    assert "work-1 … work-29 (29 nodes)" in plain.getvalue()
    assert "work-30: 0.0 s, 3 changes" in plain.getvalue()


def test_a_node_with_another_version_keeps_its_finding():
    rows = [finding(name, "runs v1.35.9" if name == "work-7" else "runs v1.37.1") for name in NAMES]
    assert [row["summary"] for row in merge_similar_findings(rows)] == ["runs v1.37.1", "runs v1.35.9"]


@pytest.mark.parametrize("show", [show_findings, show_problems])
def test_risk_is_shown_beside_a_healthy_verdict(show):
    risk = warning("backup", "", "there is no backup", "sloth backup create", code="backup-missing").as_dict()
    console = Console(record=True, width=200)
    show({"cluster": "demo", "severity": "healthy", "findings": [], "risks": [risk]}, console)
    assert "risk: there is no backup; see: sloth backup create" in console.export_text()
