"""What `kubectl apply` and other tools made, and sloth applies from then on: what leaves the manifest leaves the object.

How objects of client-side apply look (an Update of that manager, with the note of what was applied) is in kubernetes.io,
"Server-Side Apply", Upgrading from client-side apply.
"""

import json
import os
import subprocess

import pytest

from sloth.kube import ApiError, Client
from sloth.kube._sync.apply import carry_out
from sloth.kube.applying.field_diff import Field, diff_objects
from sloth.kube.applying.field_takeover import moved
from sloth.kube.applying.managed_field_set_operations import (
    covers_path,
    intersect_field_sets,
    remove_fields,
    select_last_applied_fields,
    subtract_field_set,
    unite_field_sets,
)
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from tests.kube.conftest import QUICK
from tests.kube.test_contract import config, deployment

COVERS = ("sloth/kube/well_known_annotations_kinds.py",)


@pytest.fixture
def made(server, space):
    """`made(item, manager)`: the object as that tool makes it; `kubectl apply` leaves its note."""

    def create(item, manager="kubectl-client-side-apply", *, noted=None):
        if noted or (noted is None and manager == "kubectl-client-side-apply"):
            note = json.dumps(item, separators=(",", ":")) + "\n"
            item = {**item, "metadata": {**item["metadata"], "annotations": {LAST_APPLIED: note}}}
        with Client(server.connection, manager=manager, policy=QUICK) as other:
            return other.create(item, space)

    return create


def paths(plan):
    return [(each.path, each.before, each.after) for change in plan.changes for each in change.fields]


def test_a_field_that_left_the_manifest_goes_and_is_told_before(client, space, made, plan, apply):
    made(config("app", keep="1", gone="2"))
    assert paths(plan(config("app", keep="1"))) == [("data.gone", "2", "")]
    assert client.get("cm", "app", space)["data"] == {"keep": "1", "gone": "2"}  # nothing was changed by looking
    apply(config("app", keep="1"))
    found = client.get("cm", "app", space)
    assert found["data"] == {"keep": "1"}
    assert "annotations" not in found["metadata"]
    assert [(each["manager"], each["operation"]) for each in found["metadata"]["managedFields"]] == [("sloth", "Apply")]
    assert plan(config("app", keep="1")).changes[0].settled


def test_what_is_the_same_is_taken_over_all_the_same(client, space, made, plan, apply):
    made(config("app", a="1", b="2"))
    assert [change.action for change in apply(config("app", a="1", b="2")).changes] == ["same"]
    assert paths(plan(config("app", a="1"))) == [("data.b", "2", "")]


def test_a_changed_field_is_no_conflict_with_client_side_apply(client, space, made, apply):
    made(config("app", a="1", gone="2"))
    assert paths(apply(config("app", a="new"))) == [("data.a", "1", "new"), ("data.gone", "2", "")]
    assert client.get("cm", "app", space)["data"] == {"a": "new"}


def test_conflicts_with_others_are_conflicts_still(client, space, made, plan):
    made(config("app", a="1", b="1"))
    client.apply(config("app", b="2"), space, manager="other", force=True)
    with pytest.raises(ApiError) as caught:
        plan(config("app", a="3", b="3"))
    assert [cause.field for cause in caught.value.causes] == [".data.b"]
    assert "data.a" not in caught.value.detail


def test_items_of_lists_go_too_and_defaults_come_back(client, space, made, apply):
    item = deployment("web", replicas=3)
    app = item["spec"]["template"]["spec"]["containers"][0]
    app["env"] = [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]
    item["spec"]["template"]["spec"]["containers"].append({"name": "side", "image": "side:1"})
    made(item)
    less = deployment("web", replicas=3)
    less["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "B", "value": "2"}]
    plan = apply(less)
    assert {path for path, _, after in paths(plan) if not after} == {
        "spec.template.spec.containers[app].env[A]", "spec.template.spec.containers[side]",
    }  # fmt: skip
    (left,) = client.get("deploy", "web", space)["spec"]["template"]["spec"]["containers"]
    assert [each["name"] for each in left["env"]] == ["B"]


def test_a_note_is_followed_whatever_its_writer_is_called(client, space, made, apply):
    made(config("app", a="1", gone="2"), "kubectl", noted=True)  # kubectl before 1.19
    apply(config("app", a="1"))
    assert client.get("cm", "app", space)["data"] == {"a": "1"}


@pytest.mark.parametrize("manager", ["kubectl-create", "kubectl-replace", "kubectl-edit", "helm"])
def test_what_other_tools_set_stays_and_that_is_said(client, space, made, plan, apply, manager):
    """As at kubectl: a manifest may be but a part of what they made."""
    made(config("app", a="1", rest="2"), manager)
    (change,) = apply(config("app", a="1")).changes
    assert [(each.path, each.before) for each in change.stays] == [("data.rest", "2")]
    assert client.get("cm", "app", space)["data"] == {"a": "1", "rest": "2"}
    assert not plan(config("app", a="1")).changes[0].stays  # it was told


def test_what_was_ours_and_another_tools_is_said_when_it_leaves_the_manifest(made, apply):
    made(config("app", a="1", both="2"), "kubectl-create")
    apply(config("app", a="1", both="2"))
    (change,) = apply(config("app", a="1")).changes
    assert [each.path for each in change.stays] == ["data.both"]


def test_managers_that_are_named_are_taken_over(client, space, made, plan):
    made(config("app", a="1", rest="2"), "helm")
    found = plan(config("app", a="new"), take_over=["helm"])
    assert paths(found) == [("data.a", "1", "new"), ("data.rest", "2", "")]
    carry_out(client, found)
    assert client.get("cm", "app", space)["data"] == {"a": "new"}


def test_a_change_in_between_is_no_failure(client, space, made, plan, server, monkeypatch):
    made(config("app", a="1", gone="2"))
    found = plan(config("app", a="1"))
    client.patch("cm", "app", {"metadata": {"labels": {"x": "y"}}}, space)
    carry_out(client, found)
    item = client.get("cm", "app", space)
    assert (item["data"], item["metadata"]["labels"]) == ({"a": "1"}, {"x": "y"})


def test_the_note_of_a_secret_is_shown_nowhere():
    live = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "s", "annotations": {LAST_APPLIED: '{"data":{"p":"aHVzaA=="}}'}},
    }
    less = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}
    assert diff_objects(live, less) == ()
    assert diff_objects(less, live) == (Field(f"metadata.annotations.{LAST_APPLIED}", "", "***"),)


def test_fields_of_several_owners():
    one = {"f:data": {"f:a": {}, "f:b": {}}}
    other = {"f:data": {".": {}, "f:b": {}}, "f:spec": {'k:{"name":"x"}': {".": {}, "f:name": {}}}}
    assert unite_field_sets([one, other]) == {**other, "f:data": {".": {}, "f:a": {}, "f:b": {}}}
    assert intersect_field_sets(one, other) == {"f:data": {"f:b": {}}}
    assert remove_fields({"data": {"a": 1, "b": 2, "c": 3}}, one, {"f:data": {"f:b": {}}}) == {"data": {"b": 2, "c": 3}}
    item = {"spec": [{"name": "x", "v": 1}, {"name": "y"}]}
    assert remove_fields(item, other, {"f:spec": {}}) == {"spec": [{"name": "y"}]}
    assert remove_fields({"l": ["a", "b"]}, {"f:l": {'v:"a"': {}}}, {"f:l": {}}) == {"l": ["b"]}


def test_nothing_is_moved_where_there_is_nothing():
    assert moved({"metadata": {}}, {}, "sloth") is None
    ours = {"manager": "sloth", "operation": "Apply", "apiVersion": "v1", "fieldsV1": {"f:data": {}}}
    assert moved({"metadata": {"managedFields": [ours]}}, {}, "sloth", ["sloth"]) is None


def test_an_object_that_is_gone_meanwhile_is_made(client, space, made, plan):
    made(config("app", a="1"))
    found = plan(config("app", a="1"))
    client.delete("cm", "app", space)
    carry_out(client, found)
    assert client.get("cm", "app", space)["data"] == {"a": "1"}


def test_kubectl_leaves_the_same_object(client, space, run, kubectl):
    """kubectl makes it, as most people do; then once kubectl goes on by server-side apply, and once sloth."""
    before, after = config("one", keep="1", changed="1", gone="2"), config("one", keep="1", changed="new")
    for name in ("one", "two"):
        before["metadata"]["name"] = after["metadata"]["name"] = name
        assert kubectl("apply", "--validate=false", "-f", "-", stdin=json.dumps(before)).returncode == 0
        if name == "one":
            words = ("apply", "--server-side", "--force-conflicts", "--field-manager=sloth", "--validate=false", "-f", "-")
            done = kubectl(*words, stdin=json.dumps(after))
            assert done.returncode == 0, done.stderr
        else:
            code, _, stderr = run("apply", "-f", "-", stdin=json.dumps(after))
            assert code == 0, stderr
    one, two = (client.get("cm", name, space) for name in ("one", "two"))
    assert one["data"] == two["data"] == {"keep": "1", "changed": "new"}
    owners = [[{**each, "time": ""} for each in item["metadata"]["managedFields"]] for item in (one, two)]
    assert owners[0] == owners[1]
    assert one["metadata"].get("annotations") == two["metadata"].get("annotations")


def test_kubectl_itself_has_no_conflict_with_what_it_noted(fake, tmp_path, kubectl_path):
    """So it is with a real server, and so the fake does it."""
    fake.tokens[""] = "tester"  # kubectl sends no token without TLS
    env = {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}
    for words, data in ((["apply"], {"a": "1"}), (["apply", "--server-side"], {"a": "2"})):
        command = [kubectl_path, f"--server={fake.url}", *words, "--validate=false", "-f", "-"]
        text = json.dumps(config("app", **data))
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=60, check=False, env=env)
        assert done.returncode == 0, done.stderr


def test_what_was_created_first_and_applied_later_is_followed_too(client, space, run, kubectl):
    """Who creates an object with kubectl and applies it afterwards: its fields are those of `kubectl create` still."""
    item = config("app", keep="1", changed="1", gone="2", edited="1")
    assert (
        kubectl(
            "create", "--validate=false", "-f", "-", stdin=json.dumps({**item, "data": {**item["data"], "more": "3"}})
        ).returncode
        == 0
    )
    assert kubectl("apply", "--validate=false", "-f", "-", stdin=json.dumps(item)).returncode == 0
    assert kubectl("patch", "cm", "app", "--type=merge", "-p", '{"data": {"edited": "by hand"}}').returncode == 0
    code, _, stderr = run("apply", "-f", "-", stdin=json.dumps(config("app", keep="1", changed="new")))
    assert code == 0, stderr
    # Not in kubectl's manifest, or changed since: that is for a person to say.
    assert client.get("cm", "app", space)["data"] == {"keep": "1", "changed": "new", "edited": "by hand", "more": "3"}
    assert "    data.more: 3 stays, set by kubectl-create" in stderr
    assert "    data.edited: by hand stays" in stderr


def test_a_container_that_was_created_first_goes_with_its_defaults():
    owned = {
        'k:{"name":"side"}': {".": {}, "f:image": {}, "f:name": {}, "f:imagePullPolicy": {}},
        'k:{"name":"app"}': {".": {}, "f:image": {}},
    }
    side, app = {"name": "side", "image": "s:1"}, {"name": "app", "image": "a:1"}
    live = [{**side, "imagePullPolicy": "Always"}, app]
    fields = {"f:containers": owned}
    found = select_last_applied_fields(
        fields, {"containers": [side, app]}, {"containers": [{**app, "image": "a:2"}]}, {"containers": live}
    )
    assert found == {"f:containers": {'k:{"name":"side"}': owned['k:{"name":"side"}'], 'k:{"name":"app"}': {"f:image": {}}}}
    assert subtract_field_set(fields, found) == {"f:containers": {'k:{"name":"app"}': {".": {}}}}
    assert (
        select_last_applied_fields(
            fields, {"containers": [side]}, {"containers": []}, {"containers": [{**side, "image": "edited"}]}
        )
        == {}
    )
    assert covers_path(fields, '.containers[name="app"].image')
    assert not covers_path(fields, '.containers[name="app"].args')
    assert covers_path({"f:data": {"f:a.b": {}}}, ".data.a.b")


def test_the_command_line_says_what_stays_and_how_it_goes(client, space, made, run):
    made(config("app", a="1", rest="2"), "kubectl-create")
    text = json.dumps(config("app", a="1"))
    said = "    data.rest: 2 stays, set by kubectl-create; --take-over kubectl-create removes it"
    assert said in run("diff", "-f", "-", stdin=text)[1].splitlines()
    run("diff", "-f", "-", "--take-over", "kubectl-create", "--field-manager", "shop", "--out", "p.plan", stdin=text)
    assert run("apply", "p.plan")[0] == 0
    found = client.get("cm", "app", space)
    assert found["data"] == {"a": "1"}
    assert [each["manager"] for each in found["metadata"]["managedFields"]] == ["shop"]
