"""Puts the addons of `--addons` into the run's spec, as addons.yaml says."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import yaml

from sloth import registry
from sloth.addon_manager.definition import CNI, load_addon
from sloth.addon_manager.distribution_components import list_conflicting_components
from sloth.model.kubernetes_version_rules import format_minor_version
from sloth.model.spec import AddonSpec, ClusterSpec
from tools.accept.commands import Failed

_ANY_KEY = Path(__file__).resolve().with_name("any-key.txt")
_LOCAL_NETWORK = "172.30.255.0/24"  # fixed, because the spec names addresses of it before it exists


@dataclass(frozen=True)
class Entry:
    """A row of addons.yaml, which explains the fields."""

    use: str = ""
    refused: str = ""
    provider: str = ""
    storage_class: str = ""
    values: Mapping[str, Any] = field(default_factory=dict)
    asks: Sequence[str] = ()
    any_keys: Sequence[str] = ()

    def fits(self, provider: str) -> bool:
        return provider != "local" if self.provider == "cloud" else self.provider in ("", provider)


_ROWS = yaml.safe_load(Path(__file__).with_name("addons.yaml").read_text("utf-8"))
ENTRIES = {name: Entry(**row) for name, row in _ROWS.items()}


def add_addons(document: dict[str, Any], names: Sequence[str], provider: str) -> None:
    """Put the addons in place of those of `init`. Raises Failed for one that this run cannot check."""
    spec = document["spec"]
    spec["addons"] = [] if any("storage" in load_addon(name).provides for name in names) else [{"name": "local-path"}]
    for pool in spec["pools"]:
        pool["count"] = 1  # the checks expect two workers, of which the run adds one
    for name in names:
        entry = ENTRIES.get(name, Entry(refused="tools/accept/addons.yaml does not list it"))
        if not entry.use:
            raise Failed(f"{name} has no check: {entry.refused}")
        if not entry.fits(provider):
            raise Failed(f"{name} cannot be checked with the provider {provider}: it needs {entry.provider} machines")
        values = {**entry.values, **{value: _read_value(name, value) for value in entry.asks}}
        values |= {value: {"file": str(_ANY_KEY)} for value in entry.any_keys}
        if entry.provider == "local":
            spec["providers"]["local"].setdefault("network", _LOCAL_NETWORK)
        if "addresses" in values:
            values["addresses"] = [f"{address}/32" for address in list_spare_addresses(spec)]
        if CNI in load_addon(name).provides:
            spec.setdefault("network", {})["cni"] = name
        spec["addons"].append({"name": name, "values": values})


def list_spare_addresses(spec: Mapping[str, Any]) -> list[str]:
    """Return an address of the local nodes' network for each round. Nodes get the lowest ones. Raises Failed."""
    network = spec["providers"].get("local", {}).get("network")
    try:
        return [str(IPv4Network(network)[place]) for place in (-2, -3, -4)] if network else []
    except (ValueError, IndexError) as error:
        raise Failed(f"spec.providers.local.network: {error}") from None


def name_variable(value: str) -> str:
    """Return `ADDON_CLIENT_ID` for `clientId`."""
    return "ADDON_" + re.sub("(?=[A-Z])", "_", value).upper()


def _read_value(name: str, value: str) -> str | dict[str, str]:
    variable = name_variable(value)
    if not os.environ.get(variable):
        raise Failed(f"{name} needs its value `{value}`: set {variable}")
    return {"env": variable} if value in load_addon(name).secrets() else os.environ[variable]


def refuse_bundled(spec: ClusterSpec, names: Sequence[str]) -> None:
    """Refuse an addon whose check the distribution's own component would pass. Raises Failed."""
    for name in names:
        if load_addon(name).is_included_in(spec) or list(
            list_conflicting_components(AddonSpec(name=name), spec, spec.kubernetes.version)
        ):
            raise Failed(f"{name} cannot be checked on {spec.kubernetes.distribution}, which bundles the same: choose kubeadm")


def find_upgrade(distribution: str) -> tuple[str, str]:
    """Return the distribution's last two minors, the older one first."""
    minors = {format_minor_version(version) for version in registry.distribution(distribution).versions()}
    *_, older, newest = sorted(minors, key=lambda minor: int(minor.split(".")[1]))
    return older, newest
