"""sloth and the engine are killed when the cloud has created something and its answer is still on the way.

By default these are the cluster and a pool. With SLOTH_ALL_MOMENTS set, as in `make long`, it is every resource.
"""

from __future__ import annotations

import os

import pytest

from tests.clouds.runs.gate import Moment
from tests.managed.services.test_life import secrets_of

EVERY = bool(os.environ.get("SLOTH_ALL_MOMENTS"))
CREATES = {"aks": 3, "eks": 27, "gke": 6}
SAMPLE = {"aks": ("Pool",), "eks": ("Cluster", "NodeGroup"), "gke": ("Cluster",)}
MOMENTS = [
    pytest.param(name, Moment("create", number, after=True, kind=kind), id=f"{name}-{kind or number}")
    for name, count in CREATES.items()
    for number, kind in ([(each + 1, "") for each in range(count)] if EVERY else [(1, kind) for kind in SAMPLE[name]])
]


def test_up_is_finished_after_kills_and_down_after_another(shop):
    shop.fake.interrupted = True
    if EVERY:
        number, made = 1, 0
        while shop.killed(Moment("create", number, after=True), "up"):
            assert shop.doubled() == []
            # A call that the cloud takes twice is simply repeated by the next run; then the kill moves on to the one after it.
            number, made = number + (len(shop.fake.items) == made), len(shop.fake.items)
    else:
        for kind in (shop.fake.cluster_type, *([":AccessEntry"] if shop.name == "eks" else []), shop.fake.pool_type):
            assert shop.killed(Moment("create", 1, after=True, kind=kind), "up")
    assert sorted(shop.data("up")["nodes"]) == sorted(shop.fake.nodes())
    assert {pool.name for pool in shop.fake.pools()} - {"system"} == {"work1"}
    assert (shop.doubled(), shop.calls("Delete")) == ([], [])
    assert len({*shop.calls("Create")}) == CREATES[shop.name]
    shop.run("plan", "--exit-code")
    assert shop.holders(secrets_of(shop)) <= {"token.json", "kubeconfig"}  # an import reads the kubeconfig too
    shop.add_ingress()
    assert shop.killed(Moment("delete", 1, after=True, kind=shop.fake.cluster_type), "down", "--yes")
    shop.run("down", "--yes")
    shop.assert_gone()


@pytest.mark.parametrize(("name", "moment"), MOMENTS)
def test_down_after_a_kill_leaves_nothing(shop, moment):
    shop.fake.interrupted = True
    assert shop.killed(moment, "up")
    shop.run("down", "--yes")
    shop.assert_gone()
