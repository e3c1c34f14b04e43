"""Reads and writes `sloth.lock`, which pins the nodes' artifacts. A different digest is refused, whatever the source."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from sloth.artifacts.artifact_list_json_format import (
    NO_IMAGES,
    Entry,
    Images,
    dump_index,
    is_pinned_by_manifest,
    keep_unknown_fields,
    parse_cloud_images,
    parse_index,
    parse_unknown_fields,
    to_index_entry,
)
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.write_oci_archive import open_replacement
from sloth.errors import StateError
from sloth.files.path_exists import exists, is_file
from sloth.model.architecture import ARCHITECTURES
from sloth.model.kubernetes_version_rules import Components, is_component_version
from sloth.model.node_binary_and_image_types import Artifact

_ADDONS = "addons"
_SOURCES = "sources"  # likewise
_COMPONENTS = "components"  # likewise
_CLUSTERS = "clusters"  # likewise
_BACKUP_KEYS = "backupKeys"  # likewise
_PLUGIN = "pulumi-resource-"  # how the engine's plugins are called: they are for this machine, not for nodes


@dataclass(frozen=True)
class Lock:
    """The pins of one lock file. Without a path, nothing is pinned or written."""

    path: Path | None
    entries: tuple[Entry, ...] = ()
    images: Images = field(default_factory=lambda: NO_IMAGES)
    more: Mapping[str, Any] = field(default_factory=dict)  # fields of a newer sloth

    def pin(self, variant: Variant) -> Entry | None:
        """Return the pin of that variant, or None. A pin belongs to a file, whose name contains version and architecture."""
        wanted = (variant.need.name, variant.need.kind, variant.file)
        return next((each for each in self.entries if (each.name, each.kind, each.file) == wanted), None)

    def architectures(self) -> list[str]:
        """List the architectures for which node artifacts are pinned."""
        files = [each.file for each in self.entries if not _is_pulumi_plugin(each)]
        return [arch for arch in ARCHITECTURES if any(f"/linux-{arch}/" in file for file in files)]

    def check(self, artifact: Artifact) -> Artifact:
        """Return the artifact if its digest matches the pin or nothing is pinned. Raises StateError."""
        for pinned in self.entries:
            if (pinned.name, pinned.kind, pinned.file) == (artifact.name, artifact.kind, artifact.file):
                _require_same_digest(pinned, artifact, self.path)
        return artifact

    def as_pinned(self, artifact: Artifact) -> Artifact:
        """Return the artifact as this lock file pins it.

        A pin by manifest digest keeps that form, because the stamps of nodes contain the pin.
        """
        for pin in self.entries:
            if pin.file == artifact.file and is_pinned_by_manifest(pin) and pin.digest == artifact.digest:
                return replace(artifact, sha256=pin.sha256, size=pin.size)
        return artifact

    def outdated(self, built: Artifact) -> bool:
        """Return whether the pin comes from another build recipe or file revision, so that the bytes must differ."""
        pins = [pin for pin in self.entries if (pin.name, pin.kind, pin.file) == (built.name, built.kind, built.file)]
        if built.kind == "file":
            return bool(built.recipe) and any(pin.recipe != built.recipe for pin in pins)
        return any(pin.origin == built.origin == "source" and pin.recipe != built.recipe for pin in pins)

    def without(self, variants: Iterable[Variant]) -> Lock:
        """Return a copy of the lock without the pins of these variants."""
        dropped = [self.pin(variant) for variant in variants]
        return replace(self, entries=tuple(each for each in self.entries if each not in dropped))

    def write(self, artifacts: Sequence[Artifact], beside: Iterable[Variant] = ()) -> None:
        """Pin exactly these artifacts, and keep the pins of the variants in `beside`, which belong to another version.

        Pins of the engine's plugins always stay. An unchanged file is not written.
        """
        plugins = bool(artifacts) and all(_is_pulumi_plugin(artifact) for artifact in artifacts)
        stay = [each for each in self.entries if plugins or _is_pulumi_plugin(each)]
        stay += [each for variant in beside if (each := self.pin(variant))]
        found = [keep_unknown_fields(to_index_entry(artifact), self.entries) for artifact in artifacts]
        pins = {(each.name, each.kind, each.file): each for each in (*stay, *found)}
        self._write(list(pins.values()), self.images)

    def add(self, pin: Entry) -> None:
        """Add a pin. Raises StateError if a different digest is pinned."""
        for each in self.entries:
            if (each.name, each.kind, each.file) == (pin.name, pin.kind, pin.file):
                return _require_same_digest(each, pin, self.path)
        self._write([*self.entries, pin], self.images)

    def add_missing_pins(self, pins: Iterable[Entry]) -> None:
        """Add the pins whose files are not pinned yet."""
        files = {each.file for each in self.entries}
        self._write([*self.entries, *(pin for pin in pins if pin.file not in files)], self.images)

    def pin_images(self, cloud: str, found: Mapping[str, str], withdrawn: Collection[str] = ()) -> None:
        """Pin the cloud's images in `found` (name -> id) that have no pin yet, or whose pinned id is in `withdrawn`."""
        valid = {name: ident for name, ident in self.images.get(cloud, {}).items() if ident not in withdrawn}
        pins = {**found, **valid}
        if found:
            self._write(self.entries, {**self.images, cloud: pins})

    def addons(self) -> dict[str, str]:
        """Pinned versions of addons, by name."""
        return {name: each["version"] for name, each in self.more.get(_ADDONS, {}).items()}

    def pin_addons(self, found: Mapping[str, Mapping[str, Any]]) -> None:
        """Pin exactly these addons, each with its `version` and the files of its `artifacts`."""
        more = {key: value for key, value in {**self.more, _ADDONS: found}.items() if found or key != _ADDONS}
        if more != self.more:
            self._write(self.entries, self.images, more)

    def components(self, version: str) -> Components:
        """Return the pinned components of a Kubernetes version; empty if there are none."""
        return dict(self.more.get(_COMPONENTS, {}).get(version, {}))

    def pin_components(self, version: str, components: Components) -> None:
        """Pin the components of a version, and remove the component pins of versions that have no pinned artifacts."""
        in_use = {pin.version for pin in self.entries}
        pins = {**self.more.get(_COMPONENTS, {}), version: dict(components)}
        pins = {other: pinned for other, pinned in pins.items() if pinned and other in in_use}
        more = {key: value for key, value in {**self.more, _COMPONENTS: pins}.items() if pins or key != _COMPONENTS}
        if more != self.more:
            self._write(self.entries, self.images, more)

    def check_source(self, source: str, sha256: str) -> None:
        """Compare the files of a chart, repository or OCI artifact with their pin, if they have one. Raises StateError."""
        pinned = self.more.get(_SOURCES, {}).get(source, sha256)
        if pinned != sha256:
            raise StateError(
                "artifacts/digest-changed",
                f"{source} differs from the pin in {self.path}",
                detail=f"pinned: sha256 {pinned}\nfound:  sha256 {sha256}",
                where=str(self.path),
                hint=f"if you expected this change, delete its entry from `sources` in {self.path} and run the command again",
            )

    def pin_source(self, source: str, sha256: str) -> None:
        """Pin the digest of a chart, repository or OCI artifact. Pins of earlier versions are kept for rollbacks."""
        self._write(self.entries, self.images, {**self.more, _SOURCES: {**self.more.get(_SOURCES, {}), source: sha256}})

    def cluster(self, name: str) -> Mapping[str, Any]:
        """Return the pinned control plane of a cluster; empty if there is none."""
        return dict(self.more.get(_CLUSTERS, {}).get(name, {}))

    def pin_cluster(self, name: str, pin: Mapping[str, Any]) -> None:
        """Replace one cluster's pinned control plane. An empty `pin` removes the cluster's entry."""
        pins = {other: each for other, each in {**self.more.get(_CLUSTERS, {}), name: pin}.items() if each}
        more = {key: value for key, value in {**self.more, _CLUSTERS: pins}.items() if pins or key != _CLUSTERS}
        self._write(self.entries, self.images, more)

    def backup_keys(self, cluster: str) -> list[str]:
        """Return the fingerprints of the backup keys by which a restore recognizes a genuine key file."""
        return list(self.more.get(_BACKUP_KEYS, {}).get(cluster, ()))

    def pin_backup_keys(self, cluster: str, fingerprints: Sequence[str]) -> None:
        pins = {**self.more.get(_BACKUP_KEYS, {}), cluster: list(fingerprints)}
        self._write(self.entries, self.images, {**self.more, _BACKUP_KEYS: pins})

    def _write(self, entries: Sequence[Entry], images: Images, more: Mapping[str, Any] | None = None) -> None:
        text = dump_index(entries, images, self.more if more is None else more)
        old = dump_index(self.entries, self.images, self.more) if self.entries or self.images else ""
        if self.path is None or text == old:
            return
        with open_replacement(self.path.resolve()) as stream:
            stream.write(text.encode())


def _is_pulumi_plugin(one: Entry | Artifact) -> bool:
    return one.name.startswith(_PLUGIN)


def _require_same_digest(pinned: Entry, artifact: Artifact | Entry, path: Path | None) -> None:
    if pinned.sha256 == artifact.sha256 or (is_pinned_by_manifest(pinned) and pinned.digest == artifact.digest):
        return
    raise StateError(
        "artifacts/digest-changed",
        f"{artifact.name} {artifact.version} differs from the pin in {path}",
        detail=f"pinned: sha256 {pinned.sha256} ({_describe_origin(pinned.origin, pinned.recipe)})\n"
        f"found:  sha256 {artifact.sha256} ({_describe_origin(artifact.origin, artifact.recipe)})",
        where=str(path),
        hint=_build_mismatch_hint(pinned, artifact, path),
    )


def _build_mismatch_hint(pinned: Entry, artifact: Artifact | Entry, path: Path | None) -> str:
    if _is_pulumi_plugin(pinned):
        return f"if you expected this change, remove the entry of {pinned.file} from {path}"
    if pinned.origin != artifact.origin:  # other versions of etcd, too: nothing for a running cluster
        return f"set spec.artifacts.source to {'build' if pinned.origin == 'source' else 'upstream'}, as the pins are"
    return f"if you expected this change, run `sloth mirror create --update {pinned.name}`"


def _describe_origin(origin: str, recipe: str) -> str:
    return f"from {origin}, recipe {recipe[:12]}" if recipe else f"from {origin}"


def read_lock(path: Path | None) -> Lock:
    """Read the lock file; return an empty Lock if it does not exist. Raises StateError if the file is damaged or too new."""
    if path is None or not exists(path):
        return Lock(path)
    try:
        text = path.read_text(encoding="utf-8-sig")
        if "\n<<<<<<< " in f"\n{text}":  # Git refuses to check out such a file
            summary = f"cannot use {path}: it has a merge conflict"
            raise StateError("artifacts/lock-unreadable", summary, where=str(path), hint=f"git diff {path.name}")
        return Lock(path, tuple(parse_index(text)), parse_cloud_images(text), _validate_sections(parse_unknown_fields(text)))
    except (ValueError, OSError) as error:
        raise StateError(
            "artifacts/lock-unreadable",
            f"cannot use {path}: {error}",
            where=str(path),
            hint="sloth explain artifacts/lock-unreadable",
        ) from None


def _validate_sections(more: Mapping[str, Any]) -> Mapping[str, Any]:
    found = more.get(_ADDONS, {})
    pins = found.values() if isinstance(found, dict) else (None,)
    if not all(isinstance(pin, dict) and isinstance(pin.get("version"), str) for pin in pins):
        raise ValueError("each of `addons` must have a version")
    if not isinstance(more.get(_SOURCES, {}), dict):
        raise ValueError("`sources` must map names to digests")
    components = more.get(_COMPONENTS, {})
    rows = components.values() if isinstance(components, dict) else (None,)
    if not all(isinstance(row, dict) and all(map(is_component_version, row.values())) for row in rows):
        raise ValueError("`components` must map Kubernetes versions to names and versions")
    keys = more.get(_BACKUP_KEYS, {})
    if not (isinstance(keys, dict) and all(isinstance(each, list) for each in keys.values())):
        raise ValueError("`backupKeys` must map clusters to lists of fingerprints")
    clusters = more.get(_CLUSTERS, {})
    for pin in clusters.values() if isinstance(clusters, dict) else (None,):
        servers = pin.get("controlPlane") if isinstance(pin, dict) else None
        if not (isinstance(servers, dict) and all(map(_is_valid_server_pin, servers.values()))):
            raise ValueError("each of `clusters` must have a `controlPlane` with address, port, user and hostKeys of its nodes")
    return more


def _is_valid_server_pin(way: object) -> bool:
    match way:
        case {"address": str(), "port": int(port), "user": str(), "hostKeys": list(keys), **rest}:
            has_valid_jump = "jump" not in rest or _is_valid_server_pin(rest["jump"])
            return 0 < port < 1 << 16 and all(isinstance(key, str) for key in keys) and has_valid_jump
    return False


def find_pinned_origin(lock: Lock, variants: Iterable[Variant]) -> str:
    """Return the origin with which these variants are pinned, or "" if none of them is pinned."""
    found = {pin.origin for variant in variants if (pin := lock.pin(variant))}
    return sorted(found)[0] if found else ""


def share_pin(variant: Variant, paths: Iterable[Path]) -> None:
    """Copy the pin of the variant to all these locks. Raises StateError if their pins differ."""
    locks = [read_lock(path) for path in paths]
    pin = next((pin for lock in locks if (pin := lock.pin(variant))), None)
    if pin:
        for lock in locks:
            lock.add(pin)


def lock_digest(path: Path | None) -> str:
    """SHA-256 of the pinned artifacts; "" if there are none."""
    if path is None or not is_file(path):
        return ""
    whole = hashlib.sha256(path.read_bytes()).hexdigest()
    try:
        lock = read_lock(path)
    except StateError:  # whoever wants a pin of it will say so
        return whole
    # A manifest's digest follows from the archive's: a plan stays valid when it is added to an older lock.
    pins = [replace(each, digest="") for each in lock.entries if not _is_pulumi_plugin(each)]
    if tuple(pins) == lock.entries and not lock.more.keys() & {_ADDONS, _SOURCES, _COMPONENTS, _CLUSTERS, _BACKUP_KEYS}:
        return whole
    return hashlib.sha256(dump_index(pins, lock.images).encode()).hexdigest() if pins or lock.images else ""
