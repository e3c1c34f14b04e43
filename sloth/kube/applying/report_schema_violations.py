"""Validates manifests against schemas, and formats the findings with file, line and column."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.kube.applying.field_positions import locate_field
from sloth.kube.applying.openapi_schemas import Schemas, read_crd_schemas
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.validate_against_schema import suggest_close_match, validate_object
from sloth.kube.resource import Resource


@dataclass(frozen=True, slots=True)
class Checked:
    """The result of a validation: one line per finding, and the `unknown` objects, which only the server can check."""

    findings: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()


def collect_crd_schemas(manifests: Sequence[Manifest]) -> Schemas:
    """The schemas of the kinds that these manifests define themselves."""
    found: Schemas = {}
    for each in manifests:
        if each.object["kind"] == "CustomResourceDefinition":
            found |= read_crd_schemas(each.object)
    return found


def checked(manifests: Sequence[Manifest], schemas: Schemas, listed: Sequence[Resource]) -> Checked:
    """Validate every manifest against its schema. `listed` holds the server's kinds, for objects without a schema."""
    findings: list[str] = []
    unknown: list[str] = []
    for each in manifests:
        schema = schemas.get(each.kind)
        if schema:
            found = sorted(validate_object(each.object, schema), key=lambda one: locate_field(each.node, one.path))
            findings += [f"{each.place(one.path)}: {_format_path_prefix(one.path)}{one.what}" for one in found]
        elif any((kind.api_version, kind.kind) == (each.object["apiVersion"], each.object["kind"]) for kind in listed):
            unknown.append(f"{each.where}: {each.kind} {each.name}")
        else:
            findings.append(f"{each.place(('kind',))}: {_describe_unknown_kind(each, listed)}")
    return Checked(tuple(findings), tuple(unknown))


def _format_path_prefix(path: Sequence[str | int]) -> str:
    """Format a field path as a message prefix in the server's notation: `spec.containers[0].image: `."""
    text = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).lstrip(".")
    return f"{text}: " if text else ""


def _describe_unknown_kind(each: Manifest, listed: Sequence[Resource]) -> str:
    """Describe an unknown kind, and suggest the same kind in another API version, or a similar spelling."""
    version, kind = str(each.object["apiVersion"]), str(each.object["kind"])
    elsewhere = sorted({other.api_version for other in listed if other.kind == kind})
    if elsewhere:
        return f"`{kind}` is not of {version} but of {', '.join(elsewhere)}"
    here = {other.kind for other in listed if other.api_version == version} or {other.kind for other in listed}
    return f"the cluster has no kind `{kind}` of {version}{suggest_close_match(kind, here)}"
