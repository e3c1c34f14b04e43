"""What each level puts on the nodes of all three distributions."""

import re
import subprocess
from dataclasses import replace

import pytest
import yaml
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from sloth import registry
from sloth.model.node_step_types import Put
from sloth.model.spec import KubernetesSpec
from sloth.node_setup.audit_log import AUDIT_FOLDER, AUDIT_LOG, AUDIT_POLICY
from sloth.node_setup.hardening import ADMISSION
from sloth.operations.certificates.generate_keys import create_ca
from sloth.testing.dry_run_script_steps import rehearse
from sloth.testing.plugin_contract_checks import check_steps, sample_cluster

COVERS = ("sloth/model/hardening_levels.py", "sloth/operations/certificates/generate_keys.py")

ALL = pytest.mark.parametrize("plugin", [*map(registry.distribution, ("kubeadm", "k3s", "rke2"))], ids=lambda each: each.name)
KUBEADM = registry.distribution("kubeadm")


def at(plugin, level, **fields):
    made = sample_cluster(plugin.name, plugin.versions()[0])
    spec = replace(made.spec, kubernetes=KubernetesSpec(distribution=plugin.name, **fields))
    return replace(made, spec=spec, record=replace(made.record, hardening=level))


def files(plugin, made):
    return {step.path: step for step in plugin.prepare(made.nodes[0], made) if isinstance(step, Put)}


def api_flags(plugin, made):
    written = files(plugin, made)
    if plugin.name != "kubeadm":
        return dict(each.split("=", 1) for each in yaml.safe_load(written[plugin.variant.config].content)["kube-apiserver-arg"])
    config = list(yaml.safe_load_all(written["/etc/kubernetes/sloth-kubeadm.yaml"].content))[1]
    return {each["name"]: each["value"] for each in config["apiServer"]["extraArgs"]}


@ALL
def test_audit_log_comes_with_the_safe_defaults_and_leaves_with_the_host(plugin):
    old, new = at(plugin, ""), at(plugin, "standard")
    assert (plugin.audit_log(old), plugin.audit_log(new)) == ("", AUDIT_LOG)
    assert not [flag for flag in api_flags(plugin, old) if flag.startswith("audit")]
    assert api_flags(plugin, new)["audit-policy-file"] in files(plugin, new)
    assert [AUDIT_FOLDER in plugin.host_paths(each.nodes[0], each) for each in (old, new)] == [False, True]


def read_texts(plugin, made):
    return "".join(str(step.content) for step in files(plugin, made).values())


@ALL
def test_short_grace_period_is_set_only_together_with_a_short_lease(plugin):
    default = read_texts(plugin, at(plugin, ""))
    assert re.search(r"node-monitor-grace-period\W+(value: )?20s", default) and "nodeLeaseDurationSeconds: 16" in default
    own_lease = read_texts(plugin, at(plugin, "", kubelet={"nodeLeaseDurationSeconds": 120}))
    assert "node-monitor-grace-period" not in own_lease and "nodeLeaseDurationSeconds: 120" in own_lease
    own_flag = read_texts(plugin, at(plugin, "", args={"controllerManager": {"node-monitor-grace-period": "90s"}}))
    assert re.search(r"node-monitor-grace-period\W+(value: )?90s", own_flag)


@ALL
def test_users_flags_win_and_their_admission_plugins_are_added(plugin):
    theirs = {"audit-log-maxage": "7", "audit-log-path": "-", "enable-admission-plugins": "AlwaysPullImages,NodeRestriction"}
    made = at(plugin, "cis", args={"apiServer": theirs})
    flags = api_flags(plugin, made)
    assert (flags["audit-log-maxage"], flags["audit-log-path"], plugin.audit_log(made)) == ("7", "-", "")
    assert flags["enable-admission-plugins"] == "NodeRestriction,DenyServiceExternalIPs,EventRateLimit,AlwaysPullImages"


@ALL
@pytest.mark.parametrize("level", ["", "standard", "cis"])
@pytest.mark.parametrize("disabled", ["", "NodeRestriction"])
def test_node_restriction_stays_beside_the_users_plugins_unless_disabled(plugin, level, disabled):
    theirs = {"enable-admission-plugins": "AlwaysPullImages", "disable-admission-plugins": disabled}
    enabled = api_flags(plugin, at(plugin, level, args={"apiServer": theirs}))["enable-admission-plugins"].split(",")
    assert "AlwaysPullImages" in enabled
    assert ("NodeRestriction" in enabled) == (not disabled)


@pytest.mark.parametrize("theirs", [{}, {"enable-admission-plugins": "AlwaysPullImages,NodeRestriction"}])
def test_api_server_that_has_node_restriction_keeps_its_flag(theirs):
    flags = api_flags(KUBEADM, at(KUBEADM, "standard", args={"apiServer": theirs}))
    assert flags.get("enable-admission-plugins") == theirs.get("enable-admission-plugins")


def test_no_plugin_is_enabled_that_would_keep_the_api_server_from_starting():
    theirs = {"admission-control-config-file": "/x", "disable-admission-plugins": "DenyServiceExternalIPs"}
    assert api_flags(KUBEADM, at(KUBEADM, "cis", args={"apiServer": theirs}))["enable-admission-plugins"] == "NodeRestriction"


@ALL
def test_cis_needs_the_safe_defaults(plugin):
    spec = at(plugin, "", options={"hardening": "cis", "safeDefaults": False}).spec
    assert [error.code for error in plugin.check(spec)] == ["kubernetes/hardening-conflict"]


@ALL
def test_steps_of_cis_keep_the_contract(plugin):
    made = at(plugin, "cis")
    assert check_steps(plugin.prepare(made.nodes[0], made)) == []
    assert {files(plugin, made)[path].mode for path in (ADMISSION, AUDIT_POLICY)} == {0o600}
    created = "create the user etcd" in [step.title for step in plugin.prepare(made.nodes[0], made)]
    assert created == ("delete the user etcd" in [step.title for step in rehearse(plugin.remove(made.nodes[0], made))])


@pytest.mark.parametrize("name", ["k3s", "rke2"])
def test_supervisor_restarts_for_another_policy(name):
    plugin = registry.distribution(name)
    unit = files(plugin, at(plugin, "cis"))[f"/etc/systemd/system/{plugin.variant.server_unit}.service"]
    assert ADMISSION in unit.content and AUDIT_POLICY in unit.content and unit.mode == 0o600


def test_kubelets_with_the_users_certificates_are_not_verified():
    own = {"tlsCertFile": "/x.crt", "tlsPrivateKeyFile": "/x.key"}
    verified = ["kubelet-certificate-authority" in api_flags(KUBEADM, at(KUBEADM, "cis", kubelet=each)) for each in ({}, own)]
    assert verified == [True, False]


def test_kubelet_flags_repeat_the_users_settings():
    made = at(KUBEADM, "cis", kubelet={"podPidsLimit": 9000})
    assert "--pod-max-pids=9000 " in files(KUBEADM, made)["/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"].content


@pytest.mark.needs("openssl")
def test_certificate_is_for_serving_under_the_leased_name_only(tmp_path):
    authority, key = create_ca("new")
    (tmp_path / "ca.crt").write_text(authority + create_ca("old")[0])  # as during a rotation
    (tmp_path / "ca.key").write_text(key.reveal())

    def sh(text):
        text = text.replace("/etc/kubernetes/pki", str(tmp_path)).replace("/var/lib/kubelet/pki", str(tmp_path))
        return subprocess.run(["sh", "-c", text], capture_output=True, text=True, check=False, cwd=tmp_path)

    worker = at(KUBEADM, "standard").workers[0]
    sh("openssl ecparam -name prime256v1 -genkey -out kubelet.key")
    signed = x509.load_pem_x509_certificate(
        sh(KUBEADM.sign_kubelet(worker, sh(KUBEADM.kubelet_key().run).stdout).run).stdout.encode()
    )
    signed.verify_directly_issued_by(x509.load_pem_x509_certificate(authority.encode()))
    extension = signed.extensions.get_extension_for_class
    assert [str(name.value) for name in extension(x509.SubjectAlternativeName).value] == [worker.name, worker.mesh_address]
    assert list(extension(x509.ExtendedKeyUsage).value) == [ExtendedKeyUsageOID.SERVER_AUTH]
    assert not extension(x509.BasicConstraints).value.ca
    for text in ("", "no key'; touch made; echo '"):
        assert sh(KUBEADM.sign_kubelet(worker, text).run).returncode and not (tmp_path / "made").exists()
