"""Translates Pulumi's values to Terraform's and back. Names and shapes come from the typed SDK and the provider's schema."""

import json
import re
import typing
from functools import cache

from pulumi import _types

from tests.clouds import sdk
from tests.clouds.sdk import UNKNOWN
from tests.providers.terraform.schema import Field

_output_hints = cache(_types.output_type_types)


def terraform_name(field: Field, key: str) -> str | None:
    """Find the attribute for a property. Pulumi puts the names of lists in the plural."""
    word = key.lower().replace("pulumi", "terraform")
    for spelling in (word, word.removesuffix("s"), word.removesuffix("es"), word.removesuffix("ies") + "y"):
        if spelling in field.names:
            return field.names[spelling]
    return None


def to_config(field: Field, value, path: str, unknown: set[str]):
    """Translate inputs to a configuration. Adds the paths of those that the provider lacks to `unknown`."""
    if value is None:
        return [] if field.block and field.item else None
    if value == UNKNOWN:
        return value
    if field.shape == "object":
        unknown.update(f"{path}.{key}" for key in value if not key.startswith("__") and not terraform_name(field, key))
        given = {terraform_name(field, key): item for key, item in value.items()}
        return {name: to_config(inner, given.get(name), f"{path}.{name}", unknown) for name, inner in field.fields.items()}
    if field.shape == "map":
        return {key: to_config(field.item, item, path, unknown) for key, item in value.items()}
    if field.item:
        items = value if isinstance(value, list) else [value]  # Pulumi flattens lists of at most one item
        return [to_config(field.item, item, path, unknown) for item in items]
    if field.shape == "string" and not isinstance(value, str):
        return json.dumps(value)
    if field.shape == "number" and isinstance(value, str):
        return int(value)
    return value


def to_properties(field: Field, hints, state: dict, *, inputs_only: bool = False) -> dict:
    """Translate a state to outputs, or to the inputs that would declare it."""
    properties = {}
    for key, hint in hints.items():
        name = terraform_name(field, key)
        if name is None:  # the SDK is newer than the provider
            continue
        inner = field.fields[name]
        is_input = inner.required or (inner.settable and state[name])
        if is_input or not inputs_only:
            properties[key] = _to_property(inner, hint, state[name], inputs_only)
    return properties


def _to_property(field: Field, hint, value, inputs_only: bool):
    if value is None or value == UNKNOWN:
        return value
    hint = next(member for member in sdk._members(hint) if member is not type(None))
    item_hint = (typing.get_args(hint) or (typing.Any,))[-1]
    if field.shape == "object" and _types.is_output_type(hint):
        return to_properties(field, _output_hints(hint), value, inputs_only=inputs_only)
    if field.shape == "map":
        return {key: _to_property(field.item, item_hint, item, inputs_only) for key, item in value.items()}
    if field.item and typing.get_origin(hint):
        return [_to_property(field.item, item_hint, item, inputs_only) for item in value]
    if field.item:
        return _to_property(field.item, hint, value[0], inputs_only) if value else None
    if field.shape == "number":
        return str(value) if hint is str else float(value)
    return value


def split_path(path: str) -> list[str]:
    """Split a property path such as `metadata["user-data"]` or `disks[0].size`."""
    return [quoted or bare for quoted, bare in re.findall(r'\["(.*?)"\]|([^.\[\]]+)', path)]


def keep_prior(field: Field, config, prior, path: list[str]):
    """Return the configuration with the prior value at a property path."""
    if not path:
        return prior
    if not config or not prior or config == UNKNOWN:
        return config
    step, *rest = path
    if field.shape == "object":
        name = terraform_name(field, step)
        if name is None:
            return config
        return {**config, name: keep_prior(field.fields[name], config[name], prior[name], rest)}
    if field.shape == "map":
        merged = {**config, step: prior.get(step)}
        return {key: value for key, value in merged.items() if value is not None}
    if step != "*" and not step.isdigit():  # a flattened list
        return keep_prior(field, config, prior, ["0", *path])
    items = list(config)
    for index, old in enumerate(prior[: len(items)]):
        if step in ("*", str(index)):
            items[index] = keep_prior(field.item, items[index], old, rest)
    return items
