"""Stores a local marker for each stack, which records that the last operation succeeded, and with which program.

If the marker matches the program and the stack agrees with its cloud, the stack needs no `up`. Any marker shows that the stack's
state has missed no change.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, is_dataclass
from pathlib import Path

from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.files.path_exists import is_dir
from sloth.model.cloud_plugin_types import CloudPlan, ServerPlan

# User data and image count only when a server is made. The comparison with the cloud shows a change of the kept address.
_CREATION_ONLY_FIELDS = ("user_data", "image", "address")


@dataclass(frozen=True, kw_only=True)
class Note:
    """The marker that is saved for a stack after a successful operation."""

    digest: str
    servers: tuple[str, ...] = ()
    shared: Mapping[str, str] = field(default_factory=dict)
    balancer: str = ""


def compute_program_digest(plan: CloudPlan, shared: Mapping[str, str] | None, versions: str) -> str:
    """Return a digest of all inputs of the program, except the image and user data, which matter only for new servers."""
    servers = [
        {key: value for key, value in vars(server).items() if key not in _CREATION_ONLY_FIELDS} for server in _sort_servers(plan)
    ]
    rest = {key: value for key, value in vars(plan).items() if key != "servers"}
    text = json.dumps([servers, rest, shared, versions], sort_keys=True, default=_to_json_value)
    return hashlib.sha256(text.encode()).hexdigest()


def _sort_servers(plan: CloudPlan) -> list[ServerPlan]:
    """Return the plan's servers sorted by name, because their order does not matter to Pulumi."""
    return sorted(plan.servers, key=lambda server: server.name)


def _to_json_value(value: object) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    if is_dataclass(value):
        return vars(value)
    raise TypeError(f"a cloud's plan cannot contain {type(value).__name__}")


def read_success_marker(folder: Path, stack: str) -> Note | None:
    """Read the stack's success marker. Return None if it is missing or unreadable."""
    try:
        known = json.loads(_path(folder, stack).read_text(encoding="utf-8"))
        return Note(digest=known["digest"], servers=tuple(known["servers"]), shared=known["shared"], balancer=known["balancer"])
    except (OSError, ValueError, KeyError, TypeError):
        return None


def write_success_marker(folder: Path, stack: str, note: Note) -> None:
    private(folder)
    replace_file(_path(folder, stack), json.dumps(asdict(note)).encode())


def clear_success_marker(folder: Path, stack: str) -> None:
    """Delete the success marker before an operation starts, so that an interrupted operation never looks complete."""
    _path(folder, stack).unlink(missing_ok=True)


def list_local_stacks(folder: Path) -> list[str]:
    """Return the names of all stacks that have a success marker or settings on this machine."""
    if not is_dir(folder):
        return []
    notes = {path.stem for path in folder.glob("*.note")}
    return sorted(notes | {path.stem.removeprefix("Pulumi.") for path in folder.glob("Pulumi.*.yaml")})


def _path(folder: Path, stack: str) -> Path:
    return folder / f"{stack}.note"
