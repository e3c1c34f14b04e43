"""Addons beside bundled components: every setting has its effect or is reported, and nothing goes unannounced."""

import re
import textwrap
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.addon_manager.definition import CNI, catalogue, load_addon
from sloth.addon_manager.distribution_components import build_disable_settings, build_isolation_facts, list_running_components
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.addon_manager.warn_of_missing_storage_class import list_pending_pvc_warnings
from sloth.artifacts.mirror_layout import Variant
from sloth.cluster.up_and_plan_requirements import PLAN, UP
from sloth.config.add_cloud_addons_to_new_spec import disable_bundled_ingress
from sloth.config.default_addons import with_defaults
from sloth.config.load import load, load_recorded_spec
from sloth.config.starter_specs import render_starter_spec, set_distribution
from sloth.errors import ConfigError
from sloth.model.bundled_components import BUNDLED
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.spec import AddonSpec, ClusterSpec, KubernetesSpec, PoolSpec
from sloth.operations.backup.command_requirements import RESTORE
from sloth.operations.upgrade.actions import UPGRADE
from sloth.runtime.collect_addon_warnings import check_addons
from tests.runner.suites import ROOT
from tests.unit.k3s_family.clusters import cluster, files

COVERS = (
    "sloth/addon_manager/spec_warnings.py",
    "sloth/addon_manager/distribution_components.py",
    "sloth/model/bundled_components.py",
    "sloth/runtime/collect_addon_warnings.py",
    "sloth/addon_manager/warn_of_missing_storage_class.py",
)

MINORS = ("1.35", "1.36", "1.37", "1.38")


def spec_of(distribution, *addons, disable=()):
    kubernetes = KubernetesSpec(distribution=distribution, options={"disable": list(disable)})
    return ClusterSpec(name="demo", kubernetes=kubernetes, addons=addons)


def said(spec, minor):
    return "\n".join(text for text in list_addon_warnings(with_defaults(spec, None), minor) if "untested" not in text)


def entries(declared, minor):
    """Yield an entry for each setting of an addon, with the setting's name."""
    entry = AddonSpec(name=declared.name)
    yield "version", replace(entry, version=declared.release(minor).version)
    yield "patches", replace(entry, patches=({"kind": "Service"},))
    for name in declared.values.get("properties", {}):
        yield f"values.{name}", replace(entry, values={name: "other"})


@pytest.mark.parametrize("minor", MINORS)
@pytest.mark.parametrize("distribution", registry.names("distributions"))
def test_every_setting_of_every_addon_is_used_or_reported(distribution, minor):
    for declared in catalogue():
        for setting, entry in entries(declared, minor):
            spec = spec_of(distribution, entry)
            used = bool(chosen(spec, minor))
            assert used != (f"`{setting}` has no effect" in str(list_addon_warnings(spec, minor))), (declared.name, setting)
            assert build_disable_settings(spec, minor) == {}, "an addon alone deletes no component"
        off = spec_of(distribution, AddonSpec(name=declared.name, enabled=False))
        assert used != ("`enabled: false` has no effect" in str(list_addon_warnings(off, minor))), declared.name


@pytest.mark.parametrize("minor", MINORS)
@pytest.mark.parametrize("distribution", BUNDLED)
def test_the_advice_gives_the_addon_without_a_rival_or_another_warning(distribution, minor):
    for declared in catalogue():
        if CNI in declared.provides:
            continue
        values = {"bucket": "backups"} if declared.name == "velero" else {}
        entry = AddonSpec(name=declared.name, values=values, patches=({"kind": "Service"},))
        disable = []
        for _ in range(2):
            disable += re.findall(r"add `(\S+)` to spec.kubernetes", said(spec_of(distribution, entry, disable=disable), minor))
        spec = spec_of(distribution, entry, disable=disable)
        pool = PoolSpec(name="control", role="control-plane", provider="ssh", count=3)
        assert said(replace(spec, pools=(pool,)), minor) == ""
        assert chosen(spec, minor)
        assert not [rival for rival in list_running_components(spec, minor) if set(rival.provides) & set(declared.provides)]


@pytest.mark.parametrize("minor", MINORS)
@pytest.mark.parametrize("distribution", BUNDLED)
def test_a_disabled_name_removes_a_component_or_is_reported(distribution, minor):
    names = {component.name for components in BUNDLED.values() for component in components}
    for name in names | {"local-path", "network-policy", "kube-proxy", "Traefik", "rke2-canal", ""}:
        spec = spec_of(distribution, disable=[name])
        removes = list_running_components(spec, minor) != list_running_components(spec_of(distribution), minor)
        assert removes != (f"`{name}` in spec.kubernetes.disable has no effect" in said(spec, minor)), name


@pytest.mark.parametrize(
    ("spec", "minor", "expected"),
    [
        (spec_of("k3s", AddonSpec(name="metallb")), "1.36", "competes with servicelb"),
        (spec_of("k3s", AddonSpec(name="lb", chart="metallb/metallb")), "1.36", "competes with servicelb"),
        (spec_of("k3s", AddonSpec(name="envoy-gateway")), "1.36", "competes with traefik"),
        (spec_of("k3s", AddonSpec(name="longhorn")), "1.36", "default StorageClass"),
        (spec_of("k3s", disable=["local-path"]), "1.36", "did you mean `local-storage`"),
        (spec_of("rke2", disable=["traefik"]), "1.36", "did you mean `rke2-traefik`"),
        (spec_of("rke2", AddonSpec(name="traefik")), "1.35", "runs its own rke2-ingress-nginx"),
    ],
)
def test_the_warning_names_the_component(spec, minor, expected):
    assert expected in said(spec, minor)


def test_config_yaml_follows_the_table():
    plugin = registry.distribution("k3s")
    spec = spec_of("k3s", AddonSpec(name="traefik"), AddonSpec(name="network-policy"), disable=["traefik", "kube-router"])
    made = cluster(plugin, spec={"kubernetes": spec.kubernetes, "addons": spec.addons})
    for version, more in (("v1.36.4+k3s1", []), ("v1.37.2+k3s1", ["gateway-api-crd"])):
        config = yaml.safe_load(files(plugin, replace(made, version=version))[plugin.variant.config])
        assert config["disable"] == ["traefik", "kube-router", *more]
        assert config["disable-network-policy"] is True


def test_a_users_addon_can_name_its_bundled_counterpart():
    theirs = replace(load_addon("kured"), included={"k3s": "coredns"})
    assert theirs.is_included_in(spec_of("k3s"))
    assert not theirs.is_included_in(spec_of("k3s", disable=["coredns"]))


def document(distribution, *addons, **options):
    pools = [{"name": "control", "role": "control-plane", "count": 1}]
    spec = {"kubernetes": {"distribution": distribution, "version": "1.36", **options}, "pools": pools, "addons": list(addons)}
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": spec}


def change(before, after, version="v1.36.4", verb=UP, **fields):
    """Return what a run says to a running cluster."""
    record = Record(cluster="demo", nodes={"a": NodeRecord(joined=True)}, document=before, kubernetes_version=version, **fields)
    return "\n".join(check_addons(with_defaults(load_recorded_spec(after).spec, record), record, verb))


@pytest.mark.parametrize("verb", [PLAN, UP, UPGRADE, RESTORE])
def test_a_removal_is_announced_once_with_its_loss(verb):
    off = document("k3s", disable=["traefik"])
    assert re.search("will delete its ingress controller.*IngressRoutes", change(document("k3s"), off, verb=verb))
    assert change(off, off, verb=verb) == ""


def test_names_with_commas_count_as_a_list():
    joined, listed = (document("k3s", disable=names) for names in (["traefik, servicelb"], ["traefik", "servicelb"]))
    assert change(document("k3s"), joined) == change(document("k3s"), listed) != ""


def test_an_addon_cannot_delete_the_gateway_api_of_a_running_cluster():
    replaced = document("k3s", "traefik", disable=["traefik"])
    with pytest.raises(ConfigError) as caught:
        change(document("k3s"), replaced, "v1.37.2")
    assert caught.value.code == "addons/bundled"
    assert "delete" not in change(replaced, replaced, "v1.37.2")
    agreed = document("k3s", "traefik", disable=["traefik", "gateway-api-crd"])
    assert "will delete its gateway-api-crd" in change(document("k3s"), agreed, "v1.37.2")


def test_rke2_enforces_policies_in_new_clusters_and_announces_it_to_others():
    new = with_defaults(spec_of("rke2"), None)
    assert [found.name for found in chosen(new, "1.36")] == ["network-policy", "local-path"]
    assert check_addons(new, Record(cluster="demo"), UP) == []
    assert "will enforce" in str(check_addons(new, Record(cluster="demo"), RESTORE))
    hardened = document("rke2", hardening="cis")
    assert change(hardened, hardened).startswith("nothing enforces")
    assert re.search("will enforce.*\n.*closes", change(hardened, document("rke2", "network-policy", hardening="cis")))
    assert "closes" in change(document("rke2"), hardened, default_addons=("network-policy",))
    assert change(hardened, hardened, default_addons=("network-policy",)) == ""


@pytest.mark.parametrize("name", ["network-policy", "traefik", "metrics-server", "monitoring"])
def test_an_addon_opens_only_namespaces_that_the_profile_has_closed(name):
    (found,) = chosen(spec_of("kubeadm", AddonSpec(name=name)), "1.36")
    images = [Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in found.needs() if need.kind == "image"]
    for closed in ([], ["kube-system"]):
        objects = replace(found, cluster={**found.cluster, **build_isolation_facts(closed)}).objects(
            Delivery(artifacts=tuple(images))
        )
        namespaces = [item["metadata"]["namespace"] for item in objects if item["kind"] == "NetworkPolicy"]
        assert [namespace for namespace in namespaces if namespace != name] == closed


@pytest.mark.parametrize("distribution", ["kubeadm", *BUNDLED])
@pytest.mark.parametrize("port", [0, 10255])
def test_a_kubelet_port_that_stays_closed_is_reported(distribution, port):
    spec, fields = spec_of(distribution), {"readOnlyPort": port}
    for_all = replace(spec, kubernetes=replace(spec.kubernetes, kubelet=fields))
    for_pool = replace(spec, pools=(replace(cluster(registry.distribution("k3s")).spec.pools[0], kubelet=fields),))
    for changed in (for_all, for_pool):
        assert ("readOnlyPort" in said(changed, "1.37")) == (port != 0 and distribution in BUNDLED)


def test_the_security_responder_can_be_disabled_before_it_comes():
    spec = spec_of("rke2", disable=["rke2-security-responder"])
    assert "no effect before rke2 1.37" in said(spec, "1.36")
    assert said(spec, "1.37") == ""
    assert build_disable_settings(spec, "1.36")["disable"] == ["rke2-security-responder"]


@pytest.mark.parametrize("values", [{"database": "postgres"}, {"volume": "/data"}])
def test_only_an_older_rke2_cluster_lacks_a_storage_class(values):
    spec = spec_of("rke2", AddonSpec(name="shop", use="app", values={"image": "shop:1", **values}))
    older = Record(cluster="demo", nodes={"cp-1": NodeRecord(joined=True)}, default_addons=("network-policy",))
    assert list(list_pending_pvc_warnings(with_defaults(spec, None), "1.37")) == []
    [warning] = list_pending_pvc_warnings(with_defaults(spec, older), "1.37")
    assert warning.startswith("shop: ") and "add `local-path`" in warning


@pytest.mark.parametrize(("name", "is_served"), [("local-path", True), ("fast", False)])
def test_class_that_the_spec_does_not_provide_is_named(name, is_served):
    spec = spec_of("k3s", AddonSpec(name="db", use="postgres", values={"class": name}))
    assert ("StorageClass" not in said(spec, "1.37")) == is_served


@pytest.mark.parametrize("distribution", ["k3s", "rke2"])
def test_site_of_a_new_spec_gets_the_addon_traefik(distribution):
    document = yaml.safe_load(disable_bundled_ingress(set_distribution(render_starter_spec("demo"), distribution)))
    document["spec"]["addons"] = [
        {"name": "shop", "use": "app", "values": {"image": "a:1", "port": 80, "domain": "a.example.com"}}
    ]
    spec = load_recorded_spec(document).spec
    assert "traefik" in [each.addon.name for each in chosen(with_defaults(spec, None), spec.kubernetes.version)]
    assert said(spec, spec.kubernetes.version) == ""


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
def test_the_spec_of_the_publishing_guide_has_no_untested_addon(distribution):
    block = re.search(r"```yaml\n(.*?) *```", (ROOT / "docs/guide/publish.md").read_text(), re.S)[1]
    text = textwrap.dedent(block) + f"  kubernetes: {{distribution: {distribution}}}\n"
    spec = with_defaults(load(["guide"], texts={"guide": text.encode()}).spec, None)
    assert "cert-manager" in [entry.name for entry in spec.addons]
    assert "untested" not in str(list_addon_warnings(spec, spec.kubernetes.version))
