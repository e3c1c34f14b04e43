"""All pods of a new cluster start side by side."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.phases.addons.start import StartAddons
from tests.unit.distributions.kubeadm.clusters import KUBEADM
from tests.unit.distributions.kubeadm.run import run
from tests.unit.phases.test_prefetch_addons import running

COVERS = ("sloth/phases/addons/start.py",)

READ = "read the number of DNS replicas"


@pytest.mark.parametrize(("replicas", "scaled"), [("1", ["scale DNS to 2 replicas"]), ("5", [])])
def test_dns_grows_before_anything_is_awaited(replicas, scaled):
    orders = StartAddons(Mock(distribution=KUBEADM)).run(replace(running(), fresh=frozenset({"cp-1", "cp-2"})))
    assert run(next(orders).scripts["cp-1"], {READ: replicas}).titles == [READ, *scaled]
    assert run(next(orders).scripts["cp-1"]).titles == ["wait for kube-proxy"]
