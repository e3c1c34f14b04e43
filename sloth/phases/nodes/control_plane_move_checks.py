"""Provides the checks and messages for moving a cluster from its only control-plane node to new control-plane nodes.

A move replaces the control-plane pool: the new node joins etcd, the volumes are migrated, and the old node leaves. See
docs/decisions/0066-add-then-remove.md.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from sloth.applications.render_site_ingress import list_domains, list_redirects
from sloth.contracts.lifecycle import HasContainerd
from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.hosts.copy_images_to_new_nodes import parse_loaded_images, shorten_digest
from sloth.phases.injected_tools import Tools


def build_move_blocked_error(name: str, reason: str, hint: str, detail: str = "") -> ConfigError:
    """Return the error for a move that cannot be made safely yet."""
    return ConfigError("plan/move-blocked", f"{name} cannot move: {reason}", detail=detail, where=name, hint=hint)


def build_lost_server_error(name: str, record: Record) -> ConfigError:
    """Return the error for a spec that replaces the only control-plane node although that node does not work."""
    detail = "A move copies the data from the running server. Start or repair the server, and repeat the command."
    if record.node(name).host:
        detail += f"\nIf the host of {name} is lost, give a new one its pool and name, and run `sloth backup restore`."
    else:
        detail += f"\nIf {name} is lost, undo the edit of its pool, and run `sloth backup restore`."
    summary = f"{name} has the only copy of the cluster's data, and can be replaced only by `sloth up` while it works"
    return ConfigError("plan/control-plane-replaced", summary, detail=detail, where="spec.pools", hint="sloth status")


def require_images_preserved(old: Node, tools: Tools, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Raise ConfigError if removing the old control-plane node would lose an image from `sloth images load`.

    An image is lost if the new control-plane nodes neither have the image nor will receive it.
    """
    if not cluster.record.loaded_images or not isinstance(tools.distribution, HasContainerd):
        return
    new = [node.name for node in cluster.answering_control_plane if node.name != old.name]
    members = [name for name in new if cluster.fact(name).get("kube.state") == "joined"]
    ask = Ask(title="list images", run=f"{tools.distribution.ctr()} images ls")
    answers = yield Each(title=ask.title, scripts={name: run_step(ask) for name in (old.name, *members)})
    held = {name: set(parse_loaded_images(answer.out).items()) for name, answer in answers.items()}
    lost = set()
    for name in new:
        if name in members:  # `LoadedImages` serves only the nodes that have yet to join
            present = {image for image, _ in held[name]}
            lost |= {image for image, _ in held[old.name] if image not in present}
        else:
            kept = [image for image in tools.kept_images() if image.is_for_node(name, cluster.architecture(name))]
            builds = {(image.name, shorten_digest(image.sha256)) for image in kept}
            if cluster.architecture(name) != cluster.architecture(old.name):  # the builds differ in any case
                builds |= {(image, build) for image, build in held[old.name] if any(each.name == image for each in kept)}
            lost |= {image for image, _ in held[old.name] - builds}
    if images := sorted(lost.intersection(cluster.record.loaded_images)):
        reason = "it has loaded images that this computer cannot give to the new server"
        detail = "\n".join([*images, "Load each image again, or remove it with `sloth images remove`."])
        raise build_move_blocked_error(old.name, reason, f"sloth images load {images[0]}", detail)


def list_dns_changes(spec: ClusterSpec, old: str, addresses: Sequence[str]) -> list[str]:
    """Describe the DNS records that the user must change. `addresses` are those of the new servers, as far as they are known."""
    sites = [entry.values for entry in spec.addons if entry.enabled and entry.use]
    names = [name for values in sites for name in (*list_domains(values), *list_redirects(values))]
    if spec.kubernetes.hostname and not spec.network.dns.provider:
        names.append(spec.kubernetes.hostname)
    target = " and ".join(addresses) or "the new server's address, which `sloth up` prints before the drain"
    return [f"if the DNS record of {name} points at {old}, change it to {target}" for name in dict.fromkeys(names)]
