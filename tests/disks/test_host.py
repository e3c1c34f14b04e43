"""Disks in a node's folders at `up`, at boot and at `down`, with real mounts."""

from dataclasses import replace

import pytest

from sloth.model.spec import AddonSpec
from sloth.node_setup.track_and_undo_host_changes import LIST, restore_host_step
from sloth.node_setup.wait_for_data_disks import SCRIPT
from sloth.phases.host_ownership import build_host_ownership_query
from sloth.phases.hosts.record_changes_for_undo import build_prepare_inventory_steps
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts
from sloth.testing.dry_run_script_steps import rehearse
from tests.disks.box import Box

POD = "/var/lib/kubelet/pods/0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f"


@pytest.mark.parametrize(
    ("name", "kind", "is_later"),
    [
        ("kubeadm", "mount", False),
        ("kubeadm", "link", True),
        ("k3s", "bind", True),
        ("k3s", "link", False),
        ("rke2", "mount", False),
    ],
)
def test_down_leaves_the_disks_with_only_the_owners_files(name, kind, is_later):
    box = Box(name)
    script = f"""
    {f"note; add_disks {kind}" if is_later else f"add_disks {kind}; note"}
    disk bind {box.containerd}/io.containerd.content/owners-disk
    describe() {{ list_mounts; find /mnt /var/lib ! -type d | grep -v ^/var/lib/sloth/ | sort; }}
    write /mnt/volume/orders 1
    before=$(describe)
    fill old; halt; fill new; write {box.containerd}/io.containerd.content/blob 1; write {POD}/etc-hosts 1
    mkdir {POD}/volume; mount --bind /mnt/volume {POD}/volume
    down; has_disks; is_empty
    same "$before" "$(describe)"
    """
    box.run(
        script,
        note=build_prepare_inventory_steps(box.plugin, box.node, box.idle, ()),
        halt=rehearse(box.plugin.halt(box.node, box.idle)),
        down=[*rehearse(box.plugin.remove(box.node, box.idle)), restore_host_step()],
    )


@pytest.mark.parametrize("name", ["kubeadm", "k3s"])
def test_a_host_is_in_use_for_data_and_not_for_disks(name):
    box = Box(name)
    ask = f"(set +e\n{build_host_ownership_query(box.node, box.idle)}\n) | grep -c '^host.uses.*=/var' || true"
    assert box.run(f"add_disks mount; {ask}; write {box.database} 1; {ask}").split() == ["0", "1"]


def test_a_host_without_its_disk_does_not_count_as_prepared():
    box = Box("kubeadm")
    steps = rehearse(build_prepare_scripts(box.plugin, [box.node], box.idle)[box.node.name])
    titles = [step.title for step in steps]
    script = f"echo 'LABEL=a /var/lib/etcd ext4 nofail' >/etc/fstab; refused 'is not mounted' begin; [ ! -e {LIST} ]"
    box.run(script, begin=steps[: titles.index("record the host's existing files") + 1])


@pytest.mark.parametrize(("name", "units"), [("kubeadm", "containerd kubelet"), ("k3s", "k3s"), ("rke2", "rke2-server")])
def test_services_and_restores_wait_for_the_disks_of_data_folders(name, units):
    box = Box(name)
    spec = replace(box.idle.spec, addons=(AddonSpec(name="local-path", values={"path": "/opt/my data/volumes"}),))
    steps = [step for step in box.plugin.prepare(box.node, replace(box.idle, spec=spec)) if "disks" in step.title]
    script = rf"""
    prepare
    for unit in {units}; do grep -qx Requires=sloth-disks.service /etc/systemd/system/$unit.service.d/*; done
    ln -s /mnt/fast/kubelet /var/lib/kubelet
    printf 'LABEL=a %s ext4 nofail\n' /mnt/fast '/opt/my\040data' /mnt/photos /var/lib/kube >/etc/fstab
    echo 'LABEL=b /var/log ext4 defaults' >>/etc/fstab; echo 'LABEL=c /var/log/pods ext4 noauto' >>/etc/fstab
    write /etc/sloth/volumes 'data 10 {box.state.etcd}'
    write /etc/systemd/system/local-fs.target.wants/a.mount 'Where={box.containerd}
'
    refused 'is not mounted' halt
    for point in /mnt/fast '/opt/my data' {box.state.etcd} {box.containerd}; do
      refused "the disk of $point is not mounted" sh {SCRIPT}; disk mount "$point"
    done
    sh {SCRIPT}
    """
    box.run(script, prepare=steps, halt=rehearse(box.plugin.halt(box.node, box.cluster)))


@pytest.mark.parametrize(("kind", "is_later"), [("mount", True), ("link", False)])
def test_down_keeps_the_files_of_others_on_a_shared_disk(kind, is_later):
    box = Box("k3s")
    files = "server/db/snapshots/etcd-snapshot-other-1 server/manifests/traefik.yaml agent/images/k3s-airgap-images-arm64.tar"
    script = f"""
    data=/var/lib/rancher/k3s
    share() {{ for file in {files}; do disk {kind} $data/${{file%/*}}; write $data/$file theirs; done; }}
    {"note; share" if is_later else "share; note"}
    fill old; down; is_empty
    cd $data; ls {files}
    """
    said = box.run(script, note=build_prepare_inventory_steps(box.plugin, box.node, box.idle, ()), down=[restore_host_step()])
    assert said.count("snapshots/owners-file") == 1


@pytest.mark.parametrize(("name", "noted_by"), [("kubeadm", "prepare"), ("k3s", "start"), ("rke2", "stop")])
def test_a_disk_that_no_table_lists_is_required_until_it_is_forgotten(name, noted_by):
    box = Box(name)
    script = f"""
    start() {{ sh {SCRIPT} wait; }}
    stop() {{ sed -n 's/^ExecStopPost=-//p' /etc/systemd/system/*.d/* | sh; }}
    [ {noted_by} = prepare ] || prepare
    ln -s '/mnt/my pool/volumes' /opt/local-path-provisioner
    for point in {box.state.etcd} '/mnt/my pool' /mnt/photos /var/lib/kubelet; do disk mount "$point"; done
    {noted_by}; umount /mnt/photos /var/lib/kubelet; sh {SCRIPT}
    umount {box.state.etcd} '/mnt/my pool'; stop
    refused 'the disk of /mnt/my pool is not mounted' prepare
    sh {SCRIPT} 2>&1 | sed -n '/pool/s/^  sudo //p' | sh
    refused 'not in' sh {SCRIPT} forget /mnt/photos
    refused 'the disk of {box.state.etcd} is not mounted' sh {SCRIPT}
    disk mount {box.state.etcd}; sh {SCRIPT}
    """
    box.run(script, prepare=[step for step in box.plugin.prepare(box.node, box.idle) if "disks" in step.title])
