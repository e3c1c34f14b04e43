"""Manages servers directly through Vultr's API instead of Pulumi.

The Pulumi plugin queries the "VPC 2.0" API after creating, reading or updating a server, and Vultr has removed that API
(terraform-provider-vultr, issue 753). The properties keep the plugin's names, so that stacks written by the plugin stay valid.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from sloth.api import CLUSTER_TAG, ID_TAG, NODE_TAG, CloudApi, DirectResource, Properties

from .client import Client, RefusedError, UncertainError, retry_with_backoff

Instance = Mapping[str, Any]  # as the API has it

_BOOT_TIMEOUT = 1200.0  # seconds until a server must run, or have its new plan
_LISTING_TIMEOUT = 60.0  # seconds until the API must show a new server
_DELETION_TIMEOUT = 300.0  # seconds until a deleted server must be gone
_OWN_TAGS = (f"{CLUSTER_TAG}:", f"{ID_TAG}:", f"{NODE_TAG}:")
# terraform-provider-vultr, resource_vultr_instance.go: 2.27.1 expects one wording, 2.32.0 the other.
_MISSING = re.compile(r"invalid instance.id|instance not found", re.IGNORECASE)
# Property -> field of the API (vultr/govultr, instance.go).
_READ_AND_SENT = {
    "region": "region",
    "plan": "plan",
    "osId": "os_id",
    "label": "label",
    "hostname": "hostname",
    "tags": "tags",
    "firewallGroupId": "firewall_group_id",
}
_SENT = {
    **_READ_AND_SENT,
    "vpcIds": "attach_vpc",
    "sshKeyIds": "sshkey_id",
    "userData": "user_data",
    "enableIpv6": "enable_ipv6",
    "activationEmail": "activation_email",
}
# Not `default_password` and `kvm`, the URL of the console: both give access to the server.
_READ = {**_READ_AND_SENT, "id": "id", "mainIp": "main_ip", "internalIp": "internal_ip", "powerStatus": "power_status"}
# Property -> its name among a server's `features`, and its values for on and off.
_FEATURES = {
    "backups": ("auto_backups", "enabled", "disabled"),
    "ddosProtection": ("ddos_protection", True, False),
    "enableIpv6": ("ipv6", True, False),
}


def resources(api: CloudApi) -> Mapping[str, DirectResource]:
    """Return the resource types that sloth manages without Pulumi's plugin, by type token."""
    return {"vultr:index/instance:Instance": Servers(Client(api))}


class Servers:
    """Implements `DirectResource` for instances."""

    inputs = (*_READ_AND_SENT, "vpcIds")
    immutable = ("region", "osId", "hostname", "userData", "sshKeyIds")

    def __init__(self, client: Client) -> None:
        self._client = client

    def compare(self, known: Properties, wanted: Properties) -> list[str]:
        """Return the properties that differ, and the features that somebody has turned on. An additional VPC does not count."""
        differing = [
            key for key in (*self.inputs, "userData", "sshKeyIds") if key in wanted and _is_property_changed(key, known, wanted)
        ]
        return [*differing, *(key for key, (_, on, _) in _FEATURES.items() if known.get(key) == on != wanted.get(key))]

    def create(self, wanted: Properties) -> Properties:
        """Create the server, unless its node already has a server, and wait until the server runs."""
        # The survey is older than this call: it lacks a server of a killed run that was listed late, or of an earlier try.
        if twins := self._find_duplicates(wanted):
            raise LookupError(f"the cluster has a server {wanted['label']} already: {twins[0]}; no second one was created")
        ident = self._request_server(wanted)
        return self._read_properties(self._wait_for_instance(ident, _is_ready, "run"))

    def read(self, ident: str) -> Properties | None:
        """Return the server's properties; None if it does not exist."""
        instance = self._fetch_instance(ident)
        return None if instance is None else self._read_properties(instance)

    def update(self, ident: str, changes: Properties) -> Properties:
        """Apply the `changes` that the server does not have yet. No VPC is detached, and no feature is turned off."""
        live = self.read(ident)
        if live is None:
            raise LookupError(f"server {ident}: instance not found")
        missing = {key: changes[key] for key in self.inputs if key in changes and _is_property_changed(key, live, changes)}
        if not missing:
            return live
        if "vpcIds" in missing:
            missing["vpcIds"] = [vpc for vpc in missing["vpcIds"] if vpc not in live["vpcIds"]]
        self._client.request("PATCH", f"instances/{ident}", _build_body(missing))
        plan = missing.get("plan", live["plan"])
        return self._read_properties(
            self._wait_for_instance(ident, lambda instance: instance["plan"] == plan, f"have the plan {plan}")
        )

    def delete(self, ident: str) -> None:
        """Delete the server, and wait until it is gone, because until then its VPC and volumes stay in use."""
        try:
            self._client.request("DELETE", f"instances/{ident}")
        except LookupError as error:
            if "pending destruction" not in str(error) and self._fetch_instance(ident) is not None:
                raise
        if all(self._fetch_instance(ident) is not None for _ in retry_with_backoff(_DELETION_TIMEOUT)):
            raise LookupError(f"server {ident} still exists {_DELETION_TIMEOUT:.0f} s after its deletion")

    def _request_server(self, wanted: Properties) -> str:
        """Request the server exactly once, and return its id. The API has no idempotency key to detect a repeated request."""
        try:
            return str(self._client.request_once("POST", "instances", _build_body(wanted))["instance"]["id"])
        except UncertainError as error:
            for _ in retry_with_backoff(_LISTING_TIMEOUT):
                if twins := self._find_duplicates(wanted):
                    return twins[0]
            raise LookupError(f"{error}; no server {wanted['label']} has appeared within {_LISTING_TIMEOUT:.0f} s") from None

    def _find_duplicates(self, wanted: Properties) -> list[str]:
        """Return the ids of servers with this label and the same tags of cluster and node. A label alone proves nothing."""
        marks = _select_own_tags(wanted["tags"])
        listed = self._client.list_all("instances", "instances", label=wanted["label"])
        ids = [item["id"] for item in listed if item["label"] == wanted["label"] and _select_own_tags(item["tags"]) == marks]
        return [ident for ident in ids if self._fetch_instance(ident) is not None]  # a list may still have a deleted one

    def _fetch_instance(self, ident: str) -> Instance | None:
        try:
            instance: Instance = self._client.request("GET", f"instances/{ident}")["instance"]
        except RefusedError as error:
            if error.status in (400, 404) and _MISSING.search(str(error)):
                return None
            # A removed API answers 404 too, and a server that passes for deleted is created again.
            if error.status == 404 and all(item["id"] != ident for item in self._client.list_all("instances", "instances")):
                return None
            raise
        return instance

    def _wait_for_instance(self, ident: str, is_done: Callable[[Instance], bool], description: str) -> Instance:
        for waited in retry_with_backoff(_BOOT_TIMEOUT):
            with suppress(UncertainError):
                instance = self._fetch_instance(ident)
                if instance is not None and is_done(instance):
                    return instance
                if instance is None and waited >= _LISTING_TIMEOUT:
                    raise LookupError(f"server {ident} has disappeared")
        raise LookupError(f"timed out after {_BOOT_TIMEOUT:.0f} s waiting for server {ident} to {description}")

    def _read_properties(self, instance: Instance) -> Properties:
        vpcs = self._client.list_all(f"instances/{instance['id']}/vpcs", "vpcs")
        features = instance.get("features") or ()
        return {
            **{key: instance[field] for key, field in _READ.items()},
            "tags": instance["tags"] or [],
            "vpcIds": [vpc["id"] for vpc in vpcs],
            **{key: on if name in features else off for key, (name, on, off) in _FEATURES.items()},
        }


def _is_property_changed(key: str, known: Properties, wanted: Properties) -> bool:
    if key == "tags":
        return set(wanted[key]) != set(known.get(key) or ())
    if key == "vpcIds":
        return not set(wanted[key]) <= set(known.get(key) or ())
    return bool(wanted[key] != known.get(key))


def _build_body(properties: Properties) -> dict[str, Any]:
    body = {field: properties[key] for key, field in _SENT.items() if key in properties}
    if "user_data" in body:
        body["user_data"] = base64.b64encode(body["user_data"].encode()).decode()
    return body


def _select_own_tags(tags: list[str] | None) -> set[str]:
    return {tag for tag in tags or () if tag.startswith(_OWN_TAGS)}


def _is_ready(instance: Instance) -> bool:
    """Whether the server runs and can take a volume (vultr/ansible-collection-vultr, pull request 89)."""
    is_running = (instance["status"], instance["power_status"]) == ("active", "running")
    return is_running and instance["server_status"] not in ("none", "locked")
