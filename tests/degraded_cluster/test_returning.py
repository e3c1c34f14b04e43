"""A node that returns after a restore or a rotation cannot bring back old state."""

from dataclasses import replace

import pytest

from sloth import registry
from sloth.errors import KubernetesError
from sloth.model.node_step_types import Ask
from sloth.operations.certificates.phase_defer_unreachable_nodes import DeferMeshKeys
from sloth.phases.unreachable import build_stopped_error
from sloth.testing.plugin_contract_checks import sample_cluster
from tests.degraded_cluster import toy
from tests.unit.commands.restore_flow import ASIDE
from tests.unit.commands.toy_update import override

COVERS = (
    "sloth/phases/nodes/apply_missed_changes.py",
    "sloth/phases/unreachable.py",
    "sloth/phases/require_all_nodes.py",
    "sloth/phases/mesh/track_pending_revocations.py",
    "sloth/phases/nodes/upgrade_node.py",
    "sloth/operations/backup/restore_skip_unreachable_nodes.py",
    "sloth/operations/backup/action_restore.py",
    "sloth/operations/certificates/phase_defer_unreachable_nodes.py",
    "sloth/operations/certificates/report_key_rotation_lockouts.py",
    "sloth/model/missed_changes.py",
    "sloth/operations/images",
    "sloth/phases/backup/key.py",
)

RESTORE = "backup restore --yes"
ROTATE_SSH_KEY = "certs rotate --yes --ssh-key"
pytestmark = pytest.mark.filterwarnings("ignore:This process:DeprecationWarning")


def restore_without(world, *names):
    world.off.update(names)
    done = world.sloth(RESTORE)
    assert done.exit_code == 13 and "restored shop-" in done.stdout, done.output
    world.bring_back()
    return done


def assert_all_restored(world):
    hosts = world.living()
    assert {name: toy.data_of(host) for name, host in hosts.items()} == dict.fromkeys(hosts, toy.RESTORED)
    assert toy.healthy(hosts["cp-1"]) == ["cp-1", "cp-2", "cp-3"]
    assert not any(node.missed for node in world.state.load().nodes.values())


def test_control_plane_with_old_data_is_shut_out_until_up_has_moved_it_aside(world):
    assert "shut out of the mesh" in restore_without(world, "cp-1").output
    old = world.host("cp-1")
    commands = ["health", "kube get namespaces", "backup create", "nodes drain work-2", "addons apply --yes", "plan", "start"]
    commands += ["certs rotate --yes --mesh-keys", "certs rotate --yes", "up --yes --target work-2", "upgrade plan"]
    for line in [*commands, "certs rotate --yes --encryption-key"]:
        old.ran.clear()
        world.sloth(line)
        assert toy.data_of(old) == toy.FIRST
        assert [name for name, host in world.living().items() if toy.is_peer(host, old)] == [], line
        assert [title for title, text in old.ran if "etcdctl" in text or "backup/backup" in text] == [], line
    assert "cp-1" in world.sloth("health").stdout.partition("operations")[2]

    world.must("up")
    assert old.text(ASIDE) == toy.FIRST
    assert_all_restored(world)
    assert "nothing to change" in world.must("up").stdout


def test_old_data_cannot_be_chosen_as_the_survivor(world):
    restore_without(world, "cp-1")
    done = world.sloth("backup restore --survivor cp-1 --yes")
    assert done.exit_code == 2 and "backup/stale-survivor" in done.output
    world.must(RESTORE)
    assert_all_restored(world)


def test_recover_takes_it_in_too(world):
    restore_without(world, "cp-3", "work-1")
    world.must("recover --yes")
    assert_all_restored(world)


def two_are_off(world):
    world.off.update(("cp-2", "cp-3"))


def one_is_off_in_an_unfinished_restore(world):
    assert world.kill(RESTORE, lambda ticks: ticks[-1] == "cp-2: join")
    world.off.add("cp-2")


@pytest.mark.parametrize(
    ("begin", "reason"), [(two_are_off, "quorum of their own"), (one_is_off_in_an_unfinished_restore, "may hold")]
)
def test_restore_is_refused_if_absent_nodes_could_serve_other_data(world, begin, reason):
    begin(world)
    before = world.picture()
    done = world.sloth(RESTORE)
    assert done.exit_code == 13 and reason in " ".join(done.output.split())
    assert world.picture() == before


def test_worker_that_the_restored_cluster_does_not_trust_loses_its_credentials(world, monkeypatch):
    def belongs(node, _cluster, _info):
        yield Ask(title="check whether the node is trusted", run="true")
        return node.name != "work-1"

    monkeypatch.setattr(registry.distribution("kubeadm"), "belongs", belongs, raising=False)
    restore_without(world, "work-1")
    assert "work-1" in world.host("cp-1").members(), "silence is no reason to delete it"
    world.must("up")
    assert world.host("work-1").text(ASIDE) == toy.FIRST
    assert_all_restored(world)


def test_new_machine_has_missed_nothing(world):
    restore_without(world, "cp-1", "work-1")
    world.machines.delete(["cp-1", "work-1"])
    world.must("up --yes --allow-data-loss")
    assert_all_restored(world)


def test_removed_node_leaves_no_note(world):
    restore_without(world, "work-1")
    world.off.add("work-1")
    world.must("nodes remove work-1 --yes --allow-data-loss")
    assert "work-1" not in world.state.load().nodes


def test_mesh_keys_stay_if_a_silent_node_would_lose_its_only_way(world):
    world.off.add("work-2")
    before = world.picture()
    done = world.sloth("certs rotate --yes --mesh-keys")
    assert done.exit_code == 15 and "the only way" in done.output
    assert world.picture() == before


@pytest.mark.parametrize(
    ("worker", "servers", "stay"),
    [
        ("", {"address": "vps.example.com"}, True),
        ("", {"address": "192.168.1.2"}, True),
        ("192.168.1.10", {"address": "vps.example.com"}, True),
        ("192.168.1.10", {"address": "10.0.0.2", "endpoints": ("203.0.113.1:51820",)}, True),
        ("192.168.1.10", {"address": "192.168.1.2"}, False),
        ("203.0.113.9", {"address": "vps.example.com"}, False),
    ],
)
def test_only_way_is_seen_without_a_public_ip_address_in_the_spec(worker, servers, stay):
    cluster = sample_cluster("kubeadm", "v1.36.3")
    fields = {"control-plane": servers, "worker": {"address": worker}}
    nodes = tuple(replace(node, machine=replace(node.machine, existing=True, **fields[node.role])) for node in cluster.nodes)
    cluster = replace(cluster, nodes=nodes, record=cluster.record.with_node("work-1", joined=True))
    run = DeferMeshKeys().run(cluster.with_silent({"work-1": build_stopped_error("work-1")}))
    if stay:
        with pytest.raises(KubernetesError, match="cannot rotate the mesh keys"):
            next(run)
    else:
        assert next(run).change(cluster.record).node("work-1").missed


def test_mesh_keys_stay_if_a_silent_node_still_works(world):
    world.off.add("work-1")
    override(world.host("cp-2"), r"uname -s -r -m.*", lambda host, match: f"mesh.path.work-1=1420 1\n{toy._inspect(host, match)}")
    done = world.sloth("certs rotate --yes --mesh-keys")
    assert done.exit_code == 15 and "it still works" in done.output


def assert_only_present_key_opens(world):
    picture = world.picture()
    assert [name for name in world.living() if picture[f"{name}: ssh keys"] != [True]] == ["work-2"], "it has its owner's key"
    assert not any(node.missed or node.ssh_key for node in world.state.load().nodes.values())


@pytest.mark.parametrize("then", ["up", ROTATE_SSH_KEY])
def test_stolen_ssh_key_opens_only_the_absent_node_and_only_until_it_is_back(world, then):
    stolen = world.state.load().ssh_key
    world.off.add("cp-1")
    for _ in range(2):
        done = world.sloth(ROTATE_SSH_KEY)
        assert done.exit_code == 13 and "the old key still opens it" in " ".join(done.output.split())
        assert [name for name in ("cp-1", "cp-2", "cp-3", "work-1") if world.opens(stolen, name)] == ["cp-1"]
    world.bring_back()
    health = world.sloth("health --output json")
    assert health.exit_code and "the old key still opens it" in health.stdout
    assert "remove the old key" in world.sloth("plan --output json").stdout
    assert stolen.reveal().splitlines()[2] not in world.must("state show --output json").stdout
    world.must(then)
    assert_only_present_key_opens(world)


def test_machine_that_replaces_an_absent_one_has_the_present_ssh_key(world):
    world.off.add("work-1")
    world.sloth(ROTATE_SSH_KEY)
    world.bring_back()
    world.machines.delete(["work-1"])
    world.must("up --yes --allow-data-loss")
    assert_only_present_key_opens(world)


def test_rotation_that_has_not_removed_the_old_ssh_key_is_unfinished(world):
    assert world.kill(ROTATE_SSH_KEY, lambda ticks: ticks[-1].endswith("remove the old key"))
    assert "a rotation of the SSH key is not finished" in world.sloth("health --output json").stdout


@pytest.mark.parametrize("name", ["work-1", "cp-1"])
def test_authorities_can_be_replaced_after_the_removal_that_their_refusal_names(world, name):
    world.off.add(name)
    assert f"`sloth nodes remove {name}`" in world.sloth("certs rotate --yes --ca --output json").stdout
    world.must(f"nodes remove {name} --yes")
    if name == "cp-1":  # with two, the API would pause
        world.off.clear()  # the new machine gets the free name
        world.must("nodes add cp --yes")
    world.must("certs rotate --yes --ca")


def test_of_five_control_planes_one_can_miss_a_renewal(world):
    world.edit("count: 3", "count: 5")
    world.must("up")
    world.off.add("cp-4")
    assert world.sloth("certs rotate --yes").exit_code == 13
    assert [name for name, host in world.living().items() if not host.facts.get("certificates")] == ["cp-4"]
    world.bring_back()
    world.must("up")
    assert world.host("cp-4").facts["certificates"] == "new"


def test_image_that_no_node_has_is_not_removed(world):
    done = world.sloth("images remove shop:2")
    assert "images/not-loaded" in done.output and "loaded: example.com/old:1" in done.output


def test_later_change_of_an_image_replaces_the_note(world):
    world.off.add("work-1")
    world.sloth("images remove example.com/old:1")
    world.bring_back()
    world.must("images load old.tar")
    world.must("up")
    assert list(world.host("work-1").facts["images"]) == ["example.com/old:1"]


def test_backup_key_of_an_absent_control_plane_node_is_revoked_or_the_run_fails(world):
    world.off.add("cp-3")
    servers = [world.host(name) for name in ("cp-1", "cp-2")]
    for host in servers:
        override(host, r"etcdctl put /sloth/replaced.*", lambda *_: 1)
    done = world.sloth("certs rotate --yes --backup-key")
    assert done.exit_code not in (0, 13) and "revoke the old backup key" in done.output
    assert [name for name, node in world.state.load().nodes.items() if node.missed] == ["cp-3"]
    for host in servers:
        host.handlers.pop(0)
    assert world.sloth("up").exit_code == 13
    assert any(key.startswith("/sloth/replaced") for key in world.shared)
