"""Validates a spec: first its structure with JSON Schema, then the cross-field rules. All problems are reported together."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import TEMPLATES
from sloth.config.build_spec import build_cluster_spec
from sloth.config.downgrade_errors_to_warnings import Kept, find_reason_to_tolerate
from sloth.config.fill_spec_defaults import fill_spec_defaults
from sloth.config.format_validation_errors import Finding, combine_problems, sort_problems
from sloth.config.merge_yaml_trees import remove_null_keys
from sloth.config.patch_spec_for_validation import overlaps_invalid_path, salvage_invalid_spec
from sloth.config.rules import ALL, MANAGED
from sloth.config.rules.context import RuleContext
from sloth.config.rules.pools import warn_of_missing_providers
from sloth.config.rules.refuse_plaintext_secrets import find_literal_secrets, find_masked_values
from sloth.config.rules.run_plugin_checks import drop_reported_findings, run_plugin_checks
from sloth.config.schema_assembly import (
    DEFAULT_PROVIDER,
    Schema,
    assemble_schema,
    read_kubernetes_fields,
    strip_internal_keywords,
    version_schema,
)
from sloth.config.schema_errors import Fault, explain_schema_errors
from sloth.config.schema_validator import find_schema_errors as find_faults
from sloth.config.yaml_tree_with_positions import Path, PositionIndex, Tree
from sloth.model.kubernetes_version_rules import format_minor_version
from sloth.model.redaction import register_secrets_for_masking
from sloth.model.spec import ClusterSpec


@dataclass(frozen=True, kw_only=True)
class Checked:
    """A spec without problems."""

    spec: ClusterSpec
    effective: dict[str, Any]
    defaulted: frozenset[Path]
    warnings: tuple[str, ...] = ()


def build_published_schema() -> dict[str, Any]:
    """The whole published JSON Schema, with the fields of every plugin."""
    document = assemble_schema(
        registry.names("providers"), registry.names("distributions"), (*registry.names("addons"), *TEMPLATES)
    )
    return dict(strip_internal_keywords(document))


def check_spec(tree: Tree, files: Sequence[str], kept: Kept | None = None) -> Checked:
    """Check and complete a merged spec (`null` means "not given"). Raises ConfigError with every problem found."""
    given = remove_null_keys(tree).plain()
    document = assemble_schema(_named_providers(given), _named_distributions(given), _named_addons(given))
    places = PositionIndex(tree)
    register_secrets_for_masking(given)  # first: from then on they are masked in every message
    secrets = [*find_literal_secrets(tree), *find_masked_values(given, places)]
    faults = find_faults(document, given)
    _set_default_version(document, given, None if faults else kept)
    findings = explain_schema_errors(faults, places)
    wrong = [path for finding in findings for path in (finding.path, *finding.depends)]
    findings += [found for found in secrets if not overlaps_invalid_path(found.path, wrong)]
    checked, further = _check_cross_field_rules(document, given, faults, places)
    if checked and not faults:
        checked, further = _downgrade_tolerated(checked, further, kept)
    findings += [
        found for found in further if not any(overlaps_invalid_path(path, wrong) for path in (found.path, *found.depends))
    ]
    if findings or checked is None:
        raise combine_problems(sort_problems(findings, files), files)
    return replace(checked, warnings=(*checked.warnings, *warn_of_missing_providers(checked.spec, checked.defaulted, places)))


def build_unchecked_spec(tree: Tree) -> Checked:
    """Fill in a spec's defaults and build the spec without validation.

    Raises ValueError if the spec has an unsupported `kind` or `apiVersion`.
    """
    given = remove_null_keys(tree).plain()
    document = assemble_schema(_named_providers(given), _named_distributions(given), _named_addons(given))
    for name in ("apiVersion", "kind"):
        if given.get(name) not in (None, *document["properties"][name]["enum"]):
            raise ValueError(name)
    defaulted = fill_spec_defaults(document, given)
    return Checked(spec=build_cluster_spec(document, given), effective=given, defaulted=defaulted)


def _downgrade_tolerated(checked: Checked, findings: Sequence[Finding], kept: Kept | None) -> tuple[Checked, list[Finding]]:
    """Turn the tolerated findings into warnings, and return the others."""
    warnings = []
    refusals = []
    for finding in findings:
        if reason := find_reason_to_tolerate(finding, checked.spec, checked.effective, kept):
            warnings.append(f"{finding.mark}: {finding.problem.summary} ({finding.problem.hint}); {reason}")
        else:
            refusals.append(finding)
    return replace(checked, warnings=tuple(warnings)), refusals


def _set_default_version(document: Schema, given: Any, kept: Kept | None) -> None:
    """Set the schema's default version to the cluster's current minor version, so that the rules check against it.

    Otherwise, use a minor version that the distribution supports.
    """
    schema = version_schema(document)
    for name in _named_distributions(given):
        minors = [format_minor_version(version) for version in registry.distribution(name).versions()]
        if minors and schema["default"] not in minors:
            schema["default"] = minors[0]
        if kept and "version" not in given["spec"].get("kubernetes", {}):
            schema["default"] = kept.kept_minor(given["metadata"]["name"], name) or schema["default"]


def _check_cross_field_rules(
    document: Schema, given: Any, faults: Sequence[Fault], places: PositionIndex
) -> tuple[Checked | None, list[Finding]]:
    """Apply the cross-field rules to the valid parts of the spec. Return the built spec, if any, and the findings."""
    effective = salvage_invalid_spec(document, given, faults)
    if effective is None:
        return None, []
    defaulted = fill_spec_defaults(document, effective)
    checked = Checked(spec=build_cluster_spec(document, effective), effective=effective, defaulted=defaulted)
    context = RuleContext(spec=checked.spec, places=places, effective=effective, document=document)
    rules = MANAGED if registry.managed(checked.spec.kubernetes.distribution) else ALL
    found = [finding for rule in rules for finding in rule(context)]
    return checked, found if faults else [*found, *drop_reported_findings(list(run_plugin_checks(context)), found)]


def _named_providers(given: Any) -> tuple[str, ...]:
    """Return the registered providers that the spec names, and the default provider for pools that name none."""
    spec = given.get("spec") if isinstance(given, dict) else None
    pools = spec.get("pools") if isinstance(spec, dict) else None
    options = spec.get("providers") if isinstance(spec, dict) else None
    named = [pool.get("provider") for pool in _iter_dicts(pools)]
    keys = list(options) if isinstance(options, dict) else []
    return tuple(name for name in registry.names("providers") if name in (*named, *keys, DEFAULT_PROVIDER))


def _named_distributions(given: Any) -> tuple[str, ...]:
    """Return the spec's distribution, or the default if the spec names none. The result is empty for an unknown name."""
    spec = given.get("spec") if isinstance(given, dict) else None
    kubernetes = spec.get("kubernetes") if isinstance(spec, dict) else None
    default = read_kubernetes_fields()["distribution"]["default"]
    named = kubernetes.get("distribution", default) if isinstance(kubernetes, dict) else default
    return tuple(name for name in registry.names("distributions") if name == named)


def _named_addons(given: Any) -> tuple[str, ...]:
    """Known addons with settings in this spec."""
    spec = given.get("spec") if isinstance(given, dict) else None
    named = [
        addon.get("use") or addon.get("name") for addon in _iter_dicts(spec.get("addons") if isinstance(spec, dict) else None)
    ]
    return tuple(name for name in (*registry.names("addons"), *TEMPLATES) if name in named) if named else ()


def _iter_dicts(value: Any) -> Iterator[dict[str, Any]]:
    items: Iterable[Any] = value if isinstance(value, list) else ()
    return (item for item in items if isinstance(item, dict))
