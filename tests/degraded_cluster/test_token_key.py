"""The service account key of three control planes. A toy host refuses a restart that would lock out a token in use."""

import pytest

from tests.degraded_cluster import toy

COVERS = (
    "sloth/operations/certificates/phase_rotate_service_account_key.py",
    "sloth/operations/certificates/phase_wait_for_control_plane.py",
    "sloth/certificates/service_account_key_type.py",
    "sloth/certificates/token_renewal.py",
    "sloth/operations/certificates/actions.py",
)

pytestmark = pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")
ROTATE = "certs rotate --yes --service-account-key"


def find_only_key(world):
    """Return the one key that all API servers trust and sign with, and that has signed the tokens of all pods."""
    hosts = world.living()
    (key,) = {toy.token_signer(host) for host in hosts.values()}
    for name in ("cp-1", "cp-2", "cp-3"):
        assert toy.token_keys(hosts[name]) == {"trusted": [key], "signer": key}
    assert world.state.load().service_account_key is None
    return key


def test_each_rotation_leaves_one_new_key_and_a_dry_run_none(world):
    world.must(f"{ROTATE} --dry-run")
    assert find_only_key(world) == toy.FIRST
    said = " ".join(world.must(ROTATE).output.split())
    assert "restart node by node" in said and "default/ci" in said and "PRIVATE KEY" not in said
    second = find_only_key(world)
    world.must(ROTATE)
    assert len({toy.FIRST, second, find_only_key(world)}) == 3


def test_it_starts_over_if_a_restore_has_brought_the_old_key_back(world):
    in_last_stage = 7
    assert world.kill(ROTATE, lambda ticks: sum(what.endswith("load token keys") for what in ticks) == in_last_stage)
    for host in world.living().values():
        for fact in ("written token keys", "loaded token keys", "token signer"):
            host.facts.pop(fact, None)
    world.must(ROTATE)
    assert find_only_key(world) != toy.FIRST
