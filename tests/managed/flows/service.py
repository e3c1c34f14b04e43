"""A managed service for tests of sloth's own flows: no engine, and a real API server whose nodes it writes.

Nothing here claims to be a cloud. The real services are tested with the engine in tests/managed/services.
"""

from __future__ import annotations

import time
from contextlib import suppress
from dataclasses import replace

from sloth.api import Catalogue, Fee, MachineChange, Managed, Secret, Seen, SeenCluster, SeenPool, Size, Token
from sloth.errors import MachinesError
from sloth.kube import ApiError
from sloth.model.cloud_plugin_types import PriceList
from sloth.model.managed_cluster_types import GROUP_LABEL, POOL
from tests.web.overview import put
from tests.web.states import build_dns

ZONES = frozenset({"eu-central-1a", "eu-central-1b"})


class Rented(Managed):
    name = "rented"
    provider = "aws"
    title = "Rented Kubernetes"
    support = {"1.36": "2099-08-02", "1.35": "2099-03-27", "1.34": "2020-01-31"}
    cluster_type, pool_type = "test:index:Cluster", "test:index:Pool"
    included = ("metrics-server",)
    critical_quota = True
    bearer = ""  # what the API server accepts
    issued = 0

    def fee(self, spec):
        return Fee(standard=0.1, extended=0.6)

    def options_schema(self):
        words = {"type": "array", "items": {"type": "string"}}
        return {"properties": {"admins": words, "support": {"enum": ["standard", "extended"]}}}

    def token(self, cloud, spec):
        self.issued += 1
        return Token(value=Secret(self.bearer), expires=time.time() + 900)


class Cloud:
    """`sloth.contracts.managed_service_plugin_base.Service` in memory. `plans` are those that changed something."""

    def __init__(self, client, connection) -> None:
        self.client, self.server, self.authority = client, connection.server, connection.ca.decode()
        self.plan, self.plans, self.foreign = None, [], ()
        self.caller, self.account, self.spec = "role/first", "1", None
        self.newer_images = {}  # by pool
        self.refuse = lambda plan: False

    def survey(self):
        if self.plan is None:
            return Seen(caller=self.caller, account=self.account)
        pools = [SeenPool(name=x.name, version=f"{x.version}.4-x", count=x.count) for x in self.plan.pools]
        pools += [SeenPool(name=name) for name in self.foreign]
        where = {"server": self.server, "authority": self.authority, "allowed": self.plan.access_api}
        cluster = SeenCluster(version=f"{self.plan.version}.4-x", state="ACTIVE", pools=tuple(pools), **where)
        return Seen(cluster=cluster, caller=self.caller, account=self.account)

    def offer(self, wanted):
        sizes = {name: Size(name=name, locations=ZONES) for name in ("m7i.large", "m7i.xlarge")}
        return Catalogue(locations=ZONES, sizes=sizes, images={}), self.versions()

    def prices(self, wanted):
        sizes = {name: Size(name=name, usual_price=price) for name, price in (("m7i.large", 80), ("m7i.xlarge", 160))}
        return PriceList(sizes=sizes, currency="USD")

    def versions(self):
        return Rented.support

    def find_newer_images(self, pools):
        return {name: image for name, image in self.newer_images.items() if name in pools}

    def access(self):
        return self.spec.access.api

    def preview(self, plan, going):
        def things(one):
            rest = {("cluster", "cluster"): replace(one, pools=(), running="", counts={}, locations=())} if one else {}
            return rest | {(POOL, x.name): replace(x, upgrading=False, image="") for x in (one.pools if one else ())}

        old, new = things(self.plan), things(plan)
        actions = {key: "create" if key not in old else "delete" if key not in new else "update" for key in old | new}
        assert all(name in going for (_, name), action in actions.items() if action == "delete"), "deleted unannounced"
        changed = [key for key in actions if old.get(key) != new.get(key)]
        return [MachineChange(node="", action=actions[key], kind=key[0], name=key[1], provider="aws") for key in changed]

    def apply(self, plan, going):
        changed = [change.name for change in self.preview(plan, going)]
        if self.refuse(plan):
            raise MachinesError("cloud/failed", "the cloud said no", hint="sloth up")
        self.plans += [plan] if changed else []
        self.plan = plan
        self.newer_images = dict(self.newer_images.items() - {(x.name, x.image) for x in plan.pools})
        self._write_nodes()
        self._write_dns()
        return changed

    def admit(self, plan, cidr):
        self.plan = replace(self.plan, access_api=plan.access_api)
        return cidr in plan.access_api

    def upgrade_itself(self, minor):
        self.plan = replace(self.plan, version=minor)

    def scale(self, name, count):
        self.plan = replace(self.plan, pools=tuple(replace(x, count=count) if x.name == name else x for x in self.plan.pools))
        self._write_nodes()

    def leftovers(self, keep=()):
        return ["cluster", *(f"{POOL} {x.name}" for x in self.plan.pools)] if self.plan else []

    def destroy(self, keep):
        self.plan, self.kept = None, list(keep)
        self._write_nodes()
        return []

    def end(self):
        pass

    def _write_dns(self):
        """Every service brings a DNS server."""
        with suppress(ApiError):
            put(self.client, *build_dns())

    def _write_nodes(self):
        wanted = {f"{x.name}-{number}": x for x in (self.plan.pools if self.plan else ()) for number in range(x.count)}
        for node in self.client.list("nodes", labels=GROUP_LABEL):
            if node["metadata"]["name"] not in wanted:
                self.client.delete("nodes", node["metadata"]["name"])
        for name, pool in wanted.items():
            status = {"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"kubeletVersion": f"v{pool.version}.4"}}
            with suppress(ApiError):
                self.client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {**pool.labels}}})
            self.client.patch("nodes", name, {"status": status}, subresource="status")
