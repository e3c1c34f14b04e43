"""Refusals before a run, and its results. tests/e2e/long has the real suite."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.operations.conformance import actions, build_test_images, suite_pod
from sloth.operations.conformance.parse_and_write_results import parse_junit_report, write_result_files
from sloth.operations.conformance.settings import Settings, choose_settings, strip_version_suffix
from sloth.operations.conformance.source_buildable_versions import RECIPES, require_recipe

QUICK = choose_settings(quick=True, focus="", skip="", processes=None, registry="")
# As onsi/ginkgo, reporters/junit_report.go, writes it: `error` is for a test that was interrupted or panicked.
REPORT = b"""<testsuites><testsuite>
<testcase name="[SynchronizedBeforeSuite]" status="passed"/>
<testcase name="[It] a" status="passed"/>
<testcase name="[It] b" status="failed"><failure message="">[FAILED] no answer&#xA;In [It] at: x</failure></testcase>
<testcase name="[It] c" status="interrupted"><error message="Interrupted by User" type="interrupted"/></testcase>
<testcase name="[It] d" status="skipped"><skipped message="skipped"/></testcase>
</testsuite></testsuites>"""


def node(name, *, ready="True", taint="", architecture="amd64"):
    return {
        "metadata": {"name": name},
        "spec": {"taints": [{"key": "k", "effect": taint}]} if taint else {},
        "status": {"conditions": [{"type": "Ready", "status": ready}], "nodeInfo": {"architecture": architecture}},
    }


def refusal(nodes, settings, folder, *, namespace=None, yes=True):
    """The client cannot create anything, so every refusal comes before a change."""
    client = SimpleNamespace(
        resource=str, look_up=lambda _: [namespace], list=lambda _: nodes, version=lambda: {"gitVersion": "v1.30.2-eks-1"}
    )
    target = actions.Target(name="theirs", client=client, options=Options(), is_own=False)
    with pytest.raises(SlothError) as caught:
        actions.run_conformance(target, settings, folder, yes=yes)
    return caught.value.code


@pytest.mark.parametrize(
    ("nodes", "settings", "code"),
    [
        ([node("a"), node("b", taint="NoSchedule")], Settings(), "conformance/nodes"),
        ([node("a"), node("b", ready="Unknown")], QUICK, "conformance/nodes"),
        ([], QUICK, "conformance/nodes"),
        ([node("a"), node("b")], Settings(from_source=True), "conformance/no-image"),
        ([node("a"), node("b", architecture="arm64")], Settings(from_source=True, registry="r.test"), "conformance/no-image"),
        ([node("a"), node("b")], Settings(from_source=True, registry="r.test"), "artifacts/no-recipe"),
    ],
)
def test_run_that_cannot_succeed_is_refused(nodes, settings, code, tmp_path):
    assert refusal(nodes, settings, tmp_path) == code


def test_tests_that_evict_pods_need_a_confirmation(tmp_path):
    assert refusal([node("a")], Settings(focus="Taint"), tmp_path, yes=False) == "usage/no-terminal"


def test_namespace_of_somebody_else_is_left_alone(tmp_path):
    assert refusal([node("a")], QUICK, tmp_path, namespace={"metadata": {}}) == "conformance/in-use"


def test_files_of_the_user_are_not_overwritten(tmp_path):
    (tmp_path / "README.md").touch()
    assert refusal([node("a")], QUICK, tmp_path) == "conformance/results-exist"


def test_report_names_failed_and_interrupted_tests():
    results = parse_junit_report(REPORT)
    assert (results.passed, results.failed) == (["a"], {"b": "[FAILED] no answer", "c": "Interrupted by User"})
    assert parse_junit_report(REPORT[:200]) is None and parse_junit_report(b"") is None


def test_readme_says_what_keeps_a_run_from_a_certification(tmp_path):
    write_result_files(tmp_path / "whole", b"", b"", Settings(), "v1.36.3")
    write_result_files(tmp_path / "part", b"", b"", Settings(skip="x", from_source=True), "v1.36.3")
    assert [(tmp_path / name / "README.md").read_text().count("A certification needs") for name in ("whole", "part")] == [0, 2]


def test_expression_of_the_user_reaches_the_suite_as_typed():
    [container] = suite_pod._build_pod(Settings(focus="$(HOME)|end$"), "image", [])["spec"]["containers"]
    assert {"name": "FOCUS", "value": "$$(HOME)|end$$"} in container["env"]


@pytest.mark.parametrize("version", ["v1.36.4", "v1.36.4+k3s1", "v1.36.4-gke.1200", "v1.36.4-eks-7f9249a"])
def test_image_is_that_of_the_upstream_release(version):
    assert strip_version_suffix(version) == "v1.36.4"


def test_suite_of_the_newest_kubernetes_can_be_built():
    assert require_recipe(registry.distribution("kubeadm").versions()[0]) == RECIPES[0]


@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.version)
def test_suite_is_built_from_the_modules_of_kubernetes_so_that_they_are_compiled_once(recipe):
    def versions(folder):
        return set(re.findall(r"^\t(\S+(?: => \S+)? v\S+)", (folder / "go.mod").read_text(), re.MULTILINE))

    ours = versions(Path(build_test_images.__file__).with_name("source") / recipe.folder)
    [kubelet] = [need for need in registry.distribution("kubeadm").needs(recipe.version) if need.name == "kubelet"]
    assert versions(Path(__file__).parents[3] / "distributions/kubeadm/source" / kubelet.source) <= ours
    assert f"k8s.io/kubernetes {recipe.version}" in ours


def test_broken_expression_is_refused_before_the_suite_would_fail_on_it():
    with pytest.raises(SlothError, match="--skip is no regular expression"):
        choose_settings(quick=False, focus="", skip="(", processes=None, registry="")
