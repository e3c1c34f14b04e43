"""Ports, paths and commands used by several modules."""

from __future__ import annotations

from sloth.api import WHY as KUBE_WHY
from sloth.api import Admin, Delivery, Front

FRONT = Front(name="api", listen=6444)
BALANCER = f"127.0.0.1:{FRONT.listen}"
CONFIG = "/etc/kubernetes/sloth-kubeadm.yaml"
JOIN_CONFIG = "/etc/kubernetes/sloth-join.yaml"
JOINED_MARKER = "/etc/sloth/kubeadm/member"  # written as the last step of init and join: this node is a member for good
ATTEMPT_MARKER = "/etc/sloth/kubeadm/attempt"  # of an unfinished init: the digest of its configuration; of a join: the CA's hash
SANS_FILE = "/etc/sloth/kubeadm/names"  # what the API server's certificate on this node is made out to
WHY = KUBE_WHY
PATCHES = "/etc/sloth/kubeadm/patches"
API_FILES = "/etc/sloth/apiserver"  # mounted into the API server
ENCRYPTION = f"{API_FILES}/encryption.json"  # keys of Secrets at rest, 0600
KUBELET_PKI = "/var/lib/kubelet/pki"
ETCD_PKI = "/etc/kubernetes/pki/etcd"
ADMIN = Admin(kubeconfig="/etc/kubernetes/admin.conf", port=FRONT.listen)
QUICK = ADMIN.quick
API_ANSWERS = ADMIN.api_answers
OWN_API_ANSWERS = ADMIN.own_api_answers


def get_pinned_runc_path(delivery: Delivery) -> str:
    """Return the path of the pinned runc, or "" if the nodes use the runc of their Linux distribution."""
    return next((each.path for each in delivery.artifacts if each.name == "runc"), "")


def image_tag(delivery: Delivery, name: str) -> str:
    """Return the tag of the image `name` among the artifacts, or "" if the image is not found."""
    return image(delivery, name).rpartition(":")[2]


def image(delivery: Delivery, name: str) -> str:
    """Return the reference of the image `name` among the artifacts, or "" if the image is not found."""
    return next((each.ref for each in delivery.artifacts if each.kind == "image" and each.name == name), "")
