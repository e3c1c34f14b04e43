"""Which claims a manual backup copies, and how it holds their workloads."""

import shlex
import shutil

import pytest

COVERS = (
    "sloth/operations/backup/manual",
    "sloth/operations/backup/action_create.py",
    "sloth/operations/backup/command_create.py",
    "sloth/backup/volume_selection.py",
)

pytestmark = pytest.mark.needs("openssl")


def test_flags_override_the_spec(shop, data):
    for name in ("db", "db-log", "cache"):
        shop.claim(name)
    shop.configure(volumes={"exclude": ["*/cache"]})
    cases = {
        "--volumes": ["db", "db-log"],
        "--claim default/cache": ["cache"],
        "--exclude-claim */db-*": ["db"],
        "": ["db", "db-log"],
        "--no-volumes": [],
    }
    for flags, names in cases.items():
        assert [copy["claim"] for copy in data(f"backup create {flags}")["volumes"]] == [f"default/{name}" for name in names]


def test_wrong_flags_and_hooks_are_refused_before_anything_is_stored(shop, envelope):
    shop.claim("db")
    cases = {
        "--claim db": "backup/unknown-claim",
        "--claim default/db --claim other/*": "backup/unknown-claim",
        "--exclude-claim db": "backup/unknown-claim",
        "--no-volumes --claim *": "usage/not-together",
        "--volumes --stop": "usage/not-together",
        "--claim * --stop --after true": "usage/not-together",
        "--claim * --container db": "usage/not-together",
    }
    for flags, code in cases.items():
        assert envelope("backup", "create", *shlex.split(flags))[1]["errors"][0]["code"] == code
    for hook in ({}, {"stop": True, "after": ["true"]}, {"stop": True, "container": "db"}):
        shop.configure(volumes={"hooks": [{"claims": ["*"], **hook}]})
        assert envelope("plan")[1]["errors"][0]["code"] == "config/backup-hook"
    assert not list(shop.place.glob("shop-*"))


def test_every_hold_ends_whatever_fails(shop, data):
    folders = [shop.claim(name) for name in ("db", "db-log", "files")]
    shop.configure(volumes={"hooks": [{"claims": ["default/db*"], "stop": True}]})

    def back_up(code):
        data("backup create --volumes", code)
        shown = data("backup show")
        return shown["state"], sorted((copy["method"] for copy in shown["copies"]), reverse=True)

    assert back_up(0) == ("whole", ["stop", "stop", "live"])
    assert shop.job.holds[0][1]["claims"] == ["default/db", "default/db-log"]
    shop.job.at_hold("begin", "echo it went wrong >&2; exit 1")
    assert back_up(14) == ("partial", ["live"])
    shop.job.at_hold("begin", "")
    shop.job.at_hold("end", "echo it went wrong >&2; exit 1")
    assert back_up(14) == ("partial", ["live"] * 3)
    shop.job.at_hold("end", "")
    shutil.rmtree(folders[0])
    assert back_up(14) == ("partial", ["stop", "live"])
    assert [verb for verb, _ in shop.job.holds] == ["begin", "end"] * 4
    assert len(data("backup list")["backups"]) == 4


def test_claim_of_a_dead_node_is_missing_and_gets_no_hook(shop, world, data):
    shop.claim("db")
    shop.claim("db-here", "cp-1")
    shop.configure(volumes={"hooks": [{"claims": ["default/db*"], "stop": True}]})
    world.refused.add("work-1")
    data("backup create", 14)
    assert data("backup show")["reasons"] == ["default/db was not copied: its node work-1 does not answer"]
    assert [hook["claims"] for _, hook in shop.job.holds] == [["default/db-here"]] * 2
