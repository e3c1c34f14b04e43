"""Exports a managed cluster as an XRD, a Composition for function-patch-and-transform, and a composite resource.

The cluster thus becomes its own kind. No table lists the fields that hold a name, a version or a count. Instead, the Pulumi
program runs again with a different value, and each field that changes gets a patch.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from sloth.model.managed_cluster_types import ManagedPlan, NodePool
from sloth.operations.export.crossplane_resources import Object

Export = Callable[[ManagedPlan], Mapping[str, Object]]
Path = tuple[str | int, ...]
GROUP, FUNCTION = "clusters.sloth.dev", "crossplane-contrib-function-patch-and-transform"  # as Crossplane names its package
_NAME, _OTHER_NAME = "placeholder", "another-name"
_LONGEST_NAME = 20  # so that no name at a cloud has to be shortened


def composition(export: Export, plan: ManagedPlan) -> list[Object]:
    """The definition, the composition, and the composite resource for this spec. Raises ConfigError."""
    kind = "".join(part.capitalize() for part in plan.cluster.split("-")) + "Cluster"
    kind = kind if kind[0].isalpha() else f"X{kind}"
    plan, name = replace(plan, cluster=_NAME), plan.cluster
    bases = export(plan)
    patches: dict[str, list[Object]] = {logical: [] for logical in bases}

    def vary(other: ManagedPlan) -> Iterator[tuple[str, Path, Any]]:
        for logical, changed in export(other).items():
            yield from ((logical, path, value) for path, value in _find_differences(bases[logical], changed))

    for logical, path, value in vary(replace(plan, cluster=_OTHER_NAME)):
        pattern = value.replace("%", "%%").replace(_NAME, "%[1]s")
        transform = {"type": "string", "string": {"type": "Format", "fmt": pattern}}
        patches[logical].append({**_build_field_patch("metadata.name", path), "transforms": [transform]})
    for logical, path, _ in vary(replace(plan, version="0.0", pools=tuple(replace(each, version="0.0") for each in plan.pools))):
        patches[logical].append(_build_field_patch("spec.version", path))
    counts = {}
    for pool in plan.pools:
        for logical, path, value in vary(_with_more_nodes(plan, pool)):
            if "initProvider" not in path:
                patches[logical].append(_build_field_patch(f"spec.pools.{pool.pool}.count", path))
                counts[pool.pool] = _build_count_schema(pool, value)
    resources = [{"name": logical, "base": base, "patches": patches[logical]} for logical, base in bases.items()]
    wanted = {"version": plan.version, "pools": {pool: {"count": field["default"]} for pool, field in counts.items()}}
    composite = {"apiVersion": f"{GROUP}/v1alpha1", "kind": kind, "metadata": {"name": name[:_LONGEST_NAME].rstrip("-")}}
    return [_build_xrd(kind, plan.version, counts), _build_composition(kind, resources), {**composite, "spec": wanted}]


def _with_more_nodes(plan: ManagedPlan, pool: NodePool) -> ManagedPlan:
    more = replace(pool, count=pool.count + 2 * len(pool.locations))
    return replace(plan, pools=tuple(more if each is pool else each for each in plan.pools))


def _build_count_schema(pool: NodePool, value: int) -> Object:
    meaning = "The least number of nodes." if pool.most else "Nodes."
    meaning = "Nodes in each zone." if value < pool.count else meaning
    return {"type": "integer", "minimum": 1, "default": max(value, 1), "description": meaning}


def _find_differences(base: Any, other: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield the path of each value that differs between `base` and `other`, with the value in `base`."""
    if isinstance(base, dict | list):
        for key in base if isinstance(base, dict) else range(len(base)):
            yield from _find_differences(base[key], other[key], (*path, key))
    elif base != other:
        yield path, base


def _build_field_patch(source: str, path: Path) -> Object:
    target = "".join(f".{key}" if isinstance(key, str) and key.isalnum() else f"[{key}]" for key in path)
    return {"type": "FromCompositeFieldPath", "fromFieldPath": source, "toFieldPath": target.lstrip(".")}


def _build_xrd(kind: str, version: str, counts: Mapping[str, Object]) -> Object:
    def fields(**properties: Any) -> Object:
        return {"type": "object", "default": {}, "properties": properties}

    minor = {"type": "string", "pattern": r"^1\.[0-9]+$", "default": version, "description": "Minor version of Kubernetes."}
    spec = fields(version=minor, pools=fields(**{pool: fields(count=count) for pool, count in counts.items()}))
    metadata = {"type": "object", "properties": {"name": {"type": "string", "maxLength": _LONGEST_NAME}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"metadata": metadata, "spec": spec}}}
    return {
        "apiVersion": "apiextensions.crossplane.io/v2",
        "kind": "CompositeResourceDefinition",
        "metadata": {"name": f"{kind.lower()}s.{GROUP}"},
        "spec": {
            "scope": "Namespaced",
            "group": GROUP,
            "names": {"kind": kind, "plural": f"{kind.lower()}s"},
            "versions": [{"name": "v1alpha1", "served": True, "referenceable": True, "schema": schema}],
        },
    }


def _build_composition(kind: str, resources: list[Object]) -> Object:
    given = {"apiVersion": "pt.fn.crossplane.io/v1beta1", "kind": "Resources", "resources": resources}
    return {
        "apiVersion": "apiextensions.crossplane.io/v1",
        "kind": "Composition",
        "metadata": {"name": f"{kind.lower()}s.{GROUP}"},
        "spec": {
            "compositeTypeRef": {"apiVersion": f"{GROUP}/v1alpha1", "kind": kind},
            "mode": "Pipeline",
            "pipeline": [{"step": "resources", "functionRef": {"name": FUNCTION}, "input": given}],
        },
    }
