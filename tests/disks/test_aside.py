"""Setting a node's state aside and putting it back, with real mounts."""

from dataclasses import replace

import pytest

from sloth.backup.move_node_data_aside import ASIDE, keep_copy_step, reset_step, restore_old_data_step, set_aside_step
from sloth.etcd.connection_settings import EtcdAccess
from sloth.testing.dry_run_script_steps import rehearse
from tests.disks.box import GENERATION, Box

# From the Nth change on, none happens any more, as after a kill.
CUT = """
change() { read -r left </run/left; [ $left -gt 0 ] || return 1; echo $((left - 1)) >/run/left; command "$@"; }
cut_off() (
  echo $1 >/run/left
  for name in mv rm ln cp tar touch xargs; do eval "$name() { change $name \\"\\$@\\"; }"; done
  $2
)
"""
# The rules of k3s-io/k3s pkg/cli/server/server.go (the token) and pkg/etcd/etcd.go (the rename).
SUPERVISOR = """#!/bin/sh
etcd=/var/lib/rancher/${0##*/}/server/db/etcd
echo "started with $*"
[ "$K3S_TOKEN$RKE2_TOKEN" = of-the-backup ] || exit 1
mkdir -p $etcd && mv -T $etcd $etcd-old-$$ && mkdir -p $etcd/member/snap && echo restored >$etcd/member/snap/db || exit
[ ! -e /run/fail ]
"""


def steps_of(box, **changes):
    state = replace(box.state, **changes)
    return {
        "halt": [set_aside_step(state, box.node, box.cluster)],
        "halt_member": [set_aside_step(state, box.node, box.idle)],
        "copy": [keep_copy_step(state, box.node, box.cluster)],
        "back": [restore_old_data_step(state, box.node, box.cluster)],
    }


@pytest.mark.parametrize("kind", ["none", "mount", "bind", "link"])
@pytest.mark.parametrize("name", ["kubeadm", "k3s"])
def test_old_state_returns_and_only_mounts_of_pods_go(name, kind):
    box = Box(name)
    script = f"""
    add_disks {kind}; fill old; write /mnt/volume/orders 1
    disk mount /var/lib/kubelet/owners-disk
    describe() {{ list_mounts; stat -c '%n %a %y' {box.files}; stat -c %i {box.database}; }}
    before=$(describe)
    for point in '/var/lib/kubelet/pods/a/my volume' /var/lib/kubelet/plugins/csi/globalmount; do
      mkdir -p "$point"; mount --bind /mnt/volume "$point"
    done
    halt; is_empty; has_disks
    same kube.state=none "$(set +e; {box.plugin.probe().strip()} | grep kube.state)"
    fill new; back; has old; has_disks
    same "$before" "$(describe)"
    same 1new "$(cat /mnt/volume/orders {ASIDE}/*/etcd/member/snap/db)"
    """
    box.run(script, **steps_of(box))


@pytest.mark.parametrize(
    ("before", "cut", "then"),
    [
        (":", "halt", ":"),
        (":", "halt", "halt; is_empty; fill new"),
        (":", "copy", "copy; has old; fill new"),
        ("halt; fill new", "back", ":"),
        ("halt; fill new", "back", "halt; is_empty"),
    ],
)
def test_cut_off_at_any_change_the_old_state_still_returns(before, cut, then):
    box = Box("kubeadm")
    script = f"""{CUT}
    disk mount {box.state.etcd}; fill old
    for count in $(seq 0 40); do
      rm -rf {ASIDE} {box.state.etcd}/.sloth-aside
      {before}
      if cut_off $count {cut}; then echo $count; break; fi
      {then}; back; has old
    done
    """
    assert int(box.run(script, **steps_of(box, stop="true"))) > 4


def test_attempts_never_push_the_old_data_out_and_two_of_each_kind_stay():
    box = Box("rke2")
    script = f"""
    disk mount {box.state.etcd}
    for data in a b c; do fill $data; halt_member; halt_member; done
    for data in old x y z; do fill $data; halt; done
    same 4 $(ls {box.state.etcd}/.sloth-aside | wc -l)
    back; has old
    """
    box.run(script, **steps_of(box, stop="true"))


def test_a_node_that_was_empty_is_empty_again():
    box = Box("k3s")
    box.run("halt; fill new; halt; fill new; back; is_empty", **steps_of(box, stop="true"))


def test_full_disks_lose_nothing():
    box = Box("kubeadm")
    script = f"""
    mkdir /var/lib/sloth /var/lib/etcd
    mount -t tmpfs -o size=256k root /var/lib/sloth; mount -t tmpfs -o size=2m etcd /var/lib/etcd
    fill old; head -c 1500000 /dev/zero >/var/lib/etcd/member/wal
    refused 'No space' copy; back; has old
    cat /dev/zero >/var/lib/sloth/filler || true
    refused tar halt; back; has old
    rm /var/lib/sloth/filler; halt; fill new; back; has old
    same 'member new' "$(ls -A /var/lib/etcd/.sloth-aside)$(ls /var/lib/etcd) $(cat {ASIDE}/*/etcd/member/snap/db)"
    """
    box.run(script, **steps_of(box, stop="true"))


def test_refusals_leave_the_state_where_it_is():
    box = Box("kubeadm")
    script = f"""
    disk mount /var/lib/etcd; refused 'not found' copy; fill old
    disk mount /var/lib/etcd/member/wal; refused 'a disk is mounted in it' halt; umount /var/lib/etcd/member/wal
    exec 8<{box.database}; flock 8; SLOTH_TIMEOUT_FACTOR=0; refused 'etcd still uses' halt; exec 8<&-
    has old; halt
    mount -t tmpfs other /var/lib/etcd; refused {GENERATION} back; umount /var/lib/etcd
    back; has old
    """
    box.run(script, **steps_of(box, stop="true"))


@pytest.mark.parametrize(("name", "kind"), [("k3s", "mount"), ("rke2", "link"), ("rke2", "none")])
def test_a_restore_gets_the_token_and_writes_to_etcds_disk(name, kind):
    box = Box(name)
    token = box.plugin.variant.server_token
    script = f"""
    disk {kind} {box.state.etcd}; write /usr/local/bin/{name} '{SUPERVISOR}'; chmod +x /usr/local/bin/{name}
    write {token} of-the-backup; tar -C / -cf /run/files.tar {token[1:]}
    fill old; refused 'was not set aside' load; fill old
    halt; touch /run/fail; refused 'started with' load; back; has old
    halt; rm /run/fail; load
    same restored $(cat {box.database})
    [ {kind} = none ] || same mine $(cat {box.state.etcd}/owners-file)
    cat /var/lib/sloth/{name}-reset.log
    """
    log = box.run(script, load=rehearse(box.plugin.restore(box.node, box.cluster, "/run"))[:3], **steps_of(box))
    assert log == "started with server --cluster-reset --cluster-reset-restore-path=/run/etcd.db\n"


@pytest.mark.parametrize("begin", ["halt", "copy", "halt; fill first; halt"])
def test_old_data_returns_after_the_attempt_has_filled_the_disk(begin):
    box = Box("kubeadm")
    script = f"""
    mount -o remount,size=12m /var/lib
    fill old; {begin}; fill new; write /var/lib/etcd/member/wal/0.tmp ''
    cat /dev/zero >/var/lib/etcd/member/wal/0.wal || true
    back; has old
    same 0.wal "$(ls {ASIDE}/*-unfinished/etcd/member/wal)"
    """
    box.run(script, **steps_of(box, stop="true"))


def test_links_in_etcds_data_lose_nothing():
    box = Box("kubeadm")
    script = """
    fill old; cd /var/lib/etcd; write /mnt/wal/log old; ln -s /mnt/wal member/wal
    copy; write member/wal/log forced; back; same old $(cat member/wal/log)
    mv member ../fast; ln -s ../fast member
    refused 'is a link' halt; back; has old
    """
    box.run(script, **steps_of(box, stop="true"))


@pytest.mark.parametrize(
    ("etcdctl", "is_founder", "check"),
    [
        ("echo deadline exceeded >&2; false", False, "refused 'keeps its data: deadline' undo; has old"),
        ("false", False, "rm -r /var/lib/etcd/member; undo; is_empty"),
        ("false", True, "undo; is_aside"),
        ("echo x509: certificate signed by unknown authority >&2; false", False, "undo; is_aside"),
        ("cat /run/members; [ $2 = list ]", False, "refused '' undo; has old"),
        ("cat /run/members; echo $3 >/run/$2", False, "undo; is_empty; same a1 $(cat /run/remove)"),
    ],
)
def test_a_repeated_join_deletes_data_only_of_a_member_that_is_out(etcdctl, is_founder, check):
    box = Box("kubeadm")
    etcd = EtcdAccess(cacert="ca", cert="cert", key="/run/key", data_dir=box.state.etcd)
    cluster = replace(box.idle, nodes=(box.node, replace(box.node, lease=replace(box.node.lease, name="other"))))
    script = f"""
    is_aside() {{ is_empty; same old $(cat {ASIDE}/*/etcd/member/snap/db); }}
    write /usr/local/bin/etcdctl '{etcdctl}'; chmod +x /usr/local/bin/etcdctl; write /run/key 1
    write /run/members 'a1, started, control-1, {etcd.peer(box.node.mesh_address)}, , false'
    fill old; {check}
    """
    box.run(script, undo=[reset_step(box.state, etcd, box.node, cluster, is_founder=is_founder)])
