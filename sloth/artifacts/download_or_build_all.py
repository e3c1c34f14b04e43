"""Downloads or builds all artifacts that nodes need, stores them in the local mirror, and pins them in the lock file."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from sloth.artifacts.artifact_list_json_format import Entry, is_pinned_by_manifest
from sloth.artifacts.blob_store import Store, Stored, image_key, mirror_listing_key
from sloth.artifacts.disk_full import explain_full_disk
from sloth.artifacts.download_upstream_releases import Upstream, is_not_found
from sloth.artifacts.fetch_from_external_mirror import MIRROR_HTTP, ExternalMirror
from sloth.artifacts.http_download import Http, tls_context
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.lock_file import Lock, find_pinned_origin, read_lock
from sloth.artifacts.mirror_layout import ARCH, Origin, Variant
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.write_oci_archive import read_archive_digest
from sloth.contracts.provider import Emit
from sloth.errors import ConfigError, MachinesError
from sloth.model.architecture import ARCHITECTURES
from sloth.model.node_binary_and_image_types import Artifact, Need
from sloth.model.progress_event_types import Event

if TYPE_CHECKING:
    from sloth.artifacts.build_from_source.go_builder import GoBuilder

Source = Literal["auto", "upstream", "mirror", "build"]
NodeSource = Literal["upload", "releases", "mirror"]  # from where nodes get programs and images
FoundArtifact = tuple[Artifact, Stored | None]  # None: pinned, and left to the nodes to download
Found = Sequence[FoundArtifact]
_ORIGIN: dict[str, Origin] = {"upstream": "upstream", "build": "source"}


def ensure_artifacts(
    needs: Sequence[Need],
    *,
    source: Source,
    cache: Path,
    source_dirs: Path,
    emit: Emit,
    mirror: str = "",
    lock_path: Path | None = None,
    directory: Path | None = None,
    arch: str = ARCH,
    beside: Sequence[Need] = (),
    meanwhile: Sequence[Callable[[], object]] = (),
    update: Collection[str] = (),
    registries: Registries | None = None,
    authorities: str = "",
    node_source: NodeSource = "upload",
) -> tuple[Artifact, ...]:
    """Download or build all `needs` into the local mirror, and pin the artifacts in the lock file.

    The local mirror is `directory`, by default `mirror` in `cache`. The needs named in `update` get new pins. `beside` are the
    needs of another Kubernetes version that some nodes still run, and their pins are kept. Pins for other architectures are also
    kept, because people with different machines share one lock file.

    `mirror` is a URL or directory that provides the artifacts. `source_dirs` holds the distribution's Go module directories. The
    source `auto` tries, in this order: the given mirror, the files already on this machine, upstream if any upstream server is
    reachable, and a build. The jobs in `meanwhile` run during the build.

    Programs and images that nodes download from `node_source` are downloaded to this machine only if a pin needs their content.
    The CAs in `authorities` (PEM) are trusted in addition to this machine's CAs. Raises ConfigError, MachinesError or StateError.
    """
    lock = read_lock(lock_path)
    usable = _drop_foreign_build_pins(lock, needs) if source in ("auto", "upstream") and not mirror else lock
    work = _Provisioner(
        needs=select_required_needs(needs, lock, update, arch=arch),
        lock=usable.without(_list_variants([need for need in needs if need.name in update], [arch])),
        pinned_origin=_find_pinned_origin(usable, needs, arch),
        store=Store(cache),
        mirror=Mirror(directory or cache / "mirror"),
        sources=source_dirs,
        emit=emit,
        arch=arch,
        meanwhile=tuple(meanwhile),
        update=update,
        registries=registries,
        http=Http(context=tls_context(authorities)),
        node_source=node_source,
    )
    with explain_full_disk():
        found = _with_digests(work.get(source, mirror))
        artifacts = tuple(artifact for artifact, _ in found)
        work.mirror.publish([(artifact, blob) for artifact, blob in found if blob])
    others = [each for each in ARCHITECTURES if each != arch]
    lock.write(
        [work.lock.as_pinned(artifact) for artifact in artifacts],
        [*_list_variants(beside, ARCHITECTURES), *_list_variants(needs, others)],
    )
    return artifacts


def ensure_for_architectures(
    architectures: Sequence[str], needs: Sequence[Need], *, source: Source, **more: Any
) -> tuple[Artifact, ...]:
    """Provide the artifacts for several architectures.

    All architectures use the origin of the first, because versions and tags depend on the origin.
    """
    found: list[Artifact] = []
    for arch in architectures:
        found += ensure_artifacts(needs, source=source, arch=arch, **more)
        if found and source == "auto" and not more.get("mirror"):
            source = "build" if found[0].origin == "source" else "upstream"
    return tuple(found)


def select_required_needs(
    needs: Sequence[Need], lock: Lock, update: Collection[str] = (), *, arch: str = ARCH
) -> tuple[Need, ...]:
    """Return the artifacts that an architecture needs.

    Optional artifacts that an existing lock file does not pin are omitted, so that the lock file's cluster stays unchanged.
    """
    pinned = {variant.need for variant in _list_variants(needs, ARCHITECTURES) if lock.pin(variant)}
    needs = [need for need in needs if not need.architectures or arch in need.architectures]
    return tuple(need for need in needs if not need.optional or not pinned or need in pinned or need.name in update)


def keep_pinned_version(need: Need, lock: Lock) -> Need:
    """Return `need` in an earlier version if the lock file pins that version.

    The cluster may have only a mirror, which lacks the new version.
    """
    earlier = (replace(need, version=version) for version in need.earlier)
    return next((each for each in earlier if any(map(lock.pin, _list_variants([each], ARCHITECTURES)))), need)


def is_pinned(need: Need, lock: Lock, arch: str) -> bool:
    """Return whether the lock pins the need for this architecture, from any origin."""
    return any(map(lock.pin, _list_variants([need], [arch])))


def _has_recipe(need: Need) -> bool:
    return bool(need.source or need.packages) or need.kind == "file"


def _drop_foreign_build_pins(lock: Lock, needs: Sequence[Need]) -> Lock:
    """Drop the pins of source builds if the distribution (the first of `needs`) is not yet pinned and can only be downloaded."""
    if not needs or _has_recipe(needs[0]) or any(pin.name == needs[0].name for pin in lock.entries):
        return lock
    return replace(lock, entries=tuple(pin for pin in lock.entries if pin.origin != "source"))


def _find_pinned_origin(lock: Lock, needs: Sequence[Need], arch: str) -> str:
    """Return the origin of the pins for this architecture, or else for any architecture, or "" if nothing is pinned."""
    return find_pinned_origin(lock, _list_variants(needs, [arch])) or find_pinned_origin(
        lock, _list_variants(needs, ARCHITECTURES)
    )


def _with_digests(found: Found) -> Found:
    return [(_with_digest(artifact, blob), blob) for artifact, blob in found]


def _with_digest(artifact: Artifact, blob: Stored | None) -> Artifact:
    return replace(artifact, digest=read_archive_digest(blob.path)) if blob and artifact.kind == "image" else artifact


def _list_variants(needs: Sequence[Need], architectures: Sequence[str]) -> list[Variant]:
    return [Variant(need=need, origin=each, arch=arch) for need in needs for each in _ORIGIN.values() for arch in architectures]


def find_local_artifacts(
    needs: Sequence[Need],
    *,
    cache: Path,
    source_dirs: Path,
    lock_path: Path | None = None,
    arch: str = ARCH,
    node_source: NodeSource = "upload",
) -> tuple[Artifact, ...] | None:
    """Return all needed artifacts if nothing has to be downloaded or built, and otherwise None."""
    lock = read_lock(lock_path)
    work = _Provisioner(
        needs=select_required_needs(needs, lock, arch=arch),
        lock=lock,
        pinned_origin=_find_pinned_origin(lock, needs, arch),
        store=Store(cache),
        mirror=Mirror(cache / "mirror"),
        sources=source_dirs,
        emit=lambda event: None,
        arch=arch,
        node_source=node_source,
    )
    found = work.offline()
    return tuple(artifact for artifact, _ in _with_digests(found)) if found is not None else None


@dataclass(frozen=True, kw_only=True)
class _Provisioner:
    needs: tuple[Need, ...]
    lock: Lock
    pinned_origin: str
    store: Store
    mirror: Mirror
    sources: Path
    emit: Emit
    arch: str
    meanwhile: tuple[Callable[[], object], ...] = ()
    update: Collection[str] = ()
    registries: Registries | None = None
    http: Http = field(default_factory=Http)
    node_source: NodeSource = "upload"

    def get(self, source: Source, mirror: str) -> Found:
        if source == "mirror" and not mirror:
            raise ConfigError(
                "artifacts/no-mirror",
                "spec.artifacts.source is mirror, but spec.artifacts.mirror is not set",
                hint="set spec.artifacts.mirror to a URL or a directory",
            )
        if source == "mirror" or (source == "auto" and mirror):
            if known := self._find_all_pinned():
                return known
            http = replace(MIRROR_HTTP, context=self.http.context)
            foreign = ExternalMirror(mirror, self.store, self.emit, http=http, arch=self.arch)
            return foreign.pin(self.needs, self.lock) if self.node_source == "mirror" else foreign.fetch(self.needs, self.lock)
        origins: tuple[Origin, ...] = (_ORIGIN[source],) if source in _ORIGIN else self._list_preferred_origins()
        for origin in origins:
            kept = self._find_all_local(origin)
            if kept is not None:
                return kept
        if len(origins) == 1 or self.pinned_origin:
            return self._build("") if origins[0] == "source" else self._download(self.http)
        try:
            outage = self._create_upstream(self.http).outage(self.needs)
        except MachinesError:
            if (kept := self._without_optional_needs().offline()) is None:
                raise
            return kept
        return self._provide_during_outage(outage) if outage else self._download(self.http)

    def _without_optional_needs(self) -> _Provisioner:
        return replace(self, needs=tuple(need for need in self.needs if not need.optional))

    def _provide_during_outage(self, outage: Sequence[str]) -> Found:
        required = self._without_optional_needs()
        if (kept := required.offline()) is not None:
            return kept
        if not all(map(_has_recipe, required.needs)):
            return self._download(replace(self.http, attempts=2))  # there is no other way: its error says what is wrong
        self._require_toolchain(outage)
        return self._build(f"the release servers cannot be reached ({'; '.join(outage)}): ")

    def offline(self) -> Found | None:
        """Artifacts that are available locally, or None."""
        for origin in self._list_preferred_origins():
            if (kept := self._find_all_local(origin)) is not None:
                return kept
        return self._find_all_pinned()

    def _variants(self, origin: Origin) -> list[Variant]:
        needs = [need for need in self.needs if origin == "upstream" or not need.optional]
        return [Variant(need=need, origin=origin, arch=self.arch) for need in needs]

    def _list_preferred_origins(self) -> tuple[Origin, ...]:
        """Return the origins in the order in which to try them, starting with the origin of the lock file's pins."""
        return ("source", "upstream") if self.pinned_origin == "source" else ("upstream", "source")

    def _find_all_pinned(self) -> Found | None:
        """Return all artifacts as pinned, or None if one is missing. A mirror's artifacts may have different origins."""
        found: list[FoundArtifact] = []
        for need in self.needs:
            variants = [Variant(need=need, origin=origin, arch=self.arch) for origin in self._list_preferred_origins()]
            one = next(filter(None, map(self._find_pinned, variants)), None)
            if one is None:
                return None
            found.append(one)
        return found

    def _find_all_local(self, origin: Origin) -> Found | None:
        """All artifacts from the local mirror, or None if anything is missing, damaged or outdated."""
        local = self._find_local(origin)
        return list(local.values()) if len(local) == len(self._variants(origin)) else None

    def _find_local(self, origin: Origin) -> dict[Need, FoundArtifact]:
        """Return the locally available artifacts: as pinned, or as the local mirror lists them if they have no pin."""
        listed = {(each.file, each.origin): each for each in self.mirror.entries()}
        return {
            variant.need: one
            for variant in self._variants(origin)
            if (one := self._find_pinned(variant) if self.lock.pin(variant) else self._find_in_local_index(variant, listed))
        }

    def _find_pinned(self, variant: Variant) -> FoundArtifact | None:
        pin = self.lock.pin(variant)
        if pin is None or pin.origin != variant.origin:
            return None
        if self.node_source == "mirror":
            return self._find_in_store(variant, pin) or self._find_mirrored(variant, pin)
        left_to_nodes = self.node_source == "releases" and pin.origin == "upstream" and (pin.kind == "binary" or bool(pin.digest))
        stored = None if left_to_nodes and is_pinned_by_manifest(pin) else self._find_in_store(variant, pin)
        if stored is None and left_to_nodes:
            return replace(variant.artifact(sha256=pin.sha256, size=pin.size), digest=pin.digest), None
        return stored

    def _find_mirrored(self, variant: Variant, pin: Entry) -> FoundArtifact | None:
        """Return the pinned artifact without its content, if an earlier run has found the artifact in a mirror's index."""
        note = self.store.note(mirror_listing_key(pin.sha256))
        digest = note if pin.kind == "image" and pin.origin == "source" else pin.digest
        if not note or (pin.kind == "image" and not digest):
            return None
        return replace(variant.artifact(sha256=pin.sha256, size=pin.size, recipe=pin.recipe), digest=digest), None

    def _find_in_local_index(self, variant: Variant, listed: Mapping[tuple[str, str], Entry]) -> FoundArtifact | None:
        entry = listed.get((variant.file, variant.origin))
        if variant.need.name in self.update:
            return None
        built = variant.origin == "source" and variant.need.kind != "file"
        if built and not _has_recipe(variant.need):  # another distribution has built it
            return None
        if entry is None or (built and entry.recipe not in self._create_builder().recipes(variant.need)):
            return None
        return self._find_in_store(variant, entry)

    def _find_in_store(self, variant: Variant, entry: Entry) -> FoundArtifact | None:
        by_manifest = is_pinned_by_manifest(entry)
        blob = self.store.recall(image_key(variant.ref, entry.digest)) if by_manifest else self.store.get(entry.sha256)
        return (variant.artifact(sha256=blob.sha256, size=blob.size, recipe=entry.recipe), blob) if blob else None

    def _create_builder(self) -> GoBuilder:
        from sloth.artifacts.build_from_source.go_builder import GoBuilder

        return GoBuilder(
            self.store,
            self.sources,
            self.emit,
            arch=self.arch,
            meanwhile=self.meanwhile,
            http=self.http,
            registries=self.registries,
            other_folders={need.source for need in self.needs},
            pinned_recipes={pin.recipe for pin in self.lock.entries},
        )

    def _create_upstream(self, http: Http) -> Upstream:
        return Upstream(
            self.store, self.emit, http=http, arch=self.arch, registries=self.registries, lock=self.lock, update=self.update
        )

    def _download(self, http: Http) -> Found:
        """Download the artifacts that are not available locally, and return all artifacts."""
        upstream, found = self._create_upstream(http), self._find_local("upstream")
        missing = [variant for variant in self._variants("upstream") if variant.need not in found]
        spare = [each.need for each in missing if each.need.optional and not self.lock.pin(each)]
        required = [each.need for each in missing if each.need not in spare]
        found |= zip(required, self._fetch_or_pin(upstream, required), strict=True)
        found |= {need: one for need in spare for one in self._fetch_if_released(upstream, need)}
        new = {variant: _with_digest(*found[variant.need]) for variant in missing if variant.need in found}
        self._renew_outdated_pins([artifact for variant, artifact in new.items() if not self._find_tag_only_pin(variant)])
        for variant, artifact in new.items():
            if (pin := self._find_tag_only_pin(variant)) and pin.sha256 != artifact.sha256:
                text = f"{variant.ref} was pushed again since it was pinned by its tag; its new digest is pinned"
                self.emit(Event(kind="note", title=f"{self.lock.path}: {text}"))
        return [found[need] for need in self.needs if need in found]

    def _fetch_or_pin(self, upstream: Upstream, needs: Sequence[Need]) -> Found:
        return upstream.pin(needs) if self.node_source == "releases" else upstream.fetch(needs)

    def _fetch_if_released(self, upstream: Upstream, need: Need) -> Found:
        """Fetch an optional artifact. Return an empty list if the release has no such file with a checksum."""
        try:
            return self._fetch_or_pin(upstream, [need])
        except MachinesError as error:
            if need.name in self.update or not (error.code == "artifacts/no-checksum" or is_not_found(error)):
                raise
            again = f"`sloth mirror create --update {need.name}` tries again"
            self.emit(Event(kind="note", title=f"{error.summary}: nodes keep their own {need.name}; {again}"))
            return []

    def _find_tag_only_pin(self, variant: Variant) -> Entry | None:
        """Return the pin of an upstream image if the pin has no digest.

        No registry can be asked for that exact content, so a download renews the pin.
        """
        pin = self.lock.pin(variant)
        return pin if pin and pin.kind == "image" and pin.origin == "upstream" and not pin.digest else None

    def _build(self, why: str) -> Found:
        """Keep pinned artifacts that are available, and build the rest."""
        kept = {variant.need: one for variant in self._variants("source") if (one := self._find_pinned(variant))}
        kept |= {need: one for need, one in self._find_local("source").items() if need.kind == "file"}  # they cannot be built
        needs = [variant.need for variant in self._variants("source")]
        missing = [need for need in needs if need not in kept]
        built = dict(zip(missing, self._create_builder().build(missing, why), strict=True))
        self._renew_outdated_pins([artifact for artifact, _ in built.values()])
        return [kept.get(need) or built[need] for need in needs]

    def _renew_outdated_pins(self, built: Sequence[Artifact]) -> None:
        """Replace the pins that have an older recipe, and report the change. Raises StateError.

        Use this method only for artifacts that this machine built or downloaded, because a mirror may claim any recipe.
        """
        renewed = [artifact.name for artifact in built if self.lock.outdated(artifact)]
        for artifact in built:
            if artifact.name not in renewed:
                self.lock.check(artifact)
        if renewed:
            text = (
                f"{self.lock.path}: updated the pins of artifacts that this version of sloth builds or packs differently: "
                f"{', '.join(renewed)}"
            )
            self.emit(Event(kind="note", title=text))

    def _require_toolchain(self, outage: Sequence[str]) -> None:
        """Check that Go is available for a build, after no release server has responded. Raises MachinesError."""
        from sloth.artifacts.build_from_source.find_go_toolchain import find_toolchain

        try:
            find_toolchain([self.sources / need.source for need in self.needs if need.source])
        except MachinesError as error:
            raise MachinesError(
                "artifacts/no-source",
                "the projects' release servers cannot be reached, and building from source is not possible either",
                detail="\n".join([*outage, error.summary, error.detail]).strip(),
                hint="set spec.artifacts.mirror to a mirror, or install Go from https://go.dev/dl",
            ) from None
