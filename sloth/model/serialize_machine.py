"""Converts a machine that sloth has created to and from the JSON values that are saved in the state."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import fields, replace
from typing import Any

from sloth.model.node import Machine, Profile

_TRANSIENT = ("host_key", "running", "start_hint", "outdated", "baked")  # these differ from run to run


def dump_machine(machine: Machine) -> dict[str, Any]:
    values: dict[str, Any] = json.loads(json.dumps(machine, default=_to_dict))
    return values


def parse_machine(values: Mapping[str, Any]) -> Machine:
    jump = parse_machine(values["jump"]) if "jump" in values else None
    profile = Profile(**_select_known_fields(Profile, values.get("profile", {})))
    return replace(Machine(**_select_known_fields(Machine, values)), jump=jump, profile=profile)


def _to_dict(value: Machine | Profile | Mapping[str, Any]) -> dict[str, Any]:
    if isinstance(value, Mapping):
        return dict(value)
    return {name: item for name, item in vars(value).items() if name in ("id", "address") or (item and name not in _TRANSIENT)}


def _select_known_fields(kind: type[Machine | Profile], values: Mapping[str, Any]) -> dict[str, Any]:
    known = {field.name for field in fields(kind)}
    return {name: tuple(value) if isinstance(value, list) else value for name, value in values.items() if name in known}
