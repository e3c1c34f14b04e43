"""`sloth export crossplane`, judged by a real API server with the providers' definitions."""

import copy
import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from sloth import registry
from sloth.errors import SlothError
from sloth.managed.saved_pool_layout import build_initial_layout
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.operations.export.crossplane import export_to_crossplane
from sloth.runtime.load_spec_and_state import load, state_of
from tests.managed.services.samples import HERE, SERVICES, ZONES, document

EXAMPLE = Path(__file__).parents[3] / "templates/crossplane/gke-with-route53.yaml"
# Their definitions can be added to the folder of SLOTH_TEST_RELEASE_FILES, from `package/crds` of the providers.
MAY_BE_MISSING = {
    "VPC", "InternetGateway", "Subnet", "RouteTable", "Route", "RouteTableAssociation", "EIP", "NATGateway", "Network",
    "Subnetwork", "Router", "RouterNAT", "PodIdentityAssociation", "Record", "ManagedResourceActivationPolicy",
}  # fmt: skip

KEY = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"
EKS_SETTINGS = {
    "clusterLogging": {"enableTypes": ["audit"]},
    "secretsEncryption": {"keyARN": KEY},
    "addons": [{"name": "coredns", "version": "v1.12.4-eksbuild.1", "configurationValues": {"replicaCount": 3}}],
}


def full(service, name="shop", count=2, version="1.35"):
    """A spec that uses every kind of resource."""
    given = document(service, version)
    given["metadata"]["name"] = name
    given["spec"]["pools"][0] |= {"count": count, "location": list(ZONES[service])}
    more = {"name": "jobs", "spot": True, "taints": ["a=b:NoSchedule"], **({} if service == "aks" else {"public": False})}
    given["spec"]["pools"].append({**given["spec"]["pools"][0], "count": 2, **more})
    if service == "eks":
        given["spec"]["kubernetes"]["admins"] = ["arn:aws:iam::111122223333:role/ops"]
        given["spec"]["kubernetes"] |= EKS_SETTINGS
    if service == "gke":
        given["spec"]["providers"]["gcp"]["project"] = "shop-project"
    return given


@pytest.fixture
def options(tmp_path):
    return Options(files=(tmp_path / "sloth.yaml",), state_dir=tmp_path / "data")


@pytest.fixture
def export(options):
    def run(given, *, composed=False):
        options.files[0].write_text(json.dumps(given))
        return list(yaml.safe_load_all(export_to_crossplane(options, composed=composed).text))

    return run


def compose(composition, composite):
    """What function-patch-and-transform makes of the patches that are used here (its README, "Patches", "Transforms")."""
    for resource in composition["spec"]["pipeline"][0]["input"]["resources"]:
        item = copy.deepcopy(resource["base"])
        for patch in (each for each in resource.get("patches", ()) if each["type"] == "FromCompositeFieldPath"):
            value = composite
            for key in patch["fromFieldPath"].split("."):
                value = value[key]
            for transform in patch.get("transforms", ()):
                value = transform["string"]["fmt"].replace("%[1]s", value).replace("%%", "%")
            put(
                item,
                [a or (int(b) if b.isdigit() else b) for a, b in re.findall(r"(\w+)|\[(.*?)\]", patch["toFieldPath"])],
                value,
            )
        item.setdefault("metadata", {"name": resource["name"]})
        yield item


def put(item, keys, value):
    key, *rest = keys
    if isinstance(key, int) and len(item) == key:
        item.append({})
    if not rest:
        item[key] = value
        return
    if isinstance(key, str):
        item.setdefault(key, [] if isinstance(rest[0], int) else {})
    put(item[key], rest, value)


def references(value):
    for key, each in value.items() if isinstance(value, dict) else ():
        if key.endswith(("Ref", "Refs")):
            yield from (reference["name"] for reference in (each if isinstance(each, list) else [each]))
        else:
            yield from references(each)


@pytest.mark.parametrize("service", SERVICES)
def test_api_server_accepts_the_managed_resources(service, export, judge):
    assert judge.accepts(export(full(service))) <= MAY_BE_MISSING


@pytest.mark.parametrize("service", SERVICES)
def test_references_are_complete_and_the_addon_activates_every_kind(service, export):
    objects = export(full(service))
    names = [item["metadata"]["name"] for item in objects]
    assert len(set(names)) == len(names) and set() < {name for item in objects for name in references(item)} <= set(names)
    active = yaml.safe_load((registry.addon("crossplane") / "addon.yaml").read_text())["chart"]["provider"]["defaultActivations"]
    kinds = {f"{re.sub('y$', 'ie', x['kind'].lower()).replace('gatewaie', 'gateway')}s.{x['apiVersion'][:-8]}" for x in objects}
    assert kinds <= set(active)


@pytest.mark.parametrize("service", SERVICES)
def test_api_stays_closed_and_sloth_would_not_take_the_resources_for_its_own(service, export):
    text = json.dumps(export(full(service)))
    assert HERE in text and not re.search("sloth[:_-]cluster", text) and "\\u0000" not in text


@pytest.mark.parametrize("service", SERVICES)
def test_composite_gives_the_export_of_a_spec_with_its_name_version_and_counts(service, export):
    _, composition, composite = export(full(service), composed=True)
    assert list(compose(composition, composite)) == export(full(service))
    composite["metadata"]["name"], composite["spec"]["version"] = "west", "1.36"
    composite["spec"]["pools"]["work"]["count"] *= 3
    assert list(compose(composition, composite)) == export(full(service, "west", 6, "1.36"))


def test_logs_key_and_addons_of_eks_are_carried(export):
    parts = {item["metadata"]["name"]: item["spec"]["forProvider"] for item in export(full("eks"))}
    assert (parts["shop"]["enabledClusterLogTypes"], parts["shop"]["encryptionConfig"]["provider"]) == (
        ["audit"],
        {"keyArn": KEY},
    )
    dns = parts["shop-addon-coredns"]
    assert (dns["addonVersion"], json.loads(dns["configurationValues"])) == ("v1.12.4-eksbuild.1", {"replicaCount": 3})


def test_count_of_a_pool_that_scales_does_not_come_back_from_the_cloud(export):
    given = document("aks")
    system = given["spec"]["pools"][1]
    system["autoscale"] = {"min": system.pop("count"), "max": 5}
    cluster = next(item["spec"] for item in export(given) if item["kind"] == "KubernetesCluster")
    assert cluster["managementPolicies"] == ["Observe", "Create", "Update", "Delete"]
    assert "nodeCount" not in cluster["forProvider"]["defaultNodePool"] and "initProvider" not in cluster


def test_api_server_accepts_definition_and_composition(export, judge):
    assert judge.accepts(export(full("eks"), composed=True)[:2]) == set()


@pytest.mark.parametrize("service", SERVICES)
def test_cluster_of_sloth_is_only_observed(service, export, options, judge):
    export(full(service))
    state = state_of(options, "shop")
    state.save(build_initial_layout(load(options).spec, [HERE], "2026-12-26T00:00:00Z").into(Record(cluster="shop")))
    objects = export(full(service))
    assert all(item["spec"]["managementPolicies"] == ["Observe"] and item["metadata"]["annotations"] for item in objects)
    assert judge.accepts(objects) <= MAY_BE_MISSING
    with pytest.raises(SlothError, match="would take the cluster over"):
        export(full(service), composed=True)


def test_running_cluster_in_one_zone_is_exported(export, options):
    given = document("eks")
    with pytest.raises(SlothError):
        export(given)
    layout = replace(
        build_initial_layout(load(options).spec, [HERE], "2026-12-26T00:00:00Z"), creator="arn:aws:iam::111122223333:role/ops"
    )
    state_of(options, "shop").save(layout.into(Record(cluster="shop")))
    assert {item["kind"] for item in export(given)} == {"Role", "Cluster", "NodeGroup"}


@pytest.mark.parametrize(
    ("service", "change", "where"),
    [
        ("eks", lambda spec: spec["kubernetes"].pop("admins"), "spec.kubernetes.admins"),
        ("eks", lambda spec: [pool.pop("location") for pool in spec["pools"]], "spec.pools"),
        ("eks", lambda spec: spec["access"]["api"].append("10.8.0.0/16"), "spec.access.api"),
        ("eks", lambda spec: spec["pools"][0].update(securityGroups=["sg-1"]), "spec.providers.aws.securityGroups"),
        (
            "eks",
            lambda spec: spec["kubernetes"].update(addons=[{"name": "coredns", "version": "latest"}]),
            "spec.kubernetes.addons",
        ),
        ("gke", lambda spec: spec["providers"]["gcp"].pop("project"), "spec.providers.gcp.project"),
        ("aks", lambda spec: spec["access"].update(api=["auto"]), "spec.access.api"),
    ],
)
def test_what_only_a_cloud_could_tell_is_asked_of_the_spec(service, change, where, export):
    given = full(service)
    change(given["spec"])
    with pytest.raises(SlothError) as caught:
        export(given)
    assert (caught.value.code, caught.value.where) == ("export/incomplete", where)


def test_cluster_with_own_nodes_is_refused(export):
    with pytest.raises(SlothError) as caught:
        export({**full("aks"), "spec": {"pools": [{"name": "control", "role": "control-plane", "count": 1}]}})
    assert caught.value.code == "export/not-managed"


def test_example_with_two_clouds_is_accepted(judge):
    *_, composition = objects = list(yaml.safe_load_all(EXAMPLE.read_text()))
    spec = {"location": "europe-west3-a", "allow": HERE, "zoneId": "Z1", "hostname": "api.example.com"}
    composed = list(compose(composition, {"metadata": {"name": "shop"}, "spec": spec, "status": {"address": "192.0.2.1"}}))
    assert judge.accepts([*objects, *composed]) <= MAY_BE_MISSING
    schema = judge.definition(composed[0])["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    assert schema["properties"]["status"]["properties"]["atProvider"]["properties"]["endpoint"]["type"] == "string"


def test_judge_refuses_a_field_with_pulumis_name(export, judge):
    group = next(item for item in export(full("eks")) if "taint" in item["spec"]["forProvider"])
    group["spec"]["forProvider"]["taints"] = group["spec"]["forProvider"].pop("taint")
    with pytest.raises(SlothError):
        judge.accepts([group])
