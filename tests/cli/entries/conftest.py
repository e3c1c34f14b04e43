"""States in which entries are followed."""

import pytest

from sloth.addon_manager import definition
from sloth.backup.names import ARCHIVE
from sloth.testing.kube import FakeKube
from tests.cli.entries.typist import Somebody
from tests.kube.addons.toy import AddonWorld, only_hello
from tests.unit.commands import restore_flow
from tests.unit.commands.upgrade_flow import world_at_old
from tests.unit.commands.world import World


@pytest.fixture
def somebody(monkeypatch):
    """Who reads the entry of every error that was met."""
    made = Somebody(monkeypatch)
    yield made
    assert made.met <= made.read, "an entry was not followed"


@pytest.fixture
def place(tmp_path, monkeypatch):
    """An empty folder."""
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def demo(place, somebody, monkeypatch):
    """A cluster of one control-plane node and two workers."""
    somebody.world = World(place).install(monkeypatch)
    somebody.works("sloth up")
    return somebody


@pytest.fixture
def greeted(place, somebody, monkeypatch):
    """A cluster with the addon `hello`, whose spec does not name it any more."""
    definition.load_addon.cache_clear()
    only_hello(place, monkeypatch)
    with FakeKube() as server:
        somebody.world = AddonWorld(place).install(monkeypatch).served(server, monkeypatch)
        somebody.server = server
        somebody.world.addons("[hello]")
        somebody.works("sloth up")
        somebody.world.addons("[]")
        yield somebody
    definition.load_addon.cache_clear()


@pytest.fixture
def shop(place, somebody, monkeypatch):
    """Three control-plane nodes and a worker, with one backup."""
    somebody.world = restore_flow.standing(place, monkeypatch)
    somebody.backups = place / "data" / "backups" / "shop"
    [somebody.backup] = [path.name.removesuffix(ARCHIVE) for path in somebody.backups.glob(f"*{ARCHIVE}")]
    return somebody


@pytest.fixture
def old(place, somebody, monkeypatch, request):
    """A cluster with an older Kubernetes than its spec asks for. A parameter is the number of control-plane nodes."""
    control = getattr(request, "param", 1)
    somebody.world = world_at_old(place, monkeypatch, control=control, workers=1)
    somebody.world.write(control=control, workers=1, version="1.36")
    return somebody
