"""Compares what forces a replacement in a fake with what does in the real provider."""

import re
from collections.abc import Iterable, Iterator, Mapping

from tests.providers.adapter import Adapter, Resource
from tests.providers.terraform.provider import ProviderError

_FREE_KEYS = ("tags", "labels")


def find_disagreements(adapter: Adapter, fake, resources: Iterable[Resource], other_values: Mapping) -> dict[str, str]:
    """Plan a change of every input. Return `Type.path` -> the provider's verdict, where the fake's is another.

    `other_values` has values by `Type.path`, for inputs at which the provider refuses an invented one.
    """
    disagreements = {}
    compared = set()
    for resource in resources:
        for path, inputs in _variants(resource.inputs, resource.token.rpartition(":")[2], other_values):
            if (resource.token, path) in compared or inputs == resource.inputs:
                continue
            compared.add((resource.token, path))
            try:
                replaces = bool(adapter.plan(resource.token, resource.state, inputs).replacing)
            except ProviderError as error:
                disagreements[path] = f"refuses: {error}"
                continue
            _, replacing_in_fake = fake.replaces(resource.token, resource.inputs, inputs)
            if replaces != bool(replacing_in_fake):
                disagreements[path] = "replaces" if replaces else "updates"
    assert compared, "no resource exists"
    return disagreements


def _variants(value, path: str, other_values: Mapping) -> Iterator[tuple[str, object]]:
    """Yield copies of a value in which one leaf is changed, each with the path of that leaf."""
    if path in other_values:
        yield path, other_values[path]
    elif isinstance(value, dict) and path.lower().endswith(_FREE_KEYS):
        yield path, {**value, "other": "value"}
    elif isinstance(value, dict):
        for key, item in value.items():
            for leaf, changed in _variants(item, f"{path}.{key}", other_values):
                yield leaf, {**value, key: changed}
    elif isinstance(value, list):
        for index, item in enumerate(value):
            for leaf, changed in _variants(item, f"{path}[]", other_values):
                yield leaf, [*value[:index], changed, *value[index + 1 :]]
    elif value is not None:
        yield path, _change(value)


def _change(value):
    if isinstance(value, bool):
        return not value
    if not isinstance(value, str):
        return value + 1
    if number := re.search(r"\d+$", value):  # keeps networks and versions valid
        return f"{value[: number.start()]}{int(number[0]) + 1}"
    return f"{value}x"
