"""Versions of installed addons: kept, outdated, upgraded, rolled back."""

from types import SimpleNamespace

import pytest

from sloth.addon_manager import definition, select_and_order_addons
from sloth.artifacts.lock_file import read_lock
from sloth.cluster.delete_cluster import take_down
from sloth.errors import KubernetesError, StateError, UsageError
from sloth.kube import Client
from sloth.operations.addons import upgrade_and_rollback_actions as verbs
from sloth.operations.addons.actions import apply_addons, list_addons
from sloth.runtime import lock_retry
from sloth.runtime.load_spec_and_state import load
from tests.kube.addons.test_verbs import text, up

COVERS = ("sloth/operations/addons/upgrade_and_rollback_actions.py",)


def release(hello, *versions):
    """Have the catalogue offer these, newest first."""
    given = (hello / "addon.yaml").read_text()
    lines = "".join(f'\n  - {{version: {each}, kubernetes: ["1.30", "1.99"]{more}}}' for each, more in versions)
    before, _, after = given.partition("versions:")
    after = after[after.index("\nvalues:") :]
    (hello / "addon.yaml").write_text(f"{before}versions:{lines}{after}")
    definition.load_addon.cache_clear()


def version(fake_client):
    return fake_client.get("configmaps", "hello", "kube-system")["data"]["version"]


@pytest.fixture
def newer(world, hello):
    """A cluster with v1.2.0, and a sloth that knows v1.3.0."""
    world.addons("[{name: hello, values: {text: one}}]")
    up(world)
    release(hello, ("v1.3.0", ""), ("v1.2.0", ""))
    return world


def test_a_newer_sloth_upgrades_nothing_by_itself(newer, fake_client):
    again = up(newer)
    assert again["changed"] == again["changed_addons"] == []
    assert version(fake_client) == "from v1.2.0"
    assert verbs.list_outdated(newer.options).data["addons"] == [{"name": "hello", "installed": "v1.2.0", "newest": "v1.3.0"}]


def test_an_upgrade_stays_and_a_rollback_brings_back_the_settings_as_well(newer, fake_client):
    newer.addons("[{name: hello, values: {text: two}}]")
    verbs.upgrade_addon(newer.options, "hello", to="", back=False)
    assert (version(fake_client), text(fake_client)) == ("from v1.3.0", "two")
    again = up(newer)
    assert again["changed"] == again["changed_addons"] == []
    assert verbs.list_outdated(newer.options).data["addons"] == []
    verbs.roll_back(newer.options, "hello", yes=True)
    assert (version(fake_client), text(fake_client)) == ("from v1.2.0", "one")
    assert list_addons(newer.options).data["addons"][0]["installed"] == "v1.2.0"
    up(newer)
    assert (version(fake_client), text(fake_client)) == ("from v1.2.0", "two")


@pytest.fixture
def crashing(fake_client, monkeypatch):
    real = Client.wait

    def wait(client, *words, **settings):
        if version(fake_client) == "from v1.3.0":
            raise KubernetesError("kube/not-healthy", "its pods crash", hint="sloth health")
        return real(client, *words, **settings)

    monkeypatch.setattr("sloth.addon_manager.wait_until_ready._SETTLING", ("ConfigMap",))
    monkeypatch.setattr(Client, "wait", wait)


def test_a_rollback_that_meets_a_lock_waits_and_does_not_repeat_the_upgrade(newer, fake_client, crashing, monkeypatch):
    state, after_failure = newer.state, verbs._handle_failed_upgrade

    def lock_first(*arguments, **settings):
        state.lock("autoscaler")
        after_failure(*arguments, **settings)

    monkeypatch.setattr(verbs, "_handle_failed_upgrade", lock_first)
    monkeypatch.setattr(lock_retry, "time", SimpleNamespace(monotonic=lambda: 1000.0, sleep=lambda _: state.unlock()))
    options = newer.options
    options.lock_wait.timeout, options.lock_wait.end = None, 1.0  # an earlier wait has expired
    with pytest.raises(KubernetesError):
        lock_retry.retry_while_locked(options, lambda: verbs.upgrade_addon(options, "hello", to="", back=True))
    assert version(fake_client) == "from v1.2.0"


def test_an_upgrade_that_meets_a_lock_at_its_first_change_rolls_nothing_back(newer, monkeypatch):
    def refuse(*_, **__):
        raise StateError("state/locked", "demo is locked by the autoscaler", hint="wait")

    monkeypatch.setattr("sloth.addon_manager.installer.Installer.install", refuse)
    monkeypatch.setattr(verbs, "roll_back", lambda *_, **__: pytest.fail("the addon has not changed"))
    with pytest.raises(StateError, match="is locked"):
        verbs.upgrade_addon(newer.options, "hello", to="", back=True)


def test_an_upgrade_that_does_not_become_ready_goes_back(newer, fake_client, crashing):
    with pytest.raises(KubernetesError):
        verbs.upgrade_addon(newer.options, "hello", to="", back=True)
    assert version(fake_client) == "from v1.2.0"
    with pytest.raises(KubernetesError) as caught:
        verbs.upgrade_addon(newer.options, "hello", to="v1.3.0", back=False)
    assert caught.value.hint == "sloth addons rollback hello"
    verbs.roll_back(newer.options, "hello", yes=True)
    assert newer.state.load().addons == {"hello": "v1.2.0"}


def test_an_addon_that_is_on_by_default_is_upgraded_like_others(world, hello, fake_client, monkeypatch):
    monkeypatch.setattr(select_and_order_addons, "catalogue", definition.catalogue)  # toy clusters have no defaults otherwise
    given = (hello / "addon.yaml").read_text()
    (hello / "addon.yaml").write_text(f"{given}default: [kubeadm]\n")
    definition.load_addon.cache_clear()
    world.write(control=1, workers=1)
    up(world)
    (hello / "addon.yaml").write_text(given)
    release(hello, ("v1.3.0", ""), ("v1.2.0", ""))
    verbs.upgrade_addon(world.options, "hello", to="", back=False)
    assert version(fake_client) == "from v1.3.0"
    verbs.roll_back(world.options, "hello", yes=True)
    assert version(fake_client) == "from v1.2.0"


def test_an_interrupted_upgrade_is_completed_by_the_next_run(newer, fake_client, monkeypatch):
    def killed(*_words, **_settings):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr("sloth.addon_manager.installer.Installer.install", killed)
        with pytest.raises(BaseException):  # noqa: B017  however the engine tells it
            verbs.upgrade_addon(newer.options, "hello", to="", back=False)
    up(newer)
    assert version(fake_client) == "from v1.3.0"


def test_the_versions_of_a_spec_count(newer, fake_client):
    newer.addons("[{name: hello, version: v1.2.0}]")
    with pytest.raises(UsageError) as caught:
        verbs.upgrade_addon(newer.options, "hello", to="", back=False)
    assert caught.value.code == "addons/version-in-spec"
    newer.addons("[{name: hello, version: 1.3.0}]")
    apply_addons(newer.options, ["hello"])
    assert version(fake_client) == "from v1.3.0"
    newer.addons("[{name: hello, version: 9.9.9}]")
    with pytest.raises(Exception, match="not in the catalogue"):
        load(newer.options)


def test_what_cannot_be_upgraded_is_told(newer, hello):
    release(hello, ("v1.4.0", ", from: v1.3.0"), ("v1.3.0", ""), ("v1.2.0", ""))
    with pytest.raises(UsageError) as caught:
        verbs.upgrade_addon(newer.options, "hello", to="", back=False)
    assert (caught.value.code, caught.value.hint) == ("addons/too-far", "sloth addons upgrade hello --to v1.3.0")
    with pytest.raises(UsageError) as caught:
        verbs.upgrade_addon(newer.options, "hello", to="v7.0.0", back=False)
    assert caught.value.code == "addons/unknown-version"
    with pytest.raises(UsageError) as caught:
        verbs.roll_back(newer.options, "hello", yes=True)
    assert caught.value.code == "addons/no-previous"


def test_a_version_in_the_spec_cannot_skip_a_step_either(newer, hello, fake_client):
    release(hello, ("v1.4.0", ", from: v1.3.0"), ("v1.3.0", ""))
    newer.addons("[{name: hello, version: v1.4.0}]")
    with pytest.raises(UsageError, match="in one step"):
        up(newer)
    assert version(fake_client) == "from v1.2.0"


def refused(*_words):
    raise KubernetesError("kube/not-healthy", "it failed", hint="sloth health")


@pytest.mark.parametrize(("back", "after"), [(True, "v1.2.0"), (False, "v1.3.0")])
def test_only_the_flag_rolls_a_failed_upgrade_back(newer, monkeypatch, back, after):
    monkeypatch.setattr("sloth.addon_manager.installer.Installer.install", refused)
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True, readline=lambda: "y"))
    with pytest.raises(KubernetesError):
        verbs.upgrade_addon(newer.options, "hello", to="", back=back)
    assert newer.state.load().addons == {"hello": after}


def test_an_upgrade_that_is_refused_beforehand_rolls_nothing_back(newer, fake_client, monkeypatch):
    newer.addons("[{name: hello, values: {text: two}}]")
    up(newer)
    monkeypatch.setattr("sloth.addon_manager.installer.compare_addons", refused)
    with pytest.raises(KubernetesError):
        verbs.upgrade_addon(newer.options, "hello", to="", back=True)
    assert (newer.state.load().addons, text(fake_client)) == ({"hello": "v1.2.0"}, "two")


def test_the_lock_gives_the_next_cluster_the_same_version(newer):
    lock = newer.directory / "sloth.lock"
    take_down(newer.options, yes=True)
    up(newer)
    assert newer.state.load().addons == read_lock(lock).addons() == {"hello": "v1.2.0"}
    verbs.upgrade_addon(newer.options, "hello", to="", back=False)
    assert read_lock(lock).addons() == {"hello": "v1.3.0"}
    lock.write_text(lock.read_text().replace('"v1.3.0"', "1"))
    with pytest.raises(StateError, match="must have a version"):
        up(newer)
