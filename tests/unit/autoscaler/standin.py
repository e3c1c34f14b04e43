"""A stand-in for cluster-autoscaler: its calls in its order, with the address and certificates that the addon gives it.

Order: `RunOnce` in cluster-autoscaler/core/static_autoscaler.go of kubernetes/autoscaler 1.36.1; unregistered and failed
instances: clusterstate/clusterstate.go. What its scheduler would decide, the test says.
"""

from types import SimpleNamespace

import grpc
import yaml

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.artifacts.mirror_layout import Variant
from sloth.config.load import load_recorded_spec
from sloth.model.autoscaler_server_placement import find_autoscaler_spec
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import AddonSpec
from sloth.operations.autoscaler.grpc_messages import METHODS, SERVICE, get_message_class
from sloth.phases.addons.apply import get_digest_key

CREATING, DELETING = 2, 3
# Switched off, so that nodes need no image of cluster-autoscaler.
ADDON = '{name: autoscaler, enabled: false, values: {address: "127.0.0.1:8086"}}'


def list_objects(spec, key):
    made = load_addon("autoscaler")
    entry = find_autoscaler_spec(spec) or AddonSpec(name=made.name)
    chosen = SelectedAddon(addon=made, release=made.releases[0], spec=entry, cluster=build_cluster_facts(spec))
    images = tuple(Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in chosen.needs())
    return chosen.objects(Delivery(artifacts=images), key=key, secrets=True)


def secret_of(record):
    """The files that the pod of cluster-autoscaler gets."""
    objects = list_objects(load_recorded_spec(record.document).spec, get_digest_key(record))
    return next(each["stringData"] for each in objects if each["kind"] == "Secret")


class StandIn:
    """`nodes` gives name -> providerID of the nodes in Kubernetes."""

    def __init__(self, files, port, nodes=dict):
        config = yaml.safe_load(files["provider.yaml"])
        pems = [files[config[name].rpartition("/")[2]].encode() or None for name in ("cacert", "key", "cert")]
        host = config["address"].rpartition(":")[0]
        options = {"grpc.ssl_target_name_override": host, "grpc.enable_http_proxy": 0, "grpc.use_local_subchannel_pool": 1}
        self.channel = grpc.secure_channel(f"127.0.0.1:{port}", grpc.ssl_channel_credentials(*pems), list(options.items()))
        self.nodes = nodes

    def call(self, method, **fields):
        asked, given = map(get_message_class, METHODS.get(method, ("OfGroup", "Empty")))
        send = self.channel.unary_unary(f"/{SERVICE}/{method}", asked.SerializeToString, given.FromString)
        return send(asked(**fields), timeout=30)

    def optional(self, method, **fields):
        try:
            return self.call(method, **fields)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNIMPLEMENTED:
                raise

    def group_of(self, name, ident):
        return self.call("NodeGroupForNode", node={"name": name, "providerID": ident}).nodeGroup.id

    def loop(self, grow=None, remove=()):
        """One iteration; returns what it saw before it acted."""
        nodes = self.nodes()
        self.call("GPULabel")
        self.call("Refresh")
        groups = {each.id: (each.minSize, each.maxSize) for each in self.call("NodeGroups").nodeGroups}
        owners = {name: self.group_of(name, ident) for name, ident in nodes.items()}
        empty = {name: self.optional("NodeGroupTemplateNodeInfo", id=name) for name in groups if name not in owners.values()}
        targets = {name: self.call("NodeGroupTargetSize", id=name).targetSize for name in groups}
        instances = [each for name in groups for each in self.call("NodeGroupNodes", id=name).instances]
        for name in groups:
            self.optional("NodeGroupGetOptions", id=name)
        failed = [x for x in instances if x.status.instanceState == CREATING and x.status.errorInfo.errorCode]
        expected = [x.id for x in instances if x.status.instanceState != DELETING and x not in failed]
        for each in failed:
            self.delete(each.id, each.id)
        for name, delta in (grow or {}).items():
            self.call("GetAvailableGPUTypes")
            self.call("NodeGroupIncreaseSize", id=name, delta=delta)
        for name in remove:
            self.delete(name, nodes[name])
        return SimpleNamespace(
            groups=groups,
            owners=owners,
            targets=targets,
            templates={name: each.nodeBytes for name, each in empty.items() if each},
            unregistered=[ident for ident in expected if ident not in nodes.values()],
            errors=[(x.status.errorInfo.errorCode, x.status.errorInfo.instanceErrorClass) for x in failed],
        )

    def delete(self, name, ident):
        self.call("NodeGroupDeleteNodes", id=self.group_of(name, ident), nodes=[{"name": name, "providerID": ident}])
