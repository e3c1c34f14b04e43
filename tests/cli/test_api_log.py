"""`sloth audit show --api` with several nodes. tests/observe/real checks the format of these lines against a real server."""

import gzip
import json
import os

import pytest

from sloth.operations.audit.filters import AuditFilter
from sloth.operations.audit.query_api_server_log import NodeLog, merge_logs
from tests.observe.nodes import keep_logs

COVERS = ("sloth/operations/audit",)


def line(second, user="ana", uri="/api/v1/pods", body=None, verb="list", subresource=""):
    time = f"2026-03-01T09:{second // 60:02}:{second % 60:02}.000000Z"
    event = {
        "kind": "Event",
        "auditID": str(second),
        "stage": "ResponseComplete",
        "requestURI": uri,
        "verb": verb,
        "user": {"username": user},
        "sourceIPs": ["203.0.113.9", "10.0.0.1"],
        "objectRef": {"resource": "pods", "apiVersion": "v1", **({"subresource": subresource} if subresource else {})},
        "responseStatus": {"metadata": {}, "code": 200},
        **({"requestObject": body} if body else {}),
        "requestReceivedTimestamp": time,
        "stageTimestamp": time,
    }
    return json.dumps(event, separators=(",", ":")) + "\n"


@pytest.fixture
def logs(world, sloth, monkeypatch, tmp_path):
    world.write(control=3, workers=0)
    assert sloth("up", "--yes").exit_code == 0
    files = {name: tmp_path / name / "audit.log" for name in ("cp-1", "cp-2", "cp-3")}
    for number, path in enumerate(files.values()):
        path.parent.mkdir()
        path.with_name("audit-2026-03-01T09-00-05.000.log.gz").write_bytes(gzip.compress(line(number).encode()))
        path.with_name("audit-2026-03-01T09-00-15.000.log").write_text(line(10 + number) + line(15, "anabel"))
        path.write_text(line(20 + number))
    keep_logs(monkeypatch, files)
    return files


@pytest.fixture
def show(envelope):
    def run(*words):
        code, document = envelope("audit", "show", "--api", *words)
        return code, [int(event["id"]) for event in (document["data"] or {}).get("events", ())], document

    return run


def test_logs_are_filtered_merged_and_paged(logs, show, sloth):
    assert show("--user", "ana")[:2] == (0, [0, 1, 2, 10, 11, 12, 20, 21, 22])
    done = sloth("audit", "show", "--api", "--user", "ana", "--last", "4")
    assert [row.split()[2:5] for row in done.stdout.splitlines()[1:3]] == [
        ["cp-3", "ana", "10.0.0.1"],
        ["cp-1", "ana", "10.0.0.1"],
    ]
    assert show("--user", "ana", "--last", "4", *done.stderr.split()[-2:])[1] == [1, 2, 10, 11]
    for path in logs["cp-1"].parent.parent.glob("cp-*/*"):
        os.utime(path, (4e9, 4e9))
    assert show("--user", "ana", "--since", "2026-03-01T10:00:12+01:00")[1] == [12, 20, 21, 22]
    assert "cp-2: its log begins only at 2026-03-01T09:00:01Z" in show("--since", "2026-02-01")[2]["warnings"]
    assert show("--user", "'; touch x; $(touch x) \\")[:2] == (0, [])


def test_gaps_are_named(logs, show, world):
    world.refused.add("cp-2")
    logs["cp-3"].with_name("audit-2026-03-01T09-00-05.000.log.gz").write_text("not packed")
    logs["cp-1"].write_text(line(20) + line(23)[:170])
    code, found, document = show("--user", "ana")
    assert (code, found) == (5, [0, 10, 12, 20, 22])
    assert document["errors"][0]["summary"] == "requests to cp-2, cp-3 may be missing"
    assert document["warnings"] == ["cp-1: lines of its log are damaged, and were skipped"]
    logs["cp-1"].unlink()
    logs["cp-3"].unlink()
    code, _, document = show()
    assert (code, document["errors"][0]["code"]) == (13, "audit/unread")
    world.refused.clear()


def test_a_request_cannot_hide_others_or_pose_as_a_user(logs, show):
    posing = {"user": {"username": "ana"}, "requestReceivedTimestamp": "1999", "stageTimestamp": "1999"}
    with logs["cp-1"].open("a") as log:
        log.write(line(30, "eve", body=posing) + line(31, "eve", uri="/" + 'x"\\' * 400_000))
    assert show("--user", "ana", "--last", "1")[1] == [22]
    assert show("--last", "3")[1] == [22, 30, 31]
    logs["cp-1"].write_text("".join(line(60 + number, uri="/" + "x" * 7000) for number in range(200)))
    _, found, document = show("--last", "0")
    assert 100 < len(found) < 200
    assert (found, document["data"]["more"]) == (list(range(260 - len(found), 260)), True)


def test_only_a_request_that_stored_nothing_is_shown_as_a_dry_run(logs, sloth):
    requests = [
        ("patch", "", "fieldManager=sloth&dryRun=All"),
        ("patch", "", "fieldManager=sloth"),
        ("patch", "", "fieldManager=dryRun=All"),
        ("delete", "", "dryRun=All"),
        ("create", "exec", "dryRun=All"),
    ]
    with logs["cp-1"].open("a") as log:
        for second, (verb, subresource, query) in enumerate(requests, 30):
            log.write(line(second, "bob", f"/api/v1/pods?{query}", verb=verb, subresource=subresource))
    rows = sloth("audit", "show", "--api", "--user", "bob").stdout.splitlines()[1:]
    assert ["(dry run)" in row for row in rows] == [True, False, False, False, False]


def test_merged_events_have_no_gap_where_a_node_stopped():
    one, other = ([{"at": at, "node": "n"} for at in times] for times in ("68", "157"))
    events, more = merge_logs([NodeLog("a", one, more=True), NodeLog("b", other)], 50)
    assert ([event["at"] for event in events], more) == (["6", "7", "8"], True)


def test_cluster_without_a_log_gets_the_remedy(sloth, show):
    sloth("up", "--yes")
    [error] = show()[2]["errors"]
    assert (error["code"], "safeDefaults" in error["hint"]) == ("audit/no-api-log", True)


@pytest.mark.parametrize("words", [("--since", "yesterday"), ("--until", "2026-13-01"), ("--plan", "3f"), ("--last", "1001")])
def test_invalid_filter_is_refused(show, words):
    code, _, document = show(*words)
    assert (code, document["errors"][0]["code"] in ("audit/time", "usage/not-together")) == (2, True)


def test_own_log_has_the_same_filters(world, envelope):
    from sloth.kube.audit.non_api_changes import describe_change, log_change

    for by in ("jo@laptop", "joe@laptop"):
        with log_change(world.directory / "data/audit", describe_change("create", "connections", "prod", by)):
            pass

    def count(*words):
        return len(envelope("audit", "show", *words)[1]["data"]["calls"])

    assert [count("--user", "jo"), count("--since", "1d"), count("--until", "1d"), count("-n", "shop")] == [1, 2, 0, 0]


@pytest.mark.parametrize("words", [("--kind", "Secrets"), ("--kind", "secret"), ("--since", "1h", "--until", "2h")])
def test_filter_that_nothing_passes_is_pointed_out(sloth, words):
    assert f"warning: {words[0]}" in sloth("audit", "show", *words).stderr


def test_own_log_finds_a_kind_without_its_group():
    assert AuditFilter(kind="deployments").takes({"kind": "deployments.apps"})
    assert not AuditFilter(kind="deployments.other").takes({"kind": "deployments.apps"})
