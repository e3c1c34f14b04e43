"""The file with releases, components and ends of support, and a user's replacement of it."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.errors import ConfigError
from sloth.model.kubernetes_version_rules import format_minor_version, parse_version_numbers
from sloth.model.spec import KubernetesSpec
from sloth.runtime.fetch_node_artifacts import source_dirs
from sloth.runtime.load_spec_and_state import make_default_spec
from sloth.versions.load_release_data import BUNDLED, version_data
from tests.version_data import MINOR, NEWEST, NEXT, OWN, with_release, without_newest_minor

COVERS = ("sloth/versions",)

TEXT = BUNDLED.read_text()


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_VERSIONS", str(tmp_path / "versions.toml"))
    monkeypatch.chdir(tmp_path)
    return tmp_path / "versions.toml"


def test_every_table_has_the_default_minor():
    assert KubernetesSpec().version == make_default_spec().spec.kubernetes.version == MINOR
    for releases in OWN.releases.values():
        assert format_minor_version(next(iter(releases))) == MINOR
        assert all(OWN.support["kubernetes"][format_minor_version(version)] for version in releases)


def test_builds_have_their_folders_and_the_etcd_minor_of_the_release():
    kubeadm = registry.distribution("kubeadm")
    for folders in OWN.source.values():
        for version, folder in folders.items():
            assert f" {version}" in (source_dirs(kubeadm) / folder / "go.mod").read_text()
    for version in OWN.source["kubernetes"]:
        etcd = next(need for need in kubeadm.needs(version) if need.name == "etcd")
        assert etcd.source and parse_version_numbers(etcd.source_version)[:2] == parse_version_numbers(etcd.version)[:2]
        assert parse_version_numbers(etcd.version) >= (3, 6, 11)
    assert all(row["etcd-source"] in OWN.source["etcd"] for row in OWN.unrecorded["kubeadm"].values())


@pytest.mark.parametrize(("encoding", "newline"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")])
def test_a_users_file_replaces_the_data(file, encoding, newline):
    text = with_release(f"v{NEXT}.1").replace("[support.gke]", f'[support.gke]\n"{NEXT}" = 2099-01-31')
    file.write_text(text.replace("dl.k8s.io", "example.com"), encoding=encoding, newline=newline)
    assert version_data().default_minor == NEXT
    assert next(iter(registry.managed("gke").support.items())) == (NEXT, "2099-01-31")
    needs = {need.name: need.version for need in registry.distribution("kubeadm").needs(f"v{NEXT}.1")}
    assert (needs["etcdctl"], needs["containerd"]) == ("v3.9.1", "v9.0.0")
    assert version_data().newest == OWN.newest


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("schema = 1", "schema = 2", "schema = 1"),
        ("schema = 1", "<html>", "line 2"),
        ("schema = 1", "#" * (1 << 20), "larger"),
        ("updated =", "made =", "updated"),
        ("[releases.k3s]", "[releases.k0s]", "releases.k3s"),
        (f'"{NEWEST}" =', f"{NEWEST} =", "in quotes"),
        ('pause = "', 'pause = "$(id)', "`pause`"),
        ('cni-plugins = "', 'cni-plugins = "../', "`cni-plugins`"),
        (f'"{MINOR}" =', f"{MINOR} =", "in quotes"),
        ("[support.eks]", '[support.eks]\n"1.99" = "soon"', "not a day"),
    ],
    ids=lambda text: text[:20],
)
def test_a_wrong_file_is_refused_with_its_cause(file, old, new, said):
    file.write_text(TEXT.replace(old, new, 1))
    with pytest.raises(ConfigError) as caught:
        version_data()
    assert caught.value.code == "config/version-data" and said in caught.value.summary


def test_a_missing_file_is_not_ignored(file):
    with pytest.raises(ConfigError, match="No such file"):
        version_data()


@pytest.mark.parametrize("name", OWN.releases)
def test_validate_calls_a_newer_minor_untested_and_asks_no_server(file, internet, name):
    exact = next(iter(OWN.releases[name]))
    for text, version, untested in ((TEXT, MINOR, False), (without_newest_minor(), exact, True), (TEXT, NEXT, True)):
        file.write_text(text)
        spec = {"kubernetes": {"distribution": name, "version": version}, "pools": [{"name": "a", "role": "control-plane"}]}
        Path("sloth.yaml").write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
        done = CliRunner().invoke(app, ["validate"])
        assert done.exit_code == 0, done.output
        assert ("is untested: this sloth" in done.output) == untested
    assert internet.requests == []
