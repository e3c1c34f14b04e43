"""Versions, OSV and Trivy."""

import json
import zipfile
from datetime import date

import pytest

from sloth import registry
from sloth.errors import UsageError
from sloth.operations.scan.look_up_go_vulnerabilities import check_osv
from sloth.operations.scan.read_exceptions_and_trivy import read_trivy_file
from sloth.security.end_of_life import check_end_of_life
from sloth.security.finding_types import NotChecked
from sloth.security.list_software_versions import identify_image, identify_runc, list_components, to_module_version
from sloth.security.vulnerabilities import check_image, normalize_image
from tests.security.osv_service import advisory, serve

COVERS = (
    "sloth/security/vulnerabilities.py",
    "sloth/security/list_software_versions.py",
    "sloth/security/end_of_life.py",
    "sloth/operations/scan/look_up_go_vulnerabilities.py",
    "sloth/operations/scan/read_exceptions_and_trivy.py",
)

TODAY = date(2026, 12, 26)
KUBERNETES, CONTAINERD = "k8s.io/kubernetes", "github.com/containerd/containerd/v2"
ADVISORIES = [
    advisory("GO-1", KUBERNETES, "introduced=0", "fixed=1.35.9", "introduced=1.36.0-alpha.0", "fixed=1.36.10", aliases=["CVE-1"]),
    advisory("GHSA-1", KUBERNETES, "introduced=1.36.0", "fixed=1.36.10", severity="HIGH", aliases=["CVE-1"]),
    advisory("GO-2", KUBERNETES, "introduced=0", "fixed=1.36.3"),
    advisory("GO-3", KUBERNETES, "introduced=1.36.4"),
    advisory("GO-4", KUBERNETES, "introduced=0", withdrawn="2026-01-01T00:00:00Z"),
    advisory("GO-5", CONTAINERD, "introduced=2.0.0", "last_affected=2.3.1"),
    advisory("GO-6", CONTAINERD, "introduced=2.0.0", "last_affected=2.3.0"),
]
FOUND = [("vulnerability/CVE-1", "high", "kubernetes 1.36.3"), ("vulnerability/GO-5", "medium", "containerd 2.3.1")]


def node(kubelet="v1.36.3", runtime="containerd://2.3.1", system="Debian GNU/Linux 13 (trixie)"):
    return {"status": {"nodeInfo": {"kubeletVersion": kubelet, "containerRuntimeVersion": runtime, "osImage": system}}}


COMPONENTS = list_components("v1.36.3-eks-1a2b", [node()], ["registry.k8s.io/coredns/coredns:v1.14.2", "shop/web:1.0.0"])


def brief(items):
    return [each if isinstance(each, NotChecked) else (each.check, each.severity, each.subject) for each in items]


def test_service_is_asked_page_by_page_and_only_about_known_software():
    with serve(ADVISORIES) as (url, queries):
        found = check_osv(url, COMPONENTS, TODAY)
    assert brief(found) == FOUND
    assert found[0].mend.startswith("Upgrade to 1.36.10 or later")
    asked = {(each["package"]["name"], each["version"]) for each in queries}
    assert asked == {(KUBERNETES, "1.36.3"), (CONTAINERD, "2.3.1"), ("github.com/coredns/coredns", "1.14.2")}


@pytest.mark.parametrize("answer", [(503, ""), (200, "<html>"), (200, '{"error": "log in"}'), (200, '{"next_page_token": "1"}')])
def test_bad_answer_is_not_checked_and_hides_no_other(answer):
    with serve(ADVISORIES, {CONTAINERD: answer}) as (url, _):
        finding, gap = brief(check_osv(url, COMPONENTS, TODAY))
    assert finding == FOUND[0]
    assert gap.failed
    assert "containerd 2.3.1" in gap.why


def test_copy_gives_the_same_as_the_service_and_names_its_age(tmp_path):
    with zipfile.ZipFile(tmp_path / "all.zip", "w") as archive:
        for each in ADVISORIES:
            archive.writestr(f"{each['id']}.json", json.dumps(each))
        archive.extractall(tmp_path / "folder")
    for name in ("all.zip", "folder"):
        assert brief(check_osv(str(tmp_path / name), COMPONENTS, TODAY)) == FOUND
    assert "nothing after 2026-12-01" in check_osv(str(tmp_path / "all.zip"), COMPONENTS, date(2027, 6, 1))[0].why


@pytest.mark.parametrize("name", ["missing", "text", "empty"])
def test_useless_copy_is_not_checked(tmp_path, name):
    (tmp_path / "text").write_text("no zip")
    (tmp_path / "empty").mkdir()
    (gap,) = check_osv(str(tmp_path / name), COMPONENTS, TODAY)
    assert gap.failed


@pytest.mark.parametrize("module_events", [["introduced=0"], ["introduced=0", "fixed=0.0.0-20260319175635-5183b7d86137"]])
@pytest.mark.parametrize(("version", "mends"), [("v1.35.2+k3s1", ["Upgrade to 1.35.3"]), ("v1.36.4+k3s1", [])])
def test_releases_that_are_no_module_versions_are_judged_by_their_own_ranges(module_events, version, mends):
    """The form is that of GO-2026-5973."""
    record = advisory("GO-7", "github.com/k3s-io/k3s", *module_events)
    releases = {"type": "ECOSYSTEM", "events": [{"introduced": "1.35.0-rc1"}, {"fixed": "1.35.3"}]}
    record["affected"][0]["ecosystem_specific"] = {"custom_ranges": [releases]}
    with serve([record]) as (url, _):
        assert [each.mend[:17] for each in check_osv(url, list_components(version, [], []), TODAY)] == mends


def test_without_a_source_nothing_is_asked_and_nothing_is_clean():
    (gap,) = check_osv("", COMPONENTS, TODAY)
    assert not gap.failed


@pytest.mark.parametrize(
    ("image", "module", "version"),
    [
        ("docker.io/library/traefik:v3.7.1@sha256:00", "github.com/traefik/traefik/v3", "3.7.1"),
        ("mirror:5000/etcd:3.6.8-0", "go.etcd.io/etcd/v3", "3.6.8"),
        ("quay.io/prometheus/prometheus:v3.5.1", "github.com/prometheus/prometheus", "0.305.1"),
        ("rancher/hardened-traefik:v3.7.8-build20260717", "github.com/traefik/traefik/v3", "3.7.8"),
        ("rancher/nginx-ingress-controller:v1.14.5-hardened2", "k8s.io/ingress-nginx", "1.14.5"),
        ("rancher/hardened-k8s-metrics-server:v0.9.0-build20260722", "sigs.k8s.io/metrics-server", "0.9.0"),
        ("rancher/mirrored-metrics-server:v0.9.0", "sigs.k8s.io/metrics-server", "0.9.0"),
    ],
)
def test_image_names_its_module(image, module, version):
    (found,) = identify_image(image)
    assert (found.modules[0], to_module_version(found)) == (module, version)


@pytest.mark.parametrize(("running", "fixed", "release"), [("3.2.0", "0.305.2", "3.5.2"), ("2.53.0", "0.53.4", "2.53.4")])
def test_fix_of_prometheus_is_named_by_its_release(running, fixed, release):
    with serve([advisory("GO-8", "github.com/prometheus/prometheus", "introduced=0", f"fixed={fixed}")]) as (url, _):
        (found,) = check_osv(url, list(identify_image(f"prometheus/prometheus:v{running}")), TODAY)
    assert found.mend.startswith(f"Upgrade to {release} ")


def test_runc_of_a_linux_distribution_is_not_judged_by_its_number():
    assert (len(identify_runc("1.1.5")), identify_runc("1.1.5+ds1"), identify_runc("1.1.12-0ubuntu3")) == (1, [], [])


def test_end_of_support():
    nodes = [node("v1.34.1+k3s1", "containerd://1.6.20~ds1", "Ubuntu 20.04.6 LTS"), node("v1.99.0")]
    found = brief(check_end_of_life(list_components("v1.35.2", nodes, []), TODAY))
    ended = [("support/ended", "high", name) for name in ("kubernetes 1.34", "containerd 1.6", "ubuntu 20.04")]
    unknown = NotChecked("support", "this sloth knows no end of support for kubernetes 1.99", failed=False)
    assert set(found) == {("support/ends-soon", "low", "kubernetes 1.35"), unknown, *ended}


def test_every_kubernetes_that_sloth_installs_has_an_end():
    for version in registry.distribution("kubeadm").versions():
        assert not any(isinstance(each, NotChecked) for each in check_end_of_life(list_components(version, [], []), TODAY))


def test_trivy_file_gives_one_finding_for_all_packages_of_a_vulnerability(tmp_path):
    flaws = [
        {"VulnerabilityID": "CVE-2", "PkgName": name, "InstalledVersion": "1", "FixedVersion": "2", "Severity": "CRITICAL"}
        for name in ("libssl", "libcrypto")
    ]
    report = {"SchemaVersion": 2, "ArtifactName": "web:1", "Results": [{"Target": "a"}, {"Vulnerabilities": flaws}]}
    (tmp_path / "report").write_text(json.dumps(report), encoding="utf-16")
    (found,) = check_image(*read_trivy_file(tmp_path / "report"))
    assert (found.check, found.severity, found.mend) == (
        "vulnerability/CVE-2",
        "critical",
        "Use an image with libssl 2, libcrypto 2.",
    )


@pytest.mark.parametrize("content", ["", "{}", "[]", '{"SchemaVersion": 3, "ArtifactName": "a"}', '{"a":' * 100_000], ids=len)
def test_other_file_is_refused(tmp_path, content):
    (tmp_path / "report").write_text(content)
    with pytest.raises(UsageError, match="not a report of Trivy"):
        read_trivy_file(tmp_path / "report")


def test_spellings_of_an_image():
    names = ("nginx", "docker.io/library/nginx:latest@sha256:00", "index.docker.io/library/nginx:latest")
    assert set(map(normalize_image, names)) == {"nginx:latest"}
