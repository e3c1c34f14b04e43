"""The evaluation's faults below Kubernetes, one after the other. No fault fills a disk or sets a clock of this machine."""

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from tests.assistant.cluster.asking import approve, ask_until_named, wait_until_nothing_is_wrong
from tests.e2e.cluster import docker, eventually

pytestmark = pytest.mark.e2e
PKI, MANIFESTS = "/etc/kubernetes/pki", "/etc/kubernetes/manifests"
CERTIFICATE, KEY = f"{PKI}/etcd/healthcheck-client.crt", f"{PKI}/etcd/healthcheck-client.key"
ETCDCTL = f"etcdctl --endpoints=https://127.0.0.1:2379 --cacert {PKI}/etcd/ca.crt --cert {CERTIFICATE} --key {KEY}"
# The kubelet's folder on a small file system of its own.
SMALL = (
    "mkdir -p /run/small && mount -t tmpfs -o size=16m,nr_inodes=2000 small /run/small"
    " && cp -a /var/lib/kubelet/pki /var/lib/kubelet/*.* /run/small/ && mount --bind /run/small /var/lib/kubelet"
)
LARGE = "umount -l /var/lib/kubelet /run/small && systemctl restart kubelet"


@dataclass(frozen=True)
class Task:
    """`cause` is the code and the subject. Without `undo`, the answer's plan must mend it."""

    name: str
    question: str
    cause: str
    do: Callable
    undo: Callable | None = None


def on(node, script):
    return lambda bed: bed.inside(node, script)


def stop_pod(name):
    """Returns when its process has ended."""
    return on("control-1", f"mv {MANIFESTS}/{name}.yaml /root/; while pgrep -x {name[:15]} >/dev/null; do sleep 1; done")


def start_pod(name):
    return on("control-1", f"mv /root/{name}.yaml {MANIFESTS}/")


def shorten_certificate(days):
    """Sign the front proxy's certificate again with its own authority, valid for so many days from now."""

    def shorten(bed):
        def read(name):
            return bed.inside("control-1", f"cat {PKI}/front-proxy-{name}").encode()

        old, now = x509.load_pem_x509_certificate(read("client.crt")), datetime.now(UTC)
        builder = x509.CertificateBuilder(
            old.issuer,
            old.subject,
            old.public_key(),
            7,
            now - timedelta(days=30),
            now + timedelta(days=days),
            list(old.extensions),
        )
        new = builder.sign(serialization.load_pem_private_key(read("ca.key"), None), hashes.SHA256())
        text = base64.b64encode(new.public_bytes(serialization.Encoding.PEM)).decode()
        bed.inside("control-1", f"echo {text} | base64 -d >{PKI}/front-proxy-client.crt")

    return shorten


def raise_alarm(bed):
    """As etcd does when its database reaches the quota."""
    member = json.loads(bed.inside("control-1", f"{ETCDCTL} member list -w json"))["members"][0]["ID"]
    alarm = json.dumps({"action": "ACTIVATE", "memberID": str(member), "alarm": "NOSPACE"})
    curl = f"curl -fsS --cacert {PKI}/etcd/ca.crt --cert {CERTIFICATE} --key {KEY}"
    bed.inside("control-1", f"{curl} https://127.0.0.1:2379/v3/maintenance/alarm -d '{alarm}'")


def stop_dns(bed):
    bed.kubectl("-n", "kube-system", "scale", "deployment/coredns", "--replicas=0")


# fmt: off
TASKS = [
    Task("kubelet", "why is work-1 not ready", "service-stopped Node work-1", on("work-1", "systemctl stop kubelet")),
    Task("runtime", "what is wrong with node work-1", "service-stopped Node work-1", on("work-1", "systemctl stop containerd")),
    Task("disk", "what is wrong", "disk-full Node work-1",
         on("work-1", f"{SMALL} && {{ cat /dev/zero >/run/small/ballast || true; }}"), on("work-1", LARGE)),
    Task("inodes", "diagnose work-1", "inodes-full Node work-1",
         on("work-1", f"{SMALL} && {{ seq 2000 | sed s,^,/run/small/, | xargs touch || true; }}"), on("work-1", LARGE)),
    Task("forwarding", "what is broken?", "host-setting Node work-1", on("work-1", "echo 0 >/proc/sys/net/ipv4/ip_forward")),
    Task("mesh", "why can work-1 not reach control-1", "mesh-pair-silent mesh control-1 and work-1",
         on("work-1", "iptables -I INPUT -p udp --dport 51820 -j DROP"),
         on("work-1", "iptables -D INPUT -p udp --dport 51820 -j DROP")),
    Task("alarm", "what is wrong with etcd", "etcd-alarm etcd", raise_alarm,
         on("control-1", f"{ETCDCTL} alarm disarm")),
    Task("member", "what is wrong", "etcd-member-lost etcd",
         on("control-1", f"{ETCDCTL} member add lost --learner --peer-urls=https://127.0.0.1:1"),
         on("control-1", f"{ETCDCTL} member remove $({ETCDCTL} member list | grep unstarted | cut -d, -f1)")),
    Task("expiring", "is anything wrong", "certificate-expiring Node control-1", shorten_certificate(3)),
    Task("expired", "what is wrong", "certificate-expired Node control-1", shorten_certificate(-2)),
    Task("dns", "why is dns not working", "dns-down Deployment kube-system/coredns", stop_dns),
    Task("scheduler", "what is wrong", "control-plane-down kube-scheduler", stop_pod("kube-scheduler"),
         start_pod("kube-scheduler")),
    Task("machine", "why is work-1 down", "machine-stopped Node work-1", lambda bed: docker("stop", bed.container("work-1"))),
    Task("api", "why is shop/web not ready", "api-down Node control-1", stop_pod("kube-apiserver"), start_pod("kube-apiserver")),
    Task("etcd", "why is the api server down", "etcd-down Node control-1", stop_pod("etcd"), start_pod("etcd")),
]
# fmt: on


@pytest.mark.parametrize("task", TASKS, ids=lambda task: task.name)
def test_task(bed, task):
    # They exit while the task before has stopped the API, and health includes the last minutes.
    controllers = [f"Pod kube-system/kube-{name}-control-1" for name in ("controller-manager", "scheduler")]
    wait_until_nothing_is_wrong(bed, ignored=controllers if task.name == "etcd" else ())
    task.do(bed)
    try:
        causes = ask_until_named(bed, task.question)
        assert [f"{each['code']} {each['subject']}"[: len(task.cause)] for each in causes] == [task.cause], causes
        if not task.undo:
            approve(bed, causes[0])
    finally:
        if task.undo:
            task.undo(bed)
    eventually(lambda: bed.sloth("health"), timeout=300, every=3)
