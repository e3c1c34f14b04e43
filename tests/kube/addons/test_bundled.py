"""The contract of addons, for each in the catalogue: what it declares is true, and a cluster takes it once and for all."""

import json
import re
from importlib.resources import files
from pathlib import Path

import pytest
import yaml
from jsonschema import Draft202012Validator

from sloth import registry
from sloth.addon_manager.apply_set import get_apply_set_name
from sloth.addon_manager.definition import catalogue, get_go_sources_directory, load_addon
from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.reference_docs import describe_file_origin, render_addon_list
from sloth.addon_manager.removal import remove
from sloth.addon_manager.render_manifest_templates import build_reference_scope, substitute_references
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.artifacts.mirror_layout import Variant
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import AddonSpec, ClusterSpec
from tests.kube.addons.contract import assert_untainted_images_tolerate_nothing
from tests.runner.suites import SUITES

COVERS = ("tests/golden/addons", "docs/reference/addons.md")

ROOT = Path(__file__).resolve().parents[3]
GOLDEN = ROOT / "tests" / "golden" / "addons"
ADDONS = registry.names("addons")
# The suite that runs an addon on nodes: the one with its name, or one that it shares.
SUITE_OF = {name: suite.name for name in ADDONS for suite in SUITES if suite.name in (f"long/addon-{name}", f"vm/{name}")}
SUITE_OF |= {"local-path": "cluster", "metrics-server": "long/hardening"}
SUITE_OF |= {"garage": "long/garage"}
SUITE_OF |= {"cert-manager": "long/home", "metallb": "long/home", "cloudnative-pg": "long/three-servers"}
SKIPPED = ("flux", "sealed-secrets")  # their suites need files that not every machine has
OURS = [name for name in ADDONS if load_addon(name).tested == "run" or name in SKIPPED]  # others: test_upstream.py
SERVED = re.compile(r"[a-z]+(\.authorization)?\.k8s\.io")  # groups that every API server has
SCHEMA = json.loads(files("sloth.addon_manager").joinpath("addon.schema.json").read_text())


def newest(name, **values):
    """The addon with its newest release, and its images under their upstream names."""
    made = load_addon(name)
    chosen = SelectedAddon(
        addon=made,
        release=made.releases[0],
        spec=AddonSpec(name=name, values=values),
        cluster=build_cluster_facts(ClusterSpec(name="demo")),
    )
    images = [need for need in chosen.needs() if need.kind == "image"]
    artifacts = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in images)
    return chosen, chosen.objects(Delivery(artifacts=artifacts))


def pods(objects):
    """The pod templates of all workloads."""
    return [each["spec"]["template"]["spec"] for each in objects if "spec" in each.get("spec", {}).get("template", {})]


def definitions(objects):
    """Stand-ins for the definitions in upstream's files, which are not on this machine."""
    kinds = {(*each["apiVersion"].split("/"), each["kind"], "namespace" in each["metadata"]) for each in objects}
    return [definition(*kind) for kind in sorted(kinds) if "." in kind[0] and not SERVED.fullmatch(kind[0])]


def definition(group, version, kind, namespaced):
    plural = kind.lower() + "es" * kind.endswith("s") + "s" * (not kind.endswith("s"))
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved, a test"}},
        "spec": {
            "group": group,
            "scope": "Namespaced" if namespaced else "Cluster",
            "names": {"kind": kind, "plural": plural, "singular": kind.lower()},
            "versions": [{"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": anything}}],
        },
    }


def containers(objects):
    return [each for pod in pods(objects) for each in (*pod.get("initContainers", ()), *pod["containers"])]


def test_the_schema_is_one():
    Draft202012Validator.check_schema(SCHEMA)


@pytest.mark.parametrize("name", ADDONS)
def test_addon_yaml_matches_the_schema(name):
    given = yaml.safe_load((registry.addon(name) / "addon.yaml").read_text())
    assert [error.message for error in Draft202012Validator(SCHEMA).iter_errors(given)] == []
    assert given["name"] == name
    Draft202012Validator.check_schema(given.get("values", {}))
    assert [
        error.message for error in Draft202012Validator(given.get("values", {})).iter_errors(load_addon(name).defaults())
    ] == []


@pytest.mark.parametrize("name", ADDONS)
def test_it_says_whether_it_has_run_and_only_with_a_suite(name):
    assert load_addon(name).tested in ("run", "rendered"), "set `tested` in its addon.yaml"
    if load_addon(name).tested == "run":
        assert SUITE_OF.get(name) in [suite.name for suite in SUITES], "name its suite in SUITE_OF"


@pytest.mark.parametrize("name", OURS)
def test_it_supports_every_kubernetes_that_sloth_makes(name):
    for version in registry.distribution("kubeadm").versions():
        assert load_addon(name).release(".".join(version.removeprefix("v").split(".")[:2])), version


@pytest.mark.parametrize("name", ADDONS)
def test_it_is_rendered_as_reviewed(name, golden):
    """Of upstream's files, which their checksums pin, it shows what sloth changes."""
    chosen, objects = newest(name)
    made, variants = chosen.addon, [Variant(need=need, origin="upstream") for need in chosen.needs()]
    images = {each.need.name: each.ref for each in variants}
    scope = build_reference_scope(made, chosen.release, dict.fromkeys(made.secrets(), ""), images, chosen.cluster)
    pins = {describe_file_origin(each.need): each.need.sha256 or "at first use" for each in variants if each.need.kind == "file"}
    upstream = {
        "files": pins,
        "chart": substitute_references(made.chart, scope),
        "patches": substitute_references(list(made.patches), scope),
    }
    golden(GOLDEN / f"{name}.yaml", yaml_text(*objects, *([upstream] if pins else [])))


@pytest.mark.parametrize("name", ADDONS)
def test_every_image_is_an_artifact(name):
    """An image that is not listed would be missing in mirrors, and with it on nodes without a registry."""
    chosen, objects = newest(name)
    listed = {Variant(need=need, origin="upstream").ref for need in chosen.needs() if need.kind == "image"}
    assert {each["image"] for each in containers(objects)} <= listed
    others = set(re.findall(r"[a-z0-9.-]+\.[a-z]+/[\w./-]+:v?\d[\w.-]*", json.dumps(objects))) - listed
    assert others == set()
    assert_untainted_images_tolerate_nothing(name, objects)


@pytest.mark.parametrize("name", OURS)
def test_images_are_built_in_the_version_that_they_say(name):
    chosen, _ = newest(name)
    for need in chosen.needs():
        if not need.package:  # a file, an image of Debian packages, or one only from its registry
            continue
        folder = get_go_sources_directory() / need.source
        module = (folder / "go.mod").read_text()
        own = need.package.removeprefix(f"{module.split()[1]}/")
        assert (folder / own / "main.go").is_file() or f"tool {need.package}\n" in module or f"\t{need.package}\n" in module
        projects = f"{need.name.replace('-', '[-_]')}|{name}"  # several programs can come from one project
        assert re.search(rf"/({projects})(/v\d+)? {Variant(need=need, origin='source').version}\b", module)


@pytest.mark.parametrize("name", OURS)
def test_its_pods_ask_for_what_they_need_and_may_do_little(name):
    _, objects = newest(name)
    for each in containers(objects):
        assert {"cpu", "memory"} <= set(each["resources"]["requests"]), each["name"]
        assert each["securityContext"]["allowPrivilegeEscalation"] is False, each["name"]


@pytest.mark.parametrize("name", [name for name in OURS if any(load_addon(name).manifests()) and newest(name)[1]])
def test_a_second_apply_changes_nothing_and_removal_leaves_nothing(name, fake_client):
    client = fake_client  # the real server: test_upstream.py
    _, objects = newest(name)
    objects = [*definitions(objects), *objects]
    if name == "cloudnative-pg":  # upstream's file has the namespace
        objects.insert(0, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": load_addon(name).namespace}})
    said = []
    wanted = [Installation(name=name, objects=lambda _: objects)]
    plan = compare_addons(wanted, client, said.append)[name].proposal
    assert {each.action for each in plan.changes} == {"create"}
    client.manifests.apply(plan)
    try:
        assert compare_addons(wanted, client, said.append)[name].settled
        assert said == []
    finally:
        remove(name, [], client, said.append)
    left = {each.entry.kind for each in client.manifests.plan(*objects).changes if each.action != "create"}
    passwords = {"Secret"} if name == "velero" else set()  # its backups are unreadable without the repository's password
    assert left <= {"Namespace", "CustomResourceDefinition", "PersistentVolumeClaim", *passwords}
    assert get_apply_set_name(name) not in {each["metadata"]["name"] for each in client.list("configmaps", "kube-system")}


def test_the_catalogue_is_in_the_order_of_installation():
    stages = [each.stage for each in catalogue()]
    assert stages == sorted(stages, key=SCHEMA["properties"]["stage"]["enum"].index)


def test_the_reference_is_current(golden):
    golden(ROOT / "docs" / "reference" / "addons.md", render_addon_list())


def versions(path):
    """Module -> version, and what replaces it."""
    lines = [line.split("//")[0].split() for line in path.read_text().splitlines() if line.startswith("\t")]
    return {words[0] + "=>" * ("=>" in words): words[1:] for words in lines if len(words) > 1}


# CloudNativePG needs newer libraries than Kubernetes has, and a database is no place for a combination that nobody else runs.
@pytest.mark.parametrize(
    "module", sorted({path.parent.name for path in get_go_sources_directory().glob("*/go.mod")} - {"cloudnative-pg-v1.31.0"})
)
def test_addons_share_what_go_has_compiled_for_kubernetes(module):
    """Go compiles a package once for all modules that have the same versions: 20 seconds in place of 8 minutes."""
    own = versions(get_go_sources_directory() / module / "go.mod")
    minors = map(versions, ROOT.glob("distributions/kubeadm/source/kubernetes*/go.mod"))
    [kubernetes] = [minor for minor in minors if minor["k8s.io/client-go=>"] == own["k8s.io/client-go=>"]]
    assert len(kubernetes.keys() & own.keys()) > 100
    used = {name: version for name, version in own.items() if f"{name}=>" not in own}
    assert {name: version for name, version in used.items() if kubernetes.get(name, version) != version} == {}
