"""Builds artifacts from Go modules. `go.sum` verifies the sources; results are stored under the digest of their recipe."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, groupby
from pathlib import Path

from sloth.artifacts import write_oci_archive
from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.build_from_source import debian_layer
from sloth.artifacts.build_from_source.fetch_conda_program import fetch_program
from sloth.artifacts.build_from_source.find_go_toolchain import Toolchain, find_toolchain
from sloth.artifacts.build_from_source.list_go_mod_files import DEFAULT, list_build_inputs, list_module_files
from sloth.artifacts.build_from_source.run_go_builds_in_sequence import Batch
from sloth.artifacts.build_from_source.run_one_go_build import Build, is_test_binary
from sloth.artifacts.download_addon_manifests import describe_file_recipe, fetch_file
from sloth.artifacts.http_download import Http
from sloth.artifacts.mirror_layout import ARCH, Variant
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.contracts.provider import Emit
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Artifact, Need
from sloth.model.progress_event_types import Activity, Event

_REVISION = 2  # raised when this module makes other bytes of the same sources


class GoBuilder:
    """Builds artifacts into a store with one toolchain, from Go module directories that are below `sources` by default.

    `meanwhile` are jobs that mostly wait for the network and run while the compiler works. `http` and `registries` are used for
    the files of addons. `other_folders` are the module directories of the whole cluster, and `pinned_recipes` are the recipes in
    the cluster's lock file. These two arguments decide which of a directory's module files is used.
    """

    def __init__(
        self,
        store: Store,
        sources: Path,
        emit: Emit,
        *,
        arch: str = ARCH,
        meanwhile: Sequence[Callable[[], object]] = (),
        http: Http | None = None,
        registries: Registries | None = None,
        other_folders: Collection[str] = (),
        pinned_recipes: Collection[str] = (),
    ) -> None:
        self._store = store
        self._sources = sources
        self._emit = emit
        self._arch = arch
        self._meanwhile = meanwhile
        self._http = replace(http or Http(), attempts=2)
        self._registries = registries
        self._other_folders = other_folders
        self._pinned_recipes = pinned_recipes

    def build(self, needs: Sequence[Need], why: str = "") -> list[tuple[Artifact, Stored]]:
        """Return the artifacts for `needs` in order, and build only those that the store lacks.

        `why` is shown with the time estimate. Raises MachinesError.
        """
        programs = [need for need in needs if not _needs_no_compilation(need)]
        toolchain = find_toolchain([self._get_module_directory(need) for need in programs]) if programs else None
        # Files of addons cannot be built. If one cannot be downloaded either, say so before minutes of compiling.
        files = {
            need: fetch_file(self._variant(need), self._store, self._http, self._registries)
            for need in needs
            if need.kind == "file"
        }
        files |= {need: fetch_program(need, self._arch, self._store) for need in needs if need.conda}
        modules = {need.package: self._choose_module_file(need, toolchain) for need in programs} if toolchain else {}
        binaries = self._ensure_binaries(programs, modules, toolchain, why) if toolchain else {}
        return [
            self._create_artifact(need, files.get(need) or binaries.get(need.package), modules.get(need.package, DEFAULT))
            for need in needs
        ]

    def _choose_module_file(self, need: Need, toolchain: Toolchain) -> str:
        """Choose the module file: the pinned file first, then a file that was already built on this machine.

        A cluster may be running the program from that build.
        """
        names = list_module_files(self._get_module_directory(need), self._other_folders)
        if len(names) == 1:
            return names[0]
        pinned = (name for name in names if self.recipe(need, name) in self._pinned_recipes)
        built = (name for name in names if self._store.recall(self._binary_key(need, name, toolchain)))
        return next(chain(pinned, built, names))

    def _binary_key(self, need: Need, module_file: str, toolchain: Toolchain) -> str:
        return _hash_cache_key(self.recipe(_as_binary_need(need), module_file), toolchain.version)

    def _ensure_binaries(
        self, programs: Sequence[Need], modules: Mapping[str, str], toolchain: Toolchain, why: str
    ) -> dict[str, Stored]:
        keys = {need.package: self._binary_key(need, modules[need.package], toolchain) for need in programs}
        binaries = self._find_cached_binaries(keys)
        if len(binaries) < len(keys):
            with self._store.alone("build", self._wait):
                binaries = self._find_cached_binaries(keys)  # another run may have built them meanwhile
                missing = [need for need in programs if need.package not in binaries]
                if missing:
                    binaries |= self._build(missing, modules, keys, toolchain, why)
        return binaries

    def recipes(self, need: Need) -> set[str]:
        """Return the digest of every recipe with which this version of sloth can build the artifact."""
        names = [DEFAULT] if _needs_no_compilation(need) else list_module_files(self._get_module_directory(need))
        return {self.recipe(need, name) for name in names}

    def recipe(self, need: Need, module_file: str = DEFAULT) -> str:
        """Digest of everything except the toolchain that affects the result: module files, own sources, flags, packages."""
        if need.kind == "file":
            return describe_file_recipe(need)
        files = [] if _needs_no_compilation(need) else list_build_inputs(self._get_module_directory(need), module_file)
        platform = self._arch if need.system == "linux" else f"{need.system}-{self._arch}"
        parts = [need.package, need.tags, need.ldflags, *need.packages, *need.conda[1:], platform, need.kind, need.path]
        texts = [[path.name, hashlib.sha256(path.read_bytes()).hexdigest()] for path in files]
        return _hash_cache_key(_REVISION, parts, texts)

    def _get_module_directory(self, need: Need) -> Path:
        return _find_folder(need, self._sources)

    def _find_cached_binaries(self, keys: Mapping[str, str]) -> dict[str, Stored]:
        return {package: blob for package, key in keys.items() if (blob := self._store.recall(key))}

    def _wait(self) -> None:
        self._emit(Event(kind="note", title=Activity("another run is building from source on this machine: waiting for it")))

    def _build(
        self, needs: Sequence[Need], modules: Mapping[str, str], keys: Mapping[str, str], toolchain: Toolchain, why: str
    ) -> dict[str, Stored]:
        def command(need: Need) -> tuple[tuple[bool, str, str, str, bool], str]:
            return _get_batch_key(need), modules[need.package]

        builds = [self._plan_build(list(group), name) for (_, name), group in groupby(sorted(needs, key=command), key=command)]
        jobs: list[Callable[[], object]] = [
            *self._meanwhile,
            *(partial(self._ensure_debian_layer, need.packages) for need in needs if need.packages),
        ]
        batch = Batch(
            store=self._store, toolchain=toolchain, emit=self._emit, costs=self._read_build_costs(needs), meanwhile=jobs
        )
        built = {}
        for package, blob in batch.run(builds, why):
            self._store.remember(keys[package], blob)
            built[package] = blob
        return built

    def _read_build_costs(self, needs: Sequence[Need]) -> Mapping[str, float]:
        """Read the measured CPU seconds of each module directory when built after the previous ones (docs/benchmarks.md)."""
        paths = sorted({self._get_module_directory(need).parent / "costs.json" for need in needs})
        return {name: cost for path in paths if path.is_file() for name, cost in json.loads(path.read_text("utf-8")).items()}

    def _plan_build(self, needs: Sequence[Need], module_file: str) -> Build:
        """Group programs with the same module and flags, so that one command builds them."""
        first = needs[0]
        return Build(
            title=f"{self._get_module_directory(first).name} {self._variant(first).version}",
            source=self._get_module_directory(first),
            module_file=module_file,
            packages=tuple(sorted({need.package for need in needs})),
            tags=first.tags,
            ldflags=first.ldflags,
            arch=self._arch,
            system=first.system,
        )

    def _create_artifact(self, need: Need, content: Stored | None, module_file: str) -> tuple[Artifact, Stored]:
        variant = self._variant(need)
        blob = content if content and need.kind != "image" else self._ensure_image(variant, content)
        return variant.artifact(sha256=blob.sha256, size=blob.size, recipe=self.recipe(need, module_file)), blob

    def _variant(self, need: Need) -> Variant:
        return Variant(need=need, origin="source", arch=self._arch)

    def _ensure_image(self, variant: Variant, binary: Stored | None) -> Stored:
        """Return an image that contains the program, Debian packages, or both. Packs the image if the store lacks it."""
        need = variant.need
        base = [self._ensure_debian_layer(need.packages)] if need.packages else []
        program = binary.sha256 if binary else ""
        key = _hash_cache_key(_REVISION, variant.ref, need.path, self._arch, program, [layer.sha256 for layer in base])
        with self._store.alone(f"image-{key[:16]}"):
            return self._store.recall(key) or self._pack_image(variant, key, binary, [layer.path for layer in base])

    def _pack_image(self, variant: Variant, key: str, binary: Stored | None, base: Sequence[Path]) -> Stored:
        self._emit(Event(kind="machine", title=f"pack {variant.ref}"))
        files = {variant.need.path: binary.path} if binary else {}
        links = {variant.need.link.format(arch=self._arch): variant.need.path} if variant.need.link else {}
        with self._store.scratch() as folder:
            archive = folder / "image.tar"
            write_oci_archive.write_image(
                archive, variant.ref, files, entrypoint=list(files), base=base, arch=self._arch, links=links
            )
            blob = self._store.adopt(archive)
        self._store.remember(key, blob)
        return blob

    def _ensure_debian_layer(self, packages: Sequence[str]) -> Stored:
        """Return the layer with these Debian packages. The layer stays in the store, so that the image does not change."""
        key = _hash_cache_key(_REVISION, "debian", list(packages), self._arch)
        with self._store.alone(f"layer-{key[:16]}"):
            known = self._store.recall(key)
            if known:
                return known
            self._emit(Event(kind="machine", title=f"unpack Debian's {', '.join(packages)}"))
            with self._store.scratch() as folder:
                target = folder / "layer.tar"
                debian_layer.write_layer(target, packages, arch=self._arch)
                blob = self._store.adopt(target)
            self._store.remember(key, blob)
            return blob


def _get_batch_key(need: Need) -> tuple[bool, str, str, str, bool]:
    """Return the key that groups artifacts into one `go build`.

    Addons sort last, because the build of Kubernetes has by then compiled the shared packages.
    """
    return Path(need.source).is_absolute(), need.source, need.tags, need.ldflags, is_test_binary(need.package)


def require_buildable(needs: Sequence[Need], sources: Path) -> None:
    """Raise MachinesError if one of the artifacts cannot be built from source."""
    for need in needs:
        if not _needs_no_compilation(need):
            _find_folder(need, sources)


def _find_folder(need: Need, sources: Path) -> Path:
    folder = sources / need.source
    if not need.source or not (folder / "go.mod").is_file():
        raise MachinesError(
            "artifacts/no-recipe",
            f"cannot build {need.name} {need.version} from source: no recipe for it",
            hint="set spec.artifacts.source to upstream, or spec.artifacts.mirror",
        )
    return folder


def _needs_no_compilation(need: Need) -> bool:
    """Return whether the artifact needs no compilation: it is a file, or an image that has only packages."""
    return need.kind == "file" or (bool(need.packages) and not need.package)


def _as_binary_need(need: Need) -> Need:
    """Reduce a Need to its program, so that an image and a binary of the same Go package are built only once."""
    return Need(
        name=need.name,
        version=need.version,
        kind="binary",
        source=need.source,
        package=need.package,
        tags=need.tags,
        ldflags=need.ldflags,
        system=need.system,
    )


def _hash_cache_key(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()
