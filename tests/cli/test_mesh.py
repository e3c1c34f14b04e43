"""`sloth mesh status` and `sloth mesh check`, on toy machines."""

import pytest

from sloth.errors import ConnectError
from tests.cli.entries.test_nodes import ill

COVERS = ("sloth/operations/mesh", "sloth/health/mesh.py", "sloth/phases/mesh/check.py")

CHECK = r"test -x \S+ && PATIENCE=\$\(\(.*\)\) \S+/sloth-mesh check.*"
STATE = (
    "mesh.applied=ok\nmesh.relay.work-2=cp-1\nmesh.path.work-2=1360 12.345\nmesh.seen.work-2=7\nmesh.narrow.cp-1=1420\n"
    "mesh.seen.cp-1=30"
)


@pytest.fixture
def up(world, sloth):
    assert sloth("up").exit_code == 0
    return world


def test_status_shows_way_mtu_round_trip_and_handshake(up, monkeypatch, sloth, envelope):
    ill(up, monkeypatch, r"test -x \S+/sloth-mesh && .*", STATE, "work-1")
    code, document = envelope("mesh", "status")
    assert code == 0 and document["data"]["pairs"][2] == {
        "nodes": ["work-1", "work-2"],
        "answers": True,
        "handshake": 7,
        "way": "relayed",
        "relay": "cp-1",
        "why": "UDP between them is blocked, or an address is wrong",
        "mtu": 1360,
        "narrow": False,
        "round_trip": 12.345,
    }
    lines = [" ".join(line.split()) for line in sloth("mesh", "status").stdout.splitlines()]
    assert lines[1] == "cp-1 work-1 direct 1420 (too large) - 30 s ago"
    assert lines[3].startswith("work-1 work-2 relayed by cp-1 1360 12.3 ms 7 s ago UDP")
    assert lines[-1] == "next: sloth mesh check"


def test_status_names_the_nodes_that_were_not_asked(up, monkeypatch, sloth, envelope):
    ill(up, monkeypatch, r"test -x \S+/sloth-mesh && .*", ConnectError("connect/lost", "work-1: lost", hint="sloth up"), "work-1")
    code, document = envelope("mesh", "status")
    assert (code, document["data"]["not_asked"]) == (0, ["work-1"])
    assert ("not-read", "work-1") in [(each["code"], each["subject"]) for each in document["data"]["findings"]]
    assert "not queried: work-1" in sloth("mesh", "status").stdout


def test_check_tests_all_pairs_or_those_of_one_node(up, envelope):
    revision = up.state.load().revision
    code, document = envelope("mesh", "check")
    assert code == 0 and [row["result"] for row in document["data"]["pairs"]] == ["ok"] * 3
    _, document = envelope("mesh", "check", "work-2")
    assert [row["nodes"] for row in document["data"]["pairs"]] == [["cp-1", "work-2"], ["work-1", "work-2"]]
    assert up.state.load().revision == revision
    code, document = envelope("mesh", "check", "nobody")
    assert (code, document["errors"][0]["code"]) == (2, "usage/unknown-node")


def test_check_reports_no_change(up, sloth):
    assert "change" not in sloth("mesh", "check").output


def test_node_without_a_report_is_the_only_cause_and_its_hint_names_the_cluster(up, monkeypatch, envelope):
    ill(up, monkeypatch, CHECK, "", "work-1")
    ill(up, monkeypatch, CHECK, "peer work-1 silent 0 never 0 0 none\npeer work-2 ok\nend", "cp-1")
    code, document = envelope("mesh", "check", "--cluster", "demo")
    assert (code, [each["code"] for each in document["errors"]]) == (14, ["mesh/no-report"])
    assert document["errors"][0]["hint"].startswith("sloth ssh --cluster demo work-1 -- ")


def test_check_fails_with_the_cause(up, monkeypatch, sloth, envelope):
    ill(up, monkeypatch, CHECK, "peer cp-1 small 1216 3 900 900 none\npeer work-2 ok\nend", "work-1")
    code, document = envelope("mesh", "check")
    assert code == 13 and "packets of 1216 bytes arrive" in document["errors"][0]["summary"]
    assert document["data"]["pairs"][0] == {"nodes": ["cp-1", "work-1"], "result": "small", "largest": 1216, "relay": None}
    shown = sloth("mesh", "check")
    assert shown.exit_code == 13 and "only up to 1216 bytes" in shown.stdout and "packets of 1216 bytes arrive" in shown.stderr


@pytest.mark.parametrize("words", [(), ("cp-1",)])
def test_check_fails_while_a_machine_is_stopped(up, envelope, words):
    up.machines.stop("work-1")
    code, document = envelope("mesh", "check", *words)
    results = {tuple(row["nodes"]): row["result"] for row in document["data"]["pairs"]}
    assert (code, [each["summary"] for each in document["errors"]]) == (13, ["work-1: its machine does not run"])
    assert results["cp-1", "work-2"] == "ok"
    assert ("cp-1", "work-1") in results
