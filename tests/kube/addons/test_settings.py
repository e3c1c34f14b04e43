"""Settings of an addon that need no real API server: their rules, paths to ignore, logins, and named revisions."""

import json
from dataclasses import replace
from functools import partial

import pytest

from sloth.addon_manager.helm_revision_store import Release, Releases, State
from sloth.addon_manager.preserve_ignored_fields import without_ignored
from sloth.config.load import load_recorded_spec
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ConfigError, Interrupted, KubernetesError, UsageError
from sloth.kube import Client
from sloth.manifests import run_helm
from sloth.model.addon_settings import IgnoreRule, SourceLogin
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back, show_history
from sloth.runtime.check_addon_files import require_addon_paths
from sloth.runtime.kube_transport_for_phases import CheckBeforeRequest
from sloth.runtime.load_spec_and_state import load
from tests.kube.addons.test_sources import CHART, CHART_LAYER, LOGIN, names, packed, publish, with_login, write
from tests.kube.addons.test_sources import registry as registry  # noqa: PLC0414  fixture
from tests.kube.addons.test_verbs import text, up
from tests.unit.artifacts.conftest import secure_web, tls  # noqa: F401  fixtures
from tests.unit.artifacts.web import reply

COVERS = (
    "sloth/manifests/run_helm.py",
    "sloth/model/addon_settings.py",
    "sloth/runtime/check_addon_files.py",
    "sloth/runtime/kube_transport_for_phases.py",
)


@pytest.mark.parametrize(
    ("entries", "problem"),
    [
        ("{name: hello, releaseName: a}", "`releaseName` has no effect"),
        ("{name: a, chart: 'http://example.com/a', login: {username: a, password: {env: A}}}", "`login` has no effect"),
        ("{name: a, path: a}, {name: b, path: b, releaseName: a}", "both the release default/a"),
        ("{name: hello, ignore: [{kind: A, fields: [/spec/replicas]}]}", "not a field"),
        ("{name: hello, ignore: [{kind: A, fields: [metadata.labels]}]}", "not a field"),
        ("{name: hello, timeout: soon}", "timeout"),
    ],
)
def test_setting_without_effect_is_refused(world, entries, problem):
    world.addons(f"[{entries}]")
    with pytest.raises(ConfigError, match=problem):
        load(world.options)


def test_only_a_new_chart_of_a_repository_needs_its_version(world):
    world.addons("[{name: cache, chart: example/redis}]")
    loaded = load(world.options)
    assert load_recorded_spec(loaded.raw).spec.addons[0].chart == "example/redis"
    with pytest.raises(ConfigError, match="no `version`"):
        require_addon_paths(loaded)
    require_addon_paths(loaded, lambda: ["cache"])
    (world.directory / "example/redis").mkdir(parents=True)
    require_addon_paths(loaded)


@pytest.mark.parametrize(
    ("path", "before", "after"),
    [
        ("spec.tls.crt", {"tls.crt": 1, "tls": 2}, {"tls": 2}),
        ("spec.tls\\.crt", {"tls.crt": 1, "t": 2}, {"t": 2}),
        ("spec.missing.a", {"a": {}}, {"a": {}}),
        ("spec[a].x", [{"name": "a", "x": 1}, {"name": "b", "x": 1}], [{"name": "a"}, {"name": "b", "x": 1}]),
        ("spec[*].x", [{"name": "a", "x": 1}, {"name": "b", "x": 1}], [{"name": "a"}, {"name": "b"}]),
        ("spec[1].x", [{"x": 1}, {"x": 1, "y": 2}], [{"x": 1}, {"y": 2}]),
    ],
)
def test_paths_to_ignore(path, before, after):
    item = {"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, "spec": before}
    assert without_ignored([item], [IgnoreRule(kind="A", fields=(path,))]) == [{**item, "spec": after}]
    assert without_ignored([item], [IgnoreRule(kind="A", name="b", fields=(path,))]) == [item]


def test_addon_of_the_catalogue_has_named_revisions_and_ignored_fields(world, fake_client):
    for greeting in ("one", "two", "three"):
        world.addons(f"[{{name: hello, values: {{text: {greeting}}}}}]")
        up(world)
    assert [row["revision"] for row in show_history(world.options, "hello").data["revisions"]] == [1, 2, 3]
    with pytest.raises(UsageError, match="no complete revision 4"):
        roll_back(world.options, "hello", yes=True, to=4)
    roll_back(world.options, "hello", yes=True, to=1)
    world.addons("[{name: hello, ignore: [{kind: ConfigMap, fields: [data.text]}]}]")
    assert (up(world)["changed_addons"], text(fake_client)) == ([], "one")


def test_interrupted_revision_is_stored_as_failed(fake, fake_client):
    stop = Stop()
    state = State(inputs="", rendered_as=1)
    release = Release(addon="a", name="a", namespace="default", revision=1, state=state, details={"chart": {"metadata": {}}})
    with (
        Client(fake.connection, observers=[CheckBeforeRequest(stop.check)]) as client,
        pytest.raises(Interrupted),
        Releases("a", "", client).track_deployment(release, "upgrade"),
    ):
        stop.request()
        client.list("secrets")
    assert [stored.status for stored in Releases("a", "", fake_client).read()] == ["failed"]


def test_repository_gets_the_login_and_no_argument_has_it(registry, real_helm, tmp_path, monkeypatch):
    def answer(content, handler):
        return reply(handler, 200, content) if handler.headers["Authorization"] == LOGIN else reply(handler, 401)

    def run_program(command, *rest, run=run_helm.run_program):
        assert "correct-horse" not in str(command)
        return run(command, *rest)

    monkeypatch.setattr(run_helm, "run_program", run_program)
    monkeypatch.setenv("CHARTS_PASSWORD", "correct-horse")
    entry = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "urls": ["shop.tgz"]}
    registry.routes["/index.yaml"] = partial(answer, json.dumps({"apiVersion": "v1", "entries": {"shop": [entry]}}).encode())
    registry.routes["/shop.tgz"] = partial(answer, packed(CHART))
    publish(registry, "shop", [(CHART_LAYER, "shop.tgz", packed(CHART))], private=True)
    login, wrong = (SourceLogin(username=user, password={"env": "CHARTS_PASSWORD"}) for user in ("user", "other"))
    for chart in (f"{registry.url}/shop", f"{registry.url}/shop.tgz", f"oci://{registry.host}/shop"):
        fetch = partial(names, tmp_path, chart=chart, version="1.0.0")
        assert fetch(registry.cluster, login=login) == fetch(with_login(registry)) == ["shop"]
        with pytest.raises(KubernetesError, match="cannot download"):
            fetch(with_login(registry), login=wrong)
    dependency = f"dependencies: [{{name: shop, version: 1.0.0, repository: '{registry.url}'}}]\n"
    write(tmp_path, {"all/Chart.yaml": f"apiVersion: v2\nname: all\nversion: 1.0.0\n{dependency}"})
    assert names(tmp_path, with_login(registry), path="all") == ["shop"]


def test_host_in_the_path_of_a_dependency_does_not_choose_its_login(registry, real_helm, tmp_path):
    def answer(handler):
        sent.append(handler.headers["Authorization"])
        return reply(handler, 404)

    sent = []
    cluster = with_login(registry)
    logins = {"charts.example.com": cluster.kubernetes.logins[registry.host]}
    for path in ("/x://charts.example.com/index.yaml", "/x:/charts.example.com/index.yaml"):
        registry.routes[path] = answer
    dependency = f"dependencies: [{{name: shop, version: 1.0.0, repository: '{registry.url}/x://charts.example.com'}}]\n"
    write(tmp_path, {"all/Chart.yaml": f"apiVersion: v2\nname: all\nversion: 1.0.0\n{dependency}"})
    with pytest.raises(KubernetesError):
        names(tmp_path, replace(cluster, kubernetes=replace(cluster.kubernetes, logins=logins)), path="all")
    assert set(sent) == {None}
