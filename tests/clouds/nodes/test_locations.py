"""A successor takes its predecessor's location, and no disk in use is left without a node."""

import pytest

DATABASE = {"TEST_DATABASE": "work-2:nbg1"}
STRANDED = "managed/volume-zone"
EMPTY_FIRST = ["hel1", "fsn1", "nbg1"]  # a node without a predecessor would go to hel1
SUCCESSIONS = {
    "nodes replace work-2 --add-first": ["+work-3 cx33 nbg1", "-work-2"],
    "nodes replace work-2": ["+work-3 cx33 nbg1", "-work-2", "+work-2 cx33 nbg1", "-work-3"],
    "nodes replace work-2 --remove-first": ["-work-2", "+work-2 cx33 nbg1"],
}


def read_fates(done):
    return [row["fate"] for row in done.answer["data"]["outage"]["workloads"]]


@pytest.mark.parametrize("line", SUCCESSIONS)
def test_a_successor_is_where_the_disk_is_and_the_prediction_knows(shop, line):
    shop.write(location=EMPTY_FIRST)
    done = shop.run(f"{line} --yes -o json", **DATABASE)
    assert shop.changes == SUCCESSIONS[line]
    assert read_fates(done) == ["waits-for-node" if "--remove-first" in line else "moves"]


@pytest.mark.parametrize(
    ("pool", "line"), [("next", "up"), ("next", "up --remove-first"), ("work", "nodes replace work-1 work-2")]
)
def test_a_whole_pool_keeps_its_locations(shop, pool, line):
    shop.write(name=pool, location=EMPTY_FIRST)
    shop.run(f"{line} --yes", **DATABASE)
    assert shop.workers == {f"{pool}-1": "fsn1", f"{pool}-2": "nbg1"}
    assert {"-work-1", "-work-2"} <= set(shop.changes)
    assert "hel1" not in str(shop.changes)


def test_a_control_plane_node_keeps_its_location(shop):
    shop.write(servers=3)
    shop.run("up --yes")
    shop.changes.clear()
    shop.run("nodes replace control-2 --yes")
    assert shop.changes == ["+control-4 cx33 nbg1", "-control-2", "+control-2 cx33 nbg1", "-control-4"]


def test_a_vanished_server_tries_every_size_in_its_location(shop):
    shop.lose("work-2")
    shop.fake.faults.sold_out = {"cx33@nbg1"}
    shop.run("up --yes")
    assert shop.changes == ["+work-2 cx23 nbg1"]


@pytest.mark.parametrize(
    ("edit", "line"),
    [
        ({"count": 1}, "plan"),
        ({"name": "next", "location": "fsn1"}, "up --yes"),
        ({"name": "next", "location": "fsn1"}, "up --remove-first --yes"),
        ({}, "nodes remove work-2 --yes"),
        ({"location": "fsn1"}, "nodes replace work-2 --dry-run"),
        ({}, "nodes replace work-2 --yes"),
        ({}, "nodes replace work-2 --remove-first --yes"),
    ],
)
def test_stranding_a_disk_is_refused_before_any_change(shop, edit, line):
    shop.write(**edit)
    shop.fake.faults.full = {"cx33@nbg1", "cx23@nbg1"}  # the catalogue shows it
    before = shop.bed.record(), shop.bed.spec.read_text()
    error = shop.refusal(line, **DATABASE)
    assert (error["code"], "shop/db-0: nbg1" in error["detail"]) == (STRANDED, True), error
    record = shop.bed.record()
    assert (shop.changes, record.goal, record.nodes, shop.bed.spec.read_text()) == ([], None, before[0].nodes, before[1])


def test_the_old_node_stays_if_a_fallback_has_put_its_successor_elsewhere(shop):
    shop.fake.faults.sold_out = {"nbg1"}
    for line in ("nodes replace work-2 --add-first --yes", "up --yes"):
        done = shop.run(line, code=None, **DATABASE)
        assert (STRANDED in done.stderr, "drain work-2" in done.stderr) == (True, False), done.text
        assert shop.changes == ["+work-3 cx33 hel1"]
    shop.run("up --yes")  # the user has stopped the database
    assert shop.workers == {"work-1": "fsn1", "work-3": "hel1"}


def test_recover_replaces_a_silent_node_in_its_location(shop):
    shop.fake.faults.full = {"cx33@nbg1"}
    shop.run("recover --replace work-2 --yes", TEST_DEAD=shop.find("work-2").id, **DATABASE)
    assert shop.changes == ["-work-2", "+work-2 cx23 nbg1"]


def test_a_dead_node_is_removed_although_its_zone_has_no_other(shop):
    shop.run("nodes remove work-2 --yes", TEST_DEAD=shop.find("work-2").id, **DATABASE)
    assert shop.changes == ["-work-2"]
