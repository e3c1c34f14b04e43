"""Converts the errors of the JSON Schema validator to messages with the file position, value, rule and a suggestion."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.config.problem import Finding, advice, format_value, nearest, one_of
from sloth.config.tree import Path, Places, show_path
from sloth.contracts.secret_ref import FORMS
from sloth.errors import ConfigError
from sloth.files.yaml_text import yaml_line
from sloth.model.redaction import is_secret_field
from sloth.model.secret import learn

_MOST_REPEATED = 8  # choices that a hint names again after the rule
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
Explanation: TypeAlias = Callable[[Fault, Places], Iterator[Finding]]


def explain_all(faults: Iterable[Fault], places: Places) -> list[Finding]:
    """Return the findings for all validator errors, except follow-up errors.

    For example, a misspelt key is not also reported as missing under its correct name.
    """
    faults = list(faults)
    mistyped = {fault.path for fault in faults if fault.keyword == "type"}
    telling = [fault for fault in faults if fault.keyword == "type" or fault.in_names or fault.path not in mistyped]
    findings = [finding for fault in telling for finding in explain(fault, places)]
    meant = {path for finding in findings if finding.problem.code == "config/unknown-key" for path in finding.depends}
    return [found for found in findings if found.problem.code != "config/missing" or found.path not in meant]


def explain(fault: Fault, places: Places) -> Iterator[Finding]:
    """Yield the findings for one validator error. An error about several keys yields one finding per key."""
    if fault.in_names:
        yield from _bad_name(fault, places)
    elif fault.schema.get("x-secret") or _wants_secret(fault):
        yield from _not_a_reference(fault, places)
    else:
        yield from _EXPLANATIONS.get(fault.keyword, _other)(fault, places)


def _wants_secret(fault: Fault) -> bool:
    return fault.keyword in ("oneOf", "anyOf") and any("$defs/secret" in str(choice) for choice in fault.limit)


def _bad_name(fault: Fault, places: Places) -> Iterator[Finding]:
    path = (*fault.path, str(fault.value))
    mark = places.of_key(path)
    problem = ConfigError(
        "config/bad-key",
        f"`{format_value(fault.value)}` is not a valid key of `{show_path(fault.path)}`",
        where=str(mark),
        detail=f"rule: {fault.rule or fault.message}",
        hint=f"use {fault.rule}" if fault.rule else "rename the key",
    )
    yield Finding(path=path, problem=problem, mark=mark)


def _not_a_reference(fault: Fault, places: Places) -> Iterator[Finding]:
    mark = places.of(fault.path)
    literal = isinstance(fault.value, str)
    problem = ConfigError(
        "config/secret-literal" if literal else "config/secret-reference",
        f"`{show_path(fault.path)}` must refer to a secret" + (", not contain it" if literal else ""),
        where=str(mark),
        detail=f"value: ***\nrule: a reference: {FORMS}",
        hint=f"use {{env: {_variable(fault.path)}}} and set that environment variable",
    )
    if literal and not _NAME_OF_VARIABLE.match(fault.value):
        learn(fault.value)
    yield Finding(path=fault.path, problem=problem, mark=mark)


def _variable(path: Path) -> str:
    words = [str(part) for part in path if isinstance(part, str)][-2:]
    return (
        "_".join("".join(char if char.isalnum() and char.isascii() else "_" for char in word).upper() for word in words)
        or "SECRET"
    )


# Of hetzner-k3s and eksctl.
_OTHER_WORDS = {"instance_count": "count", "desiredCapacity": "count", "instance_type": "size", "instanceType": "size"}


def _unknown_keys(fault: Fault, places: Places) -> Iterator[Finding]:
    known = list(fault.schema.get("properties", {}))
    for name in fault.value:
        if name in known:
            continue
        path = (*fault.path, name)
        mark = places.of_key(path)
        missing = [key for key in known if key not in fault.value]
        meant = _OTHER_WORDS[name] if _OTHER_WORDS.get(name) in missing else nearest(name, missing)
        problem = ConfigError(
            "config/unknown-key",
            f"`{format_value(name)}` is not a field of {_owner(fault.path)}",
            where=str(mark),
            detail=f"value: {_value(path, fault.value[name])}\nrule: known fields are {one_of(sorted(known))}",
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


def _named(path: Path) -> str:
    return f"`{show_path(path)}`" if path else "the document"


def _owner(path: Path) -> str:
    return f"`{show_path(path)}`" if path else "the spec"


def _value(path: Path, value: Any) -> str:
    return "***" if isinstance(value, str) and is_secret_field(path) else format_value(value)


def _missing_keys(fault: Fault, places: Places) -> Iterator[Finding]:
    for name in fault.limit:
        if name in fault.value:
            continue
        path = (*fault.path, name)
        mark = places.of_key(path)
        rule = fault.schema.get("properties", {}).get(name, {}).get("description", "")
        problem = ConfigError(
            "config/missing",
            f"`{show_path(path)}` is missing",
            where=str(mark),
            detail=f"rule: {_owner(fault.path)} needs `{name}`" + (f": {rule}" if rule else ""),
            hint=f"add `{name}:` to {_owner(fault.path)}",
        )
        yield Finding(path=path, problem=problem, mark=mark)


def _wrong_type(fault: Fault, places: Places) -> Iterator[Finding]:
    kinds = [fault.limit] if isinstance(fault.limit, str) else list(fault.limit)
    wanted = " or ".join(_KINDS[kind] for kind in kinds)
    written = places.text(fault.path)
    yield _finding(
        fault,
        places,
        "config/type",
        f"{_named(fault.path)} must be {wanted}, not {_kind_of(fault.value)}",
        _show_example(fault) or _quote_hint(written, fault) or f"use {fault.rule or wanted}",
        said=written,
    )


def _show_example(fault: Fault) -> str:
    """Show how to write a field that takes a map, with the schema's first example."""
    if "object" not in fault.limit or not fault.schema.get("examples") or not fault.path or isinstance(fault.path[-1], int):
        return ""
    return f"write it like this: `{fault.path[-1]}: {yaml_line(fault.schema['examples'][0])}`"


def _kind_of(value: Any) -> str:
    names = (
        (bool, "true or false"),
        (int, "a whole number"),
        (float, "a number with a fraction"),
        (str, "text"),
        (list, "a list"),
        (dict, "a map"),
    )
    return next((name for kind, name in names if isinstance(value, kind)), "nothing")


def _quote_hint(written: str, fault: Fault) -> str:
    """Return a hint to add quotes if a text field has an unquoted `yes`, `on`, `1.30` or `12`; otherwise ""."""
    if not written or "string" not in fault.limit or not re.search(fault.schema.get("pattern", ""), written):
        return ""
    return f'YAML does not read {written} as text; write "{written}" in quotes'


def _wrong_choice(fault: Fault, places: Places) -> Iterator[Finding]:
    choices = [fault.limit] if fault.keyword == "const" else list(fault.limit)
    written = places.text(fault.path) or format_value(fault.value)
    is_long = len(choices) > _MOST_REPEATED and not nearest(str(fault.value), choices)
    hint = "use one of the listed values" if is_long else advice(str(fault.value), choices)
    entry = fault.path[:-1]
    if entry[:-1] == ("spec", "addons") and fault.path[-1] == "name":
        if not places.trees.keys().isdisjoint([(*entry, "values", "image"), (*entry, "image")]):
            hint = "add `use: app` to this entry, if it is an application with your own image"
        elif is_long:
            hint += "; for other software, add `use: app`, `chart`, `path`, `git` or `oci` to this entry"
    yield _finding(
        fault,
        places,
        "config/choice",
        f"`{format_value(written)}` is not a valid value of `{show_path(fault.path)}`",
        hint,
        rule=f"one of {one_of(choices)}",
    )


def _bad_pattern(fault: Fault, places: Places) -> Iterator[Finding]:
    yield _finding(
        fault,
        places,
        "config/format",
        f"`{show_path(fault.path)}` has the wrong format: `{_value(fault.path, fault.value)}`",
        f"use {fault.rule}" if fault.rule else f"use text that matches {fault.limit}",
    )


def _out_of_range(fault: Fault, places: Places) -> Iterator[Finding]:
    bound = {"minimum": "at least", "maximum": "at most", "exclusiveMinimum": "more than"}.get(fault.keyword, "less than")
    yield _finding(
        fault,
        places,
        "config/range",
        f"`{show_path(fault.path)}` is {format_value(fault.value)}, but must be {bound} {fault.limit}",
        f"use {fault.rule}" if fault.rule else f"use {bound} {fault.limit}",
    )


def _wrong_size(fault: Fault, places: Places) -> Iterator[Finding]:
    bound = "at least" if fault.keyword.startswith("min") else "at most"
    unit = {"L": "characters", "I": "items", "P": "fields"}[fault.keyword[3]]
    yield _finding(
        fault,
        places,
        "config/length",
        f"`{show_path(fault.path)}` has {len(fault.value)} {unit}, but must have {bound} {fault.limit}",
        f"use {fault.rule}" if fault.rule else f"{'add to' if bound == 'at least' else 'shorten'} `{show_path(fault.path)}`",
    )


def _repeated(fault: Fault, places: Places) -> Iterator[Finding]:
    twice = next(item for number, item in enumerate(fault.value) if item in fault.value[:number])
    yield _finding(
        fault,
        places,
        "config/duplicate",
        f"`{format_value(twice)}` appears twice in `{show_path(fault.path)}`",
        f"remove one `{format_value(twice)}`",
        rule="no duplicates",
    )


def _other(fault: Fault, places: Places) -> Iterator[Finding]:
    summary = f"`{show_path(fault.path)}` has an invalid value: `{_value(fault.path, fault.value)}`"
    rule = fault.rule or f"{fault.keyword}: {format_value(fault.limit)}"
    yield _finding(
        fault,
        places,
        "config/value",
        summary,
        f"use {fault.rule}" if fault.rule else f"see `sloth config schema` for `{show_path(fault.path)}`",
        rule=rule,
    )


def _finding(fault: Fault, places: Places, code: str, summary: str, hint: str, *, rule: str = "", said: str = "") -> Finding:
    mark = places.of(fault.path)
    rule = rule or fault.rule or str(fault.schema.get("description", "")) or f"{fault.keyword}: {format_value(fault.limit)}"
    value = "***" if "***" in _value(fault.path, fault.value) else said or format_value(fault.value)
    if isinstance(fault.value, str):
        hint = next((remedy for sign, remedy in _PASTED.items() if re.search(sign, fault.value)), hint)
    problem = ConfigError(code, summary, where=str(mark), detail=f"value: {format_value(value)}\nrule: {rule}", hint=hint)
    return Finding(path=fault.path, problem=problem, mark=mark)


_EXPLANATIONS: Mapping[str, Explanation] = {
    "additionalProperties": _unknown_keys,
    "required": _missing_keys,
    "type": _wrong_type,
    "enum": _wrong_choice,
    "const": _wrong_choice,
    "pattern": _bad_pattern,
    "format": _bad_pattern,
    **dict.fromkeys(("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"), _out_of_range),
    **dict.fromkeys(("minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"), _wrong_size),
    "uniqueItems": _repeated,
}
