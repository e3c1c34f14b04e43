"""Lists the references of a spec, such as `{file: PATH}` and `{env: NAME}`, without reading them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.config.resolve_secret_file_paths import can_be_reference
from sloth.config.yaml_tree_with_positions import Path

_KINDS = ("env", "file", "command", "vault", "sops")


@dataclass(frozen=True)
class SpecReference:
    """A reference in a spec. For a command, only the program's name is kept, because the arguments may be secret."""

    path: Path
    kind: str
    target: str

    @property
    def file(self) -> str:
        """The file that the reference reads, or ""."""
        if self.kind == "sops":
            return self.target.rpartition("#")[0]
        return self.target if self.kind == "file" else ""

    @property
    def is_secret_file(self) -> bool:
        """Whether the reference reads a file with the user's credentials, not node configuration or an encrypted SOPS file."""
        is_authority = "certificateAuthorities" in self.path or "certificateAuthority" in self.path
        is_configuration = self.path[:3] == ("spec", "kubernetes", "config") or self.path[-1] == "content"
        return self.kind == "file" and not (is_authority or is_configuration)


def list_references(value: Any, path: Path = ()) -> Iterator[SpecReference]:
    """Yield the references in a spec's document."""
    if isinstance(value, (list, tuple)):
        for index, child in enumerate(value):
            yield from list_references(child, (*path, index))
    elif isinstance(value, Mapping):
        if path[:-1] == ("spec", "addons") and (env_file := find_env_file(value)):
            yield SpecReference((*path, "values", "envFile"), "file", env_file)
        for name, child in value.items():
            target = child[0] if name == "command" and isinstance(child, (list, tuple)) and child else child
            if len(value) == 1 and name in _KINDS and isinstance(target, str) and _is_reference(path, name):
                yield SpecReference(path, name, target)
            else:
                yield from list_references(child, (*path, name))


def find_env_file(entry: Mapping[str, Any]) -> str:
    """Return the file of secret variables that an entry of a document's `spec.addons` names, or ""."""
    has_source = entry.keys() & {"chart", "path", "git", "oci"}  # a chart may have a value of that name
    return "" if has_source else str((entry.get("values") or {}).get("envFile", ""))


def _is_reference(path: Path, kind: str) -> bool:
    if path[:2] == ("spec", "addons"):
        if path[3:5] == ("values", "workers"):  # their commands run in pods
            return False
        return len(path) > 3 and path[3] != "patches" and (path[3:], kind) != (("values",), "file")
    return can_be_reference(path)
