"""Reads a tenant's desired settings from a file and from flags, and validates them like the cluster's spec."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from importlib.resources import files
from pathlib import Path
from typing import Any

from sloth.applications.issue_and_revoke_access_tokens import ACCOUNTS
from sloth.errors import UsageError

# RFC 1123 label, as the API demands it of a namespace.
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_QUANTITIES = ("cpu", "memory", "storage")
_FLAGS = "the command line"


@dataclass(frozen=True)
class Tenant:
    """A tenant.

    `spec` has the fields of tenant.schema.json with their defaults; `podSecurity` defaults to the cluster's level.
    """

    name: str
    spec: Mapping[str, Any]


def load_tenant(name: str, file: Path | None, flags: Mapping[str, Any]) -> Tenant:
    """Build a tenant from a file and from flags, which take precedence.

    Raises UsageError for an invalid name, and ConfigError with all other problems.
    """
    from sloth.config.fill_spec_defaults import fill_schema_defaults
    from sloth.config.format_validation_errors import combine_problems, sort_problems
    from sloth.config.load import read_spec_file
    from sloth.config.merge_yaml_trees import merge, remove_null_keys
    from sloth.config.rules.refuse_mistaken_units import check_amounts
    from sloth.config.schema_errors import explain_schema_errors
    from sloth.config.schema_validator import find_schema_errors
    from sloth.config.yaml_reader import parse_spec_file
    from sloth.config.yaml_tree_with_positions import Mark, PositionIndex, build_tree

    if not _NAME.fullmatch(name) or name in ("default", ACCOUNTS) or name.startswith("kube-"):
        raise UsageError(
            "tenants/name",
            f"`{name}` cannot be the name of a tenant",
            detail=f"rule: lower-case letters, digits and `-`, at most 63 characters; not `default`, `{ACCOUNTS}` or `kube-…`",
            hint="choose another name, such as `shop`",
        )
    over = build_tree({key: value for key, value in flags.items() if value is not None}, Mark(_FLAGS, 1, 1))
    tree = remove_null_keys(merge(parse_spec_file(read_spec_file(str(file)), str(file), strict=True), over) if file else over)
    schema = json.loads(files("sloth.operations.tenants").joinpath("tenant.schema.json").read_text("utf-8"))
    given = _stringify_quantities(tree.plain())
    findings = explain_schema_errors(find_schema_errors(schema, given), PositionIndex(tree)) or list(
        check_amounts(PositionIndex(tree))
    )
    if findings:
        names = [str(file or _FLAGS), _FLAGS]
        raise combine_problems(sort_problems(findings, names), names[:1])
    fill_schema_defaults(schema, given)
    return Tenant(name, given)


def _stringify_quantities(given: Any) -> Any:
    """Convert numeric quantities to strings. YAML reads `cpu: 8` as a number; the API accepts both, but stores a string."""
    if not isinstance(given, dict):
        return given
    numbers = {key: str(given[key]) for key in _QUANTITIES if type(given.get(key)) in (int, float)}
    return {**given, **numbers, **({"container": _stringify_quantities(given["container"])} if "container" in given else {})}
