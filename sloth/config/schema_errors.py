"""Converts the errors of the JSON Schema validator to messages with the file position, value, rule and a suggestion."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.config.format_validation_errors import Finding, find_similar_word, format_choices, format_value, suggest_choice
from sloth.config.yaml_tree_with_positions import Path, PositionIndex, format_path
from sloth.contracts.resolve_secret_references import FORMS
from sloth.errors import ConfigError
from sloth.files.go_safe_yaml_writer import format_yaml_line
from sloth.model.redaction import is_secret_field
from sloth.model.secret import learn

_MAX_CHOICES_IN_HINT = 8  # choices that a hint names again after the rule
_KINDS = {
    "string": "text",
    "integer": "a whole number",
    "number": "a number",
    "boolean": "true or false",
    "object": "a map (`key: value` lines)",
    "array": "a list (`- item` lines)",
    "null": "nothing",
}
# Signs of a value that was copied from a template or a web page. It looks right, so the field's rule would not help.
_PASTED = {
    r"\$\{\w+\}|\A\$[A-Z_]+\Z": "write the value itself: sloth expands no variables in a spec",
    r"\A[\u2018-\u201e].*[\u2018-\u201e]\Z": 'replace the curly quotes with straight ones (")',
    r"[\u00a0\u200b\u2010-\u2014]": "type the value again: it has a typographic dash or an invisible space",
}


@dataclass(frozen=True, kw_only=True)
class Fault:
    """The relevant parts of a validator error."""

    path: Path
    keyword: str
    limit: Any  # the keyword's value in the schema
    value: Any
    schema: Mapping[str, Any]
    message: str
    in_names: bool = False  # it is about a key, not about the value at `path`

    @property
    def rule(self) -> str:
        """The rule in words, "" if the schema has none."""
        return str(self.schema.get("x-rule", ""))


_NAME_OF_VARIABLE = re.compile(r"[A-Z_][A-Z0-9_]*\Z")  # `token: CLOUD_TOKEN`: a name that was meant for {env: …}
Explanation: TypeAlias = Callable[[Fault, PositionIndex], Iterator[Finding]]


def explain_schema_errors(faults: Iterable[Fault], places: PositionIndex) -> list[Finding]:
    """Return the findings for all validator errors, except follow-up errors.

    For example, a misspelt key is not also reported as missing under its correct name.
    """
    faults = list(faults)
    mistyped = {fault.path for fault in faults if fault.keyword == "type"}
    telling = [fault for fault in faults if fault.keyword == "type" or fault.in_names or fault.path not in mistyped]
    findings = [finding for fault in telling for finding in explain_schema_error(fault, places)]
    meant = {path for finding in findings if finding.problem.code == "config/unknown-key" for path in finding.depends}
    return [found for found in findings if found.problem.code != "config/missing" or found.path not in meant]


def explain_schema_error(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    """Yield the findings for one validator error. An error about several keys yields one finding per key."""
    if fault.in_names:
        yield from _explain_bad_key(fault, places)
    elif fault.schema.get("x-secret") or _is_secret_expected(fault):
        yield from _explain_bad_secret(fault, places)
    else:
        yield from _EXPLANATIONS.get(fault.keyword, _explain_other_error)(fault, places)


def _is_secret_expected(fault: Fault) -> bool:
    return fault.keyword in ("oneOf", "anyOf") and any("$defs/secret" in str(choice) for choice in fault.limit)


def _explain_bad_key(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    path = (*fault.path, str(fault.value))
    mark = places.locate_key(path)
    problem = ConfigError(
        "config/bad-key",
        f"`{format_value(fault.value)}` is not a valid key of `{format_path(fault.path)}`",
        where=str(mark),
        detail=f"rule: {fault.rule or fault.message}",
        hint=f"use {fault.rule}" if fault.rule else "rename the key",
    )
    yield Finding(path=path, problem=problem, mark=mark)


def _explain_bad_secret(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    mark = places.of(fault.path)
    literal = isinstance(fault.value, str)
    problem = ConfigError(
        "config/secret-literal" if literal else "config/secret-reference",
        f"`{format_path(fault.path)}` must refer to a secret" + (", not contain it" if literal else ""),
        where=str(mark),
        detail=f"value: ***\nrule: a reference: {FORMS}",
        hint=f"use {{env: {_suggest_variable_name(fault.path)}}} and set that environment variable",
    )
    if literal and not _NAME_OF_VARIABLE.match(fault.value):
        learn(fault.value)
    yield Finding(path=fault.path, problem=problem, mark=mark)


def _suggest_variable_name(path: Path) -> str:
    words = [str(part) for part in path if isinstance(part, str)][-2:]
    return (
        "_".join("".join(char if char.isalnum() and char.isascii() else "_" for char in word).upper() for word in words)
        or "SECRET"
    )


# Of hetzner-k3s and eksctl.
_OTHER_TOOLS_FIELDS = {"instance_count": "count", "desiredCapacity": "count", "instance_type": "size", "instanceType": "size"}


def _explain_unknown_keys(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    known = list(fault.schema.get("properties", {}))
    for name in fault.value:
        if name in known:
            continue
        path = (*fault.path, name)
        mark = places.locate_key(path)
        missing = [key for key in known if key not in fault.value]
        meant = _OTHER_TOOLS_FIELDS[name] if _OTHER_TOOLS_FIELDS.get(name) in missing else find_similar_word(name, missing)
        problem = ConfigError(
            "config/unknown-key",
            f"`{format_value(name)}` is not a field of {_describe_parent(fault.path)}",
            where=str(mark),
            detail=f"value: {_format_masked_value(path, fault.value[name])}\n"
            f"rule: known fields are {format_choices(sorted(known))}",
            hint=f"did you mean `{meant}`?" if meant else _advise_removal(path),
        )
        yield Finding(path=path, problem=problem, mark=mark, depends=((*fault.path, meant),) if meant else ())


def _advise_removal(path: Path) -> str:
    hint = f"remove `{format_value(path[-1])}`"
    if len(path) <= 2 and is_secret_field(path):  # where other tools keep the cloud's token
        return f"{hint}; credentials come from environment variables, which `sloth doctor` names"
    if path[:-1] in (("spec", "maintenance"), ("spec", "backup")) and str(path[-1]).lower() in ("timezone", "time_zone", "tz"):
        return f"{hint}, and convert the time: windows and schedules are in UTC"
    if path[:-1] == ("spec", "kubernetes", "kubelet"):
        return f"{hint}, or move it below `config` if it is a field of KubeletConfiguration"
    if path[:-2] == ("spec", "addons"):
        return f"{hint}, or move it below `values` if it is a setting of the addon or application"
    return hint


def _describe_field(path: Path) -> str:
    return f"`{format_path(path)}`" if path else "the document"


def _describe_parent(path: Path) -> str:
    return f"`{format_path(path)}`" if path else "the spec"


def _format_masked_value(path: Path, value: Any) -> str:
    return "***" if isinstance(value, str) and is_secret_field(path) else format_value(value)


def _explain_missing_keys(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    for name in fault.limit:
        if name in fault.value:
            continue
        path = (*fault.path, name)
        mark = places.locate_key(path)
        rule = fault.schema.get("properties", {}).get(name, {}).get("description", "")
        problem = ConfigError(
            "config/missing",
            f"`{format_path(path)}` is missing",
            where=str(mark),
            detail=f"rule: {_describe_parent(fault.path)} needs `{name}`" + (f": {rule}" if rule else ""),
            hint=f"add `{name}:` to {_describe_parent(fault.path)}",
        )
        yield Finding(path=path, problem=problem, mark=mark)


def _explain_wrong_type(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    kinds = [fault.limit] if isinstance(fault.limit, str) else list(fault.limit)
    wanted = " or ".join(_KINDS[kind] for kind in kinds)
    written = places.text(fault.path)
    yield _build_finding(
        fault,
        places,
        "config/type",
        f"{_describe_field(fault.path)} must be {wanted}, not {_describe_value_type(fault.value)}",
        _show_example(fault) or _advise_quotes(written, fault) or f"use {fault.rule or wanted}",
        said=written,
    )


def _show_example(fault: Fault) -> str:
    """Show how to write a field that takes a map, with the schema's first example."""
    if "object" not in fault.limit or not fault.schema.get("examples") or not fault.path or isinstance(fault.path[-1], int):
        return ""
    return f"write it like this: `{fault.path[-1]}: {format_yaml_line(fault.schema['examples'][0])}`"


def _describe_value_type(value: Any) -> str:
    names = (
        (bool, "true or false"),
        (int, "a whole number"),
        (float, "a number with a fraction"),
        (str, "text"),
        (list, "a list"),
        (dict, "a map"),
    )
    return next((name for kind, name in names if isinstance(value, kind)), "nothing")


def _advise_quotes(written: str, fault: Fault) -> str:
    """Return a hint to add quotes if a text field has an unquoted `yes`, `on`, `1.30` or `12`; otherwise ""."""
    if not written or "string" not in fault.limit or not re.search(fault.schema.get("pattern", ""), written):
        return ""
    return f'YAML does not read {written} as text; write "{written}" in quotes'


def _explain_wrong_choice(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    choices = [fault.limit] if fault.keyword == "const" else list(fault.limit)
    written = places.text(fault.path) or format_value(fault.value)
    is_long = len(choices) > _MAX_CHOICES_IN_HINT and not find_similar_word(str(fault.value), choices)
    hint = "use one of the listed values" if is_long else suggest_choice(str(fault.value), choices)
    entry = fault.path[:-1]
    if entry[:-1] == ("spec", "addons") and fault.path[-1] == "name":
        if not places.trees.keys().isdisjoint([(*entry, "values", "image"), (*entry, "image")]):
            hint = "add `use: app` to this entry, if it is an application with your own image"
        elif is_long:
            hint += "; for other software, add `use: app`, `chart`, `path`, `git` or `oci` to this entry"
    yield _build_finding(
        fault,
        places,
        "config/choice",
        f"`{format_value(written)}` is not a valid value of `{format_path(fault.path)}`",
        hint,
        rule=f"one of {format_choices(choices)}",
    )


def _explain_bad_pattern(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    yield _build_finding(
        fault,
        places,
        "config/format",
        f"`{format_path(fault.path)}` has the wrong format: `{_format_masked_value(fault.path, fault.value)}`",
        f"use {fault.rule}" if fault.rule else f"use text that matches {fault.limit}",
    )


def _explain_out_of_range(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    bound = {"minimum": "at least", "maximum": "at most", "exclusiveMinimum": "more than"}.get(fault.keyword, "less than")
    yield _build_finding(
        fault,
        places,
        "config/range",
        f"`{format_path(fault.path)}` is {format_value(fault.value)}, but must be {bound} {fault.limit}",
        f"use {fault.rule}" if fault.rule else f"use {bound} {fault.limit}",
    )


def _explain_wrong_length(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    bound = "at least" if fault.keyword.startswith("min") else "at most"
    unit = {"L": "characters", "I": "items", "P": "fields"}[fault.keyword[3]]
    yield _build_finding(
        fault,
        places,
        "config/length",
        f"`{format_path(fault.path)}` has {len(fault.value)} {unit}, but must have {bound} {fault.limit}",
        f"use {fault.rule}" if fault.rule else f"{'add to' if bound == 'at least' else 'shorten'} `{format_path(fault.path)}`",
    )


def _explain_duplicate_item(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    twice = next(item for number, item in enumerate(fault.value) if item in fault.value[:number])
    yield _build_finding(
        fault,
        places,
        "config/duplicate",
        f"`{format_value(twice)}` appears twice in `{format_path(fault.path)}`",
        f"remove one `{format_value(twice)}`",
        rule="no duplicates",
    )


def _explain_other_error(fault: Fault, places: PositionIndex) -> Iterator[Finding]:
    summary = f"`{format_path(fault.path)}` has an invalid value: `{_format_masked_value(fault.path, fault.value)}`"
    rule = fault.rule or f"{fault.keyword}: {format_value(fault.limit)}"
    yield _build_finding(
        fault,
        places,
        "config/value",
        summary,
        f"use {fault.rule}" if fault.rule else f"see `sloth config schema` for `{format_path(fault.path)}`",
        rule=rule,
    )


def _build_finding(
    fault: Fault, places: PositionIndex, code: str, summary: str, hint: str, *, rule: str = "", said: str = ""
) -> Finding:
    mark = places.of(fault.path)
    rule = rule or fault.rule or str(fault.schema.get("description", "")) or f"{fault.keyword}: {format_value(fault.limit)}"
    value = "***" if "***" in _format_masked_value(fault.path, fault.value) else said or format_value(fault.value)
    if isinstance(fault.value, str):
        hint = next((remedy for sign, remedy in _PASTED.items() if re.search(sign, fault.value)), hint)
    problem = ConfigError(code, summary, where=str(mark), detail=f"value: {format_value(value)}\nrule: {rule}", hint=hint)
    return Finding(path=fault.path, problem=problem, mark=mark)


_EXPLANATIONS: Mapping[str, Explanation] = {
    "additionalProperties": _explain_unknown_keys,
    "required": _explain_missing_keys,
    "type": _explain_wrong_type,
    "enum": _explain_wrong_choice,
    "const": _explain_wrong_choice,
    "pattern": _explain_bad_pattern,
    "format": _explain_bad_pattern,
    **dict.fromkeys(("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"), _explain_out_of_range),
    **dict.fromkeys(("minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"), _explain_wrong_length),
    "uniqueItems": _explain_duplicate_item,
}
