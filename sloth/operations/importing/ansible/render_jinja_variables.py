"""Renders an inventory's variables in Jinja's sandbox. Facts, secrets and lookups stay unknown, and are never guessed."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from typing import Any, NoReturn

from jinja2 import ChainableUndefined, StrictUndefined, Undefined, meta
from jinja2.sandbox import ImmutableSandboxedEnvironment

from sloth.model.redaction import is_secret_name
from sloth.operations.importing.ansible.ini import read_literal
from sloth.operations.importing.ansible.inventory_model import Inventory
from sloth.operations.importing.setting_with_file_and_line import UNKNOWN, Setting
from sloth.operations.importing.substitute_env_variables import may_be_secret

_TEMPLATE = re.compile(r"\{[{%#]")
# Any other `ansible_` name may be a fact, so `default` must not apply to it.
_CONNECTION = re.compile(r"ansible_(ssh_)?(host|user|port)")


class _Unknown:
    """An unknown value, which a template can print as a marker but cannot compute with."""

    def __init__(self, text: str = UNKNOWN) -> None:
        self.printed = text

    def __getitem__(self, _key: object) -> _Unknown:
        return _Unknown()

    def _refuse(self, *_others: object) -> NoReturn:
        raise ArithmeticError  # filters such as `int` would catch a TypeError

    __str__ = __repr__ = __bool__ = __iter__ = __len__ = __eq__ = __hash__ = __int__ = __float__ = _refuse


class _Undefined(ChainableUndefined, StrictUndefined):
    """An undefined variable that behaves as in Ansible: `a.b | default(1)` works even if `a` is undefined."""


class _Lookup:
    """A map whose values are computed on demand."""

    def __init__(self, find: Callable[[str], Any]) -> None:
        self._find = find

    def __getitem__(self, key: str) -> Any:
        return self._find(key)

    __iter__ = None  # or Python would count through `__getitem__` for ever


def _finalize_value(value: Any) -> Any:
    if isinstance(value, _Unknown):
        return value.printed
    if isinstance(value, (Undefined, _Lookup)):
        return UNKNOWN
    return "" if value is None else value


@cache
def _compile_template(text: str) -> tuple[Callable[..., str], set[str]]:
    environment = ImmutableSandboxedEnvironment(undefined=_Undefined, finalize=_finalize_value, trim_blocks=True)
    environment.filters["bool"] = lambda value: bool(Setting(str(value)).switch)
    environment.filters["ternary"] = lambda value, yes, no: yes if value else no
    return environment.from_string(text).render, meta.find_undeclared_variables(environment.parse(text))


class Renderer:
    """Computes the variables of hosts."""

    def __init__(self, inventory: Inventory, environment: Mapping[str, str]) -> None:
        self._environment = environment
        self._groups = {name: [host.name for host in inventory.list_hosts(name)] for name in inventory.groups}
        self.definitions = {name: inventory.merge_variables(host) for name, host in inventory.hosts.items()}
        self._rendered: dict[tuple[str, Setting], Setting] = {}

    def render_host(self, host: str) -> Setting:
        """Return the map of a host's variables."""
        return Setting({name: self._render(host, setting) for name, setting in self.definitions[host].items()})

    def _render(self, host: str, setting: Setting) -> Setting:
        if not any(isinstance(inner.value, str) and _TEMPLATE.search(inner.value) for inner in setting.walk()):
            return setting
        if (host, setting) not in self._rendered:
            self._rendered[host, setting] = Setting(UNKNOWN, unknown="it refers to itself")
            value = self._evaluate(host, setting.plain())
            # Hosts with the same result share it, so that it counts as carried over for all of them.
            same = [part for part in setting.parts if part.plain() == value]
            self._rendered[host, setting] = same[0] if same else setting.add_part(value)
        return self._rendered[host, setting]

    def _evaluate(self, host: str, value: Any) -> Any:
        if isinstance(value, dict):
            return {key: self._evaluate(host, inner) for key, inner in value.items()}
        if isinstance(value, list):
            return [self._evaluate(host, inner) for inner in value]
        if not isinstance(value, str) or not _TEMPLATE.search(value):
            return value
        with suppress(Exception):  # a template can raise anything; the report then names its setting
            render, names = _compile_template(value)
            text = render({name: self._find(host, name) for name in names})
            return read_literal(text) if text.startswith(("[", "{")) or text in ("True", "False") else text
        return UNKNOWN

    def _find(self, host: str, name: str) -> Any:
        definition = self.definitions[host].get(name)
        if is_secret_name(name) or name.startswith("vault_"):
            return _Unknown()
        if definition is None:
            return self._resolve_built_in(host, name)
        setting = self._render(host, definition)
        setting.remark = "it counts only where another variable uses it"
        return _to_template_value(setting)

    def _resolve_built_in(self, host: str, name: str) -> Any:
        if name.startswith("ansible_") and not _CONNECTION.fullmatch(name):
            return _Unknown()
        known = {
            "inventory_hostname": host,
            "inventory_hostname_short": host.partition(".")[0],
            "groups": self._groups,
            "group_names": sorted(group for group, hosts in self._groups.items() if host in hosts and group != "all"),
            "hostvars": _Lookup(lambda other: _Lookup(lambda key: self._find(other, key))),
            "lookup": self._run_lookup_plugin,
        }
        return known.get(name, _Undefined(name=name))

    def _run_lookup_plugin(self, plugin: str, name: str = "", *_more: object, **_options: object) -> str | _Unknown:
        is_readable = plugin in ("env", "ansible.builtin.env") and not may_be_secret(name, self._environment.get(name, ""))
        return self._environment.get(name, _Unknown()) if is_readable else _Unknown()


def _to_template_value(setting: Setting) -> Any:
    """Return a variable as templates see it."""
    if setting.unknown:
        return _Unknown(setting.value)
    if isinstance(setting.value, dict):
        return {key: _Unknown() if is_secret_name(key) else _to_template_value(inner) for key, inner in setting.fields.items()}
    return [_to_template_value(item) for item in setting] if isinstance(setting.value, list) else setting.value
