"""Collects a cluster's spec for an export: its files, sloth.lock, and the files that it refers to."""

from __future__ import annotations

import glob
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from sloth.config.load import Loaded, load_recorded_spec
from sloth.errors import ManyErrors, SlothError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.files.path_exists import is_file
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_spec_files import find_nearest_spec
from sloth.runtime.find_version_lock_file import LOCK
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.load_spec_and_state import DEFAULT_SPEC, data_root, load_files
from sloth.runtime.spec_location import find_spec_location, list_relative_spec_paths, portable_relative_path

_MAX_BYTES = 32 << 20  # of the files that a spec refers to; an export is encrypted in memory
_KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")


@dataclass
class SpecFiles:
    """The collected files, by their path below the spec's folder."""

    loaded: Loaded | None = None
    spec: list[str] = field(default_factory=list)
    files: dict[str, bytes] = field(default_factory=dict)
    left_out: list[str] = field(default_factory=list)  # each with its reason


def collect_spec(options: Options, record: Record, *, recorded: bool) -> SpecFiles:
    """Collect the spec's files.

    If the files are not on this machine, or if `recorded` is set, collect the spec of the last `up` instead.
    """
    loaded = None if recorded else find_cluster_spec(options, record.cluster)
    return collect_files(loaded, _MAX_BYTES) if loaded else _collect_from_record(record)


def collect_files(loaded: Loaded, max_bytes: int) -> SpecFiles:
    """Collect the files of a spec that came from files. Raises OSError."""
    first = Path(loaded.files[0]).resolve()
    found = SpecFiles(loaded)
    found.spec = list_relative_spec_paths(loaded.files)
    found.files = {inside: Path(name).resolve().read_bytes() for inside, name in zip(found.spec, loaded.files, strict=True)}
    collector = _Collector(first.parent, found, _list_secret_files(loaded, first.parent), max_bytes)
    if is_file(first.parent / LOCK):
        found.files[LOCK] = (first.parent / LOCK).read_bytes()
    for name in _list_referenced_paths(loaded):
        collector.add(name)
    return found


def find_cluster_spec(options: Options, cluster: str) -> Loaded | None:
    """Load the cluster's spec from the files that the user named, else those of the last `up` with overlays, else the nearest."""
    location = find_spec_location(data_root(options), cluster)
    remembered = [Path(name) for name in location.files] if location else []
    here = [nearest] if (nearest := find_nearest_spec()) else []
    choices = [remembered, here]
    if options.files or options.env:
        choices = [list(options.files) or here]
    elif here and remembered and not options.cluster and not here[0].samefile(remembered[0]):
        choices = [here]
    for files in choices:
        with suppress(SlothError, ManyErrors):
            loaded = load_files(options, files, options.env) if files and all(map(is_file, files)) else None
            if loaded and loaded.spec.name == cluster:
                return loaded
    return None


def _collect_from_record(record: Record) -> SpecFiles:
    if not record.document:
        return SpecFiles()
    found = SpecFiles(spec=[DEFAULT_SPEC.name], files={DEFAULT_SPEC.name: yaml_text(dict(record.document)).encode()})
    if record.pins:
        found.files[LOCK] = record.pins.encode()
    else:
        found.left_out.append(f"{LOCK}: the spec is from the state")
    with suppress(SlothError, ManyErrors):
        found.loaded = load_recorded_spec(record.document)
        found.left_out += [f"{name}: the spec is from the state" for name in _list_referenced_paths(found.loaded)]
    return found


def _list_referenced_paths(loaded: Loaded) -> list[str]:
    """List the files, folders and patterns that the spec refers to, without the user's secrets."""
    spec = loaded.spec
    names = [*spec.git.manifests, *(link.file for link in spec.mesh.links)]
    names.append(loaded.raw["spec"].get("providers", {}).get("ssh", {}).get("knownHosts", ""))
    for addon in spec.addons:
        names += [*addon.values_files, *addon.config_files.values()]
        if not (addon.git or addon.oci):
            names += addon.path.split(",")
        beside = Path(loaded.files[0]).parent / addon.chart
        if addon.has_local_chart or (addon.chart and os.path.exists(beside)):
            names.append(addon.chart)
    names += [each.file for each in list_references(loaded.raw) if not each.is_secret_file]
    return [name for name in dict.fromkeys(names) if name]


def _list_secret_files(loaded: Loaded, folder: Path) -> set[str]:
    """Return the real paths of the secret files that the spec refers to. A directory of manifests may contain those files."""
    names = [each.file for each in list_references(loaded.raw) if each.is_secret_file]
    return {os.path.realpath(folder / os.path.expanduser(name)) for name in names}


@dataclass
class _Collector:
    folder: Path
    found: SpecFiles
    secrets: set[str]
    max_bytes: int
    seen: set[str] = field(default_factory=set)

    def add(self, name: str) -> None:
        """Add a file, a directory or a glob pattern. If that is not possible, note the reason in `left_out`."""
        if name.startswith(("/", "~")):
            self.found.left_out.append(f"{name}: not relative to the spec")
            return
        matches = [name] if os.path.exists(self.folder / name) else glob.glob(name, root_dir=self.folder, recursive=True)
        if not matches:
            self.found.left_out.append(f"{name}: not found")
        for match in sorted(matches):
            self._add_path(Path(os.path.normpath(self.folder / match)))

    def _add_path(self, path: Path) -> None:
        if str(path) in self.seen or os.path.realpath(path) in self.secrets:
            return
        self.seen.add(str(path))
        name = os.path.relpath(path, self.folder)
        try:
            reason = self._add_folder(path) if path.is_dir() else self._add_file(path)
        except OSError as error:
            reason = error.strerror or "cannot be read"
        if reason:
            self.found.left_out.append(f"{name}: {reason}")

    def _add_folder(self, path: Path) -> str:
        real = path.resolve()
        if not portable_relative_path(path / "file", self.folder) or not real.is_relative_to(self.folder):
            return "outside the spec's directory, or hidden"
        if path.is_symlink() and any(parent.resolve() == real for parent in path.parents):
            return "a link to a directory above it"
        for child in sorted(path.iterdir()):
            is_hidden = child.name.startswith(".") and child.name != ".helmignore"
            if not is_hidden and child.suffix != ".sloth":
                self._add_path(child)
        return ""

    def _add_file(self, path: Path) -> str:
        name = portable_relative_path(path, self.folder)
        if not name or not path.resolve().is_relative_to(self.folder):
            return "outside the spec's directory, or hidden"
        if not path.is_file():
            return "not a regular file"
        if sum(map(len, self.found.files.values())) + path.stat().st_size > self.max_bytes:
            return f"at most {self.max_bytes >> 20} MiB of files are kept"
        self.found.files[name] = path.read_bytes()
        if path.name in _KUSTOMIZATIONS:
            for base in _list_kustomize_bases(self.found.files[name], path.parent):
                self._add_path(base)
        return ""


def _list_kustomize_bases(kustomization: bytes, folder: Path) -> Iterator[Path]:
    """Yield the existing paths that a kustomization refers to above its own directory."""
    with suppress(yaml.YAMLError):
        for text in _walk_strings(yaml.safe_load(kustomization)):
            if text.startswith("../") and os.path.exists(folder / text):
                yield Path(os.path.normpath(folder / text))


def _walk_strings(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, (Mapping, list)):
        for child in value.values() if isinstance(value, Mapping) else value:
            yield from _walk_strings(child)
