"""Eight addons in an `up` that has nothing to do: real addons and API server, simulated nodes."""

import os
import time

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.model.node_binary_and_image_types import Delivery
from tests.kube.addons.contract import delivery
from tests.kube.addons.helm import helm
from tests.kube.addons.test_verbs import up
from tests.kube.addons.toy import AddonWorld
from tests.kube.real import RealKube
from tests.version_data import MINOR

# Their files can be had without the internet.
EIGHT = "[network-policy, local-path, metrics-server, traefik, descheduler, monitoring, registry, node-problem-detector]"


def test_each_node_is_asked_once_and_nothing_is_applied(tmp_path, monkeypatch, request):
    from sloth.kube.threads import WIDE
    from sloth.runtime.load_spec_and_state import load

    monkeypatch.setenv("PATH", f"{helm()}:{os.environ['PATH']}")
    server = RealKube(tmp_path)
    request.addfinalizer(server.stop)
    world = AddonWorld(tmp_path).install(monkeypatch).served(server, monkeypatch)
    monkeypatch.setattr("sloth.kube.threads.WIDE", WIDE)  # as users have them
    monkeypatch.setattr("sloth.kube.threads.time", time)
    for wait in ("await_object", "await_probe"):  # no pod runs here
        monkeypatch.setattr(f"sloth.addon_manager.installer.{wait}", lambda *_, **__: None)
    world.addons(EIGHT)
    parts = [delivery(each, tmp_path / "files") for each in chosen(load(world.options).spec, MINOR)]
    images, files = sum((each.artifacts for each in parts), ()), sum((each.files for each in parts), ())
    given = Delivery(artifacts=images, files=files, store=parts[0].store)
    monkeypatch.setattr("sloth.runtime.fetch_node_artifacts.prepare_delivery", lambda *_, **__: given)
    up(world)
    assert len(world.state.load().addons) == 8
    monkeypatch.delattr("sloth.addon_manager.installer.Installer.install")  # nothing may be applied again
    data = up(world)
    assert (data["changed"], data["changed_addons"], set(data["round_trips"].values())) == ([], [], {1})
