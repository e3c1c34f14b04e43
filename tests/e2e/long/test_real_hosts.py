"""Hosts with only IPv6, a proxy in /etc/environment, a wildcard search domain, a local DNS cache and a nearly full disk.

The operator uses the installed wheel. The mirror has only IPv4, so the hosts reach it through their proxy. The tests build on
each other.
"""

import json
from pathlib import Path

import pytest

from tests.e2e.cluster import eventually
from tests.e2e.long.test_upgrade import NEW, OLD
from tests.lab import lived_in
from tests.realistic_lab import company
from tests.realistic_lab.lab import realistic_lab
from tests.realistic_lab.laptop import HOME
from tests.realistic_lab.network import run

pytestmark = pytest.mark.timeout(7200)  # the first run builds the older Kubernetes
HOSTS = ("a", "b")
ADDRESSES = {"a": "fd00:77::a", "b": "fd00:77::b", "office": "fd00:77::53", "laptop": "fd00:77::3"}
PROXY = f"http://[{ADDRESSES['office']}]:{company.PROXY_PORT}"
FURNISH = f"""
ip -4 address flush dev eth0
printf 'http_proxy={PROXY}\\nhttps_proxy={PROXY}\\nno_proxy=localhost,127.0.0.1,.example.com\\n' >/etc/environment
systemd-run -q --collect --unit cache socat UDP4-RECVFROM:53,bind=127.0.0.1,fork 'UDP6-SENDTO:[{ADDRESSES["office"]}]:53'
printf 'nameserver 127.0.0.1\\nnameserver {ADDRESSES["office"]}\\nsearch {company.ZONE}\\n' >/etc/resolv.conf
"""
# /var becomes a file system whose size the test can change. Its directories stay on the container's disk.
OWN_VAR = """
mkdir /mnt/var && mount -t tmpfs -o size=3g,mode=755 var /mnt/var && mount --make-private /mnt/var
for path in /var/*; do
  if [ -L $path ]; then cp -a $path /mnt/var/; else mkdir /mnt$path && mount --rbind $path /mnt$path; fi
done
mount --make-private / && mount --make-rprivate /mnt/var && mount --move /mnt/var /var && mount --make-rshared /
"""
# The C library's resolver, in the network of a real pod and with that pod's resolv.conf.
RESOLVE_IN_POD = """
pid=$(pgrep -of '^[^ ]*local-path-provisioner') && cp /proc/$pid/root/etc/resolv.conf /tmp/pod.conf
nsenter -t $pid -n unshare -m sh -c 'mount --bind /tmp/pod.conf /etc/resolv.conf && getent ahostsv4 {name}'
"""


def write_spec(lab, version, **fields):
    backup = {"schedule": "never", "to": f"file://{HOME}/backups"}
    lab.write_spec(HOSTS, {}, backup=backup, kubernetes={"version": version}, selfHeal=["services"], **fields)


def resolve_in_pod(lab, name):
    node = lab.kubectl("get", "pods", "-A", "-l", "app=local-path-provisioner", "-o", "jsonpath={.items[0].spec.nodeName}")
    return lab.inside("a" if node == "control-h1" else "b", RESOLVE_IN_POD.format(name=name)).split()[0]


@pytest.fixture(scope="module")
def empty_lab():
    with realistic_lab([*HOSTS, "office"]) as made:
        for name, container in {**made.containers, "laptop": made.laptop.container}.items():
            pid = run("docker", "inspect", "--format={{.State.Pid}}", container)
            enable = f"sysctl -qw net.ipv6.conf.all.disable_ipv6=0 && ip address add {ADDRESSES[name]}/64 dev eth0 nodad"
            run("nsenter", f"--target={pid}", "--net", "sh", "-c", enable)
        made.inside("office", "cat >/srv/company.py", Path(company.__file__).read_text())
        made.inside("office", "systemd-run -q --unit company python3 /srv/company.py")
        for name in HOSTS:
            made.inside(name, FURNISH)
        made.inside("b", OWN_VAR)
        made.hosts.addresses |= {name: ADDRESSES[name] for name in HOSTS}
        made.before = {name: lived_in.describe(made.containers[name]) for name in HOSTS}
        with made.laptop.line.lift_download_limit():
            yield made


@pytest.fixture(scope="module")
def lab(empty_lab):
    write_spec(empty_lab, NEW)
    empty_lab.laptop.type("sloth up --yes")
    return empty_lab


def test_host_without_the_kernel_log_is_refused(empty_lab):
    write_spec(empty_lab, NEW)
    empty_lab.inside("b", "mv /dev/kmsg /dev/kmsg.away")
    try:
        assert "work-h2: /dev/kmsg cannot be opened" in empty_lab.laptop.type("sloth up --yes", code=14)
    finally:
        empty_lab.inside("b", "mv /dev/kmsg.away /dev/kmsg")


def test_up_shows_the_log_of_a_kubelet_that_keeps_restarting(empty_lab):
    drop_in = "/run/systemd/system/kubelet.service.d"
    override = "[Service]\nExecStart=\nExecStart=/usr/local/bin/kubelet --no-such-flag\n"
    empty_lab.inside("a", f"mkdir -p {drop_in} && cat >{drop_in}/zz.conf", override)
    write_spec(empty_lab, NEW)
    try:
        said = empty_lab.laptop.type("sloth up --yes", code=14)
    finally:
        empty_lab.inside("a", f"rm -r {drop_in} && systemctl daemon-reload")
        empty_lab.laptop.type("sloth down --yes")
    assert "node/kubelet-restarts" in said and "unknown flag: --no-such-flag" in said


def test_only_downloads_have_used_the_proxy(lab):
    requests = lab.inside("office", "journalctl -u company -o cat")
    assert f"GET {lab.hosts.url}" in requests and "CONNECT" not in requests
    assert "3128" not in lab.inside("a", "cat /etc/kubernetes/manifests/*") + lab.kubectl("get", "ds", "-A", "-o", "yaml")


def test_api_server_reaches_services(lab):
    assert not lab.inside("a", "ip -4 route show default")
    lab.kubectl("wait", "--for=condition=Available", "apiservice/v1beta1.metrics.k8s.io", "--timeout=180s")


def test_pod_resolves_names_as_its_host_does(lab):
    def check():
        assert resolve_in_pod(lab, company.NAME) == company.RIGHT
        assert resolve_in_pod(lab, "nas") == company.WILDCARD
        assert resolve_in_pod(lab, "kubernetes.default") == "10.43.0.1"

    eventually(check, 60)


def test_pods_follow_a_change_of_the_hosts_resolver(lab):
    for name in HOSTS:
        lab.inside(name, f"systemctl stop cache; echo nameserver {ADDRESSES['office']} >/etc/resolv.conf")
    try:
        assert resolve_in_pod(lab, f"uncached.{company.ZONE}") == company.WILDCARD
    finally:
        for name in HOSTS:
            lab.inside(name, FURNISH)


def test_nearly_full_worker_does_not_stop_the_renewal_of_certificates(lab):
    lab.inside("b", "mount -o remount,size=1900m /var")
    before = lab.inside("a", "cat /etc/kubernetes/pki/apiserver.crt")
    assert "work-h2: only 1900 MiB free on /var" in lab.laptop.type("sloth certs rotate --yes")
    assert lab.inside("a", "cat /etc/kubernetes/pki/apiserver.crt") != before


@pytest.mark.parametrize("command", ["up --yes", "recover --yes", "maintain"])
def test_deleted_node_returns_with_its_labels(lab, command):
    def read_labels():
        return json.loads(lab.kubectl("get", "node", "work-h2", "-o", "jsonpath={.metadata.labels}"))

    before = read_labels()
    lab.kubectl("delete", "node", "work-h2")
    assert "its Node object was deleted" in lab.laptop.type("sloth status", code=None)
    lab.laptop.type(f"sloth {command}", code=None if command == "maintain" else 0)
    assert read_labels() == before


def test_up_applies_the_specs_resolver_and_restarts_outdated_dns_servers_once(lab):
    def read_generation():
        return int(lab.kubectl("get", "deployment", "coredns", "-n", "kube-system", "-o", "jsonpath={.metadata.generation}"))

    before = read_generation()
    lab.inside("a", "ln -sf /etc/resolv.conf /run/sloth/resolv.conf")  # as releases up to 0.4.0 left the file
    write_spec(lab, NEW, network={"resolver": {"servers": ["127.0.0.9"], "zones": {company.ZONE: [ADDRESSES["office"]]}}})
    plan = lab.laptop.type("sloth plan", code=None)
    assert "CoreDNS restarts once" in plan and "sloth-pod-dns" in plan
    lab.laptop.type("sloth up --yes && sloth up --yes")
    assert read_generation() == before + 1

    def check():
        assert resolve_in_pod(lab, f"by-zone.{company.ZONE}.") == company.WILDCARD

    eventually(check, 60)
    with pytest.raises(AssertionError):
        resolve_in_pod(lab, f"{company.NAME}.")


def test_backup_is_created(lab):
    lab.laptop.type("sloth backup create")
    assert list((lab.laptop.home / "backups").rglob("*.*"))


def test_down_leaves_the_hosts_clean(lab):
    lab.laptop.type("sloth down --yes")
    for name in HOSTS:
        assert "\n".join(lived_in.differences(lab.before[name], lab.containers[name])) == "", name


def test_older_cluster_is_upgraded(lab, bed):
    bed.sloth("mirror", "create", "--version", OLD)
    lab.inside("b", "mount -o remount,size=3g /var")
    write_spec(lab, OLD)
    lab.laptop.type("rm -f sloth.lock && sloth up --yes")
    write_spec(lab, NEW)
    lab.laptop.type("sloth upgrade apply --yes")
    assert lab.kubectl("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}").split() == [NEW, NEW]
