"""Adds the pools of existing hosts to the draft, together with their SSH login settings."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from sloth.operations.importing.common_kubernetes_settings import MESH, to_dns_label
from sloth.operations.importing.draft_spec import Draft, Item, SpecLocation, spec_location
from sloth.operations.importing.group_nodes_into_pools import Profile, add_pool, group_nodes_by_settings, make_unique_name
from sloth.operations.importing.setting_with_file_and_line import Setting

SET_PRIVATE_ADDRESS = "to keep the nodes' traffic on that network, give each host its `privateAddress`"


@dataclass(eq=False, kw_only=True)
class Host(Profile):
    """A machine that is reached over SSH."""

    name: Setting
    address: Setting
    user: Setting
    port: Setting
    key: Setting
    host_key: Setting
    private_address: Setting = field(default_factory=Setting)

    def carry_node_ip(self, draft: Draft, address: Setting) -> None:
        """Use `address` as the host's private address, unless the host already has a different private address."""
        if address.text and not address.unknown and not self.private_address:
            self.private_address = address
        elif address.text in ("", self.address.text, self.private_address.text):
            draft.skip(MESH, address)
        else:
            draft.lose(SET_PRIVATE_ADDRESS, address)


def add_host_pools(draft: Draft, hosts: Sequence[Host]) -> None:
    """Add pools with these hosts."""
    shares_user = len({host.user.text for host in hosts}) == 1
    shares_key = len({host.key.text for host in hosts}) == 1
    has_second_network = any(host.private_address.text not in ("", host.address.text) for host in hosts)
    for host in hosts:
        if shares_user:
            draft.copy(spec_location("providers.ssh.user"), host.user)
        if shares_key and host.key:
            draft.put(spec_location("providers.ssh.key"), {"file": host.key.text}, host.key)
        else:
            draft.lose("the hosts have different keys: name them in ~/.ssh/config, or add them to your SSH agent", host.key)
    names: list[str] = []
    for group in group_nodes_by_settings(draft, hosts):
        pool = add_pool(draft, "ssh", group)
        for host in group:
            names.append(make_unique_name(_choose_host_name(draft, host), names))
            location = (*pool, "hosts", Item(names[-1]))
            _add_host(draft, location, names[-1], host)
            # Also where it is the host's `address`: a pair uses the network only if both have the field.
            if has_second_network or host.private_address.unknown:
                draft.copy((*location, "privateAddress"), host.private_address)
            else:
                draft.skip("it is the host's address", host.private_address)
            if not shares_user:
                draft.copy((*location, "user"), host.user)
    draft.note("these are the old cluster's hosts: `sloth up` needs Debian or Ubuntu, and refuses a host that has Kubernetes")
    draft.note("nodes are named POOL-HOST: change selectors and volumes that name a node")
    if not any("nodePortAddresses" in location for location in draft.entries):
        draft.note("NodePorts are closed on the LAN until you name it in spec.network.kubeProxy.nodePortAddresses")


def import_bastion(draft: Draft, address: str, user: str, port: int | None, *sources: Setting) -> None:
    """Set the jump host."""
    optional = {key: value for key, value in (("user", user), ("port", port)) if value}
    if draft.put(spec_location("providers.ssh.bastion"), {"address": address, **optional}, *sources):
        draft.note("spec.providers.ssh.bastion is used for all hosts")


def _choose_host_name(draft: Draft, host: Host) -> str:
    text = host.name.text or host.address.text
    if "@" in text or draft.has_secret("name", text):
        return "host"
    return to_dns_label(text if re.fullmatch("[0-9.]+", text) else text.partition(".")[0]) or "host"


def _add_host(draft: Draft, location: SpecLocation, name: str, host: Host) -> None:
    draft.put((*location, "name"), name, host.name, fallback=name, restricts=True)
    address = "" if "@" in host.address.text else host.address.text  # what precedes it may have a password
    draft.put((*location, "address"), address, host.address, fallback=f"{name}.invalid", restricts=True)
    if host.port.number == 22:
        draft.put((*location, "name"), name, host.port)
    else:
        draft.put((*location, "port"), host.port.number, host.port)
    draft.copy((*location, "hostKey"), host.host_key)
