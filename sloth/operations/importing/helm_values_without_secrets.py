"""Imports the values of a Helm chart, and replaces each value that may be a secret with a reference."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from sloth.config.yaml_tree_with_positions import Path, format_path
from sloth.model.redaction import find_secrets, looks_random
from sloth.model.redaction.secret_names import suggests_secret
from sloth.operations.importing.draft_spec import MIN_SECRET_LENGTH, Draft, SpecLocation
from sloth.operations.importing.setting_with_file_and_line import Setting

# Scripts, files, logins and addresses with a path or query have secrets that no name gives away.
_PLAIN_WORD = re.compile(r"(?:[a-z]+://)?[\w.*-]*(?::[0-9]{1,5})?/?|[\w./%-]+|[\w.-]+/[\w./-]+:[\w.-]+")
# Texts whose form leaves no room for a password: a cron schedule, and a Git repository without a login.
_HARMLESS_TEXT = re.compile(
    r"[0-9*/,?-]+( [0-9*/,?-]+){2,3}( ([0-9*/,?-]|[A-Z]{3})+){2}|@(yearly|monthly|weekly|daily|hourly)"
    r"|(https://|ssh://git@|git@)[a-z0-9.-]+[:/][\w./-]+\.git|https://(github\.com|gitlab\.com|codeberg\.org)/[\w.-]+/[\w.-]+"
)
_MAIL_ADDRESS = re.compile(r"[\w.+-]+@([a-z0-9-]+\.)+[a-z]{2,}")
_LONG_FLAG = re.compile(r"--([a-zA-Z][\w.-]*)(?:=(.+))?")
_LOGIN_FLAG = re.compile("pass|pw|auth|user|login|key|token|secret|cred", re.IGNORECASE)
_COMMAND_LINE = re.compile("(command|args|arguments)$", re.IGNORECASE)
_BESIDE_A_NAME = ("operator", "effect", "value", "values", "name", "secretName", "existingSecret", "path", "property")


def import_chart_values(draft: Draft, addon: SpecLocation, values: Setting) -> None:
    """Copy a chart's values into the addon.

    If any value is missing, the addon is disabled, because the chart's defaults may be less restrictive or have a known password.
    """
    name = draft.get(addon)["name"]
    withheld = _find_secret_values(draft, values)
    is_whole = bool(values.fields) or not values
    variables: list[str] = []
    for leaf, path in withheld.items():
        variable = re.sub("[^A-Z0-9]+", "_", f"{name}.{format_path(path)}".upper()).strip("_")
        variables.append(f"{variable}_{len(variables)}" if variable in variables else variable)
        key = format_path(tuple(re.sub(r"([.\[\],=\\])", r"\\\1", part) if isinstance(part, str) else part for part in path))
        if draft.has_secret("name", key) or not draft.put((*addon, "secrets", key), {"env": variables[-1]}, restricts=True):
            is_whole = False
        else:
            draft.lost[leaf] = f"{leaf.unknown or 'it may hold a secret'}; the spec reads it from ${variables[-1]}"
    for key, value in values.fields.items():
        sources = [leaf for _, leaf in _list_leaves(value, ()) if leaf not in withheld]
        if key == "file":
            draft.lose("`values.file` names a values file in a spec; put this value into one", value)
            is_whole = False
        elif value not in withheld:
            is_whole &= draft.put((*addon, "values", key), _strip_withheld_values(value, withheld), *sources, restricts=True)
    if not is_whole:
        draft.put((*addon, "enabled"), False)
        draft.note(f"the addon {name} is disabled until you add its missing values")


def may_have_secret(draft: Draft, values: Setting) -> bool:
    """Return whether any of these chart values may be a secret, and would therefore be replaced with a reference."""
    return bool(_find_secret_values(draft, values))


def _find_secret_values(draft: Draft, values: Setting) -> dict[Setting, Path]:
    found = {path: secret for path, secret in find_secrets(values.plain()) if path}
    draft.secrets.update(secret for secret in found.values() if len(secret) >= MIN_SECRET_LENGTH)
    logins = set(_find_logins(values))
    flags = set(_find_plain_flags(draft, values))
    return {
        leaf: path
        for path, leaf in _list_leaves(values, ())
        if path in found or leaf in logins or _is_possible_secret(draft, path, leaf, is_plain_flag=leaf in flags)
    }


def _list_leaves(setting: Setting, path: Path) -> Iterator[tuple[Path, Setting]]:
    keys: Path = tuple(setting.fields) or tuple(range(len(setting.children())))
    for key, child in zip(keys, setting.children(), strict=True):
        yield from _list_leaves(child, (*path, key))
    if not keys:
        yield path, setting


def _find_logins(values: Setting) -> Iterator[Setting]:
    """Yield the texts of `users: {NAME: TEXT}`, and each `key` that is not part of a selector or a reference."""
    for parent in values.walk():
        found = [*parent["users"].fields.values(), *parent["accounts"].fields.values()]
        if parent.fields.keys().isdisjoint(_BESIDE_A_NAME):
            found.append(parent["key"])
        yield from (setting for setting in found if setting and isinstance(setting.value, str))


def _find_plain_flags(draft: Draft, values: Setting) -> Iterator[Setting]:
    """Yield each `--name` and `--name=value` list item that would not count as a secret if written as `name: value`."""
    for items in (setting.children() for setting in values.walk() if isinstance(setting.value, list)):
        may_be_value = False  # a password may begin with dashes
        for item in items:
            flag = _LONG_FLAG.fullmatch(item.text)
            if not flag:
                may_be_value = item.text.startswith("-")
                continue
            name, value = flag.groups()
            names_secret = suggests_secret(name) or bool(_LOGIN_FLAG.search(name))
            if not (may_be_value or names_secret or _is_possible_secret(draft, (name,), Setting(value))):
                yield item
            may_be_value = names_secret and not value


def _is_possible_secret(draft: Draft, path: Path, leaf: Setting, *, is_plain_flag: bool = False) -> bool:
    if not path or not isinstance(leaf.value, str) or not leaf.value:
        return False
    name = next((part for part in reversed(path) if isinstance(part, str)), "")
    if leaf.unknown or leaf.value in draft.secrets or draft.has_secret(name, leaf.value):
        return True
    if any(value == leaf.value or (len(value) >= MIN_SECRET_LENGTH and value in leaf.value) for value in draft.from_environment):
        return True
    if is_plain_flag:
        return False
    is_secret_place = _COMMAND_LINE.search(name) or (name != "key" and suggests_secret(name) and "/" not in leaf.value)
    return bool(is_secret_place) or not _has_harmless_form(name, leaf.value)


def _has_harmless_form(name: str, text: str) -> bool:
    if "mail" in name.lower() and _MAIL_ADDRESS.fullmatch(text):
        return True
    return not looks_random(text) and bool(_PLAIN_WORD.fullmatch(text) or _HARMLESS_TEXT.fullmatch(text))


def _strip_withheld_values(setting: Setting, withheld: dict[Setting, Path]) -> Any:
    """Return the data without the withheld values. Items of lists keep their positions."""
    if isinstance(setting.value, dict):
        return {key: _strip_withheld_values(inner, withheld) for key, inner in setting.fields.items() if inner not in withheld}
    if isinstance(setting.value, list):
        return ["" if item in withheld else _strip_withheld_values(item, withheld) for item in setting]
    return setting.value
