"""Members of etcd behind the orders of real phases and distributions."""

from __future__ import annotations

import json
import re
from dataclasses import replace

from sloth.artifacts.mirror_layout import Variant
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Each, FetchArtifacts, Say
from sloth.operations.upgrade.etcd_plan import MEMBER_FACT
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.distributions.kubeadm.run import run
from tests.unit.phases.orders import Player

OLD, NEW = "v1.36.3", "v1.37.2"


class Killed(BaseException):
    """The end of a run that nothing catches."""


def delivery(version, etcd="", origin="upstream"):
    components = KUBEADM.default_components(version)
    components = KUBEADM.with_etcd(components, etcd) if etcd else components
    needs = KUBEADM.needs_with(version, components)
    artifacts = tuple(Variant(need=need, origin=origin).artifact(sha256="ab" * 32, size=1) for need in needs)
    return Delivery(artifacts=artifacts, by_architecture={"amd64": artifacts}, components=components)


class EtcdWorld(Player):
    """Has one member for each given version; "" is one that is down."""

    def __init__(self, *versions, origin="upstream"):
        super().__init__()
        self.members = {f"control-{number}": version for number, version in enumerate(versions, 1)}
        self.origin = origin
        self.history = [dict(self.members)]
        self.deliveries = {}
        self.kill_after = None  # restarts
        self.stuck = ()  # members that come back with the version that they had

    def inspected(self, running=OLD, target=NEW, *, images=True, facts=None, spec=None, **record):
        """Return the cluster after `InspectCluster`. Without `images`, etcd is bundled."""
        base = cluster(len(self.members), spec=spec)
        seen = {}
        for name, version in self.members.items():
            tag = f"v{version}" if self.origin == "source" else f"{version}-0"
            image = {"kube.etcd.image": f"registry.k8s.io/etcd:{tag}"} if images and version else {}
            seen[name] = Facts(values={"kube.state": "joined", MEMBER_FACT + name: version, **image, **(facts or {})})
        versions = [target, *filter(None, [record.get("upgrade", {}).get("to")])]
        self.deliveries = {version: delivery(version, origin=self.origin) if images else Delivery() for version in versions}
        saved = replace(base.record, kubernetes_version=running, **record)
        return replace(
            base, record=saved, version=target, facts=seen, delivery=self.deliveries[target], deliveries=self.deliveries
        )

    @property
    def said(self):
        return "\n".join(order.text for order in self.of(Say))

    def _answer(self, order):
        if isinstance(order, FetchArtifacts):
            fetched = {version: delivery(version, etcd, self.origin) for version, etcd in order.etcd.items()}
            self.deliveries = self.deliveries | fetched
            return self.deliveries
        if isinstance(order, Each):
            return {name: self._run(name, script) for name, script in order.scripts.items()}
        return super()._answer(order)

    def _run(self, name, script):
        done = run(script, {**self._etcdctl(), "read the version of etcdutl": f"etcdutl version: {self.members[name]}\nAPI"})
        assert done.error is None
        for step in done.steps:
            if step.title.startswith("restart etcd") and name not in self.stuck:
                image, version = re.search(r"^image=(\S+:v?([\d.]+)\S*)", step.run, re.MULTILINE).groups()
                assert f"import {image}" in done.titles, "nodes may have no registry"
                self.members[name] = version
                self.history.append(dict(self.members))
                if len(self.history) - 1 == self.kill_after:
                    raise Killed
        return done.value

    def _etcdctl(self):
        """Answer in the formats of etcdctl/README.md."""
        listed, health, status = [], [], []
        for number, (name, version) in enumerate(self.members.items(), 1):
            host = f"https://10.90.0.{number}"
            listed.append(f"{number}, started, {name}, {host}:2380, {host}:2379, false")
            if version:
                health.append({"endpoint": f"{host}:2379", "health": True})
                status.append({"Endpoint": f"{host}:2379", "Status": {"version": version}})
        return {
            "list etcd members": "\n".join(listed),
            "ask etcd members for health": json.dumps(health),
            "check whether etcd members are alive": json.dumps(status),
        }
