"""An entry with `use: app` in a toy cluster with the real API server."""

import json
import secrets

from sloth.addon_manager.definition import TEMPLATES, read_template
from sloth.cluster.create_or_update_cluster import bring_up
from tests.applications.kube.rollouts import RolloutRunner

BUNDLED = [read_template(name) for name in TEMPLATES]  # cached now: the toy catalogue lacks them
VALUES = {
    "image": "shop:1",
    "port": 8000,
    "health": "/healthz",
    "issuer": "mine",
    "ingressClass": "other",
    "envFile": "production.env",
    "database": "postgres",
    "migrate": "bin/migrate",
    "user": 1000,
    "workers": {"mail": "bin/worker"},
    "jobs": {"cleanup": {"schedule": "0 3 * * *", "command": "bin/cleanup"}},
}
KINDS = ("deployments", "statefulsets", "cronjobs", "jobs", "services", "ingresses", "secrets", "persistentvolumeclaims")


class App:
    def __init__(self, world, client):
        self.world, self.client, self.name = world, client, f"app-{secrets.token_hex(3)}"
        self.runner = RolloutRunner(client, self.name)

    def write(self, token="first-token", entry=None, before=(), **values):
        (self.world.directory / "production.env").write_text(f"TOKEN={token}\n")
        values["domain"] = f"{self.name}.{values.get('domain', 'example.com')}"
        values = {key: value for key, value in (VALUES | values).items() if value is not None}
        self.world.addons(json.dumps([*before, {"name": self.name, "use": "app", "values": values, **(entry or {})}]))

    def deploy(self, **values):
        self.write(**values)
        return bring_up(self.world.options, yes=True).data

    def read(self):
        listed = ((kind, item) for kind in KINDS for item in self.client.list(kind, self.name))
        return {(kind, item["metadata"]["name"]): item.get("spec") or item.get("data") for kind, item in listed}
