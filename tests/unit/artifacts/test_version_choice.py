"""Which patch and components a cluster gets: from its record, its lock, a mirror, or upstream on loopback."""

import json
import threading
from dataclasses import replace
from datetime import date
from types import SimpleNamespace

import pytest

from sloth.artifacts import find_newest_patch_release
from sloth.cluster.up_and_plan_requirements import PLAN, UP
from sloth.config.load import load
from sloth.errors import ConfigError, SlothError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.operations.mirror.actions import create_mirror
from sloth.runtime import choose_component_versions
from sloth.runtime.choose_component_versions import choose_components, choose_restore_components, list_distribution_needs
from sloth.runtime.fetch_node_artifacts import prepare_deliveries, prepare_delivery
from sloth.runtime.find_newest_kubernetes_patch import available_versions, choose_restore_version, choose_version
from sloth.runtime.kubernetes_version import with_current_minor
from sloth.runtime.spec_preflight import with_offered_minor
from sloth.state.record_json import dump_record, parse_record
from sloth.versions import load_release_data
from tests.version_data import MINOR, NEWEST, NEXT, OWN, with_release

COVERS = (
    "sloth/runtime/choose_component_versions.py",
    "sloth/runtime/find_newest_kubernetes_patch.py",
    "sloth/runtime/kubernetes_version.py",
    "sloth/runtime/read_mirror_versions.py",
    "sloth/runtime/fetch_node_artifacts.py",
    "sloth/operations/mirror/actions.py",
    "sloth/runtime/spec_preflight.py",
)

PATCH = f"v{MINOR}.40"
SUFFIXES = {"kubeadm": "", "k3s": "+k3s1", "rke2": "+rke2r2"}
IMAGES = "printf 'registry.k8s.io/%s\\n' kube-proxy:$5 coredns/coredns:v1.99.0 pause:3.99 etcd:{etcd}"


class Site:
    def __init__(self, folder):
        self.folder, self.said = folder, []
        self.file, self.lock = folder / "sloth.yaml", folder / "sloth.lock"

    def load(self, artifacts=None, **kubernetes):
        spec = {"kubernetes": kubernetes, "artifacts": artifacts or {}, "pools": [{"name": "a", "role": "control-plane"}]}
        self.file.write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
        return load([self.file])

    def emit(self, event):
        self.said.append(event.title)

    def choose(self, record=None, **fields):
        find_newest_patch_release._answers.clear()
        return choose_version(with_current_minor(self.load(**fields), record), record, self.emit)

    def mirror(self, *pins):
        (self.folder / "mirror").mkdir(exist_ok=True)
        write_pins(self.folder / "mirror/index.json", pins)
        return {"mirror": str(self.folder / "mirror")}


def write_pins(path, pins, origin="upstream", **more):
    same = {"kind": "binary", "size": 1, "sha256": "0" * 64, "origin": origin}
    entries = [{"name": name, "version": version, "file": f"{name}/{version}", **same} for name, version in pins]
    path.write_text(json.dumps({"schema": 1, "artifacts": entries, **more}))


def running(version, **fields):
    """Read the state of a cluster whose release recorded no components."""
    nodes = {"a-1": NodeRecord(joined=True)}
    return parse_record(dump_record(Record(cluster="shop", schema=1, kubernetes_version=version, nodes=nodes, **fields)))


@pytest.fixture
def site(tmp_path, internet, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setattr(find_newest_patch_release, "TIMEOUT", 60.0)  # on a busy machine
    internet.announced = [f"v{minor}.40{suffix}" for minor in (MINOR, "1.36") for suffix in SUFFIXES.values()]
    return Site(tmp_path)


@pytest.mark.parametrize(("name", "suffix"), SUFFIXES.items())
def test_only_a_new_cluster_without_a_pin_gets_the_newest_patch(site, internet, name, suffix):
    assert site.choose(distribution=name) == PATCH + suffix
    assert site.said == [f"the newest patch of {MINOR} is {PATCH}{suffix}"]
    assert site.choose(distribution=name, version="1.36") == "v1.36.40" + suffix
    internet.requests.clear()
    old = "v1.36.1" + suffix
    assert site.choose(distribution=name, version=old) == old
    for fields in ({}, {"version": "1.36"}):
        site.lock.unlink(missing_ok=True)
        for record in (running(old), replace(running(old), nodes={})):
            assert site.choose(record, distribution=name, **fields) == old
        write_pins(site.lock, [(name, "v1.36.2" + suffix), (name, "v1.36.3" + suffix), (name, PATCH + suffix)])
        assert site.choose(distribution=name, **fields) == "v1.36.2" + suffix
        assert site.choose(running(old), distribution=name, **fields) == old
    assert internet.requests == []


@pytest.mark.parametrize("body", ["", "<html>", f"v{NEXT}.0", f"{PATCH}-rc.1", f"{PATCH}/../x", '{"data": 1}', f"v{MINOR}.0"])
def test_a_useless_answer_leaves_the_listed_patch(site, monkeypatch, body):
    monkeypatch.setattr(find_newest_patch_release, "_read_with_deadline", lambda *_: body)
    assert site.choose() == NEWEST


def test_without_upstream_the_patch_is_the_listed_or_cached_one(site, internet, monkeypatch):
    internet.refusals["dl.k8s.io"] = 503
    assert site.choose() == NEWEST
    assert len(internet.requests) == 1 and f"using {NEWEST}" in site.said[0]
    with pytest.raises(ConfigError, match="no release"):
        site.choose(version=NEXT)
    (site.folder / "cache/mirror").mkdir(parents=True)
    write_pins(site.folder / "cache/mirror/index.json", [("kubeadm", PATCH)])
    ended = threading.Event()
    monkeypatch.setattr(find_newest_patch_release, "TIMEOUT", 0.01)
    monkeypatch.setattr(find_newest_patch_release.Http, "read", lambda *_, **__: ended.wait())
    assert site.choose() == PATCH
    ended.set()


def test_builds_mirrors_and_the_switch_keep_upstream_out(site, internet, monkeypatch):
    assert site.choose(artifacts={"source": "build"}) == NEWEST
    mirror = site.mirror(("kubeadm", f"v{MINOR}.0"), ("kubeadm", f"v{MINOR}.1"), ("kubeadm", "latest"))
    assert site.choose(artifacts=mirror) == f"v{MINOR}.1"
    assert available_versions(site.load(mirror), running(f"v{MINOR}.0"))[0] == f"v{MINOR}.1"
    write_pins(site.lock, [("kubeadm", NEWEST)], "source")
    assert available_versions(site.load(), running(NEWEST))[0] == NEWEST
    site.lock.unlink()
    monkeypatch.setenv("SLOTH_VERSION_CHECK", "off")
    assert site.choose() == NEWEST
    assert internet.requests == []


def test_only_the_default_yields_to_an_older_mirror(site):
    mirror = site.mirror(("kubeadm", "v1.35.4"), ("kubeadm", "v1.36.3"))

    def choose(record, **fields):
        loaded = with_offered_minor(Options(), site.load(mirror, **fields), record, SimpleNamespace(verb="up", emit=site.emit))
        return choose_version(loaded, record, site.emit)

    new = Record(cluster="shop")
    assert choose(new) == "v1.36.3"
    assert choose(new, version=MINOR) == choose(running(NEWEST)) == NEWEST
    write_pins(site.lock, [("kubeadm", NEWEST)])
    assert choose(new) == NEWEST
    assert site.said == [f"the mirror does not offer Kubernetes {MINOR}: using 1.36"]


def test_an_upgrade_finds_the_newest_patch_and_an_untested_minor_only_on_request(site, internet):
    internet.announced.append(f"v{NEXT}.3")
    for asked, newest in (("", PATCH), (NEXT, f"v{NEXT}.3"), (f"{NEXT}.1", f"v{NEXT}.1")):
        assert available_versions(site.load(), running(NEWEST), asked)[0] == newest


def test_mirror_create_pins_the_patch_until_it_is_updated(site, internet):
    site.load()
    options = Options(files=(site.file,), state_dir=site.folder / "data")
    create_mirror(options, from_source=False, directory=None)
    assert (site.folder / "cache/mirror/versions.toml").read_bytes() == load_release_data.BUNDLED.read_bytes()
    internet.announced = [f"v{MINOR}.41"]
    assert site.choose() == PATCH
    create_mirror(options, from_source=False, directory=None, update=["kubeadm"])
    assert site.choose() == f"v{MINOR}.41"
    assert list(json.loads(site.lock.read_text())["components"]) == [f"v{MINOR}.41"]


@pytest.mark.parametrize(
    ("updated", "adopted"), [("2020-01-02", True), ("2020-01-01", False), ("2999-01-01", False), ("x", False)]
)
def test_a_mirrors_newer_data_only_adds(site, monkeypatch, updated, adopted):
    monkeypatch.setattr(load_release_data, "_load_bundled_data", lambda: replace(OWN, updated=date(2020, 1, 1)))
    mirror = site.mirror()
    (site.folder / "mirror/versions.toml").write_text(with_release(f"v{NEXT}.1", updated).replace('pause = "3.', 'pause = "2.'))
    assert site.choose(artifacts=mirror) == NEWEST
    now = load_release_data.version_data()
    assert (f"v{NEXT}.1" in now.releases["kubeadm"]) == adopted
    assert (now.default_minor, now.releases["kubeadm"][NEWEST]) == (MINOR, OWN.releases["kubeadm"][NEWEST])


def versions_of(loaded, version, record=None):
    needs = list_distribution_needs(loaded.spec, version, choose_components(loaded, version, record))
    return {need.name: (need.version, need.source_version) for need in needs}


@pytest.mark.parametrize(("version", "etcd"), [("v1.36.3", ("3.6.8-0", "v3.7.3")), ("v1.35.4", ("3.6.6-0", "v3.6.8"))])
def test_released_records_locks_and_mirrors_keep_their_etcd(site, version, etcd):
    loaded = site.load(version=version)
    assert versions_of(loaded, version)["etcd"] != etcd
    released = versions_of(loaded, version, running(version))
    assert released["etcd"] == etcd
    assert versions_of(loaded, version, running("v1.35.1", upgrade={"to": version})) == released
    upstream = [(name, tag) for name, (tag, _) in released.items()]
    assert versions_of(site.load(site.mirror(*upstream), version=version), version) == released
    for pins in (upstream, [(name, built or tag) for name, (tag, built) in released.items()]):
        write_pins(site.lock, pins)
        assert versions_of(loaded, version) == released


def test_other_data_changes_no_clusters_etcd_and_lowers_no_runtime(site, monkeypatch):
    loaded = site.load()
    before = versions_of(loaded, PATCH)
    older = running(PATCH).with_components(PATCH, choose_components(loaded, PATCH, None))
    (site.folder / "newer.toml").write_text(with_release(PATCH))
    monkeypatch.setenv("SLOTH_VERSIONS", str(site.folder / "newer.toml"))
    after = versions_of(loaded, PATCH)
    newer = running(PATCH).with_components(PATCH, choose_components(loaded, PATCH, None))
    kept = versions_of(loaded, PATCH, older)
    assert all(kept[name] == before[name] != after[name] for name in ("etcd", "etcdutl", "coredns", "pause"))
    assert kept["runc"] == after["runc"]
    write_pins(site.lock, [], components=older.components)
    assert versions_of(loaded, PATCH) == kept
    monkeypatch.delenv("SLOTH_VERSIONS")
    assert versions_of(loaded, PATCH, newer) == after


@pytest.mark.parametrize("target", [PATCH, f"v{NEXT}.1"])
def test_a_raised_runtime_outlasts_older_data_upgrades_and_restores(site, monkeypatch, target):
    loaded = site.load()
    record = running(PATCH).with_components(PATCH, choose_components(loaded, PATCH, None))
    (site.folder / "newer.toml").write_text(with_release(PATCH))
    monkeypatch.setenv("SLOTH_VERSIONS", str(site.folder / "newer.toml"))
    record = record.with_components(PATCH, choose_components(loaded, PATCH, record))
    monkeypatch.delenv("SLOTH_VERSIONS")
    found = versions_of(loaded, target, record)
    assert found["containerd"][0] == found["runc"][0] == "v9.0.0"
    record = record.with_components(PATCH, choose_components(loaded, PATCH, record, etcd="3.7.99"))
    assert choose_restore_components(loaded, PATCH, record, found["etcdutl"][0], site.emit)["runc"] == "v9.0.0"


@pytest.mark.parametrize(("name", "suffix"), SUFFIXES.items())
def test_older_data_never_lowers_the_cni_plugins(site, monkeypatch, name, suffix):
    loaded, version, listed = site.load(distribution=name), PATCH + suffix, OWN.shared["cni-plugins"]
    record = running(version)
    monkeypatch.setenv("SLOTH_VERSIONS", str(site.folder / "other.toml"))
    for offered, wanted in ((listed, listed), ("v1.0.0", listed), ("v1.100.0", "v1.100.0"), (listed, "v1.100.0")):
        text = load_release_data.BUNDLED.read_text().replace(f'cni-plugins = "{listed}"', f'cni-plugins = "{offered}"')
        (site.folder / "other.toml").write_text(text)
        record = record.with_components(version, choose_components(loaded, version, record))
        restored = record.with_components(version, choose_restore_components(loaded, version, record, "3.7.0", site.emit))
        for target, known in ((version, record), (f"v{NEXT}.1{suffix}", record), (version, restored)):
            found = versions_of(loaded, target, known)
            assert {found[need][0] for need in found if need.startswith("cni-")} == {wanted}
        is_implied = wanted == OWN.unrecorded["shared"]["all"]["cni-plugins"]
        assert ("cni-plugins" not in record.components.get(version, {})) == is_implied


def test_older_data_leaves_a_released_cluster_as_its_record_implies(site, monkeypatch):
    (site.folder / "older.toml").write_text(load_release_data.BUNDLED.read_text().replace('runc = "v1.', 'runc = "v0.'))
    monkeypatch.setenv("SLOTH_VERSIONS", str(site.folder / "older.toml"))
    patched = {"containerd": OWN.releases["kubeadm"]["v1.36.3"]["containerd"]}
    assert choose_components(site.load(), "v1.36.3", running("v1.36.3")) == OWN.unrecorded["kubeadm"]["1.36"] | patched


def test_a_lock_that_was_saved_with_a_bom_keeps_its_version(site):
    write_pins(site.lock, [("kubeadm", "v1.36.2")])
    site.lock.write_text(site.lock.read_text(), encoding="utf-8-sig")
    assert site.choose() == "v1.36.2"


def test_new_machines_get_the_version_and_etcd_of_the_backup(site):
    lost = Record(cluster="shop")
    for fields, wanted in (({}, "v1.36.3"), ({"version": "1.36"}, "v1.36.3"), ({"version": MINOR}, PATCH)):
        assert choose_restore_version(site.load(**fields), lost, "v1.36.3", site.emit) == wanted
    assert choose_restore_version(site.load(), running(NEWEST), "v1.36.3", site.emit) == NEWEST
    for etcd, wanted in (("3.6.8", "3.6.8-0"), ("3.7.3", "v3.7.3"), ("3.6.16", "3.6.16-0")):
        assert wanted in choose_restore_components(site.load(), "v1.36.3", lost, etcd, site.emit).values()


@pytest.fixture
def kubeadm(internet, monkeypatch):
    """Serves a script as kubeadm. The real one answers in tests/e2e/long/test_upstream.py."""
    monkeypatch.setattr(choose_component_versions, "get_local_platform", lambda: ("linux", "amd64"))
    return lambda script: internet.assets.update(kubeadm=f"#!/bin/sh\n{script}\n".encode())


def test_the_kubeadm_of_a_newer_minor_names_its_components_once(site, internet, kubeadm):
    kubeadm(IMAGES.format(etcd="3.99.1-0"))
    loaded = site.load(version=f"{NEXT}.1", artifacts={"source": "upstream"})
    prepare_deliveries(loaded, PLAN, site.emit)
    assert internet.requests == []
    (delivery,) = prepare_deliveries(loaded, UP, site.emit).values()
    found = {artifact.name: artifact.version for artifact in delivery.artifacts}
    assert [found[name] for name in ("etcd", "etcdctl", "coredns", "pause")] == ["3.99.1-0", "v3.99.1", "v1.99.0", "3.99"]
    internet.requests.clear()
    assert list(prepare_deliveries(loaded, UP, site.emit).values()) == [delivery]
    assert internet.requests == []


@pytest.mark.parametrize("tag", ["3.8.1-0", "v3.8.1"])
def test_an_upgrade_to_a_newer_minor_keeps_the_named_components_when_it_resumes(site, internet, kubeadm, tag):
    kubeadm(IMAGES.format(etcd=tag))
    loaded = site.load(artifacts={"source": "upstream"})
    target = f"v{NEXT}.1"
    before = prepare_delivery(loaded, NEWEST, site.emit, fetching=True)
    record = running(NEWEST).with_components(NEWEST, before.components)
    after = prepare_delivery(loaded, target, site.emit, fetching=True, beside=(NEWEST, target), record=record)
    found = {artifact.name: artifact.version for artifact in after.artifacts}
    assert (found["etcd"], found["etcdutl"]) == (tag, "v3.8.1")
    record = replace(record, upgrade={"to": target}).with_components(target, after.components)
    internet.requests.clear()
    assert prepare_deliveries(loaded, UP, site.emit, record) == {NEWEST: before, target: after}
    assert choose_components(loaded, target, record, etcd="3.8.1") == after.components
    assert internet.requests == []


@pytest.mark.parametrize("system", ["linux", "darwin"])
def test_the_listed_etcd_stays_if_kubeadm_names_an_older_one_or_cannot_run(site, kubeadm, monkeypatch, system):
    kubeadm(IMAGES.format(etcd="3.5.0-0"))
    monkeypatch.setattr(choose_component_versions, "get_local_platform", lambda: (system, "amd64"))
    assert choose_components(site.load(), f"v{NEXT}.1", None, site.emit)["etcd"] == OWN.releases["kubeadm"][NEWEST]["etcd"]
    assert any("cannot name" in text for text in site.said) == (system == "darwin")


@pytest.mark.parametrize("script", ["exit 1", "echo nothing", IMAGES.format(etcd="../x")])
def test_a_kubeadm_without_an_answer_ends_the_run(site, kubeadm, script):
    kubeadm(script)
    with pytest.raises(SlothError) as caught:
        prepare_deliveries(site.load(version=f"{NEXT}.1"), UP, site.emit)
    assert caught.value.code == "artifacts/components-unknown" and not site.lock.exists()


def test_an_unreleased_minor_is_named_as_such(site, internet):
    internet.refusals[f"v{NEXT}.1"] = 404
    with pytest.raises(ConfigError, match="has not been released"):
        prepare_deliveries(site.load(version=f"{NEXT}.1", artifacts={"source": "upstream"}), UP, site.emit)


def test_a_lock_with_a_component_that_is_no_version_is_refused(site):
    write_pins(site.lock, [("kubeadm", NEWEST)], components={NEWEST: {"etcd": "; id"}})
    with pytest.raises(SlothError) as caught:
        prepare_deliveries(site.load(), UP, site.emit)
    assert caught.value.code == "artifacts/lock-unreadable"
