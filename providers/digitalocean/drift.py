"""Detects drift on DigitalOcean: detached volumes and added firewalls.

sloth's firewalls apply by tag, and tags are always restored.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Any

from sloth.api import Addition, CloudReader, Corrections, DriftRules, Found, LiveStack

from .questions import list_droplets

_SERVER = "digitalocean:index/droplet:Droplet"


def attach_volumes(live: LiveStack) -> Corrections:
    """Return the corrections that reattach each node's own volumes and keep the volumes that a CSI driver has attached."""
    corrections = {}
    for server in live.plan.servers:
        if server.name not in live.resources:
            continue
        attached = live.resources[server.name].properties.get("volumeIds") or []
        detached = [volume.id for volume in live.volumes_of(server) if volume.id not in attached]
        if detached:
            corrections[server.name] = {"volume_ids": [*attached, *detached]}
    return corrections


def find_added_firewalls(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find other firewalls that allow traffic to nodes, because the rules of all firewalls of a Droplet add up."""
    if "network" not in live.resources:
        return
    own = {firewall.id for firewall in live.of_kind("Firewall")}
    droplets = {int(found.id) for found in live.found if found.kind == "server"}
    tags = {tag for droplet in live.of_kind("Droplet") for tag in droplet.properties.get("tags") or ()}
    for firewall in _list_firewalls(reader):
        admits = any(rule.get("action") != "deny" for rule in firewall.get("inbound_rules") or ())
        applies = droplets.intersection(firewall.get("droplet_ids") or ()) or tags.intersection(firewall.get("tags") or ())
        if admits and applies and firewall["id"] not in own:
            yield Addition("firewall", f"{firewall['name']} ({firewall['id']})", is_drift=False)


def _list_firewalls(reader: CloudReader) -> Iterator[Any]:
    url = reader.endpoint("https://api.digitalocean.com", "DIGITALOCEAN_API_URL")
    headers = {"Authorization": f"Bearer {reader.variable('DIGITALOCEAN_TOKEN')}"}
    for page in count(1):
        answer = reader.get_json(f"{url}/v2/firewalls?per_page=200&page={page}", headers)
        yield from answer["firewalls"] or ()
        if not (answer.get("links") or {}).get("pages", {}).get("next"):
            return


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """List the Droplets in the VPC or behind the firewall.

    A region's default VPC is skipped, because it holds unrelated Droplets and is never deleted.
    """
    networks = {item.id for item in ours if item.kind == "network" and not item.stays}
    # No survey has the firewall, but it is named like the cluster's tag.
    names = {f"{item.name.removesuffix('-tag')}-firewall" for item in ours if item.kind == "group"}
    firewalls = [firewall for firewall in _list_firewalls(reader) if firewall["name"] in names]
    ids = {ident for firewall in firewalls for ident in firewall.get("droplet_ids") or ()}
    tags = {tag for firewall in firewalls for tag in firewall.get("tags") or ()}
    for item in reader.ask(list_droplets) or ():
        if item.vpc_uuid in networks or int(item.id) in ids or tags.intersection(item.tags or ()):
            yield Found(kind="server", id=str(int(item.id)), name=item.name, token=_SERVER)


RULES = DriftRules(holder="dropletIds", corrections=attach_volumes, additions=find_added_firewalls, obstacles=list_network_users)
