"""Which control-plane node signs the kubelets' certificates when clocks are wrong."""

from collections import defaultdict
from dataclasses import replace

import pytest

from sloth import registry
from sloth.certificates.sign_kubelet_certificates import sign_kubelet_certificates
from sloth.errors import SlothError
from sloth.model.node_inspection_facts import Facts
from tests.unit.distributions.kubeadm.clusters import cluster

COVERS = ("sloth/certificates/sign_kubelet_certificates.py", "sloth/certificates/check_node_clocks.py")


def find_signer(offsets):
    made = cluster(len(offsets), 1)
    clocks = zip(made.nodes, [*offsets, 0], strict=True)
    facts = {node.name: Facts(values={"kube.state": "joined", "clock": str(1000 + by)}, asked_at=1000) for node, by in clocks}
    made = replace(made, facts=facts, record=replace(made.record, hardening="standard"))
    run = sign_kubelet_certificates(registry.distribution("kubeadm"), made.workers, made)
    next(run)
    return [node.name for node in made.nodes].index(*run.send(defaultdict(str)).scripts)


@pytest.mark.parametrize(("offsets", "signer"), [([5, 0, 0], 0), ([3600, 0, 0], 1), ([-3600], 0)])
def test_the_first_server_with_a_right_clock_signs(offsets, signer):
    assert find_signer(offsets) == signer


def test_a_server_whose_clock_is_ahead_signs_nothing():
    with pytest.raises(SlothError, match="ahead of"):
        find_signer([3600])
