"""The only control-plane node moves to a new server after an edit of its pool."""

import os
import random
import signal

import pytest
import yaml

from sloth.artifacts.lock_file import read_lock

OLD = "control-1"
MOVES = {
    "pool": ({"name": "main"}, "main-1 cx33 fsn1"),
    "size": ({"size": "cx23"}, "control-2 cx23 fsn1"),
    "location": ({"location": "hel1"}, "control-2 cx33 hel1"),
}


def edit_server(shop, **fields):
    document = yaml.safe_load(shop.bed.spec.read_text())
    document["spec"]["pools"][0] |= fields
    shop.bed.write(yaml.safe_dump(document, sort_keys=False))


def assert_moved(shop, server):
    assert shop.changes == [f"+{server}", f"-{OLD}"]
    assert list(read_lock(shop.bed.folder / "sloth.lock").cluster("shop")["controlPlane"]) == server.split()[:1]
    assert shop.bed.record().goal is None


@pytest.mark.parametrize(("fields", "server"), MOVES.values(), ids=MOVES)
def test_the_new_server_is_created_before_the_old_one_is_deleted(small_shop, fields, server):
    edit_server(small_shop, **fields)
    plan = small_shop.run("plan --out saved").text
    assert f"the only server moves from {OLD}" in plan and "the server's IP address changes" in plan
    assert small_shop.refusal("up")["code"] == "usage/no-terminal" and not small_shop.changes
    small_shop.run("up saved")
    assert_moved(small_shop, server)
    small_shop.run("up --yes")
    assert_moved(small_shop, server)


def test_a_mistyped_pool_name_does_not_move_the_server(small_shop):
    edit_server(small_shop, name="contorl", labels={"team": "shop"})
    error = small_shop.refusal("up --yes --allow-data-loss")
    assert (error["code"], small_shop.changes) == ("plan/move-blocked", [])
    assert "change it back to control" in error["detail"]
    assert "the only server moves" in small_shop.run(error["hint"].removeprefix("sloth ")).text


@pytest.mark.timeout(0)  # each run has its own limit
def test_a_killed_move_creates_one_server(small_shop):
    fields, server = MOVES["size"]
    edit_server(small_shop, **fields)
    revision = small_shop.bed.record().revision
    small_shop.run("up --yes")
    saves = range(1, small_shop.bed.record().revision - revision)
    for save in saves if os.environ.get("SLOTH_ALL_MOMENTS") else random.Random(0).sample(saves, 2):
        small_shop.reset(count=1)
        edit_server(small_shop, **fields)
        small_shop.run("up --yes", code=-signal.SIGKILL, TEST_KILL_AT=str(save))
        small_shop.run("up --yes")
        assert_moved(small_shop, server)


def test_a_server_that_still_fits_its_pool_stays(small_shop):
    edit_server(small_shop, size=["cx23", "cx33"], location=["hel1", "fsn1"])
    small_shop.run("up --yes")
    assert not small_shop.changes


@pytest.mark.parametrize("edits", ["one edit", "two edits"])
def test_a_server_with_a_kept_address_moves_only_on_request_and_can_get_the_address_back(small_shop, edits):
    address = "127.0.0.9"
    small_shop.set_address(OLD, address)
    edit_server(small_shop, keepAddresses=True)
    if edits == "two edits":
        small_shop.run("up --yes")
    edit_server(small_shop, size="cx23")
    for line in ("plan", "up --yes"):
        error = small_shop.refusal(line)
        assert (error["code"], small_shop.changes) == ("plan/move-blocked", [])
    command = error["hint"].removeprefix("sloth ")
    assert "the only server moves" in small_shop.run(command, code=None).text
    said = small_shop.run(command.replace("--dry-run", "--yes")).text
    assert f"the next node named {OLD} gets it" in said
    assert_moved(small_shop, "control-2 cx23 fsn1")
    assert "`sloth nodes replace control-2 --add-first`" in error["detail"]
    small_shop.run("nodes replace control-2 --add-first --yes")
    assert [small_shop.find(OLD).outputs[key] for key in ("serverType", "ipv4Address")] == ["cx23", address]


@pytest.mark.parametrize("options", [{}, {"keepAddresses": True}])
def test_a_server_that_was_resized_in_the_console_stays(small_shop, options):
    small_shop.find(OLD).outputs["serverType"] = "cx23"
    edit_server(small_shop, size="cx23", **options)
    small_shop.run("up --yes")
    assert not small_shop.changes


def test_the_old_server_stays_if_the_cloud_has_no_room(small_shop):
    small_shop.fake.faults.quota = 2
    edit_server(small_shop, name="main", size="cx23")
    error = small_shop.refusal("up --yes")
    assert error["code"] != "plan/move-blocked" and "--remove-first" not in error["hint"]
    edit_server(small_shop, name="control", size="cx33")
    small_shop.run("up --yes")
    assert not small_shop.changes
