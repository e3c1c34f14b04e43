"""Detects drift on Hetzner Cloud. Firewalls, networks and volumes are attached through properties of servers and volumes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import pulumi_hcloud as hcloud

from sloth.api import Addition, CloudReader, DriftRules, Found, LiveStack, LiveValues

from .protected import PROTECTIONS

_SERVER = "hcloud:index/server:Server"
_BALANCER = "hcloud:index/loadBalancer:LoadBalancer"


def list_detached_volume_ids() -> set[str]:
    """List the ids of the volumes that are attached to no server."""
    volumes = hcloud.get_volumes().volumes
    return {str(int(volume.id)) for volume in volumes or () if not volume.server_id}


def find_detached_volumes(live: LiveStack) -> LiveValues:
    """Find detached volumes, for which Pulumi still reports the former server (internal/volume/resource.go)."""
    servers = [server for server in live.plan.servers if server.name in live.resources]
    detached = [volume for server in servers for volume in live.volumes_of(server) if volume.id in live.answer]
    return {name: {"serverId": 0} for name, resource in live.resources.items() if resource in detached}


def find_additions(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find further services and targets, which bypass the firewall, and routes that divert private nodes' traffic."""
    ports = {service.properties["listenPort"] for service in live.of_kind("LoadBalancerService")}
    servers = {target.properties["serverId"] for target in live.of_kind("LoadBalancerTarget")}
    for resource in live.of_kind("LoadBalancer"):
        balancer = _fetch_resource(reader, "load_balancer", resource.id)
        for service in balancer["services"]:
            if service["listen_port"] not in ports:
                yield Addition("listener", f"{service['listen_port']} of {balancer['name']}")
        for target in balancer["targets"]:
            details = target[target["type"]]
            name = details.get("id") or details.get("selector") or details.get("ip")
            if name not in servers:
                yield Addition("target", f"{target['type']} {name} of {balancer['name']}")
    for way_out in live.of_kind("NetworkRoute"):
        network = _fetch_resource(reader, "network", str(int(way_out.properties["networkId"])))
        for route in network["routes"]:
            if route["destination"] != way_out.properties["destination"]:
                yield Addition("route", f"{route['destination']} via {route['gateway']} of {network['name']}", is_drift=False)


def _fetch_resource(reader: CloudReader, kind: str, ident: str) -> Any:
    return get_json(reader, f"{kind}s/{ident}")[kind]


def get_json(reader: CloudReader, path: str) -> Any:
    """Send a GET request to Hetzner's API, and return the parsed JSON. Raises LookupError."""
    url, headers = get_api_url_and_headers(reader)
    return reader.get_json(f"{url}/{path}", headers)


def get_api_url_and_headers(reader: CloudReader) -> tuple[str, dict[str, str]]:
    """Return the URL of Hetzner's API, and the headers that authenticate a request. Raises LookupError."""
    url = reader.endpoint("https://api.hetzner.cloud/v1", "HCLOUD_ENDPOINT")
    return url, {"Authorization": f"Bearer {reader.variable('HCLOUD_TOKEN')}"}


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """List servers and load balancers in the network or behind the firewall. Pulumi's list of servers has no network ids."""
    networks = {int(item.id) for item in ours if item.kind == "network"}
    firewalls = {int(item.id) for item in ours if item.kind == "firewall"}

    def is_inside(item: Any) -> bool:
        return any(link["network"] in networks for link in item["private_net"] or ())

    for item in _list_all_pages(reader, "servers"):
        if is_inside(item) or any(firewall["id"] in firewalls for firewall in item["public_net"].get("firewalls") or ()):
            yield Found(kind="server", id=str(item["id"]), name=item["name"], token=_SERVER)
    for item in filter(is_inside, _list_all_pages(reader, "load_balancers")):
        yield Found(kind="load balancer", id=str(item["id"]), name=item["name"], token=_BALANCER)


def _list_all_pages(reader: CloudReader, collection: str) -> Iterator[Any]:
    page = 1
    while page:
        answer = get_json(reader, f"{collection}?per_page=50&page={page}")
        yield from answer[collection]
        page = answer.get("meta", {}).get("pagination", {}).get("next_page")


RULES = DriftRules(
    holder="serverId",
    question=list_detached_volume_ids,
    hidden=find_detached_volumes,
    additions=find_additions,
    protections=PROTECTIONS,
    obstacles=list_network_users,
)
