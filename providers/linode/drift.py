"""Drift at Linode: a firewall lists its devices, while a device names its firewall only when it is created."""

from __future__ import annotations

from sloth.api import Corrections, DriftRules, LiveStack


def attach_firewalls(live: LiveStack) -> Corrections:
    """Put all servers and the load balancer behind their firewalls again."""
    servers = {int(found.id) for found in live.found if found.machine is not None}
    balancers = {int(resource.id) for name, resource in live.resources.items() if name == "balancer"}
    corrections = {}
    for name, key, needed in (("firewall", "linodes", servers), ("balancer-firewall", "nodebalancers", balancers)):
        properties = live.resources[name].properties if name in live.resources else {}
        attached = {int(ident) for ident in properties.get(key) or ()}
        if needed - attached:
            corrections[name] = {key: sorted(attached | needed)}
    return corrections


RULES = DriftRules(restored=frozenset({"label", "linodeId"}), corrections=attach_firewalls)
