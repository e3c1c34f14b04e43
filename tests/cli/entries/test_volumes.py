"""The entries about volumes on nodes."""

from sloth.errors import ConnectError
from sloth.model.local_volume_types import Volume
from sloth.phases.volumes import guard

COVERS = ("sloth/phases/volumes/guard.py",)


def test_volume_on_a_leaving_node(demo, monkeypatch):
    volume = Volume(name="pv-1", claim="shop/orders", bound=True, nodes=("work-2",))
    monkeypatch.setattr(guard, "list_volumes", lambda *_, **__: [volume])
    demo.fails("sloth nodes remove work-2", "volumes/would-be-lost")
    demo.follow("volumes/would-be-lost")
    demo.works("sloth nodes remove work-2 --lose-volumes")


def test_api_that_lists_no_volumes(demo, monkeypatch):
    def fail(*_, **__):
        raise ConnectError("kube/route-lost", "the API does not respond", hint="sloth health")

    monkeypatch.setattr(guard, "list_volumes", fail)
    demo.fails("sloth nodes remove work-2", "volumes/unknown")
    demo.follow("volumes/unknown")


def test_unknown_claim(demo):
    demo.fails("sloth volumes reset shop/orders", "volumes/not-found")
    demo.follow("volumes/not-found")
