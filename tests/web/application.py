"""A toy cluster with the real API server, whose spec has an application in its second version."""

import json
import secrets
from contextlib import contextmanager

from sloth.operations.addons.actions import apply_addons
from tests.applications.kube.rollouts import RolloutRunner, read_image
from tests.web.toys import serve_toys

VALUES = {
    "port": 8000,
    "issuer": "mine",
    "ingressClass": "other",
    "database": "postgres",
    "volume": {"path": "/data", "shared": True},
    "migrate": "bin/migrate",
    "workers": {"mail": "bin/worker"},
    "jobs": {"bill": {"schedule": "0 3 * * *", "command": "bin/bill"}},
}


class Shop:
    """Its name is also its namespace."""

    def __init__(self, toys, client):
        self.toys, self.client, self.name = toys, client, f"shop{secrets.token_hex(2)}"
        self.runner = RolloutRunner(client, self.name)
        self._head = toys.world.spec.read_text()

    def write(self, **values):
        entry = {"name": self.name, "use": "app", "values": {**VALUES, "domain": f"{self.name}.example.com", **values}}
        self.toys.world.spec.write_text(f"{self._head}  addons: [{json.dumps(entry)}]\n")

    def apply(self):
        apply_addons(self.toys.world.options, [self.name], yes=True)

    def list_images(self):
        """Those of the site, the worker and the job."""
        jobs = [item["spec"]["jobTemplate"] for item in self.client.list("cronjobs", self.name)]
        return [read_image(item) for item in (*self.client.list("deployments", self.name), *jobs)]

    def count_replicas(self):
        return [item["spec"]["replicas"] for item in self.client.list("deployments", self.name)]


@contextmanager
def serve_shop(patch, folder, kube, client):
    with serve_toys(patch, folder, "api", kube=kube) as toys:
        shop = Shop(toys, client)
        with shop.runner:
            for image in ("shop:1", "shop:2"):
                shop.write(image=image)
                shop.apply()
            yield shop
