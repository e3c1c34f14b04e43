"""An import copies no secret, and opens nothing that was closed."""

import re

import pytest

from sloth.errors import ConfigError
from sloth.operations.importing.common_kubernetes_settings import NO_ACCESS_CIDR
from tests.unit.importing.conftest import edit

HOOK = ("k0sctl.yaml", "apt-get install -y nfs-common")
VALUE = ("k0sctl.yaml", "replicas: 2")
FLAG = ("k3s/inventory.yaml", "--snapshotter native")
VARIABLE = ("k3s/inventory.yaml", "ansible_user: admin")
HIDING_PLACES = [
    (*HOOK, "'echo root:WORD | chpasswd'"),
    (*HOOK, "apt-get update && pro attach WORD"),
    (*HOOK, "systemctl set-environment A=WORD"),
    (*VALUE, "adminPassword: WORD"),
    (*VALUE, "url: postgres://app:WORD@db/app"),
    (*VALUE, "hook: https://chat.example.com/hooks/WORD"),
    (*VALUE, "users: [admin:WORD]"),
    (*VALUE, "args: [-x, WORD]"),
    (*VALUE, "args: [--requirepass=WORD]"),
    (*VALUE, "args: [--password, --WORD]"),
    (*VALUE, "args: [-p, --WORD]"),
    (*VALUE, "args: ['--db=postgres://app:WORD@db/app']"),
    (*VALUE, "args: [--verbose, WORD]"),
    (*VALUE, "repo: https://ci:WORD@git.example.com/shop.git"),
    (*VALUE, "email: a:WORD@example.com"),
    (*VALUE, "init: create user app identified by WORD"),
    (*VALUE, "env: [{name: DB_PASS, value: WORD}]"),
    (*VALUE, "{password: WORD}: broken: ["),
    (*VALUE, "first: {password: &word WORD}\n            again: *word"),
    (*VALUE, "word: ${DB_PASSWORD}"),
    (*VALUE, "word: a-${PLAIN}"),
    (*VALUE, "api: {key: WORD}"),
    (*VALUE, "users: {admin: WORD}"),
    (*VALUE, "password: a$WORD"),
    ("k0sctl.yaml", "https://charts", "https://WORD@charts"),
    ("k0sctl.yaml", "{name: shop,", "{name: shop, username: ci, password: WORD,"),
    ("k0sctl.yaml", "hostname: store", "environment: {HTTP_PROXY: 'a:WORD@proxy:3128'}"),
    ("k0sctl.yaml", "hostname: store", "files: [{dst: /etc/word, data: WORD}]"),
    ("k0sctl.yaml", "192.168.7.10", "root:WORD@one"),
    ("kind.yaml", "https://mirror", "https://a:WORD@mirror"),
    (*FLAG, "-t WORD"),
    (*FLAG, "--agent-token --WORD"),
    (*FLAG, "--datastore-endpoint 'mysql://a:WORD@tcp(db)/k'"),
    (*FLAG, "--kube-apiserver-arg oidc-client-secret=WORD"),
    (*FLAG, "--node-label a={{ lookup('env', 'DB_PASSWORD') }}"),
    (*VARIABLE, "vault_word: WORD\n    ansible_user: '{{ vault_word | lower }}'"),
    (*VARIABLE, "registries_config_yaml: 'configs: {r.example.com: {auth: {username: a, password: WORD}}}'"),
]


@pytest.mark.parametrize(("sample", "old", "new"), HIDING_PLACES)
def test_a_password_that_is_a_plain_word_is_nowhere(sample, old, new, convert):
    text = edit(sample, old, re.sub(r"\bWORD", "swordfish", new))
    assert "swordfish" not in convert(text, DB_PASSWORD="swordfish", PLAIN="swordfish").text


def test_the_key_of_a_toleration_is_no_secret(convert):
    values = convert(edit(*VALUE, "tolerations: [{key: batch, operator: Exists}]")).spec["addons"][0]["values"]
    assert values["tolerations"][0]["key"] == "batch"


@pytest.mark.parametrize("place", [(*FLAG, "--node-label a={{ lookup('env', 'A') }}"), ("k0sctl.yaml", "=ssd", "=$A")])
def test_a_random_variable_is_not_filled_in(place, convert):
    assert "q7Zk2Xw9Lp4Vb8" not in convert(edit(*place), A="q7Zk2Xw9Lp4Vb8").text


@pytest.mark.parametrize("command", ["chmod -R 777", "chown -R app", "mkdir -p", "ln -s /opt", "fallocate -l 2G", "chmod +x /a"])
def test_a_command_needs_absolute_paths(command, convert):
    for path in (".", "data", "/srv/data"):
        assert ("host" in convert(edit(*HOOK, f"{command} {path}")).spec["pools"][1]) is path.startswith("/")


def test_the_address_of_a_load_balancer_does_not_become_a_virtual_ip(convert):
    variables = "kube_vip_enabled=true\nkube_vip_arp_enabled=true\nloadbalancer_apiserver={'address': '192.168.7.50'}"
    result = convert(f"[kube_control_plane]\n192.168.7.[1:3]\n[all:vars]\n{variables}")
    assert result.spec["kubernetes"]["api"] == {"extraSANs": ["192.168.7.50"]}


def test_a_patch_without_effect_on_the_old_api_is_not_applied(convert):
    patch = "{kind: ClusterConfiguration, apiServer: {extraArgs: {anonymous-auth: true}}}"
    result = convert(edit("kind.yaml", "role: worker", f"{{role: worker, kubeadmConfigPatches: ['{patch}']}}"))
    assert "apiServer" not in result.spec["kubernetes"]


def test_a_chart_without_its_values_is_disabled(convert):
    assert convert(edit(*VALUE, "replicas: [")).spec["addons"][0]["enabled"] is False


@pytest.mark.parametrize("networks", ["[$OFFICE]", "$OFFICE", "[office]", "[]", "[198.51.100.7/8]"])
def test_an_unusable_allow_list_admits_nobody(networks, convert):
    assert convert(edit("hetzner.yaml", "[198.51.100.7/32]", networks)).spec["access"]["api"] == [NO_ACCESS_CIDR]


@pytest.mark.parametrize("networks", ["[$OFFICE]", "[office]", "[]"])
def test_a_port_goes_with_its_sources(networks, convert):
    assert "ports" not in convert(edit("hetzner.yaml", "[203.0.113.0/24]", networks)).spec["access"]


@pytest.mark.parametrize("port", ["$PORT", "443", "99999"])
def test_outgoing_traffic_stays_closed_without_its_rule(port, convert):
    assert convert(edit("hetzner.yaml", "5432", port)).spec["providers"]["hcloud"]["outbound"] == []


def test_a_refused_rule_takes_no_other_with_it(convert):
    text = edit("hetzner.yaml", "443, source_ips", "443, direction: out, destination_ips")
    assert [rule["port"] for rule in convert(text).spec["providers"]["hcloud"]["outbound"]] == [5432]


def test_an_existing_network_is_kept(convert):
    text = edit("hetzner.yaml", "networking:", "networking:\n  private_network: {existing_network_name: office}")
    assert convert(text).spec["providers"]["hcloud"]["existing"]["network"] == "office"


def test_no_balancer_bypasses_the_allow_list(convert):
    result = convert(edit("hetzner.yaml", "addons:", "create_load_balancer_for_the_kubernetes_api: true\naddons:"))
    assert "api" not in result.spec["kubernetes"]


def test_private_nodes_stay_private_or_the_import_fails(convert):
    text = edit("hetzner.yaml", "networking:", "networking:\n  public_network: {ipv4: false}").replace(
        "direction: out", "direction: in"
    )
    with pytest.raises(ConfigError, match="no valid spec"):
        convert(text)  # no bastion could pass its firewall
    pools = convert(text.replace("198.51.100.0/24", "10.0.0.0/16")).spec["pools"]
    assert [pool["public"] for pool in pools] == [False, False]


@pytest.mark.parametrize("new", ["privateNetworking: $PRIVATE", "privatenetworking: true", "subnets: [eu-central-1a]"])
def test_a_private_node_group_stays_private(new, convert):
    assert convert(edit("eksctl.yaml", "privateNetworking: true", new)).spec["pools"][0]["public"] is False


@pytest.mark.parametrize("new", ["privateCluster: {enabled: true}\nvpc:", "vpc:\n  clusterEndpoints: {publicAccess: false}"])
def test_a_private_endpoint_admits_nobody(new, convert):
    assert convert(edit("eksctl.yaml", "vpc:", new)).spec["access"]["api"] == [NO_ACCESS_CIDR]


def test_the_audit_log_and_the_key_of_eks_stay(convert):
    settings = {"secretsEncryption": {"keyARN": "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"}}
    logs = {"clusterLogging": {"enableTypes": ["audit"]}}
    new = f"cloudWatch: {logs}\nsecretsEncryption: {settings['secretsEncryption']}\nvpc:"
    result = convert(edit("eksctl.yaml", "vpc:", new))
    assert result.spec["kubernetes"].items() >= (settings | logs).items(), result.lost


@pytest.mark.parametrize("limit", ["permissionsBoundary: x", "attachPolicy: {Statement: [{Effect: Deny}]}", "policy: x"])
def test_a_role_goes_with_its_limits(limit, convert):
    result = convert(edit("eksctl.yaml", "attachPolicyARNs", f"{limit}\n      attachPolicyARNs"))
    assert "identities" not in result.spec["kubernetes"]


@pytest.mark.parametrize(
    ("policy", "scope", "is_admin"),
    [("ClusterAdmin", "cluster", True), ("ClusterAdmin", "namespace", False), ("View", "cluster", False)],
)
def test_only_administrators_become_administrators(policy, scope, is_admin, convert):
    rights = {"policyARN": f"arn:aws:eks::aws:cluster-access-policy/AmazonEKS{policy}Policy", "accessScope": {"type": scope}}
    entry = {"principalARN": "arn:aws:iam::111122223333:role/ops", "accessPolicies": [rights]}
    result = convert(edit("eksctl.yaml", "vpc:", f"accessConfig: {{accessEntries: [{entry}]}}\nvpc:"))
    assert ("admins" in result.spec["kubernetes"]) is is_admin


def test_a_mount_does_not_become_writable(convert):
    assert "mounts" not in convert(edit("kind.yaml", "readOnly: true", "readOnly: perhaps")).spec["pools"][0]


def test_a_login_is_not_carried_over_in_part(convert):
    flags = ["oidc-issuer-url=https://id.example.com", "oidc-required-claim={{ansible_domain}}", "event-ttl=2h"]
    text = edit(*FLAG, " ".join(f"--kube-apiserver-arg {flag}" for flag in flags))
    assert convert(text).spec["kubernetes"]["apiServer"]["args"] == {"event-ttl": "2h"}


@pytest.mark.parametrize(
    "template", ["lookup('pipe', 'true')", "''.__class__.__name__", "ansible_user", "ansible_vcpus | int", "missing", "1 +"]
)
def test_a_template_that_cannot_be_computed_is_not_guessed(template, convert):
    result = convert(edit(*VARIABLE, f'ansible_user: "a{{{{ {template} }}}}"'))
    assert "providers" not in result.spec
    assert "k3s_cluster.vars.ansible_user" in result.lost
