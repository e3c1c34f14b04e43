"""Converts the validated `host` section of the spec or of a pool to a `HostSetup` object."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.contracts.resolve_secret_references import resolve, resolve_verbatim
from sloth.model.durations import parse_duration
from sloth.model.host_files_and_commands_spec import HostCommand, HostFile, HostSetup
from sloth.model.secret import Reference


def build_host_setup(given: Mapping[str, Any]) -> HostSetup:
    return HostSetup(
        packages=tuple(given.get("packages", ())),
        files=tuple(map(_build_file, given.get("files", ()))),
        sysctl={key: " ".join(str(value).split()) for key, value in given.get("sysctl", {}).items()},
        modules=tuple(given.get("modules", ())),
        authorized_keys=tuple(key.strip() for key in given.get("authorizedKeys", ())),
        timezone=given.get("timezone", ""),
        commands=tuple(map(_build_command, given.get("commands", ()))),
    )


def _build_file(given: Mapping[str, Any]) -> HostFile:
    content = given["content"]
    is_text = isinstance(content, str)
    default_mode = "0644" if is_text else "0600"
    return HostFile(
        path=given["path"],
        content=content if is_text else Reference(content, resolve_verbatim),
        mode=int(given.get("mode", default_mode), 8),
        owner=given["owner"],
        on_change=given.get("onChange", ""),
    )


def _build_command(given: Mapping[str, Any]) -> HostCommand:
    return HostCommand(
        run=given["run"],
        name=given.get("name", ""),
        unless=given.get("unless", ""),
        undo=given.get("undo", ""),
        after_join=given["when"] == "after-join",
        reboot=given["reboot"],
        timeout=parse_duration(given["timeout"]),
        env={name: Reference(source, resolve) for name, source in given.get("env", {}).items()},
    )
