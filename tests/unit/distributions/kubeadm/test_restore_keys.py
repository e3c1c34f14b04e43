"""Hosts that a restore prepares without the backup's keys would be prepared again by the next `up`."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import create_initial_encryption, merge_after_restore, parse
from sloth.operations.backup import restore_flow
from sloth.phases.completion_marker import digest_steps
from sloth.phases.prepare_hosts_for_kubernetes import Prepare

from .clusters import KUBEADM, cluster

COVERS = ("sloth/operations/backup/restore_flow.py",)

KEYS = create_initial_encryption(Secret("ab" * 32))


@pytest.mark.parametrize("state", ["none", "joined", "broken"])
def test_only_empty_hosts_are_prepared_with_the_keys_of_the_backup(state):
    bare = cluster(1, 0)
    (node,) = bare.nodes
    bare = replace(bare, record=replace(bare.record, encryption=None), facts={node.name: Facts(values={"kube.state": state})})
    phases = restore_flow.restore_phases(Mock(distribution=KUBEADM), Mock(), Mock(encryption=KEYS))
    run = phases[[type(phase) for phase in phases].index(Prepare) - 1].run(bare)
    with pytest.raises(StopIteration) as end:
        run.send(next(run).change(bare.record))
    prepared = end.value.value
    keys = merge_after_restore(KEYS, parse(prepared.record.encryption))
    restored = replace(bare, record=replace(bare.record, encryption=keys.dump()))
    is_current = digest_steps(KUBEADM.prepare(node, prepared)) == digest_steps(KUBEADM.prepare(node, restored))
    assert is_current == (state == "none")
