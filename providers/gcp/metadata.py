"""Defines the metadata that blocks other logins to an instance, and finds the harmless metadata keys that others have added."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial

from pulumi_gcp import compute

from sloth.api import CloudReader, LiveStack, answers

# Keys of the project and OS Login stay out, so that no key but sloth's opens a machine.
CLOSED = {"block-project-ssh-keys": "true", "enable-oslogin": "false", "serial-port-enable": "false"}
# The guest agent creates logins from these, or runs them as root (Compute Engine, "Predefined metadata keys").
_ACCESS_GRANTING_KEYS = re.compile(r"ssh-keys|sshKeys|(startup|shutdown|graceful-shutdown)-script(-url)?")


def find_added_keys(live: LiveStack, reader: CloudReader) -> dict[str, list[str]]:
    """List the metadata keys that others have added, for each instance whose metadata still blocks other logins."""
    questions = {name: partial(_read_instance_metadata, server.id) for name, server in live.resources.items()}
    found = reader.ask(lambda: answers(questions, "Error 404"))
    return {name: sorted(values.keys() - {*CLOSED, "user-data"}) for name, values in found.items() if _is_locked_down(values)}


def _read_instance_metadata(path: str) -> Mapping[str, str]:
    _, project, _, zone, _, name = path.split("/")
    return compute.get_instance(project=project, zone=zone, name=name).metadata or {}


def _is_locked_down(metadata: Mapping[str, str]) -> bool:
    is_intact = all(metadata.get(key, "").lower() == value for key, value in CLOSED.items())
    return is_intact and not any(value and _ACCESS_GRANTING_KEYS.fullmatch(key) for key, value in metadata.items())
