"""A toy cluster whose API is a fake server, and an addon with nothing to download."""

from sloth import registry
from sloth.kube import Client
from sloth.runtime import kube_transport_for_phases
from tests.unit.commands.world import World

ADDON = """
name: hello
summary: A greeting in a ConfigMap
stage: apps
provides: [greeting]
versions: [{version: v1.2.0, kubernetes: ["1.30", "1.99"]}]
values:
  type: object
  additionalProperties: false
  properties:
    text: {type: string, description: The greeting., default: hello}
    loud: {type: boolean, description: Whether it is repeated., default: false}
"""
OBJECTS = """
apiVersion: v1
kind: ConfigMap
metadata: {name: hello, namespace: kube-system}
data: {text: "${values.text}", version: "from ${addon.version}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: again, namespace: kube-system, annotations: {sloth.dev/if: "${values.loud}"}}
data: {text: "${values.text}"}
"""


class Session:
    """What phases get in place of a connection through SSH."""

    def __init__(self, connection, dry_run):
        self.client = Client(connection, dry_run=dry_run)

    def close(self):
        self.client.close()


def only_hello(tmp_path, monkeypatch):
    """Have the catalogue be this one addon; its folder."""
    place = tmp_path / "addons" / "hello"
    (place / "manifests").mkdir(parents=True)
    (place / "addon.yaml").write_text(ADDON)
    (place / "manifests" / "all.yaml").write_text(OBJECTS)
    real = registry.names
    monkeypatch.setattr(registry, "names", lambda kind: ("hello",) if kind == "addons" else real(kind))
    monkeypatch.setattr(registry, "addon", lambda name: place)
    return place


class AddonWorld(World):
    """A toy cluster with addons in its spec, whose API is the fake server."""

    def addons(self, text):
        self.write(control=1, workers=1)
        with self.spec.open("a") as stream:
            stream.write(f"  addons: {text}\n")

    def served(self, fake, monkeypatch):
        """Have the API of the cluster be that server."""

        def opened(_kubeconfig, _endpoints, dry_run=False, check=None):
            return Session(fake.connection, dry_run)

        monkeypatch.setattr(
            kube_transport_for_phases, "KubeTransport", lambda *_, **__: type("Transport", (), {"open": staticmethod(opened)})
        )
        return self
