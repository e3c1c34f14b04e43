"""A PostgreSQL that is written to follows a swap of its host, under realistic conditions and without backups."""

import json

import pytest
import yaml

from tests.e2e.database import CLAIM, NAMESPACE, Database, describe_workloads, write_archive
from tests.realistic_lab.lab import MB, realistic_lab

IMAGE = "sloth.test/postgres:1"
PICTURE_BYTES = 500 * MB
# psql prints a row's id only after its commit. The client is on the control plane, so its log outlives the worker.
WRITE = r"""
set +e
while :; do
  echo 'insert into orders (run, item) values (pg_postmaster_start_time(), gen_random_uuid()) returning id, item \watch 0.1' |
    psql -qAt -h db 2>/dev/null
  busybox sleep 1
done
"""


def specify_worker(lab, host):
    lab.write_spec(["control", host], {})
    document = yaml.safe_load((lab.laptop.home / "sloth.yaml").read_text())
    del document["spec"]["backup"]
    document["spec"]["pools"][1]["hosts"][0]["name"] = host
    lab.laptop.write("sloth.yaml", yaml.safe_dump(document))


def deploy(lab):
    workloads = describe_workloads(IMAGE)
    writer = workloads["items"][-1]["spec"]["template"]["spec"]
    writer["nodeName"] = "control-h1"
    writer["containers"][0]["args"][-1] = WRITE
    lab.kubectl("apply", "-f", "-", stdin=json.dumps(workloads))


def read_confirmed_rows(lab):
    return {line for line in lab.kubectl("logs", "--namespace", NAMESPACE, "deployment/writer").splitlines() if "|" in line}


@pytest.mark.timeout(3600)
def test_every_committed_row_arrives_and_stays_off_the_operators_line(tmp_path):
    image = write_archive(tmp_path, IMAGE)
    with realistic_lab(["control", "old", "new"]) as lab:
        specify_worker(lab, "old")
        lab.laptop.type("sloth up --yes")
        lab.import_image(image)
        deploy(lab)
        database = Database(lab.kubectl)
        database.wait_for_writes()
        database.add_pictures(PICTURE_BYTES)
        pictures = database.digest_pictures()

        refusal = lab.laptop.type("sloth nodes replace work-old --yes", code=15)
        assert "does not tolerate its taint" in refusal and "--keep-volumes" in refusal
        specify_worker(lab, "new")
        plan = lab.laptop.type("sloth plan")
        assert CLAIM in plan and "moves to another node" in plan and "lost" not in plan
        before = read_confirmed_rows(lab)
        assert lab.laptop.count_bytes_of("sloth up --yes") < PICTURE_BYTES / 50

        confirmed = read_confirmed_rows(lab)
        lab.inside("new", "ctr -n k8s.io images import -", image.read_bytes())
        assert before < confirmed <= set(database.read_earlier_rows())
        assert database.digest_pictures() == pictures
        assert lab.inside("old", "find /opt /var -name PG_VERSION") == ""
        listed = json.loads(lab.laptop.type("sloth volumes list --output json 2>/dev/null"))["data"]["volumes"]
        assert [(each["claim"], each["nodes"], each["state"]) for each in listed] == [(CLAIM, ["work-new"], "present")]
