"""Reads an inventory in Ansible's INI format. `configparser` cannot, because host lines are split like shell commands."""

from __future__ import annotations

import ast
import re
import shlex
import warnings
from typing import Any

from sloth.operations.importing.ansible.inventory_model import Inventory, Member
from sloth.operations.importing.setting_with_file_and_line import Setting, build_setting
from sloth.operations.importing.yaml_reader import unreadable_file_error

_SECTION = re.compile(r"\[([^:\]\s]+)(?::(\w+))?\]\s*(?:#.*)?")
_GROUP = re.compile(r"([^:\]\s]+)\s*(?:#.*)?")
_NAME = re.compile(r"[\w.-]+")


def is_ini(text: str) -> bool:
    """Return whether a section header precedes the first YAML key. A later header may be part of a YAML string."""
    for line in map(str.strip, text.splitlines()):
        if _SECTION.fullmatch(line):
            return True
        if re.match(r"""["']?[\w.-]+["']? *:(\s|$)|\{""", line):
            return False
    return False


def read_ini(inventory: Inventory, text: str, file: str) -> None:
    """Add the hosts, groups and variables of a file. Raises ConfigError."""
    group = inventory.groups["all"]
    kind = "hosts"
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        where = Setting(file=file, line=number)
        if not line or line.startswith(("#", ";")):
            continue
        if section := _SECTION.fullmatch(line):
            group = inventory.add_group(section[1], where)
            kind = section[2] or "hosts"
            if kind not in ("hosts", "vars", "children"):
                raise unreadable_file_error(file, number, "expected [GROUP], [GROUP:vars] or [GROUP:children]")
        elif kind == "hosts":
            _read_host(inventory, group, line, where)
        elif kind == "vars":
            inventory.define(group.inline, Setting(dict([_read_assignment(line, where)])))
        elif child := _GROUP.fullmatch(line):
            inventory.add_group(child[1], where, group)
        else:
            raise unreadable_file_error(file, number, "expected the name of a group")


def _read_host(inventory: Inventory, group: Member, line: str, where: Setting) -> None:
    try:
        pattern, *words = shlex.split(line, comments=True)
    except ValueError:
        raise unreadable_file_error(where.file, where.line, "a quotation mark is not closed") from None
    inventory.add_hosts(pattern, where, group, dict(_read_assignment(word, where) for word in words))


def _read_assignment(text: str, where: Setting) -> tuple[str, Setting]:
    name, sign, written = map(str.strip, text.partition("="))
    if not sign or not _NAME.fullmatch(name):
        raise unreadable_file_error(where.file, where.line, "expected NAME=VALUE")
    setting = build_setting(read_literal(written), name, where.file, where.line)
    if isinstance(setting.value, float):
        setting.written = written.partition("#")[0].strip()
    return name, setting


def read_literal(text: str) -> Any:
    """Parse the text as a Python literal, as Ansible does. Return any other text unchanged."""
    try:
        with warnings.catch_warnings(action="ignore"):
            value = ast.literal_eval(text)
    except (ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
        return text
    return value if value is None or isinstance(value, (str, int, float, list, tuple, dict)) else text
