"""The template `home`, and the mistakes that its addresses and values invite."""

import base64
import json
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.cluster.up_and_plan_requirements import PLAN
from sloth.config.load import load, load_recorded_spec
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError
from sloth.model.saved_cluster_state import Record
from sloth.phases.virtual_ip_check import CheckVirtualIp
from sloth.runtime.collect_addon_warnings import check_addons
from tests.unit.phases.test_virtual_ip import inspected

COVERS = (
    "templates/specs",
    "sloth/addon_manager/validate_metallb_addresses.py",
    "sloth/phases/virtual_ip_check.py",
    "sloth/runtime/collect_addon_warnings.py",
)

RANGE = "192.0.2.210-192.0.2.219"
EMAIL = "# email: you@example.com"


def load_edited(old, new, kept=None):
    text = render_starter_spec("home", "home").replace("  addons:\n", "  addons:\n    - metrics-server\n")
    assert old in text
    return load(["spec"], texts={"spec": text.replace(old, new).encode()}, kept=kept)


def encode_blocks(*labels):
    return base64.b64encode("".join(f"-----BEGIN {x}-----\nMIIB\n-----END {x}-----\n" for x in labels).encode()).decode()


@pytest.mark.parametrize(
    ("addresses", "taken"),
    [
        (RANGE, []),
        ('"2001:db8::/64", 192.0.2.14-192.0.2.199', []),
        ("192.0.2.200/32", ["192.0.2.200 (the virtual IP)"]),
        ("192.0.2.12/32, 192.0.2.13-192.0.2.13", ["192.0.2.12 (node-b), 192.0.2.13 (node-c)"]),
    ],
)
def test_single_addresses_with_another_use_are_named(addresses, taken):
    warnings = list_addon_warnings(load_edited(RANGE, addresses).spec, "v1.36.3")
    assert [text.partition(":")[0] for text in warnings] == [f"addon metallb can take away {text}" for text in taken]


@pytest.mark.parametrize(
    ("addresses", "fault"),
    [
        ("192.0.2.0/24", "includes 192.0.2.11"),
        ("192.0.2.190-192.0.2.200", "the virtual IP"),
        ("192.0.2.210/28", "means 192.0.2.208-192.0.2.223"),
        ("10.43.0.0/28", "spec.network.services"),
        (f"{RANGE}, 192.0.2.219/32", f"overlaps `{RANGE}`"),
        ("192.0.2.210", "neither"),
        ("192.0.2.210-219", "neither"),
        ("192.0.2.219-192.0.2.210", "neither"),
        ("5", "must be text"),
    ],
)
def test_an_unusable_range_is_refused(addresses, fault):
    with pytest.raises(ConfigError, match=fault):
        load_edited(RANGE, addresses)


def test_a_running_cluster_keeps_its_range():
    running = load_edited(RANGE, RANGE)
    with pytest.raises(ConfigError, match="includes"):
        load_edited(RANGE, "192.0.2.0/24", running)
    running.raw["spec"]["addons"][1]["values"]["addresses"] = ["192.0.2.0/24"]
    assert "the cluster has it" in str(load_edited(RANGE, "192.0.2.0/24", running).warnings)


@pytest.mark.parametrize(
    ("addresses", "moves"),
    [(RANGE, False), ("192.0.2.216/29, 192.0.2.208/29", False), ("192.0.2.210-192.0.2.218", True), ("", True)],
)
def test_a_plan_says_that_services_lose_their_addresses(addresses, moves):
    record = Record(cluster="home", document=load_edited(RANGE, RANGE).raw, addons={"metallb": "v0.16.2"})
    assert ("gives up" in str(check_addons(load_edited(RANGE, addresses).spec, record, PLAN))) == moves


@pytest.mark.parametrize(("addresses", "is_distant"), [(RANGE, False), ("198.51.100.8/29", True)])
def test_a_range_outside_the_networks_of_all_nodes_is_named(addresses, is_distant):
    made = inspected({}, {}, {})
    made = replace(made, spec=replace(made.spec, addons=load_edited(RANGE, addresses).spec.addons))
    assert not list(CheckVirtualIp().run(made))  # its worker's networks are unknown
    said = list(CheckVirtualIp().run(replace(made, nodes=made.control_plane)))
    assert ("in no network" in str(said)) == is_distant


def test_an_acme_servers_authority_is_certificates_in_base64():
    bundle = encode_blocks("CERTIFICATE", "CERTIFICATE")
    load_edited(EMAIL, f"caBundle: {bundle}")
    for wrong in ("ca.pem", "[1]", bundle[:48], bundle[:49], encode_blocks("CERTIFICATE", "EC PRIVATE KEY")):
        with pytest.raises(ConfigError, match="caBundle") as refusal:
            load_edited(EMAIL, f"caBundle: {wrong}")
        assert bundle[:40] not in refusal.value.summary + refusal.value.detail


def test_other_domains_renew_the_authority_with_its_key():
    # cert-manager compares names, but no constraints: RequestMatchesSpec in its pkg/util/pki/match.go.
    text = (Path(__file__).parents[3] / "addons/cert-manager/manifests/private.yaml").read_text()
    [authority] = [item["spec"] for item in yaml.safe_load_all(text) if item["kind"] == "Certificate"]
    assert authority["dnsNames"] == authority["nameConstraints"]["permitted"]["dnsDomains"]
    assert authority["privateKey"]["rotationPolicy"] == "Never"


def load_patched(patches, kept=None):
    return load_edited("- name: traefik\n", f"- name: traefik\n      patches: {json.dumps(patches)}\n", kept)


def patch_service(**fields):
    return {"kind": "Service", "name": "traefik", "patch": fields}


@pytest.mark.parametrize(
    "limit",
    [
        patch_service(spec={"loadBalancerSourceRanges": ["192.0.2.0/26"]}),
        patch_service(metadata={"annotations": {"service.beta.kubernetes.io/load-balancer-source-ranges": "192.0.2.0/26"}}),
    ],
)
def test_source_ranges_need_both_host_ports_closed(limit):
    entry = (Path(__file__).parents[3] / "docs/reference/errors.md").read_text().partition("### `config/bypassed-ranges`")[2]
    closing = next(text for text in entry.split("`") if text.startswith("{kind"))
    assert not load_patched([limit, yaml.safe_load(closing)]).warnings
    for patches in ([limit], [limit, yaml.safe_load(closing.replace("null", "80", 1))]):
        with pytest.raises(ConfigError, match="host ports bypass"):
            load_patched(patches)


@pytest.mark.parametrize("ranges", [[], ["0.0.0.0/0"], [5], 5])
def test_other_patches_of_the_service_are_left_to_the_api_server(ranges):
    assert not load_patched([patch_service(spec={"loadBalancerSourceRanges": ranges})]).warnings


def test_a_running_cluster_with_bypassed_ranges_is_warned():
    patches = [patch_service(spec={"loadBalancerSourceRanges": ["192.0.2.0/26"]})]
    running = load_edited(RANGE, RANGE)
    with pytest.raises(ConfigError, match="host ports bypass"):
        load_patched(patches, running)
    running.raw["spec"]["addons"][2]["patches"] = patches
    assert "host ports bypass" in str(load_patched(patches, running).warnings)
    assert load_recorded_spec(running.raw).spec.addons[2].patches


@pytest.mark.parametrize(
    ("distribution", "disabled", "is_missing"),
    [
        ("kubeadm", [], True),
        ("k3s", ["traefik"], False),
        ("k3s", ["traefik", "servicelb"], True),
        ("rke2", [], False),  # which does not install the addon
    ],
)
def test_a_service_without_a_load_balancer_is_named(distribution, disabled, is_missing):
    spec = load_edited(RANGE, RANGE).spec
    spec = replace(spec, kubernetes=replace(spec.kubernetes, distribution=distribution, options={"disable": disabled}))
    spec = replace(spec, addons=tuple(entry for entry in spec.addons if entry.name != "metallb"))
    assert ("gets no address" in str(list_addon_warnings(spec, "v1.36.3"))) == is_missing
