"""Registry logins, proxy and certificate authorities: from the spec to the steps of every distribution.

The real containerd and apt read these files in tests/e2e/long/test_company_network.py.
"""

import json
import subprocess
import tomllib
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.cluster.delete_cluster import DOWN
from sloth.cluster.up_and_plan_requirements import UP
from sloth.config.load import load
from sloth.config.render_effective_spec import render_effective_spec
from sloth.errors import ConfigError, CredentialsError
from sloth.model.common_command_options import Options
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do, Put
from sloth.model.plan import MachineRequest
from sloth.model.secret import Secret, mask
from sloth.node_setup.proxy_and_certificates import apt_proxy_and_ca_steps
from sloth.phases.completion_marker import digest_steps
from sloth.phases.hosts.proxy_and_cas import update_proxy_and_cas
from sloth.phases.mesh.configure import Mesh
from sloth.runtime.pulumi import _build_user_data
from sloth.runtime.run_context import run_context
from sloth.testing.dry_run_script_steps import rehearse
from sloth.testing.plugin_contract_checks import check_steps, sample_cluster
from tests.kube.trust.loopback import authority

COVERS = ("sloth/config/read_urls_and_ca_certificates.py", "sloth/runtime/pulumi.py", "sloth/phases/hosts/proxy_and_cas.py")

DISTRIBUTIONS = ("kubeadm", "k3s", "rke2")
PASSWORD = 'p\'w "$(reboot)" \\ é🦥\x7f\n0123'
PROXY = "http://dom\\jo:s3cr/t@ $x@proxy.example.com"
ENCODED = "http://dom%5Cjo:s3cr%2Ft%40%20%24x@proxy.example.com:80"
LOGINS = {"registries": {"logins": {"index.docker.io": {"username": "ci", "password": {"env": "TEST_PASSWORD"}}}}}
NETWORK = {
    "proxy": {"url": {"env": "TEST_PROXY"}, "noProxy": ["*.corp.example", "Mirror.example", "172.30.0.0/15", "192.0.2.99"]},
    "certificateAuthorities": [authority().decode()],
}


@pytest.fixture(autouse=True)
def secrets(monkeypatch):
    monkeypatch.setenv("TEST_PASSWORD", PASSWORD)
    monkeypatch.setenv("TEST_PROXY", PROXY)


def loaded(**sections):
    document = {"metadata": {"name": "demo"}, "spec": {"pools": [{"name": "a", "role": "control-plane"}], **sections}}
    return load(["sloth.yaml"], texts={"sloth.yaml": json.dumps(document).encode()})


def cluster(distribution="kubeadm", **sections):
    spec, sample = loaded(**sections).spec, sample_cluster(distribution, registry.distribution(distribution).versions()[0])
    kubernetes = replace(spec.kubernetes, distribution=distribution)
    return replace(sample, spec=replace(sample.spec, kubernetes=kubernetes, network=spec.network))


def prepare(distribution, **sections):
    of = cluster(distribution, **sections)
    return list(registry.distribution(distribution).prepare(of.nodes[0], of))


def file(steps, ending):
    (step,) = [step for step in steps if isinstance(step, Put) and step.path.endswith(ending)]
    return step.content.reveal() if isinstance(step.content, Secret) else step.content


def test_containerd_gets_login_under_docker_hubs_server():
    config = tomllib.loads(file(prepare("kubeadm", kubernetes=LOGINS), "/config.toml"))
    configs = config["plugins"]["io.containerd.cri.v1.images"]["registry"]["configs"]
    assert configs == {"registry-1.docker.io": {"auth": {"username": "ci", "password": PASSWORD}}}


@pytest.mark.parametrize("distribution", ["k3s", "rke2"])
def test_registries_yaml_gets_login(distribution):
    configs = yaml.safe_load(file(prepare(distribution, kubernetes=LOGINS), "/registries.yaml"))["configs"]
    assert configs == {"registry-1.docker.io": {"auth": {"username": "ci", "password": PASSWORD}}}


@pytest.mark.parametrize(("distribution", "prefix"), [("kubeadm", ""), ("k3s", "CONTAINERD_"), ("rke2", "CONTAINERD_")])
def test_only_containerd_gets_proxy(distribution, prefix):
    steps = prepare(distribution, network=NETWORK, kubernetes={"api": {"hostname": "api.example.com"}})
    values = dict(line.split("=", 1) for line in file(steps, "/proxy.env").splitlines())
    direct = set(values.pop(f"{prefix}NO_PROXY").split(","))
    url = "http://127.0.0.1:6447" if distribution == "rke2" else ENCODED  # RKE2 shows these variables in pods
    assert values == {f"{prefix}HTTP_PROXY": url, f"{prefix}HTTPS_PROXY": url}
    assert {"localhost", "127.0.0.0/8", "10.90.0.0/16", "10.42.0.0/16", "10.43.0.0/16", ".svc", ".cluster.local"} <= direct
    assert {"api.example.com", "cp-1", ".corp.example", "172.30.0.0/15"} <= direct
    readers = [step.path for step in steps if isinstance(step, Put) and "proxy.env" in str(step.content)]
    assert [path.rpartition("/")[2] for path in readers] in (["containerd.service"], ["k3s.service"], ["rke2-server.service"])


@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
def test_passwords_are_only_in_private_files(distribution):
    sections = {"kubernetes": LOGINS, "network": NETWORK}
    steps = [*prepare(distribution, **sections), *apt_proxy_and_ca_steps(loaded(**sections).spec)]
    assert check_steps(steps) == []
    shown = repr(steps) + repr(loaded(**sections)) + render_effective_spec(loaded(**sections))
    assert "reboot)" not in shown and "s3cr" not in shown
    assert "s3cr" not in mask(f"{ENCODED} and s3cr/t@ $x")


@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
def test_authorities_are_trusted_before_runtime_restarts(distribution):
    steps = prepare(distribution, network={"certificateAuthorities": NETWORK["certificateAuthorities"]})
    trust, unit = [step for step in steps if step not in prepare(distribution)]
    assert trust.content == authority().decode() and "update-ca-certificates" in trust.then
    assert unit.path.endswith(".service")


def test_references_are_read_once_and_late(tmp_path):
    calls = tmp_path / "calls"
    password = {"command": ["sh", "-c", f"echo >>{calls}; echo secret-1234"]}
    of = cluster(kubernetes={"registries": {"logins": {"quay.io": {"username": "ci", "password": password}}}})
    assert not calls.exists()
    for node in of.nodes:
        registry.distribution("kubeadm").prepare(node, of)
    assert calls.read_text() == "\n"


def test_missing_password_ends_up_before_any_phase(tmp_path, monkeypatch):
    monkeypatch.delenv("TEST_PASSWORD")
    monkeypatch.setattr("sloth.runtime.run_context.prepare_deliveries", lambda *_: {})
    options, spec = Options(state_dir=tmp_path), loaded(kubernetes=LOGINS)
    with run_context(options, spec, DOWN) as context:
        context.cluster()
    with pytest.raises(CredentialsError, match="TEST_PASSWORD"), run_context(options, spec, UP) as context:
        context.cluster()


def test_key_beside_certificate_stays_here(tmp_path):
    path = tmp_path / "ca.pem"
    path.write_bytes(b"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n" + authority().replace(b"\n", b"\r\n"))
    assert (
        loaded(network={"certificateAuthorities": [{"file": str(path)}]}).spec.network.authorities_pem() == authority().decode()
    )


@pytest.mark.parametrize(
    ("network", "code"),
    [
        ({"proxy": {"url": {"env": "TEST_PASSWORD"}}}, "credentials/proxy-url"),
        ({"proxy": {"url": "http://proxy:99999"}}, "credentials/proxy-url"),
        ({"certificateAuthorities": [{"env": "TEST_PASSWORD"}]}, "credentials/certificate"),
    ],
)
def test_wrong_value_of_reference_is_refused(network, code):
    with pytest.raises(CredentialsError) as caught:
        apt_proxy_and_ca_steps(loaded(network=network).spec)
    assert caught.value.code == code and "reboot" not in caught.value.summary


@pytest.mark.parametrize(
    "sections",
    [
        {"network": {"proxy": {"url": "http://jo:hunter-1@proxy:3128"}}},
        {"network": {"proxy": {"url": "http://jo:a/hunter-2@proxy:3128"}}},
        {"network": {"proxy": {"url": "jo:hunter-3@proxy:3128"}}},
        {"network": {"proxy": {"url": {"value": "x"}}}},
        {"network": {"proxy": {"noProxy": ["a"]}}},
        {"network": {"proxy": {"url": "socks5://proxy:1080"}}},
        {"network": {"proxy": {"url": "http://proxy", "noProxy": ["a);reboot"]}}},
        {"network": {"proxy": {"url": "http://proxy", "noProxy": ["10.0.0.0/33"]}}},
        {"network": {"certificateAuthorities": ["company-ca.pem"]}},
        {"kubernetes": {"registries": {"logins": {"quay.io": {"username": "ci", "password": "hunter-4"}}}}},
        {"kubernetes": {"registries": {"logins": {"quay.io": {"username": "ci"}}}}},
        {"kubernetes": {"registries": {"logins": {"https://quay.io": {"username": "ci", "password": {"env": "A"}}}}}},
    ],
)
def test_invalid_spec_is_refused_without_password(sections):
    with pytest.raises(ConfigError) as caught:
        loaded(**sections)
    assert "hunter" not in mask(caught.value.summary + caught.value.detail)


@pytest.mark.parametrize(
    ("url", "direct"),
    [
        ("http://deb.debian.org/debian/InRelease", False),
        ("https://APT.corp.example:8443/a", True),
        ("http://corp.example/", False),
        ("http://jo:pw@mirror.example/", True),
        ("http://a.mirror.example/", True),
        ("http://nomirror.example/mirror.example", False),
        ("http://172.31.255.255/", True),
        ("http://172.32.0.0/", False),
        ("http://192.0.2.99:81/", True),
        ("http://10.90.0.7/", True),
        ("http://[::1]:81/", True),
    ],
)
def test_apt_exceptions(url, direct):
    script = file(apt_proxy_and_ca_steps(loaded(network=NETWORK).spec), "/apt-no-proxy")
    done = subprocess.run(["sh", "-c", script, "sh", url], capture_output=True, text=True, check=True)
    assert done.stdout == ("DIRECT\n" if direct else "")


def orders(of, stamp=""):
    facts = {node.name: Facts(values={"stamp.outbound": stamp} if stamp else {}) for node in of.nodes}
    return [rehearse(order.scripts["cp-1"]) for order in update_proxy_and_cas(replace(of, facts=facts))]


def test_apt_gets_settings_before_mesh_tools():
    of = cluster(network=NETWORK)
    assert ENCODED in file(rehearse(next(Mesh().set_up_nodes(of)).scripts["work-1"]), "/99sloth-proxy")


def test_current_nodes_get_no_steps():
    of = cluster(network=NETWORK)
    assert orders(of, f"{digest_steps(apt_proxy_and_ca_steps(of.spec))} ok") == [] == orders(cluster())


@pytest.mark.parametrize("stamp", ["0123 ok", "unfinished ok"])
def test_removed_fields_leave_nodes(stamp):
    (steps,) = orders(cluster(), stamp)
    removed = " ".join(step.run for step in steps if isinstance(step, Do))
    written = [step for step in prepare("kubeadm", network=NETWORK) if step not in prepare("kubeadm")]
    paths = [
        step.path
        for step in [*written, *apt_proxy_and_ca_steps(loaded(network=NETWORK).spec)]
        if not step.path.endswith(".service")
    ]
    assert paths and [path for path in paths if path not in removed] == []


def test_cloud_init_installs_nothing_behind_proxy():
    request = MachineRequest(cluster="demo", name="a-1", pool="a", role="worker", ssh_public_key="ssh-ed25519 AAAA")
    plain, proxied = (
        _build_user_data(registry.provider("hcloud"), of.spec, request).reveal() for of in (loaded(), loaded(network=NETWORK))
    )
    assert '"wireguard-tools"' in plain and '"wireguard-tools"' not in proxied and "s3cr" not in proxied


def test_mirror_of_docker_hub_under_another_name():
    mirrors = {"registries": {"mirrors": {"index.docker.io": ["https://mirror.example.com"]}}}
    assert "mirror.example.com" in file(prepare("kubeadm", kubernetes=mirrors), "/certs.d/docker.io/hosts.toml")


def test_proxy_on_loopback_is_refused_for_local_nodes():
    with pytest.raises(ConfigError, match="the node itself"):
        loaded(network={"proxy": {"url": "http://127.0.0.1:7890"}})


@pytest.mark.parametrize("network", [{}, {"proxy": {"url": "http://proxy.example.com:3128"}}])
def test_rke2_has_no_forwarder_without_a_login(network):
    steps = prepare("rke2", network=network)
    assert not [step for step in steps if isinstance(step, Put) and "proxy-login" in step.path]
    assert "remove sloth-proxy-login" in [step.title for step in steps]


def test_a_private_address_of_a_host_leaves_the_runtime_alone():
    of = cluster("kubeadm", network=NETWORK)
    node = of.nodes[0]
    hosts = [replace(node, machine=replace(node.machine, existing=True, private_address=text)) for text in ("", "192.168.77.1")]
    before, after = (file(registry.distribution("kubeadm").prepare(host, of), "/proxy.env") for host in hosts)
    assert before == after
