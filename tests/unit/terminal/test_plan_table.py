"""The plan as a table: equal things once, what goes in red with its cause, nothing cut in a pipe."""

import io
from dataclasses import asdict, replace

import pytest
from rich.console import Console

from sloth.cluster import plan_table
from sloth.engine.build_and_serialize_plan import parse_plan
from sloth.model.common_command_options import Options
from sloth.model.cost_estimate import Bill, BillItem
from sloth.model.plan import MachineChange, format_change_title
from sloth.model.predicted_outage_types import Downtime, Outages
from sloth.model.text_formatting import format_short_list
from sloth.model.up_plan import Background

COVERS = ("sloth/cluster/plan_overview.py", "sloth/cluster/plan_table.py")

COUNTS = {word: 0 for word in ("create", "import", "start", "replace", "delete", "change", "unchanged")}


def change(node, action, kind="server", name="", **more):
    made = MachineChange(node=node, action=action, kind=kind, name=name or node, provider="hcloud", **more)
    return {**asdict(made), "cause": list(made.cause)}


def planned(*, machines=(), steps=(), new=(), gone=(), peers=(), objects=(), nodes=("cp-1", "work-1"), **counts):
    leases = [
        {"node": x, "role": "worker", "provider": "hcloud", "mesh": f"10.90.0.{n}", "pods": f"10.42.{n}.0/24"}
        for n, x in enumerate(nodes, 1)
    ]
    done = [
        {
            "phase": "Machines",
            "node": x["node"],
            "title": format_change_title(x["action"], x["kind"], x["name"]),
            "predicted": True,
        }
        for x in machines
    ]
    done += [dict(zip(("phase", "title", "node", "predicted"), step, strict=True)) for step in steps]
    return {
        "cluster": "demo", "machines": list(machines), "steps": done, "leases": leases, "objects": list(objects),
        "mesh": {"new": list(new), "gone": list(gone), "peers": list(peers)},
        "summary": {**COUNTS, "resources": {}, **counts},
    }  # fmt: skip


@pytest.fixture
def out(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("NO_COLOR", "1")

    def lines(data, verbose=True, **fields):
        plan_table.print_plan(replace(parse_plan(data), **fields), Options(verbose=verbose))
        return [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]

    return lines


def on_terminal(data, width=100, full=False):
    page = Console(file=io.StringIO(), force_terminal=True, width=width, color_system="standard", highlight=False)
    plan_table.show_plan(parse_plan(data), page, full=full)
    return page.file.getvalue()


def test_nothing(out):
    assert out(planned()) == ["demo: nothing to change"]


def test_everything_in_one_table(out):
    data = planned(
        machines=[
            change("work-2", "create", detail="cx22, fsn1, 4.51 EUR a month"),
            change("work-3", "create", detail="cx22, fsn1, 4.51 EUR a month"),
            change("old-1", "delete"),
            change("work-1", "replace", cause=("image", "server_type")),
            change("", "create", "network", "demo-network"),
        ],
        steps=[
            ("Mesh", "apply the peers", "cp-1", False),
            ("Workers", "join", "work-2", True),
            ("Prepare hosts", "x" * 90, "work-2", True),
            ("Prepare hosts", "x" * 90, "work-3", True),
        ],
        new=["work-2"],
        gone=["old-1"],
        peers=["cp-1"],
        nodes=("cp-1", "work-1", "work-2", "work-3"),
        objects=[{"action": "create", "kind": "Node", "name": "work-2", "detail": "worker"}],
        create=2,
        replace=1,
        delete=1,
        change=1,
        resources={"create": 1},
    )
    assert out(data)[1:] == [
        "WHAT ON DETAIL",
        "Machines",
        "- delete machine old-1 hcloud",
        "± replace machine work-1 because of image, server_type; hcloud",
        "+ create machine work-2, work-3 hcloud; cx22, fsn1, 4.51 EUR a month",
        "+ create network demo-network hcloud",
        "Mesh",
        "+ new peer work-2 10.90.0.3, pods 10.42.3.0/24",
        "- remove peer old-1",
        "~ update peers cp-1",
        "~ Mesh: 1 step cp-1",
        "apply the peers",
        "Hosts",
        "~ Prepare hosts: 1 step work-2, work-3 predicted",
        "x" * 90,  # a pipe gets it whole
        "Kubernetes",
        "+ Node work-2 worker",
        "~ Workers: 1 step work-2 predicted",
        "join",
        "",
        "2 to create, 1 to replace, 1 to delete, 1 node to change; 0 unchanged; shared resources: 1 to create "
        "(9 steps, 8 predicted: not checked against the cluster)",
    ]


def test_equal_lists_of_many_nodes_are_one_line_and_unequal_ones_are_not(out):
    nodes = [f"work-{n}" for n in range(1, 498)]
    steps = [("Prepare hosts", f"step {n}", node, True) for node in reversed(nodes) for n in range(12)]
    steps += [("Prepare hosts", "one more", "work-7", True)]
    lines = out(planned(steps=steps, nodes=nodes))
    assert "~ Prepare hosts: 12 steps work-1 … work-6, work-8 … work-497 (496 nodes) predicted" in lines
    assert "~ Prepare hosts: 13 steps work-7 predicted" in lines


def test_a_long_plan_names_no_single_step_unless_asked_to(out):
    data = planned(steps=[("Mesh", f"step {n}", "work-1", n < 5) for n in range(100)])
    assert "~ Mesh: 100 steps work-1" in out(data)
    assert out(data, verbose=False)[1:] == ["~ work-1 mesh"]
    full = out(data)
    assert [f"step {n}{' predicted' if n < 5 else ''}" in full for n in range(100)] == [True] * 100


def test_many_new_peers_are_one_line(out):
    nodes = [f"work-{n}" for n in range(1, 31)]
    assert "+ 30 new peers work-1 … work-30 (30 nodes) 10.90.0.1 … 10.90.0.30" in out(planned(new=nodes, nodes=nodes))


def test_what_goes_or_is_replaced_is_red_and_what_comes_is_green():
    data = planned(machines=[change("a-1", "create"), change("b-1", "delete"), change("c-1", "replace", cause=("image",))])
    rows = {node: line for line in on_terminal(data).splitlines() for node in ("a-1", "b-1", "c-1") if node in line}
    assert rows["a-1"].startswith("\x1b[32m+")
    assert rows["b-1"].startswith("\x1b[1;31m-")
    assert rows["c-1"].startswith("\x1b[1;31m±")
    assert "because of image\x1b[0m" in rows["c-1"]


def test_on_a_narrow_terminal_the_step_gives_way():
    data = planned(steps=[("Mesh", "a step with a title that is long, and longer", "work-1", True)])
    line = next(line for line in on_terminal(data, 60, full=True).splitlines() if "Mesh: 1" in line)
    assert "work-1" in line
    assert "predicted" in line
    assert any("a step with" in line and "…" in line for line in on_terminal(data, 40, full=True).splitlines())


def test_no_deletion_is_left_out_on_a_narrow_terminal():
    names = [f"work-{n}" for n in range(1, 60, 2)]
    words = on_terminal(planned(machines=[change(name, "delete") for name in names]), 40).replace(",", " ").split()
    assert set(names) <= set(words)


@pytest.mark.parametrize("phase", ["Prepare hosts", "Workers", "Cluster services", "Of a plugin"])
@pytest.mark.parametrize("node", ["work-1", ""])
@pytest.mark.parametrize("title", ["stamp prepare", "write /etc/x", "join"])
def test_every_step_alone_gives_a_line(out, phase, node, title):
    heading, line = out(planned(steps=[(phase, title, node, False)]), verbose=False)
    assert heading.startswith("Change cluster") and line.startswith("~ ")


def test_own_hosts_have_their_logins_and_what_is_done_to_them(out):
    background = Background(distribution="k3s", mesh="WireGuard", joining=["work-1"], logins={"work-1": "admin@rack1"})
    assert out(planned(steps=[("Prepare hosts", "turn off swap", "work-1", True)]), verbose=False, background=background)[1:] == [
        "+ work-1 worker admin@rack1",
        "Each new host gets k3s, containerd, the kubelet and WireGuard; swap is turned off on work-1.",
    ]


@pytest.mark.parametrize(("price", "words"), [(4.5, "9.00 EUR"), (None, "price unknown")])
def test_a_pool_has_its_price_and_the_plan_the_bill(out, price, words):
    names = ["work-1", "work-2", "work-3"]
    items = [BillItem(name=x, provider="hcloud", size="cx23", location="fsn1", price=price, currency="EUR") for x in names]
    bill = Bill(before=items[:1], after=items)
    data = planned(machines=[change(name, "create") for name in names[1:]], nodes=names)
    assert out(data, verbose=False, bill=bill)[1:] == [f"+ work-2, work-3 worker hcloud cx23 in fsn1 {words}", str(bill)]


def test_a_saved_plan_says_how_to_apply_it(out):
    lines = out({**planned(), "saved": {"file": "p.plan", "digest": "sha256:ab"}})
    assert lines == ["demo: nothing to change", "saved in p.plan, sha256:ab", "next: sloth up p.plan"]


@pytest.mark.parametrize(
    ("nodes", "words"),
    [
        ([], ""), (["a-1"], "a-1"), (["a-1", "a-2"], "a-1, a-2"), (["a-1", "a-1"], "a-1"),
        (["a-1", "a-2", "a-3"], "a-1 … a-3 (3 nodes)"), (["a-1", "a-3", "b"], "a-1, a-3, b (3 nodes)"),
        (["a-1", "b-2", "b-3", "b-4", "c-9"], "a-1, b-2 … b-4, c-9 (5 nodes)"),
        (["a-1", "b-1", "c-1", "d-1"], "a-1, b-1, c-1, … (4 nodes)"), (["x-9", "x-10", "x-11"], "x-9 … x-11 (3 nodes)"),
    ],
)  # fmt: skip
def test_names(nodes, words):
    assert format_short_list(nodes, "nodes") == words


def test_plan_says_that_a_pod_without_a_controller_stops_the_run(out):
    def show(kind):
        down = Downtime(kind=kind, namespace="shop", name="web", fate="stays-down", nodes=["work-1"])
        return " ".join(out(planned(machines=[change("work-1", "delete")]), outage=Outages(workloads=[down])))

    assert "first: sloth nodes drain work-1 --allow-data-loss" in show("Pod")
    assert "drain" not in show("Deployment")
