"""Reports kubelet settings that are invalid, would be ignored, or are managed by sloth."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cache
from importlib.resources import files
from typing import Any

from sloth.config.format_validation_errors import Finding, format_choices
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.rules.kubelet_value_schema import VALUES
from sloth.config.schema_assembly import Schema
from sloth.config.schema_errors import explain_schema_errors
from sloth.config.yaml_tree_with_positions import Path, format_path

_MAX_PODS = 253  # a /24 less its network and broadcast addresses and the bridge
OWN_KUBELET = (
    "address", "apiVersion", "authentication", "authorization", "cgroupDriver", "clusterDNS", "clusterDomain",
    "containerRuntimeEndpoint", "imageServiceEndpoint", "kind", "podCIDR", "port", "providerID", "registerNode",
    "rotateCertificates", "staticPodPath", "tlsCertFile", "tlsPrivateKeyFile",
)  # fmt: skip


def check_kubelet_settings(context: RuleContext) -> Iterator[Finding]:
    """Check for unknown fields, fields managed by sloth, and too many pods."""
    yield from _check_kubelet_config(context, ("spec", "kubernetes", "kubelet", "config"), context.spec.kubernetes.kubelet)
    for index, pool in enumerate(context.spec.pools):
        yield from _check_kubelet_config(context, context.pool_path(index, "kubelet"), pool.kubelet)


def _check_kubelet_config(context: RuleContext, path: Path, given: Mapping[str, Any]) -> Iterator[Finding]:
    yield from _check_against_schema(context, path, given)
    for name in given:
        if name in OWN_KUBELET:
            yield _report_reserved_field(context, (*path, name), OWN_KUBELET)
    pods = given.get("maxPods")
    if isinstance(pods, int) and not isinstance(pods, bool) and not 1 <= pods <= _MAX_PODS:
        yield context.find(
            "config/range",
            (*path, "maxPods"),
            f"`{format_path((*path, 'maxPods'))}` is {pods}, but must be from 1 to {_MAX_PODS}",
            f"use a number from 1 to {_MAX_PODS}",
            value=pods,
            rule=f"every node has a /24 for its pods: {_MAX_PODS} addresses",
        )


def _report_reserved_field(context: RuleContext, path: Path, own: tuple[str, ...]) -> Finding:
    name = path[-1]
    return context.find(
        "config/reserved",
        path,
        f"sloth sets `{name}`; remove it from the spec",
        f"remove `{name}`",
        value=name,
        key=True,
        rule=f"not one of {format_choices(own)}",
    )


def _check_against_schema(context: RuleContext, path: Path, given: Mapping[str, Any]) -> Iterator[Finding]:
    """Report misspelt fields, wrong types and invalid values.

    Fields and types come from the Go types of the spec's Kubernetes version (`make kubelet`).
    """
    from sloth.config.schema_validator import find_schema_errors

    if not given:
        return
    found = find_schema_errors(_load_kubelet_schema(".".join(context.spec.kubernetes.version.split(".")[:2])), dict(given))
    places = {fault.path for fault in found}
    found = [*found, *(fault for fault in find_schema_errors(VALUES, dict(given)) if fault.path not in places)]
    yield from explain_schema_errors([replace(fault, path=(*path, *fault.path)) for fault in found], context.places)


@cache
def _load_kubelet_schema(minor: str) -> Schema:
    folder = files("sloth.config").joinpath("schema")
    known = folder.joinpath(f"kubelet-{minor}.json")
    newest = max((each.name for each in folder.iterdir() if each.name.startswith("kubelet-")), key=_parse_minor_from_filename)
    chosen = known if known.is_file() else folder.joinpath(newest)  # the version is another rule's matter
    return dict(json.loads(chosen.read_text("utf-8")))


def _parse_minor_from_filename(name: str) -> int:
    return int(name.removesuffix(".json").rpartition(".")[2])


RULES: tuple[Rule, ...] = (check_kubelet_settings,)
