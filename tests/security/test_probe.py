"""The script of the scan in a real shell, with stand-ins for components in a process namespace of their own."""

import json
import os
import shlex
import subprocess

import pytest

from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.security.cis_controls import CONTROLS
from sloth.security.evaluate_cis_controls import evaluate_control
from sloth.security.node_probe import build_probe_script, parse_probe_output
from tests import tools

SECRET = "hunter2"


class Node:
    """Its answer, for components with these command lines. `@` in them is its folder."""

    def __init__(self, folder):
        self.folder, self.text = folder, ""
        self.layout = CisLayout(pki=f"{folder}/pki", admin=(f"{folder}/admin.conf",), cni=(f"{folder}/cni",))

    def write(self, name, content, mode=0o600):
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content.replace("@", str(self.folder)))
        path.chmod(mode)

    def ask(self, *commands):
        lines = [f"mkfifo {self.folder}/ready {self.folder}/never", f"PATH={self.folder}/bin:$PATH"]
        for name in ("etcd", "kubelet", "kube-apiserver", "kube-proxy"):
            self.write(f"bin/{name}", "#!/bin/sh\necho >@/ready\nread x <@/never\n", 0o755)
        lines += [f"{each.replace('@', str(self.folder))} & read x <{self.folder}/ready" for each in commands]
        script = "\n".join([*lines, build_probe_script(self.layout, "k3s.service", control_plane=True)])
        command = [tools.require("unshare"), "--pid", "--net", "--fork", "--kill-child", "--mount-proc", "sh", "-s"]
        self.text = subprocess.run(command, input=script, capture_output=True, text=True, check=True, timeout=120).stdout
        assert SECRET not in self.text

    def __getitem__(self, number):
        return evaluate_control(
            next(each for each in CONTROLS if each.number == number), parse_probe_output(self.text), self.layout
        )

    def statuses(self, numbers):
        return " ".join(self[number].status for number in numbers.split())


@pytest.fixture
def node(tmp_path):
    if os.geteuid():
        tools.missing("only root can create namespaces")
    return Node(tmp_path)


def test_flags_count_as_the_component_reads_them(node):
    flags = (
        "--profiling=false --profiling --audit-log-maxage 30 --audit_log_maxbackup=10 --audit-log-maxsize=100"
        " --audit-log-maxsize=1 --enable-admission-plugins=NodeRestriction --enable-admission-plugins AlwaysAdmit"
        f" --audit-log-path= --service-account-lookup=0 --oidc-secret {SECRET} --etcd-servers=https://a:{SECRET}@b"
    )
    node.ask(f"kube-apiserver {flags} --note={shlex.quote(chr(10) + '--client-ca-file=x')}")
    assert node.statuses("1.2.17 1.2.18 1.2.14") == "pass pass pass"
    assert node.statuses("1.2.15 1.2.19 1.2.10 1.2.16 1.2.21 1.2.25") == "fail fail fail fail fail fail"
    assert node["1.4.1"] == ("not-checked", "kube-scheduler is not running", "")
    assert node["4.3.1"].status == "not-applicable"


def test_kubelet_flags_win_over_drop_ins_and_those_over_its_file(node):
    node.write(
        "kubelet.yaml",
        f"# {SECRET}\nauthentication:\r\n  anonymous: {{enabled: false}}  # {SECRET}\n  x509:\n    clientCAFile: '@/ca.crt'\n"
        f'authorization:\n  mode: Webhook\nstaticPodURLHeader:\n  authorization:\n  - "Bearer a\\"{SECRET}"\n'
        f"note: |\n  {SECRET}\ntlsCipherSuites:\n- TLS_AES_128_GCM_SHA256\n- TLS_RSA_WITH_RC4_128_SHA\npodPidsLimit: -1\n",
    )
    node.write("d/10-a.conf", json.dumps({"authentication": {"anonymous": {"enabled": True}}, "readOnlyPort": 1, "a": SECRET}))
    node.write("d/20-b.conf", "readOnlyPort: 0\nserverTLSBootstrap: true\n", 0o644)
    node.write("d/30-c.conf.off", "readOnlyPort: 2\n")
    node.write("ca.crt", "", 0o666)
    node.ask("kubelet --config @/kubelet.yaml --config-dir=@/d --authorization-mode=AlwaysAllow --kubeconfig=@/gone")
    assert node.statuses("4.2.3 4.2.4 4.2.9 4.1.10") == "pass pass pass pass"
    assert node.statuses("4.2.1 4.2.2 4.2.12 4.2.13 4.1.7") == "fail fail fail fail fail"
    assert node["4.1.9"].mend == f"Run `chmod 600 {node.folder}/d/20-b.conf` on the node."
    assert node["4.1.5"][:2] == ("fail", f"{node.folder}/gone is missing")


@pytest.mark.parametrize("content", [None, "a: [b"])
def test_unreadable_configuration_is_not_checked(node, content):
    if content:
        node.write("kubelet.yaml", content)
    node.ask("kubelet --config=@/kubelet.yaml")
    assert node.statuses("4.2.1 4.2.6") == "not-checked not-checked"


def test_etcd_is_read_from_its_environment_and_not_from_a_pod_of_somebody(node):
    node.ask("unshare --net etcd --client-cert-auth=false", f"ETCD_AUTO_TLS=true ETCD_ROOT={SECRET} etcd --client-cert-auth")
    assert node.statuses("2.2 2.3") == "pass fail"


def test_files_replace_the_flags_of_kube_proxy_and_the_api_server(node):
    node.write("proxy.yaml", "metricsBindAddress: 0.0.0.0:10249\n")
    node.write("authz.yaml", "authorizers:\n- type: Node\n  name: node\n- {type: RBAC, name: rbac}\n")
    node.write("authn.yaml", "anonymous:\n  enabled: true\n")
    providers = [{"identity": {}}, {"aescbc": {"keys": [{"name": "a", "secret": SECRET}]}}]
    node.write("keys.json", json.dumps({"resources": [{"resources": ["secrets"], "providers": providers}]}))
    node.ask(
        "kube-proxy --config=@/proxy.yaml --metrics-bind-address=127.0.0.1",
        "kube-apiserver --authorization-config=@/authz.yaml --authentication-config=@/authn.yaml"
        " --encryption-provider-config=@/keys.json",
    )
    assert node.statuses("4.3.1 1.2.1 1.2.28 1.2.6 1.2.7 1.2.8") == "fail fail fail pass pass pass"


@pytest.mark.parametrize("sort", [False, True])
def test_provider_of_secrets_is_found_in_any_order_of_keys(node, sort):
    pairs = (("configmaps", ("identity",)), ("secrets", ("secretbox", "identity")), ("events", ("aesgcm",)))
    entries = [{"resources": [kind], "providers": [{name: {"secret": SECRET}} for name in names]} for kind, names in pairs]
    node.write("keys.json", json.dumps({"resources": entries}, sort_keys=sort))
    node.ask("kube-apiserver --encryption-provider-config=@/keys.json")
    assert node["1.2.28"].status == "pass"


def test_embedded_components_are_read_from_the_journal(node):
    """The form of the line: k3s-io/k3s, pkg/daemons/control/server.go."""
    node.layout = CisLayout(pki=f"{node.folder}/pki", admin=(), embedded_etcd_config=f"{node.folder}/etcd")
    node.write("etcd", f"client-transport-security:\n  client-cert-auth: true\ndata-dir: @/pki\ninitial-cluster-token: {SECRET}")
    node.write("pki/a.key", "", 0o640)
    node.write("bin/systemctl", "#!/bin/sh\necho 0123\n", 0o755)
    line = f'time="2026-01-01T00:00:00Z" level=info msg="Running kube-apiserver --token={SECRET} --profiling=false"'
    node.write("bin/journalctl", f"#!/bin/sh\necho '{line}'\n", 0o755)
    node.ask()
    assert node.statuses("1.2.15 2.2 2.5 1.1.21 4.2.1") == "pass pass fail fail not-checked"


def test_truncated_answer_is_refused():
    with pytest.raises(ValueError, match="incomplete"):
        parse_probe_output("running kubelet\n")
