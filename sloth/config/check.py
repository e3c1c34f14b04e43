"""Validates a spec: first its structure with JSON Schema, then the cross-field rules. All problems are reported together."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth import registry
from sloth.catalogue.folder import TEMPLATES
from sloth.config.assemble import DEFAULT_PROVIDER, Schema, assemble, published, read_kubernetes_fields, version_schema
from sloth.config.build import build
from sloth.config.defaults import fill
from sloth.config.explain import Fault, explain_all
from sloth.config.merge import without_nulls
from sloth.config.problem import Finding, combine, in_order
from sloth.config.rules import ALL, MANAGED
from sloth.config.rules.context import RuleContext
from sloth.config.rules.plugins import new_findings, plugins
from sloth.config.rules.pools import list_forgotten_providers
from sloth.config.rules.secrets import literals, masked_values
from sloth.config.salvage import rests_on, salvage
from sloth.config.tolerated import Kept, tolerance
from sloth.config.tree import Path, Places, Tree
from sloth.config.validator import faults as find_faults
from sloth.model.redaction import learn_secrets
from sloth.model.spec import ClusterSpec
from sloth.model.versions import minor_text


@dataclass(frozen=True, kw_only=True)
class Checked:
    """A spec without problems."""

    spec: ClusterSpec
    effective: dict[str, Any]
    defaulted: frozenset[Path]
    warnings: tuple[str, ...] = ()


def schema() -> dict[str, Any]:
    """The whole published JSON Schema, with the fields of every plugin."""
    document = assemble(registry.names("providers"), registry.names("distributions"), (*registry.names("addons"), *TEMPLATES))
    return dict(published(document))


def check(tree: Tree, files: Sequence[str], kept: Kept | None = None) -> Checked:
    """Check and complete a merged spec (`null` means "not given"). Raises ConfigError with every problem found."""
    given = without_nulls(tree).plain()
    document = assemble(_providers(given), _distributions(given), _addons(given))
    places = Places(tree)
    learn_secrets(given)  # first: from then on they are masked in every message
    secrets = [*literals(tree), *masked_values(given, places)]
    faults = find_faults(document, given)
    _set_default_version(document, given, None if faults else kept)
    findings = explain_all(faults, places)
    wrong = [path for finding in findings for path in (finding.path, *finding.depends)]
    findings += [found for found in secrets if not rests_on(found.path, wrong)]
    checked, further = _across(document, given, faults, places)
    if checked and not faults:
        checked, further = _tolerate(checked, further, kept)
    findings += [found for found in further if not any(rests_on(path, wrong) for path in (found.path, *found.depends))]
    if findings or checked is None:
        raise combine(in_order(findings, files), files)
    return replace(checked, warnings=(*checked.warnings, *list_forgotten_providers(checked.spec, checked.defaulted, places)))


def trust(tree: Tree) -> Checked:
    """Complete and build a spec without checking it. Raises ValueError if it is of another kind or version."""
    given = without_nulls(tree).plain()
    document = assemble(_providers(given), _distributions(given), _addons(given))
    for name in ("apiVersion", "kind"):
        if given.get(name) not in (None, *document["properties"][name]["enum"]):
            raise ValueError(name)
    defaulted = fill(document, given)
    return Checked(spec=build(document, given), effective=given, defaulted=defaulted)


def _tolerate(checked: Checked, findings: Sequence[Finding], kept: Kept | None) -> tuple[Checked, list[Finding]]:
    """Turn the tolerated findings into warnings, and return the others."""
    warnings = []
    refusals = []
    for finding in findings:
        if reason := tolerance(finding, checked.spec, checked.effective, kept):
            warnings.append(f"{finding.mark}: {finding.problem.summary} ({finding.problem.hint}); {reason}")
        else:
            refusals.append(finding)
    return replace(checked, warnings=tuple(warnings)), refusals


def _set_default_version(document: Schema, given: Any, kept: Kept | None) -> None:
    """Set the schema's default version to the cluster's current minor version, so that the rules check against it.

    Otherwise, use a minor version that the distribution supports.
    """
    schema = version_schema(document)
    for name in _distributions(given):
        minors = [minor_text(version) for version in registry.distribution(name).versions()]
        if minors and schema["default"] not in minors:
            schema["default"] = minors[0]
        if kept and "version" not in given["spec"].get("kubernetes", {}):
            schema["default"] = kept.kept_minor(given["metadata"]["name"], name) or schema["default"]


def _across(document: Schema, given: Any, faults: Sequence[Fault], places: Places) -> tuple[Checked | None, list[Finding]]:
    """Apply the cross-field rules to the valid parts of the spec. Return the built spec, if any, and the findings."""
    effective = salvage(document, given, faults)
    if effective is None:
        return None, []
    defaulted = fill(document, effective)
    checked = Checked(spec=build(document, effective), effective=effective, defaulted=defaulted)
    context = RuleContext(spec=checked.spec, places=places, effective=effective, document=document)
    rules = MANAGED if registry.managed(checked.spec.kubernetes.distribution) else ALL
    found = [finding for rule in rules for finding in rule(context)]
    return checked, found if faults else [*found, *new_findings(list(plugins(context)), found)]


def _providers(given: Any) -> tuple[str, ...]:
    """Return the registered providers that the spec names, and the default provider for pools that name none."""
    spec = given.get("spec") if isinstance(given, dict) else None
    pools = spec.get("pools") if isinstance(spec, dict) else None
    options = spec.get("providers") if isinstance(spec, dict) else None
    named = [pool.get("provider") for pool in _maps(pools)]
    keys = list(options) if isinstance(options, dict) else []
    return tuple(name for name in registry.names("providers") if name in (*named, *keys, DEFAULT_PROVIDER))


def _distributions(given: Any) -> tuple[str, ...]:
    """The spec's distribution if it is known, otherwise the default one."""
    spec = given.get("spec") if isinstance(given, dict) else None
    kubernetes = spec.get("kubernetes") if isinstance(spec, dict) else None
    default = read_kubernetes_fields()["distribution"]["default"]
    named = kubernetes.get("distribution", default) if isinstance(kubernetes, dict) else default
    return tuple(name for name in registry.names("distributions") if name == named)


def _addons(given: Any) -> tuple[str, ...]:
    """Known addons with settings in this spec."""
    spec = given.get("spec") if isinstance(given, dict) else None
    named = [addon.get("use") or addon.get("name") for addon in _maps(spec.get("addons") if isinstance(spec, dict) else None)]
    return tuple(name for name in (*registry.names("addons"), *TEMPLATES) if name in named) if named else ()


def _maps(value: Any) -> Iterator[dict[str, Any]]:
    items: Iterable[Any] = value if isinstance(value, list) else ()
    return (item for item in items if isinstance(item, dict))
