"""The `up` after a rotation of the SSH key, judged by the real providers."""

import pytest

from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import state_of
from tests.clouds.specs import with_new_ssh_key
from tests.providers import test_aws, test_azure, test_gcp
from tests.providers.bed import open_bed
from tests.providers.life import HERE

CLOUDS = {
    "aws": (test_aws.TestLife, {"size": "m7i.large", "location": "eu-central-1b"}),
    "azure": (test_azure.TestLife, {"size": "Standard_D2s_v5", "location": "westeurope"}),
    "gcp": (test_gcp.TestLife, {"size": "e2-standard-2", "location": f"{test_gcp.REGION}-b"}),
}


@pytest.fixture
def bed(tmp_path, cloud):
    life, options = CLOUDS[cloud]
    with open_bed(tmp_path, life.stand_in, life.documented_rights()) as bed:
        pools = [{"name": "control", "role": "control-plane", "provider": cloud, "count": 1}]
        bed.spec = {"providers": {cloud: options}, "access": {"ssh": HERE, "api": HERE}, "pools": pools}
        bed.up()
        yield bed


def rotate(bed):
    """Change the record's key; return the old and the new one."""
    state = state_of(Options(state_dir=bed.folder / "data"), "shop")
    record = state.save(with_new_ssh_key(state.load()))
    return record.ssh_retired_public[-1], record.ssh_public_key


@pytest.mark.parametrize("cloud", CLOUDS)
def test_only_new_machines_are_affected(bed, cloud):
    old, new = rotate(bed)
    bed.spec["pools"].append({"name": "work", "role": "worker", "provider": cloud, "count": 1})
    planned = bed.sloth("plan", code=None).answer["data"]["machines"]
    others = [(row["action"], row["name"]) for row in planned if row["node"] != "work-1"]
    assert others == ([("update", "key")] if cloud == "aws" else [])

    bed.up()
    others = [change for change in bed.adapter.changes if not change[1].startswith("work-1")]
    assert others == ([("delete", "key"), ("create", "key")] if cloud == "aws" else [])
    given = str([resource for name, resource in bed.adapter.resources.items() if "control-1" not in str(name)])
    assert new in given and old not in given
    assert bed.sloth("plan", code=None).answer["data"]["machines"] == []


@pytest.mark.parametrize("cloud", ["aws"])
def test_an_imported_key_pair_is_replaced_because_it_cannot_be_read(bed):
    rotate(bed)
    bed.lose_state("key")
    bed.up()
    assert bed.applied("delete") == bed.applied("create") == {"key"}
    assert bed.sloth("plan", code=None).answer["data"]["machines"] == []
