"""The small form of long/test_large_volume.py: one host and a few MB. The tests build on each other."""

import json
import re
import time

import pytest

from sloth.backup.names import parse_backup_time
from sloth.backup.retention import compute_week_number
from tests.realistic_lab.files import CLAIM, Files
from tests.realistic_lab.lab import MB, realistic_lab

SIZE = 12 * MB
VOLUMES = {"hooks": [{"claims": [CLAIM], "stop": True}]}
ADDONS = [{"name": name, "enabled": False} for name in ("metrics-server", "network-policy")]  # to save time


@pytest.fixture(scope="module")
def lab():
    with realistic_lab(["old", "new"]) as made:
        made.write_spec(["old"], VOLUMES, addons=ADDONS)
        made.laptop.type("sloth up --yes")
        assert made.wait_for_first_backup() in made.bucket.request("")
        Files(made).deploy()
        yield made


def test_backup_goes_from_the_node_to_the_bucket(lab):
    Files(lab).fill(SIZE)
    Files(lab).run("echo old | tee edited deleted renamed; ln part-aa link")
    assert lab.laptop.count_bytes_of("sloth backup create") < 5 * MB


def test_copy_is_encrypted_and_nodes_are_held_to_their_policy(lab):
    [name] = re.findall(r"<Key>([^<]+\.volume-[^<]+)", lab.bucket.request(""))
    assert lab.bucket.request(f"/{name}", "--range", "0-20") == "age-encryption.org/v1"
    # Not GET of the copy: Ceph lets a user download what they have written.
    for method, path in (("DELETE", f"/{name}"), ("GET", ""), ("POST", "/shop/other?uploads=")):
        assert "AccessDenied" in lab.bucket.request(path, "-X", method, key=lab.bucket.node_key)


def test_scheduled_backup_stores_only_what_has_changed(lab):
    Files(lab).run("echo new | tee edited added; rm deleted; mv renamed moved; chown 7:7 moved")
    weeks = {
        compute_week_number(parse_backup_time(name))
        for name in re.findall(r"<Key>[^<]*/([^<]+)\.volume-", lab.bucket.request(""))
    }
    lab.run_scheduled_backup()
    if weeks != {compute_week_number(int(time.time()))}:  # Monday has begun, with a new base
        lab.run_scheduled_backup()
    [copy] = json.loads(lab.laptop.type("sloth backup show --output json"))["data"]["copies"]
    assert copy["size"] < SIZE / 100 and copy["base"]["size"] > SIZE


def test_lost_host_comes_back_with_its_data(lab):
    files = Files(lab)
    before = files.describe()
    lab.destroy_hosts("old")
    lab.write_spec(["new"], VOLUMES, addons=ADDONS)
    assert lab.laptop.count_bytes_of("sloth backup restore --yes") < SIZE
    assert files.describe() == before
    files.wait_for_pod()
