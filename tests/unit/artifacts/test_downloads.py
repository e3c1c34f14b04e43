"""`sloth mirror create` for a kubeadm cluster, against servers in upstream's forms."""

import json
import shutil
from pathlib import Path

import pytest

from sloth.artifacts.lock_file import lock_digest
from sloth.config.load import load
from sloth.errors import ConfigError, MachinesError, SlothError, StateError, UsageError
from sloth.pulumi.install import install_pulumi_cli
from sloth.runtime.fetch_node_artifacts import fetch_artifacts, find_known_artifacts, with_default_addons
from tests.internet import HUB, HUB_BLOBS, MIRROR, basic

COVERS = ("sloth/runtime/fetch_node_artifacts.py", "sloth/pulumi/install.py")


class Project:
    """A folder with a spec and its lock, on a machine with a cache."""

    def __init__(self, folder):
        self.folder, self.lock, self.notes = folder, folder / "sloth.lock", []

    def load(self, **fields):
        spec = {"pools": [{"name": "control", "role": "control-plane", "count": 1}], **fields}
        (self.folder / "sloth.yaml").write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
        return with_default_addons(load([self.folder / "sloth.yaml"]), None)

    def fetch(self, update=(), directory=None, **fields):
        found = fetch_artifacts(self.load(**fields), self._listen, update=update, directory=directory)
        return {each.name: each for each in found}

    def _listen(self, event):
        self.notes += [event.title] if event.kind == "note" else []

    def fail(self, kind=SlothError, **fields):
        with pytest.raises(kind) as caught:
            self.fetch(**fields)
        return caught.value

    def clear_cache(self):
        shutil.rmtree(self.folder / "cache")

    def pins(self):
        return {each["name"]: each for each in json.loads(self.lock.read_text())["artifacts"]}


def downgrade(path):
    """Make a lock or an index what released versions wrote: no digests, no runc."""
    document = json.loads(path.read_text())
    document["artifacts"] = [
        {key: value for key, value in each.items() if key != "digest"} for each in document["artifacts"] if each["name"] != "runc"
    ]
    path.write_text(json.dumps(document))


@pytest.fixture
def project(tmp_path, internet, monkeypatch, no_go):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    return Project(tmp_path)


@pytest.fixture(scope="module")
def first_run():
    return {}


@pytest.fixture
def fetched(project, internet, first_run, tmp_path_factory):
    """The artifacts of a first run, whose cache and lock the project has. Only one test makes that run."""
    if not first_run:
        found, copy = project.fetch(), tmp_path_factory.mktemp("first")
        shutil.copytree(project.folder / "cache", copy / "cache")
        shutil.copy(project.lock, copy)
        first_run.update(found=found, copy=copy, blobs=internet.blobs)
        internet.requests.clear()
    else:
        shutil.copytree(first_run["copy"], project.folder, dirs_exist_ok=True)
        internet.blobs |= first_run["blobs"]
    return first_run["found"]


def test_pinned_image_is_pulled_by_digest_after_a_new_push(project, internet, fetched):
    before = project.lock.read_text()
    assert project.pins()["busybox"]["digest"] == fetched["busybox"].digest != ""
    project.clear_cache()
    internet.pushes["library/busybox"] = 1
    assert project.fetch() == fetched
    assert (project.lock.read_text(), project.notes) == (before, [])


def test_old_lock_is_renewed_for_the_pushed_image_only(project, internet, fetched):
    before = project.pins()
    downgrade(project.lock)
    project.clear_cache()
    internet.pushes["library/busybox"] = 1
    project.fetch()
    assert [name for name, pin in project.pins().items() if pin != before[name]] == ["busybox"]
    (note,) = project.notes
    assert "busybox" in note and "pushed again" in note


def test_old_lock_gets_digests_from_the_cache_and_plans_stay_valid(project, internet, fetched):
    downgrade(project.lock)
    before = lock_digest(project.lock)
    internet.requests.clear()
    found = project.fetch()
    assert internet.requests == []
    assert project.pins()["pause"]["digest"] == found["pause"].digest
    assert lock_digest(project.lock) == before
    assert find_known_artifacts(project.load()) == tuple(found.values())


def test_changed_program_is_refused_and_the_hint_updates_its_pin(project, fetched):
    before = project.pins()
    project.lock.write_text(project.lock.read_text().replace(before["kubectl"]["sha256"], "0" * 64))
    error = project.fail(StateError)
    assert error.code == "artifacts/digest-changed"
    assert error.hint.endswith("`sloth mirror create --update kubectl`")
    project.fetch(update=["kubectl"])
    assert project.pins() == before


def test_deleted_digest_is_an_error_until_its_pin_is_updated(project, internet, fetched):
    old = fetched["busybox"]
    project.clear_cache()
    internet.pushes["library/busybox"], internet.refusals[old.digest] = 1, 404
    assert "`sloth mirror create --update busybox`" in project.fail().hint
    assert project.fetch(update=["busybox"])["busybox"].digest == project.pins()["busybox"]["digest"] != old.digest


def test_update_looks_up_a_cached_tag_again(project, internet, fetched):
    old = fetched["busybox"]
    internet.pushes["library/busybox"] = 1
    internet.requests.clear()
    assert project.fetch(update=["busybox"])["busybox"].digest != old.digest
    assert internet.pulled() == {"busybox"}
    assert project.fail(UsageError, update=["bussybox"]).code == "usage/unknown-artifact"


@pytest.mark.parametrize("locked", [True, False])
def test_new_addon_downloads_only_its_image(project, internet, locked, fetched):
    if not locked:
        project.lock.unlink()
    internet.requests.clear()
    project.fetch(artifacts={"source": "upstream"}, addons=["node-problem-detector"])
    assert all("node-problem-detector" in each.path for each in internet.requests)
    assert internet.pulled() == {"node-problem-detector"}


def test_rate_limit_has_its_own_error_and_the_next_run_continues(project, internet):
    internet.refusals["busybox/manifests"] = 429, {"Retry-After": "600"}
    error = project.fail()
    assert error.code == "artifacts/rate-limited"
    assert HUB in error.summary and "Retry-After: 600" in error.detail and "docker login docker.io" in error.hint
    internet.refusals.clear()
    internet.requests.clear()
    project.fetch()
    assert "busybox" in internet.pulled() and not internet.pulled() & {"kube-apiserver", "etcd", "pause"}


@pytest.mark.parametrize(("host", "status"), [(HUB, 403), (HUB_BLOBS, 403), ("github.com", 503)])
def test_refusing_server_is_named_and_nothing_is_built(project, internet, go, host, status):
    internet.refusals[host] = status
    error = project.fail(MachinesError)
    assert host in error.summary + error.detail and f"HTTP status {status}" in error.summary
    assert go.calls("build") == []


@pytest.mark.parametrize("status", [403, 503])
def test_servers_that_all_refuse_are_named_and_nothing_is_built(project, internet, go, status):
    internet.refusals[""] = status
    error = project.fail()
    assert (error.code, go.calls("build")) == ("artifacts/servers-refuse", [])
    assert f"{HUB}: HTTP status {status}" in error.detail and f"dl.k8s.io: HTTP status {status}" in error.detail


def test_untrusted_certificate_stops_the_run_and_nothing_is_built(project, go, monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE")
    error = project.fail()
    assert (error.code, go.calls("build")) == ("artifacts/untrusted-certificate", [])
    assert "spec.network.certificateAuthorities" in error.hint


def test_untrusted_certificate_does_not_build_the_engine(project, go, monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE")
    with pytest.raises(MachinesError) as caught:
        install_pulumi_cli()
    assert (caught.value.code, go.calls("build")) == ("artifacts/untrusted-certificate", [])


def test_registry_mirror_of_the_spec_replaces_a_blocked_registry(project, internet):
    internet.refusals[HUB] = 403
    found = project.fetch(kubernetes={"registries": {"mirrors": {"docker.io": [f"https://{MIRROR}"]}}})
    assert found["busybox"].ref.startswith("docker.io/")
    assert "busybox" in internet.pulled(MIRROR) and "pause" not in internet.pulled(MIRROR)
    pins = project.pins()
    project.clear_cache()
    internet.refusals.clear()
    project.fetch()
    assert project.pins() == pins


def test_logins_and_authorities_of_the_spec_are_used(project, internet, fetched, monkeypatch):
    internet.accounts[basic("ann", "password-of-ann")] = "ann"
    monkeypatch.setenv("HUB_PASSWORD", "password-of-ann")
    authority = Path(internet.env["SSL_CERT_FILE"]).read_text()
    monkeypatch.delenv("SSL_CERT_FILE")
    logins = {"docker.io": {"username": "ann", "password": {"env": "HUB_PASSWORD"}}}
    assert "CERTIFICATE_VERIFY_FAILED" in project.fail(update=["busybox"]).detail
    project.fetch(
        update=["busybox"], kubernetes={"registries": {"logins": logins}}, network={"certificateAuthorities": [authority]}
    )
    assert {each.authorization for each in internet.requests if each.host == HUB} == {"", "Bearer ann"}


def test_newer_patch_comes_from_upstream(project):
    found = project.fetch(kubernetes={"version": "1.35.8"})
    assert (found["kubelet"].version, found["kube-proxy"].ref) == ("v1.35.8", "registry.k8s.io/kube-proxy:v1.35.8")
    assert found["etcd"].ref == "registry.k8s.io/etcd:3.6.16-0"


def test_newer_patch_is_not_built_from_the_sources_of_another(project, go):
    error = project.fail(kubernetes={"version": "1.36.4"}, artifacts={"source": "build"})
    assert (error.code, go.calls("build")) == ("artifacts/no-recipe", [])


@pytest.mark.parametrize(
    ("part", "status", "code"),
    [
        ("v1.36.99", 404, "config/unknown-version"),
        ("v1.36.99", 403, "artifacts/not-upstream"),
        (HUB, 404, "artifacts/not-upstream"),
    ],
)
def test_only_a_missing_release_is_called_unreleased(project, internet, part, status, code):
    internet.refusals[part] = status
    assert project.fail(kubernetes={"version": "1.36.99"}).code == code


@pytest.mark.parametrize("version", ["1.34.1", "2.0.0", "1.36.04", "1.36.4+k3s1"])
def test_other_versions_are_refused(project, version):
    assert project.fail(ConfigError, kubernetes={"version": version}).code == "config/version"


def test_runc_is_pinned_and_added_to_an_old_lock_only_on_request(project, fetched):
    assert fetched["runc"].sha256 == project.pins()["runc"]["sha256"]
    downgrade(project.lock)
    project.clear_cache()
    assert "runc" not in {each.name for each in find_known_artifacts(project.load())}
    assert "runc" not in project.fetch()
    project.fetch(update=["runc"])
    assert "runc" in project.fetch()


def test_mirror_works_with_and_without_runc(project, internet, tmp_path, fetched):
    project.fetch(directory=tmp_path / "carried")
    internet.requests.clear()
    for has_runc in (True, False):
        if not has_runc:
            downgrade(tmp_path / "carried/index.json")
        project.lock.unlink()
        project.clear_cache()
        assert ("runc" in project.fetch(artifacts={"mirror": str(tmp_path / "carried")})) == has_runc
    assert internet.requests == []


def test_old_cache_without_a_lock_works_offline(project, internet, tmp_path, fetched):
    project.lock.unlink()
    downgrade(tmp_path / "cache/mirror/index.json")
    internet.refusals[""] = 502
    assert "runc" not in project.fetch()


def test_release_without_runc_is_reported_and_a_refusal_is_an_error(project, internet):
    internet.refusals["runc.sha256sum"] = 403
    assert "runc" in project.fail().summary
    internet.refusals["runc.sha256sum"] = 404
    assert "runc" not in project.fetch()
    assert "--update runc" in project.notes[0]
