"""Reads hand-written YAML files, including anchors, merge keys, multiple documents and encrypted values."""

from __future__ import annotations

import shlex
from typing import Any

import yaml

from sloth.config.load import read_spec_file
from sloth.config.yaml_reader import MAX_BYTES, MAX_NODES
from sloth.errors import ConfigError
from sloth.files.compose_limited_yaml import PLAIN, TAG, Node
from sloth.files.encoding import decode_file
from sloth.files.parse_yaml_like_go import NodeConverter, UnreadableYaml, compose_documents
from sloth.operations.importing.setting_with_file_and_line import UNKNOWN, Setting
from sloth.operations.importing.substitute_env_variables import Variables

ENCRYPTED = "it is encrypted, and sloth does not decrypt it"
_ENCRYPTED_STARTS = ("$ANSIBLE_VAULT", "ENC[")  # the second is of SOPS


def unreadable_file_error(file: str, line: int, why: str) -> ConfigError:
    """Build the error for an unreadable file. The error quotes no line, because a line may contain a password."""
    return ConfigError("import/unreadable", f"{file}: {why}", where=f"{file}:{line}", hint=f"less -N {shlex.quote(file)}")


def read_text(file: str) -> str:
    """Read a file in UTF-8 or UTF-16. Raises ConfigError."""
    content = read_spec_file(file)
    if len(content) > MAX_BYTES:
        raise unreadable_file_error(file, 1, "it is larger than 1 MiB")
    try:
        text = decode_file(content)
    except UnicodeDecodeError as error:
        raise unreadable_file_error(file, content.count(b"\n", 0, error.start) + 1, "it is not UTF-8 text") from None
    return text.replace("\r\n", "\n").replace("\r", "\n").replace("\ufeff", "")


def read_documents(text: str, file: str, variables: Variables | None = None, *, ansible: bool = False) -> list[Setting]:
    """Parse the documents that are not empty. Raises ConfigError."""
    builder = _SettingBuilder(file, variables, ansible)
    try:
        documents = [builder.build(node, "") for node in compose_documents(variables.hide(text) if variables else text)]
    except UnreadableYaml as error:
        raise unreadable_file_error(file, error.line, error.why) from None
    return [document for document in documents if document]


def read_embedded_yaml(setting: Setting) -> Setting:
    """Parse a setting's text as a YAML map, and return the map.

    If the text holds anything else, the setting is marked unknown.
    """
    if not setting or not setting.is_scalar:
        return setting
    try:
        documents = read_documents(str(setting.value), setting.file)
    except ConfigError:
        documents = [setting]
    if not documents:
        return setting.add_part(None)
    if len(documents) > 1 or not documents[0].fields or any(inner.replaced for inner in documents[0].walk()):
        setting.unknown = setting.unknown or "it is not one YAML map with unique keys"
        return setting
    part = setting.add_part(documents[0].plain())
    for copy, original in zip(part.walk(), documents[0].walk(), strict=True):
        copy.written = original.written
    return part


class _SettingBuilder:
    """Converts YAML nodes to settings. Each use of an anchor gets its own setting, because only one use may be imported."""

    def __init__(self, file: str, variables: Variables | None, ansible: bool) -> None:
        self._file = file
        self._variables = variables
        self._ansible = ansible
        self._count = 0

    def build(self, node: Node, name: str) -> Setting:
        setting = Setting(name=name, file=self._file, line=node.start_mark.line + 1)
        self._count += 1
        if self._count > MAX_NODES:
            raise unreadable_file_error(self._file, setting.line, f"it has more than {MAX_NODES} values, with aliases unfolded")
        if node.id == "sequence":
            setting.value = [self.build(item, f"{name}[{index}]") for index, item in enumerate(node.value)]
        elif node.id == "scalar":
            self._fill_scalar(setting, node)
        elif any(key.id != "scalar" for key, _ in node.value):
            setting.value = UNKNOWN
            setting.unknown = "it is a template that was not rendered"
        else:
            self._fill_map(setting, node)
        return setting

    def _fill_map(self, setting: Setting, node: Node) -> None:
        merged: dict[str, Setting] = {}
        own: dict[str, Setting] = {}
        for key, value in node.value:
            if key.value == "<<" and key.tag == PLAIN:
                for source in value.value if value.id == "sequence" else [value]:
                    if source.id != "mapping":
                        raise unreadable_file_error(self._file, key.start_mark.line + 1, "`<<` merges only maps")
                    merged = self.build(source, setting.name).fields | merged
                continue
            name = self._substitute_variables(key.value)[0]
            if name in own:
                setting.replaced.append(own[name])
            own[name] = self.build(value, f"{setting.name}.{name}" if setting.name else name)
            own[name].line = key.start_mark.line + 1
        setting.value = merged | own

    def _fill_scalar(self, setting: Setting, node: Node) -> None:
        text, setting.unknown = self._substitute_variables(node.value)
        if node.tag == "!vault" or text.startswith(_ENCRYPTED_STARTS):
            setting.value = UNKNOWN
            setting.unknown = ENCRYPTED
        elif node.tag not in (PLAIN, "!unsafe") and not node.tag.startswith(TAG):
            setting.value = UNKNOWN
            setting.unknown = "it has a YAML tag that sloth does not know"
        elif self._ansible:
            setting.value = _resolve_as_ansible(text) if node.tag == PLAIN else text
            setting.written = text
        else:
            setting.value = NodeConverter().word(Node("scalar", node.tag, text, node.start_mark))
            setting.written = text

    def _substitute_variables(self, text: str) -> tuple[str, str]:
        return self._variables.fill(text) if self._variables else (text, "")


def _resolve_as_ansible(word: str) -> Any:
    """Resolve an unquoted YAML scalar as PyYAML does, which reads `y` as a string and not as a boolean."""
    tag = yaml.resolver.Resolver().resolve(yaml.ScalarNode, word, (True, False))  # type: ignore[no-untyped-call]
    try:
        return yaml.safe_load(word) if tag.removeprefix(TAG) in ("null", "bool", "int", "float") else word
    except ValueError:  # such as `0x_`
        return word
