"""The real containerd and apt on a host behind a proxy, with registries that want a login and have the company's authority.

No Kubernetes runs: the tests ask containerd to pull as a kubelet does. They build on each other, in order.
"""

import importlib
import json
from dataclasses import dataclass, replace
from urllib.parse import quote

import pytest

from sloth import registry
from sloth.artifacts.write_oci_archive import write_image
from sloth.config.load import load_recorded_spec
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.node import Profile
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each
from sloth.node_setup.registry_mirrors_and_logins import registries_steps
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.proxy_and_cas import update_proxy_and_cas
from tests.kube.trust.loopback import authority
from tests.lab.company import LOGIN, NAMES, PROXY_LOGIN, company_network
from tests.lab.mesh_lab import Bare, Lab, LogIn, docker
from tests.mirrored import newest
from tests.tools import missing

pytestmark = pytest.mark.lab
NODE = "n-1"
CONTAINERD = "$(systemctl show -P MainPID containerd)"
PASSWORDS = "-e pr0xy -e r3gistry"  # their beginnings, which no encoding changes


@dataclass(frozen=True)
class Runtime:
    """The steps of `up` that these fields change."""

    title: str = "Runtime"

    def run(self, cluster):
        runtime = importlib.import_module(type(registry.distribution("kubeadm")).__module__.rpartition(".")[0] + ".runtime")
        [node] = cluster.nodes
        node = replace(node, machine=replace(node.machine, profile=Profile(containerd={"restrict_oom_score_adj": True})))
        yield from update_proxy_and_cas(cluster)
        yield Each(
            title=self.title, scripts={NODE: script_from_steps([*runtime.steps(node, cluster), *registries_steps(cluster.spec)])}
        )
        return cluster


def apply(lab, **sections):
    """Returns the titles of the steps that changed something."""
    document = {"metadata": {"name": "lab"}, "spec": {"pools": [{"name": "n", "role": "control-plane"}], **sections}}
    spec, cluster = load_recorded_spec(document).spec, lab.cluster(1)
    cluster = replace(cluster, spec=replace(cluster.spec, kubernetes=spec.kubernetes, network=spec.network), version="v1.36.3")
    lab.events.clear()
    lab.phases(cluster, LogIn(), Inspect(Bare()), Runtime())
    return [event.title for event in lab.events if event.kind == "step-finished" and event.changed]


def pull(lab, image):
    """Call PullImage of the CRI (k8s.io/cri-api, runtime/v1/api.proto). Returns the headers and trailers of gRPC."""
    message = image.encode()
    for _ in ("ImageSpec.image", "PullImageRequest.image"):  # both are field 1
        message = bytes([0x0A, len(message)]) + message
    curl = "curl -sS --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock -D - -o /dev/null --data-binary @-"
    call = ["-H", "content-type: application/grpc", "http://localhost/runtime.v1.ImageService/PullImage"]
    return docker("exec", "-i", lab.container(NODE), *curl.split(), *call, stdin=len(message).to_bytes(5) + message, check=False)


@pytest.fixture(scope="module")
def lab():
    if not (cache_dir() / "mirror/containerd").is_dir():
        missing("the mirror has no containerd: sloth mirror create")
    made = Lab()
    try:
        made.cluster(1)
        made.booted(NODE)
        docker("cp", str(newest("containerd")), f"{made.container(NODE)}:/usr/local/bin/containerd")
        # Layers cannot lie on an overlay. Without the proxy, the company's names lead nowhere.
        made.inside(NODE, "chmod 755 /usr/local/bin/containerd; mkdir -p /var/lib/containerd")
        made.inside(NODE, f"mount -t tmpfs none /var/lib/containerd; echo 127.0.0.1 {' '.join(NAMES)} quay.test >>/etc/hosts")
        apply(made)
        yield made
    finally:
        made.close()


@pytest.fixture(scope="module")
def company(lab, tmp_path_factory):
    """The servers, and a host that has got their settings while its containerd was running."""
    folder = tmp_path_factory.mktemp("company")
    (folder / "shop").touch()
    write_image(folder / "shop.tar", "sloth.test/shop:1", {"shop": folder / "shop"}, entrypoint=["/shop"])
    gateway = json.loads(docker("network", "inspect", lab.prefix))[0]["IPAM"]["Config"][0]["Gateway"]
    with company_network(gateway, folder / "shop.tar", folder) as running, pytest.MonkeyPatch.context() as patch:
        patch.setenv("REGISTRY_PASSWORD", LOGIN[1])
        patch.setenv("COMPANY_PROXY", "http://{}:{}@{}:{}".format(PROXY_LOGIN[0], quote(PROXY_LOGIN[1], safe=""), *running.proxy))
        running.direct = "{}:{}".format(*running.origin)
        hosts = ("registry.corp.test", "mirror.corp.test", "docker.io", running.direct)
        logins = {host: {"username": LOGIN[0], "password": {"env": "REGISTRY_PASSWORD"}} for host in hosts}
        running.sections = {
            "kubernetes": {"registries": {"mirrors": {"quay.test": ["https://mirror.corp.test"]}, "logins": logins}},
            "network": {
                "proxy": {"url": {"env": "COMPANY_PROXY"}, "noProxy": [f"{gateway}/30"]},
                "certificateAuthorities": [authority().decode()],
            },
        }
        apply(lab, **running.sections)
        yield running


def test_containerd_pulls_through_proxy_with_logins(lab, company):
    for image in ("registry.corp.test/shop:1", "quay.test/shop:1", "company/shop:1"):
        assert "grpc-status: 0" in pull(lab, image), image
    assert company.pulled == company.proxied == {"registry.corp.test", "mirror.corp.test", "registry-1.docker.io"}


def test_exception_is_pulled_directly(lab, company):
    assert "grpc-status: 0" in pull(lab, f"{company.direct}/shop:1")
    assert company.direct in company.pulled and company.origin[0] not in company.proxied


@pytest.mark.parametrize("direct", [False, True])
def test_apt_uses_proxy_and_authority(lab, company, direct):
    host = company.direct if direct else "apt.corp.test"
    company.proxied.clear()
    only = "-o Dir::Etc::sourcelist=/tmp/company.list -o Dir::Etc::sourceparts=/dev/null -o APT::Update::Error-Mode=any"
    lab.inside(NODE, f"echo 'deb [trusted=yes] https://{host}/ ./' >/tmp/company.list && apt-get {only} update")
    assert company.proxied == (set() if direct else {host})


def test_passwords_are_only_in_private_files(lab, company):
    files = lab.inside(NODE, f"grep -rlsI {PASSWORDS} /etc /usr/local/lib /var/lib/sloth /run/sloth | xargs stat -c '%a %n'")
    paths = ("/etc/apt/apt.conf.d/99sloth-proxy", "/etc/containerd/config.toml", "/etc/sloth/proxy.env")
    assert sorted(files.splitlines()) == [f"600 {path}" for path in paths]
    shown = lab.inside(NODE, "journalctl --no-pager; systemctl show containerd") + repr(lab.events)
    assert "PullImage" in shown and "pr0xy" not in shown and "r3gistry" not in shown


def test_second_run_changes_nothing(lab, company):
    assert apply(lab, **company.sections) == []


def test_new_password_reaches_containerd(lab, company, monkeypatch):
    monkeypatch.setenv("COMPANY_PROXY", "http://jo:pr0xy-second@{}:{}".format(*company.proxy))
    apply(lab, **company.sections)
    answer = pull(lab, "registry.corp.test/shop:2")
    assert "Proxy Authentication Required" in answer and "pr0xy" not in answer


def test_removed_fields_leave_host(lab, company):
    apply(lab)
    left = f"grep -rlsI {PASSWORDS} /etc; find /etc/ssl /etc/apt /usr/local/share -name '*sloth*' -o -lname '*sloth*'"
    assert lab.inside(NODE, left) == ""
    assert "PROXY" not in lab.inside(NODE, f"cat /proc/{CONTAINERD}/environ")
    assert "unknown authority" in pull(lab, f"{company.direct}/shop:2")
    assert apply(lab) == []
