"""The inventory of existing hosts on a real, lived-in host, without Kubernetes. Each test leaves the host as it found it."""

from dataclasses import replace
from shlex import join, quote

import pytest

from sloth.backup import install_node_programs
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.move_node_data_aside import ASIDE
from sloth.backup.scripts import PROGRAM, UploadSettings
from sloth.errors import StepError
from sloth.k3s_family.remove_node_data import build_reset_step, render_stop_script
from sloth.k3s_family.restore import stop_and_move_data_aside
from sloth.mesh.interface_name_and_paths import SHARED
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.model.local_volume_types import Volume
from sloth.model.node_step_types import Ask, Do, Put, script_from_steps
from sloth.model.phase_and_request_types import Each
from sloth.model.secret import Secret
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.network_cleanup import sweep_network
from sloth.node_setup.packages import BEGUN, install_packages
from sloth.node_setup.track_and_undo_host_changes import LIST, PUT_BACK, SET_ASIDE, UNINSTALL
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.uninstall import CleanHosts
from sloth.phases.mesh.configure import Mesh
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from tests.lab import lived_in, mesh_lab
from tests.lab.mesh_lab import Bare, Lab, LogIn, eventually
from tests.unit.k3s_family.clusters import K3S
from tests.unit.node_setup.chains import forget_rules

pytestmark = pytest.mark.lab
FILES = ("/usr/local/bin/kubectl", "/usr/local/bin/kubeadm", "/etc/tiny/deep/file")  # the host has the first one
VOLUMES = "/opt/local-path-provisioner"
# kubernetes/kubernetes, cmd/kubeadm/app/cmd/phases/reset/cleanupnode.go
EMPTY_FOLDERS = "find /etc/kubernetes/manifests /etc/kubernetes/pki /var/lib/kubelet -mindepth 1 -delete"
NODE_FILES = (
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/pki/etcd/ca.key",
    "/etc/kubernetes/manifests/etcd.yaml",
    "/etc/kubernetes/tmp/kubeadm-backup-etcd-1/db",
    "/etc/rancher/k3s/server-token",
    "/opt/cni/bin/cilium-cni",
    "/var/lib/kubelet/cpu_manager_state",
    "/var/lib/rancher/k3s/server/manifests/coredns.yaml",
    "/var/lib/rancher/k3s/storage/pvc-announced/file",
)
# The last part after `//` is below what gets named.
ADDED_FILES = (
    "/etc/kubernetes/admin.conf.mine",
    "/etc/kubernetes/notes//deep/admin.conf",
    "/etc/kubernetes/manifests/kube-vip.yaml",
    "/etc/kubernetes/pki/etcd/monitoring.key",
    "/etc/kubernetes/pki/*",
    "/etc/kubernetes/pki/-a [b] \\c $é ",
    "/etc/kubernetes/pki/two\nlines",
    "/etc/cni/net.d/87-podman.conflist.cilium_bak",
    "/etc/rancher/k3s/config.yaml.d/..mine",
    "/opt/cni/bin/macvlan",
    "/opt/cni/bin/portmap",
    "/var/lib/cni/networks/podman//10.88.0.2",
    "/var/lib/kubelet/seccomp//audit.json",
    "/var/lib/rancher/k3s/server/manifests/traefik-config.yaml",
    "/var/lib/rancher/k3s/storage/pvc-unknown//file",
)


class Tiny(Bare):
    """Replaces a file of the host and fills folders, as a kubelet does."""

    def prepare(self, node, cluster):
        fill = "mkdir -p /var/lib/kubelet/pods/a /var/lib/tiny && touch /etc/kubernetes/pki/ca.key"
        return [
            Put(path="/usr/local/bin/kubectl", content="sloth's\n"),
            Put(path="/usr/local/bin/kubeadm", content="sloth's\n"),
            Put(path="/usr/local/lib/sloth/kube-why", content=""),
            Put(path="/etc/tiny/deep/file", content=""),
            Do(title="fill", run=fill),
        ]

    def host_paths(self, node, cluster):
        return ["/etc/kubernetes", "/var/lib/tiny", *FILES]

    def remove(self, node, cluster):
        yield Do(title="as kubeadm reset", run=f"{SET_ASIDE} && rm -rf /etc/kubernetes/pki")
        yield sweep_network()


class Cut(Tiny):
    """Its preparation ends after some steps."""

    def __init__(self, count):
        self.count = count

    def prepare(self, node, cluster):
        steps = super().prepare(node, cluster)
        return [*steps[: self.count], Do(title="cut", run="false"), *steps[self.count :]]


class Wide(Tiny):
    """Has the folders of K3s and of another pod network too, and a reset that empties more."""

    def prepare(self, node, cluster):
        return [*super().prepare(node, cluster), Put(path="/opt/cni/bin/portmap", content="sloth's\n")]

    def host_paths(self, node, cluster):
        return [*super().host_paths(node, cluster), "/opt/cni/bin", "/etc/cni/net.d", K3S.variant.etc, K3S.variant.data]

    def remove(self, node, cluster):
        yield build_reset_step(node, cluster, K3S.variant)
        yield Do(title="as kubeadm reset", run=f"{SET_ASIDE} && {EMPTY_FOLDERS}")


class RunSteps:
    title = "Run steps"

    def __init__(self, *steps):
        self.steps = list(steps)

    def run(self, cluster):
        yield Each(title=self.title, scripts={"n-1": script_from_steps(self.steps)})
        return cluster


@pytest.fixture(scope="module")
def lab():
    made = Lab()
    try:
        made.cluster(1)
        lived_in.furnish(made.container("n-1"), with_docker=False)
        made.before = lived_in.describe(made.container("n-1"))
        yield made
    finally:
        made.close()


def view(lab, *, existing=True, **record):
    cluster = lab.cluster(1)
    nodes = tuple(replace(node, machine=replace(node.machine, existing=existing)) for node in cluster.nodes)
    return replace(cluster, nodes=nodes, record=lab.state.save(replace(cluster.record, **record)))


def up(lab, distribution=None, **how):
    return lab.phases(view(lab, **how), LogIn(), Inspect(Tiny()), Mesh(), Prepare(distribution or Tiny()))


def down(lab, lost=(), distribution=None, **how):
    """Returns what is named as kept."""
    cleaned = []
    lab.phases(replace(view(lab, **how), lost_volumes=lost), LogIn(), CleanHosts(distribution or Tiny(), report=cleaned.append))
    return sorted(note.removeprefix("kept ").partition(":")[0] for note in cleaned[0].notes)


def changes(lab):
    return lived_in.differences(lab.before, lab.container("n-1"))


def test_owner_uninstalls_by_hand(lab):
    up(lab)
    assert up(lab).changed == frozenset()
    lab.inside("n-1", UNINSTALL)
    assert changes(lab) == []


@pytest.mark.parametrize("on_tailnet", [False, True])
def test_host_that_is_reached_through_the_mesh_keeps_it_until_it_has_answered(lab, monkeypatch, on_tailnet):
    up(lab)
    if on_tailnet:
        lab.inside("n-1", f"echo true >{tailscale.SCRIPT} && chmod 755 {tailscale.SCRIPT}")
    run = mesh_lab._ExecSession.run

    def run_through_mesh(session, steps):
        results = run(session, [*steps, Ask(title="the way back", run="test -e /sys/class/net/sloth0")])
        assert results[-1].ok, results[-1]
        return [replace(result, through="n-2") for result in results[:-1]]

    with monkeypatch.context() as patch:
        patch.setattr(mesh_lab._ExecSession, "run", run_through_mesh)
        down(lab)
    lab.state.save(lab.state.load().with_node("n-1", host={}))  # as the next `up` does
    eventually(lambda: lab.inside("n-1", f"test -e /sys/class/net/sloth0 -o -e {LIST} || echo gone"), timeout=120)
    eventually(lambda: changes(lab) == [], timeout=60)


def test_down_spares_later_files_and_mounted_data(lab):
    up(lab)
    later = "/etc/tiny/mine /var/lib/sloth/record /opt/local-path-provisioner/mine /srv/data/file"
    lab.inside(
        "n-1", f"mkdir /srv/data '/var/lib/kubelet/pods/a b' && touch {later} && mount --bind /srv/data /var/lib/kubelet/pods/a?b"
    )
    down(lab)
    lab.inside("n-1", f"rm {later} && rmdir /etc/tiny")
    assert changes(lab) == []


@pytest.mark.parametrize("interrupted", [False, True])
def test_what_the_owner_added_to_the_nodes_folders_stays_and_is_named(lab, interrupted):
    up(lab, Wide())
    paths, added = join([*NODE_FILES, *ADDED_FILES]), join(ADDED_FILES)
    lab.inside("n-1", f'for path in {paths}; do mkdir -p "${{path%/*}}" && echo later >"$path"; done')
    lab.inside("n-1", "ln -s /etc/kubernetes/pki/ca.key /etc/kubernetes/pki/link")
    edited = quote("/etc/kubernetes/pki/.my notes")
    lab.inside("n-1", f"cp -a {edited} /srv/notes && echo later >{edited}")
    describe = f"stat -c '%n %a %U %Y' {added} {edited} && cat {added} {edited} && readlink /etc/kubernetes/pki/link"
    before = lab.inside("n-1", describe)
    if interrupted:
        lab.inside("n-1", f"{SET_ASIDE} && {EMPTY_FOLDERS}")
    lost = Volume(name="pv", nodes=("n-1",), path="/var/lib/rancher/k3s/storage/pvc-announced", provisioned=True)
    named = [path.partition("//")[0].replace("\n", "?") for path in (*ADDED_FILES, "/etc/kubernetes/pki/link")]
    assert down(lab, (lost,), Wide()) == sorted(named)
    assert lab.inside("n-1", describe) == before
    lab.inside("n-1", f"rm {added} /etc/kubernetes/pki/link && mv /srv/notes {edited}")
    folders = "/etc/kubernetes /etc/rancher/k3s /var/lib/cni /var/lib/kubelet /var/lib/rancher"
    lab.inside("n-1", f"find {folders} -type d -empty -delete")
    assert changes(lab) == []


def test_snapshots_made_by_hand_outlast_a_join_a_restore_and_down(lab):
    cluster = up(lab, Wide())
    node, database = cluster.nodes[0], f"{K3S.variant.data}/server/db"
    snapshot = f"{database}/snapshots/on-demand-n-1-1700000000"
    fill = Do(title="fill", run=f"mkdir -p {database}/etcd/member && touch {database}/snapshots/etcd-snapshot-n-1-1700000000")
    lab.inside("n-1", f"mkdir -p {database}/snapshots && echo mine >{snapshot}")
    stop = next(stop_and_move_data_aside(node, cluster, K3S.variant))
    lab.phases(cluster, LogIn(), RunSteps(fill, build_reset_step(node, cluster, K3S.variant), fill, stop, stop))
    assert lab.inside("n-1", f"{stop.unless} && ls {ASIDE} | wc -l && find {database} -name 'on-*'").split() == ["1", snapshot]
    cut_off = f"{SET_ASIDE} && rm {snapshot} && echo mi >{snapshot}"
    lab.inside("n-1", f"{fill.run} && {cut_off}")
    assert down(lab, distribution=Wide()) == [snapshot]
    lab.phases(view(lab), LogIn(), Inspect(Tiny()))
    lab.inside("n-1", f"touch {database}/state.db")
    with pytest.raises(StepError, match="Kubernetes"):
        lab.phases(view(lab), LogIn(), Inspect(Tiny()))
    assert lab.inside("n-1", f"cat {snapshot} && rm -r /var/lib/rancher") == "mine"
    assert changes(lab) == []


def test_down_ends_a_running_backup_and_removes_its_units(lab):
    cluster = up(lab)
    steps = [
        *install_node_programs.volume_server_steps(cluster.nodes[0], generate_backup_keys("lab"), cluster.spec.mesh.cidr),
        *(step for step in install_node_programs.workload_hold_steps(cluster.nodes[0], "false") if step.title != "install jq"),
        Put(path=PROGRAM, content="sleep 600\n"),
        *install_node_programs.timer_steps("yearly", UploadSettings(program="", curl=None), volumes=True),
        Do(title="begin a backup", run="systemctl start --no-block sloth-backup.service"),
    ]
    lab.phases(cluster, LogIn(), RunSteps(*steps))
    eventually(lambda: lab.inside("n-1", "systemctl show -p SubState --value sloth-backup.service") == "start", timeout=30)
    assert down(lab) == []
    assert lab.inside("n-1", "systemctl list-units --no-legend 'sloth-backup*'") == ""
    assert changes(lab) == []


def test_without_additions_the_nodes_folders_go(lab):
    up(lab, Wide())
    lab.inside("n-1", f'for path in {join(NODE_FILES[:-1])}; do mkdir -p "${{path%/*}}" && touch "$path"; done')
    assert down(lab, distribution=Wide()) == []
    assert changes(lab) == []


def test_rules_of_the_administrator_in_the_plugins_chain_stay(lab):
    up(lab)
    lab.inside("n-1", "iptables -N CNI-ADMIN && iptables -A CNI-ADMIN -s 192.0.2.1 -j DROP")
    assert down(lab) == ["the chain CNI-ADMIN of iptables, table filter"]
    lab.inside("n-1", f"iptables -D CNI-ADMIN -s 192.0.2.1 -j DROP && {forget_rules('CNI-')}")
    assert changes(lab) == []


def test_down_spares_data_mounted_below_a_linked_folder(lab):
    disk = "'/srv/ma données'"
    lab.inside("n-1", f"mv /var/lib/kubelet {disk} && ln -s {disk} /var/lib/kubelet")
    up(lab)
    lab.inside("n-1", "mkdir /srv/volume && touch /srv/volume/file && mount --bind /srv/volume /var/lib/kubelet/pods/a")
    down(lab)
    lab.inside("n-1", f"rm /srv/volume/file /var/lib/kubelet && mv {disk} /var/lib/kubelet")
    assert changes(lab) == []


def test_down_keeps_what_the_owner_changed_later(lab):
    lab.inside("n-1", "cp -a /usr/local/bin/kubectl /srv/ && sysctl -qw net.ipv4.ip_forward=0")
    up(lab)
    lab.inside(
        "n-1", "echo newer >/usr/local/bin/kubectl && echo net.ipv4.ip_forward=1 | tee /etc/sysctl.d/99-vpn.conf | sysctl -p-"
    )
    down(lab)
    assert lab.inside("n-1", "cat /usr/local/bin/kubectl /proc/sys/net/ipv4/ip_forward").split() == ["newer", "1"]
    lab.inside("n-1", "mv /srv/kubectl /usr/local/bin/ && rm /etc/sysctl.d/99-vpn.conf")


@pytest.mark.parametrize("count", [0, 2, 5])
@pytest.mark.parametrize("replaced", [False, True])
def test_after_a_cut_up_only_sloths_files_go(lab, count, replaced):
    lab.inside("n-1", "cp -a /usr/local/bin/kubectl /srv/")
    with pytest.raises(StepError, match="cut"):
        up(lab, Cut(count))
    if replaced:
        lab.inside("n-1", f"mkdir -p /etc/tiny/deep && echo newer | tee {' '.join(FILES)}")
    assert down(lab) == (sorted(FILES) if replaced else [])
    if replaced:
        assert lab.inside("n-1", f"cat {' '.join(FILES)}").split() == ["newer"] * 3
        lab.inside("n-1", "rm -r /usr/local/bin/kubeadm /etc/tiny && mv /srv/kubectl /usr/local/bin/")
    assert changes(lab) == []


def test_a_program_that_a_second_up_replaced_comes_back(lab):
    up(lab)
    lab.inside("n-1", "echo newer >/usr/local/bin/kubeadm")
    up(lab)
    assert down(lab) == []
    assert lab.inside("n-1", "cat /usr/local/bin/kubeadm && rm /usr/local/bin/kubeadm") == "newer"
    assert changes(lab) == []


@pytest.mark.parametrize("earlier_release", [False, True])
def test_chains_and_bridges_of_the_owner_stay(lab, earlier_release):
    def add_chain(name):
        jump = f"iptables -A FORWARD -m comment --comment 'name: \"$HOME\"' -j {name}"
        lab.inside("n-1", f"iptables -N {name} && iptables -A {name} -s 192.0.2.1 -j DROP && {jump}")

    for name in ["KUBE-ADMINS"] if earlier_release else ["KUBE-ADMINS", "KUBE-FORWARD"]:
        add_chain(name)
    up(lab)
    if earlier_release:
        lab.inside("n-1", f"sed -Ei '/^(content|had (chain|link|table))/d' {LIST}")
    add_chain("KUBE-LATER")
    lab.inside("n-1", "ip link add cni0 type bridge && ip address add 192.0.2.9/28 dev cni0")
    theirs = lab.inside("n-1", "iptables -S")
    for name in ("KUBE-FIREWALL", "KUBE-POD-FW-ABCDEFGH23456722", "CNI-FORWARD"):
        add_chain(name)
    assert down(lab)[-2:] == ["the chain KUBE-LATER of iptables, table filter", "the link cni0"]
    assert lab.inside("n-1", "iptables -S") == theirs
    lab.inside("n-1", f"ip link delete cni0 && {forget_rules('KUBE-')}")
    assert changes(lab) == []


def test_on_a_shared_disk_only_the_announced_volumes_of_the_node_go(lab):
    lab.inside("n-1", f"mv {VOLUMES} /srv/disk && ln -s /srv/disk {VOLUMES}")
    up(lab)
    folders = "pvc-ours pvc-other pvc-pipes pvc-static pvc-older/later"
    lab.inside("n-1", f"cd {VOLUMES} && for name in {folders}; do mkdir $name && touch $name/file; done")
    lost = tuple(
        Volume(name=name, nodes=(node,), path=f"{VOLUMES}/pvc-{name}", provisioned=name != "static")
        for name, node in {"ours": "n-1", "other": "n-2", "static": "n-1", "older": "n-1"}.items()
    )
    assert down(lab, lost) == [f"{VOLUMES}/pvc-{name}" for name in ("other", "pipes", "static")]
    for name in folders.split()[1:]:
        lab.inside("n-1", f"rm {VOLUMES}/{name}/file && rmdir {VOLUMES}/{name}")
    lab.inside("n-1", f"rm {VOLUMES} && mv /srv/disk {VOLUMES}")
    assert changes(lab) == []


def test_host_ports_return_after_their_rules_were_flushed(lab):
    script = HOSTING.text(
        "pod-network.sh",
        PODS="10.42.0.0/16",
        SERVICES="10.43.0.0/16",
        MESH="10.90.0.0/16",
        ADDRESS="10.90.0.1",
        NODE_PODS="10.42.1.0/24",
        OUTER_DEVICES="",
        FORWARDING=HOSTING.text("forwarding.sh"),
        INTERFACE="sloth0",
        POD_RULES="iifname cni0 accept",
        BYPASS_TEST="false",
        RESTART="",
        SERVICES_INTACT="*'ip kube-proxy'*",
        WAKE="",
    )
    # As the plugin portmap writes them (containernetworking/plugins, plugins/meta/portmap/README.md).
    rules = ["-N CNI-HOSTPORT-DNAT", "-N CNI-DN-1", "-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT"]
    rules += [
        "-A CNI-HOSTPORT-DNAT -p tcp -m multiport --dports 80 -j CNI-DN-1",
        "-A CNI-DN-1 -p tcp -j DNAT --to-destination 10.42.1.5:80",
    ]

    def run(verb):
        return lab.inside("n-1", f"sh -c {quote(script)} - {verb}")

    lab.inside("n-1", " && ".join(f"iptables -t nat {rule}" for rule in rules))
    run("up")
    run("repair")
    lab.inside("n-1", "iptables -t nat -F PREROUTING && iptables -t nat -F CNI-DN-1")
    assert run("state") == "drift.rules=ports"
    run("repair")
    assert sorted(lab.inside("n-1", "iptables -t nat -S | grep CNI-").splitlines()) == sorted(rules)
    run("down")
    lab.inside("n-1", f"rm -r /run/sloth; {forget_rules('CNI-')}")


def test_interrupted_installation_is_finished(lab):
    up(lab)
    install = install_packages("install", {lived_in.MISSING: lived_in.MISSING})
    # As after a power cut: unpacked, not configured, and dpkg's journal is not empty.
    cut = f"dpkg --unpack /srv/packages/{lived_in.MISSING}_*.deb && touch /var/lib/dpkg/updates/0000"
    lab.inside("n-1", f"echo package {lived_in.MISSING} >>{LIST} && echo {lived_in.MISSING} >{BEGUN} && {cut}")
    assert lab.inside("n-1", f"{install.unless} || ({install.run}); {install.unless} && dpkg --audit && echo done") == "done"
    down(lab)
    assert changes(lab) == []


def test_k3s_stops_only_its_own_pods_and_unmounts_their_volumes(lab):
    shim = "/var/lib/rancher/k3s/data/1/bin/containerd-shim"
    for command in (
        f"mkdir -p {shim.rpartition('/')[0]} /srv/k3s-volume && cp /usr/bin/timeout {shim}",
        "mv /var/lib/kubelet '/srv/a b' && ln -s '/srv/a b' /var/lib/kubelet",
        "mkdir -p /var/lib/kubelet/pods/a && mount --bind /srv/k3s-volume /var/lib/kubelet/pods/a",
        "ip netns add cni-pod && ip netns add cni-podman",
        f"setsid -f {shim} 600 ip netns exec cni-pod sleep 600 >/dev/null 2>&1",
    ):
        lab.inside("n-1", command)
    eventually(lambda: lab.inside("n-1", "ip netns pids cni-pod"), timeout=30)
    lab.inside("n-1", f"sh -c {quote(render_stop_script(K3S.variant))}")
    assert lab.inside("n-1", "ls /run/netns") == "cni-podman"
    lab.inside(
        "n-1", "rmdir /var/lib/kubelet/pods/a /var/lib/kubelet/pods && rm /var/lib/kubelet && mv '/srv/a b' /var/lib/kubelet"
    )
    lab.inside("n-1", "ip netns delete cni-podman && umount /run/netns && rm -r /var/lib/rancher")
    assert changes(lab) == []


def test_files_come_back_after_a_reset(lab):
    up(lab)
    assert lab.inside("n-1", f"rm -r /var/lib/kubelet && {PUT_BACK} && cat /var/lib/kubelet/.my*") == "mine in /var/lib/kubelet"
    down(lab)
    assert changes(lab) == []


def test_namesake_is_refused_and_deletes_nothing(lab):
    seed = up(lab).record.mesh_seed
    with pytest.raises(StepError, match="belongs to another cluster"):
        up(lab, mesh_seed=Secret("the seed of a colleague"))
    down(lab)
    assert lab.inside("n-1", "cat /usr/local/bin/kubectl && wg show interfaces").split() == ["sloth's", "sloth0", "wg0"]
    down(lab, mesh_seed=seed)
    assert changes(lab) == []


def test_mesh_port_of_the_vpn_is_refused(lab):
    cluster = view(lab)
    with pytest.raises(StepError, match="51821 by"):
        lab.phases(replace(cluster, spec=lab.spec(1, port=51821)), LogIn(), Inspect(Tiny()))


def test_older_cluster_does_not_take_the_vpn(lab):
    with pytest.raises(StepError, match="WireGuard interface"):
        up(lab, mesh_interface=SHARED.interface)
    down(lab)
    assert changes(lab) == []


@pytest.mark.parametrize("updated", [False, True])
def test_host_without_notes_keeps_what_is_older(lab, updated):
    """Machines that sloth made get no inventory, like existing hosts in earlier releases."""
    lab.inside("n-1", "systemctl stop wg-quick@wg0 && cp -a /usr/local/bin/kubectl /srv/ && sleep 1")
    with pytest.MonkeyPatch.context() as earlier_release:
        earlier_release.setattr("sloth.phases.prepare_hosts_for_kubernetes._build_history_steps", lambda *_: [])
        up(lab, existing=False, mesh_interface=SHARED.interface)
    if updated:
        up(lab)
        kept = lab.inside("n-1", "systemctl start sloth-history && ls /var/lib/sloth/history").split()
        assert kept == ["nodes", "pods", "today"]
    down(lab)
    # What such a release overwrote is lost.
    lab.inside("n-1", "mv /srv/kubectl /usr/local/bin/ && systemctl start wg-quick@wg0")
    assert changes(lab) == []
