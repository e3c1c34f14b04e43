"""Another service account key for three servers. `long/sealed-token-keys` has a real API server and pods."""

from contextlib import suppress
from dataclasses import replace

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.secret import Secret
from sloth.operations.certificates import phase_rotate_service_account_key
from sloth.operations.certificates.actions import ROTATION_GATES
from sloth.phases.unfinished_operations import find_blocker
from tests.unit.distributions.kubeadm.run import run

from .clusters import BOTH, K3S, NAMES, RKE2, cluster
from .token_servers import Servers, Stopped, drive, list_ids

COVERS = ("sloth/operations/certificates/phase_rotate_service_account_key.py",)

pytestmark = pytest.mark.needs("openssl")


def test_rotation_resumes_after_each_change_also_if_another_server_restarts_meanwhile(tmp_path, monkeypatch):
    servers = Servers(K3S, tmp_path, monkeypatch)
    killed = []

    def kill_once(moment):
        if moment[0].endswith(servers.names[0]) and moment not in killed:
            killed.append(moment)
            raise InterruptedError

    servers.after_change = kill_once
    while not killed or servers.cluster.record.service_account_key:
        with suppress(InterruptedError):
            servers.rotate()
        servers.start(servers.names[-1])
    assert {stage.partition(":")[0] for stage, _ in killed} == {"trust", "sign", "drop"}
    servers.assert_rotated()


def test_new_files_do_not_count_while_the_old_api_server_runs(tmp_path, monkeypatch):
    servers = Servers(RKE2, tmp_path, monkeypatch)

    def keep_pod_at_last(moment):
        servers.keeps_old_pod = moment[0] == f"drop: {servers.names[-1]}"

    servers.after_change = keep_pod_at_last
    for _ in range(2):
        with pytest.raises(Stopped, match="API server has the keys"):
            servers.rotate()
    servers.keeps_old_pod, servers.after_change = False, lambda _: None
    servers.rotate()
    servers.assert_rotated()


def test_nothing_begins_while_servers_differ_in_the_keys_of_secrets(tmp_path, monkeypatch):
    servers = Servers(K3S, tmp_path, monkeypatch)
    before = servers.datastore
    (tmp_path / "encryption").write_text('{"stage": "prepare"}')
    with pytest.raises(Stopped, match="the same keys"):
        servers.rotate()
    assert servers.datastore == before and servers.cluster.record.service_account_key is None


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_other_rotations_of_bootstrap_data_wait_unless_they_have_begun(plugin):
    of, key = cluster(plugin), Secret("{}", known=False)
    record = replace(of.record, service_account_key=key)
    for operation in ("ca", "join-tokens", "encryption-key"):
        assert find_blocker(of.spec, record, ROTATION_GATES[operation]).error.hint == "sloth certs rotate --service-account-key"
    assert not find_blocker(of.spec, record, ROTATION_GATES["service-account-key"])
    assert not find_blocker(of.spec, replace(record, authorities=key), ROTATION_GATES["ca"])
    assert not find_blocker(of.spec, replace(record, join_tokens=key), ROTATION_GATES["join-tokens"])


def test_quorum_guard_also_refuses_the_restart_that_renews_the_tokens_on_a_server(monkeypatch):
    def refuse(*_, **__):
        raise Stopped("quorum")

    def obey(order):
        assert order.title == "renew the tokens in Secrets"
        return {name: run(script).value for name, script in order.scripts.items()}

    of = cluster(K3S, 3)
    monkeypatch.setattr(phase_rotate_service_account_key, "require_working_server", lambda _: of.nodes[0])
    monkeypatch.setattr(phase_rotate_service_account_key, "guard_restart", refuse)
    joined = {node.name: Facts(values={"kube.state": "joined"}) for node in of.nodes}
    with pytest.raises(Stopped, match="quorum"):
        drive(phase_rotate_service_account_key.RotateTokenKey(K3S)._renew_tokens(replace(of, facts=joined)), obey)


def test_pending_key_that_no_server_has_is_not_brought_back(tmp_path, monkeypatch):
    servers = Servers(K3S, tmp_path, monkeypatch)
    replaced = phase_rotate_service_account_key.create_service_account_key()
    servers.cluster = replace(servers.cluster, record=replace(servers.cluster.record, service_account_key=replaced))
    servers.rotate()
    servers.assert_rotated()
    assert list_ids(servers.datastore) != list_ids(replaced.reveal())
