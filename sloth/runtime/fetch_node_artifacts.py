"""Gets the artifacts of a cluster's nodes from their source."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth import registry
from sloth.addon_manager.select_and_order_addons import chosen, list_untainted_images, uses_helm
from sloth.config.default_addons import with_defaults
from sloth.contracts.distribution import Distribution
from sloth.contracts.provider import Emit, MakesMachines, Provider, WorksAhead
from sloth.errors import ConfigError, MachinesError, UsageError
from sloth.mesh.tailscale import release as tailscale
from sloth.model.architecture import AMD64, ARCHITECTURES
from sloth.model.command_preconditions import Command
from sloth.model.kubernetes_version_rules import Components, minor, nearest_release
from sloth.model.node_binary_and_image_types import Artifact, Delivery, Need
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.node_setup.kubelet_credential_provider import credential_provider_needs
from sloth.runtime.detect_cpu_architectures import expected_architectures, refuse_mixed_image_tags
from sloth.runtime.docker import require_supported_docker
from sloth.runtime.find_version_lock_file import lock_path, peek_lock
from sloth.runtime.keep_lock_pins_in_state import with_cluster_pins
from sloth.runtime.kubernetes_version import choose_cluster_version
from sloth.runtime.resolve_spec_secrets import require_cloud_addon_secrets

if TYPE_CHECKING:
    from sloth.artifacts.download_or_build_all import NodeSource
    from sloth.artifacts.registry_mirrors_and_auth import Registries
    from sloth.config.load import Loaded
    from sloth.contracts.transport import Transport


def prepare_deliveries(loaded: Loaded, command: Command, emit: Emit, record: Record | None = None) -> Mapping[str, Delivery]:
    """Return the artifacts for the cluster's version and for the target of an unfinished upgrade, by version.

    A command that does not fetch gets placeholders for what is missing.
    """
    from sloth.runtime.find_newest_kubernetes_patch import choose_version

    if command.artifacts in ("none", "on demand"):
        return {}
    may_found = command.lifecycle in ("creates", "restores")
    if record and may_found:
        require_supported_docker(loaded.spec, record)
    if command.lifecycle == "restores" and not (record and record.kubernetes_version):  # the backup decides
        return {}
    if command.reconciles_cluster and not (record and record.founded):
        require_cloud_addon_secrets(loaded)
    version = (
        choose_version(loaded, record, emit) if command.lifecycle == "creates" else choose_cluster_version(loaded.spec, record)
    )
    wanted = [version, *([str(record.upgrade["to"])] if record and record.upgrade else [])]
    if command.reconciles_cluster and not (record and record.founded) and uses_helm(chosen(loaded.spec, wanted[0])):
        from sloth.manifests.run_helm import find_helm

        find_helm(loaded.spec.artifacts.mirror, loaded.spec.network.authorities_pem())  # before machines are paid for
    kinds = expected_architectures(loaded.spec, record)
    if not kinds and record and may_found:  # these ask the hosts first
        asking = emit if command.fetches else None
        return {
            each: Delivery(by_architecture={}, components=_choose_components(loaded, each, record, asking)) for each in wanted
        }
    deliver_one = partial(prepare_delivery, fetching=command.fetches, compares=command.is_preview)
    return {each: deliver_one(loaded, each, emit, beside=wanted, architectures=kinds, record=record) for each in wanted}


def prepare_delivery(
    loaded: Loaded,
    version: str,
    emit: Emit,
    *,
    fetching: bool,
    compares: bool = False,
    beside: Sequence[str] = (),
    architectures: Sequence[str] = (),
    record: Record | None = None,
    etcd: str = "",
) -> Delivery:
    """Return the artifacts for nodes of exactly this `version`.

    The versions in `beside` also keep their pins in sloth.lock. The component versions come from `record` if the state has any;
    `etcd` overrides the etcd version. A run that only `compares` nodes also gets pinned artifacts that are not on this machine.
    Raises SlothError.
    """
    spec = loaded.spec
    makers = [registry.provider(name) for name in dict.fromkeys(pool.provider for pool in spec.pools)]
    kinds = architectures or (AMD64,)
    if registry.managed(spec.kubernetes.distribution) and not _list_version_needs(spec, version):  # its addons have no files
        return Delivery()
    components = _choose_components(loaded, version, record, emit if fetching else None, etcd=etcd)
    with with_cluster_pins(
        loaded, record, partial(_list_all_needs, loaded, version, components), kinds, writes=fetching
    ) as pinned:
        if fetching:
            artifacts = fetch_artifacts(
                pinned,
                emit,
                version=version,
                beside=beside,
                providers=makers,
                architectures=kinds,
                record=record,
                components=components,
                node_source=choose_node_source(spec),
            )
        else:
            find = partial(_find_known_or_pinned, emit=emit) if compares and record and record.founded else find_known_artifacts
            artifacts = tuple(each for kind in kinds for each in find(pinned, version, kind, components))
    files = tuple(each for each in artifacts if each.kind == "file" and each.architecture == kinds[0])
    nodes = {kind: tuple(each for each in artifacts if each.kind != "file" and each.architecture == kind) for kind in kinds}
    most = max(nodes.values(), key=len)  # manifests name every image, also one that only some architectures have
    return Delivery(
        artifacts=most,
        by_architecture=nodes,
        files=files,
        base=_get_mirror_url(spec),
        store=str(mirror_dir()),
        blobs=str(mirror_dir().with_name("blobs")),
        components=components,
        nodes_download=uses_node_downloads(spec),
        untainted_images=list_untainted_images(chosen(spec, version, strict=False)),
    )


def _get_mirror_url(spec: ClusterSpec) -> str:
    """Return the spec's mirror if nodes can download from it, else ""."""
    mirror = spec.artifacts.mirror
    return mirror if mirror.startswith(("http://", "https://")) else ""


def choose_node_source(spec: ClusterSpec) -> NodeSource:
    """Return where nodes get the artifacts that this machine need not have.

    With `upload`, which some providers require, this machine needs all files.
    """
    providers = [registry.provider(name) for name in {pool.provider for pool in spec.pools}]
    are_read_here = any(isinstance(provider, MakesMachines) and provider.reads_artifacts for provider in providers)
    if are_read_here or spec.artifacts.source == "build":
        return "upload"
    if not spec.artifacts.mirror:
        return "releases"
    return "mirror" if _get_mirror_url(spec) and spec.artifacts.source != "upstream" else "upload"


def uses_node_downloads(spec: ClusterSpec) -> bool:
    """Return whether nodes try to download their artifacts from the release servers."""
    return choose_node_source(spec) == "releases"


def with_node_downloads(transport: Transport, spec: ClusterSpec, emit: Emit) -> Transport:
    """Return a transport that lets nodes download their artifacts, and that fetches locally any artifact it must upload."""
    if not uses_node_downloads(spec):
        return transport
    from sloth.artifacts.http_download import Http, tls_context
    from sloth.artifacts.node_download.download_or_upload_transport import DownloadingTransport
    from sloth.artifacts.on_demand_download import OnDemandDownloader
    from sloth.files.data_and_cache_directories import cache_dir

    @cache
    def open_store() -> OnDemandDownloader:
        http = Http(context=tls_context(spec.network.authorities_pem()))
        return OnDemandDownloader(cache_dir(), emit, http=http, registries=_build_registry_access(spec, emit))

    return DownloadingTransport(transport, spec, lambda artifacts: open_store().fetch(artifacts), emit)


def _choose_components(
    loaded: Loaded, version: str, record: Record | None, emit: Emit | None = None, *, etcd: str = "", renew: bool = False
) -> Components:
    from sloth.runtime.choose_component_versions import choose_components

    with _explain_unreleased(loaded.spec, version):
        return choose_components(loaded, version, record, emit, etcd=etcd, renew=renew)


def mirror_dir() -> Path:
    from sloth.files.data_and_cache_directories import cache_dir

    return cache_dir() / "mirror"


def fetch_artifacts(
    loaded: Loaded,
    emit: Emit,
    *,
    version: str = "",
    from_source: bool = False,
    directory: Path | None = None,
    beside: Sequence[str] = (),
    older: bool = False,
    providers: Sequence[Provider] = (),
    architectures: Sequence[str] = (AMD64,),
    update: Sequence[str] = (),
    record: Record | None = None,
    components: Components | None = None,
    node_source: NodeSource = "upload",
) -> tuple[Artifact, ...]:
    """Download or build the missing artifacts into the mirror and write the lock file, for the spec's or the given `version`.

    With `older`, the artifacts for older clusters are included.
    `providers` that use the artifacts can work ahead during a build. The artifacts named in `update` get new pins.
    The mirror may lack what nodes get from `node_source`. Raises ConfigError, MachinesError, StateError or UsageError.
    """
    from sloth.artifacts.download_or_build_all import ensure_for_architectures
    from sloth.runtime.choose_component_versions import pin_components

    spec = loaded.spec
    exactly = version or choose_cluster_version(spec)
    with _artifacts_phase(emit), _explain_unreleased(spec, exactly):
        older = older or any(minor(other) < minor(exactly) for other in beside)
        components = components or _choose_components(loaded, exactly, record, emit, renew="all" in update)
        needs = _list_all_needs(loaded, exactly, components, older=older, update=update)
        others = [_list_recorded_needs(loaded, other, record) for other in beside if other != exactly]
        is_target = exactly != next(iter(beside), exactly)  # of an upgrade
        pinned = components
        if is_target and components and not update:
            # etcd may pass through the running version's current patch. Both pins stay, and the lock names the final one.
            pinned = peek_lock(loaded.files[0]).components(exactly) or components
            others += [_list_version_needs(spec, exactly, pinned), _list_version_needs(spec, beside[0])]
        artifacts = ensure_for_architectures(
            architectures,
            needs,
            source="build" if from_source else spec.artifacts.source,
            mirror=spec.artifacts.mirror,
            cache=mirror_dir().parent,
            lock_path=lock_path(loaded),
            source_dirs=source_dirs(registry.distribution(spec.kubernetes.distribution)),
            emit=emit,
            directory=directory,
            beside=[need for other in others for need in other],
            meanwhile=[ahead.work_ahead for ahead in providers if isinstance(ahead, WorksAhead)],
            update=_resolve_update_names(update, needs),
            registries=_build_registry_access(spec, emit),
            authorities=spec.network.authorities_pem(),
            node_source=node_source,
        )
        refuse_mixed_image_tags(artifacts)
        pin_components(loaded, exactly, pinned)
        if not is_target:
            _pin_addons(loaded, exactly, artifacts)
    return artifacts


@contextmanager
def _artifacts_phase(emit: Emit) -> Iterator[None]:
    emit(Event(kind="phase-started", phase="Artifacts", title="Artifacts"))
    ok = False
    try:
        yield
        ok = True
    finally:
        emit(Event(kind="phase-finished", phase="Artifacts", title="Artifacts", ok=ok))


def _build_registry_access(spec: ClusterSpec, emit: Emit) -> Registries:
    from sloth.artifacts.registry_mirrors_and_auth import Registries

    given = spec.kubernetes
    return Registries(mirrors=given.registries, logins=given.logins, note=lambda text: emit(Event(kind="note", title=text)))


def _resolve_update_names(asked: Sequence[str], needs: Sequence[Need]) -> set[str]:
    """Return the artifact names that `asked` selects, individually or as `all`. Raises UsageError for an unknown name."""
    names = {need.name for need in needs}
    if unknown := set(asked) - names - {"all"}:
        raise UsageError(
            "usage/unknown-artifact",
            f"unknown artifact: {', '.join(sorted(unknown))}",
            detail=f"known: {', '.join(sorted(names))}",
            hint="give --update one of these names, or all",
        )
    return names if "all" in asked else set(asked)


def with_default_addons(loaded: Loaded, record: Record | None) -> Loaded:
    """Return the spec with the default addons, and with the addon versions that are installed or else pinned in sloth.lock."""
    pinned = peek_lock(loaded.files[0]).addons()
    return replace(loaded, spec=with_defaults(loaded.spec, record, pinned))


def _pin_addons(loaded: Loaded, version: str, artifacts: Sequence[Artifact]) -> None:
    from sloth.artifacts.lock_file import read_lock

    files = {(each.name, each.kind): each.file for each in artifacts}
    pins = {
        each.name: {
            "version": each.release.version,
            "artifacts": [file for need in each.needs() if (file := files.get((need.name, need.kind)))],
        }
        for each in chosen(loaded.spec, version, strict=False)
        if not each.spec.external
    }
    read_lock(lock_path(loaded)).pin_addons(pins)


@contextmanager
def _explain_unreleased(spec: ClusterSpec, version: str) -> Iterator[None]:
    """Convert an upstream "not found" error to a ConfigError, if sloth does not know the version and it was not released."""
    from sloth.artifacts.download_upstream_releases import is_not_found

    try:
        yield
    except MachinesError as error:
        distribution = registry.distribution(spec.kubernetes.distribution)
        if not is_not_found(error) or version not in error.summary or version in distribution.versions():
            raise
        raise ConfigError(
            "config/unknown-version",
            f"{distribution.name} {version} is unknown to this sloth and has not been released",
            detail=error.summary,
            hint=f"set spec.kubernetes.version to {nearest_release(version, distribution.versions()).removeprefix('v')}",
        ) from None


def find_known_artifacts(
    loaded: Loaded, version: str = "", arch: str = AMD64, components: Components | None = None
) -> tuple[Artifact, ...]:
    """Return the artifacts that are cached here or pinned for nodes to download.

    If any artifact is neither, return placeholders without digests.
    """
    from sloth.artifacts.download_or_build_all import find_local_artifacts, select_required_needs
    from sloth.artifacts.lock_file import read_lock
    from sloth.artifacts.mirror_layout import Variant
    from sloth.files.data_and_cache_directories import cache_dir

    spec = loaded.spec
    distribution = registry.distribution(spec.kubernetes.distribution)
    version = version or choose_cluster_version(spec)
    needs = _list_all_needs(loaded, version, components or _choose_components(loaded, version, None))
    found = find_local_artifacts(
        needs,
        cache=cache_dir(),
        lock_path=lock_path(loaded),
        source_dirs=source_dirs(distribution),
        arch=arch,
        node_source=choose_node_source(spec),
    )
    if found is not None:
        return found
    needs = [
        need
        for need in select_required_needs(needs, read_lock(lock_path(loaded)), arch=arch)
        if not need.optional or spec.artifacts.source != "build"
    ]
    blank = [Artifact(name=n.name, version=n.version, kind=n.kind, sha256="", size=0, file="", roles=n.roles) for n in needs]
    variants = [Variant(need=need, origin="upstream", arch=arch) for need in needs]
    return tuple(
        replace(artifact, path=each.fill(each.need.path), ref=each.ref, architecture=arch)
        for artifact, each in zip(blank, variants, strict=True)
    )


def _find_known_or_pinned(loaded: Loaded, version: str, arch: str, components: Components, *, emit: Emit) -> tuple[Artifact, ...]:
    from sloth.artifacts.describe_pinned_artifacts import find_pinned_artifacts

    spec = loaded.spec
    artifacts = find_known_artifacts(loaded, version, arch, components)
    if not any(each.is_placeholder for each in artifacts):
        return artifacts
    with _artifacts_phase(emit):
        pinned = find_pinned_artifacts(
            _list_all_needs(loaded, version, components),
            lock_path=lock_path(loaded),
            arch=arch,
            mirror=spec.artifacts.mirror,
            authorities=spec.network.authorities_pem(),
            emit=emit,
            cache=mirror_dir().parent,
            source_dirs=source_dirs(registry.distribution(spec.kubernetes.distribution)),
            node_source=choose_node_source(spec),
        )
    by_name = {(each.name, each.kind): each for each in pinned}
    return tuple(by_name.get((each.name, each.kind), each) for each in artifacts)


def refuse_unbuildable(spec: ClusterSpec, version: str, delivery: Delivery) -> None:
    """Raise the MachinesError that `up` would raise for an artifact that must be built but has no recipe."""
    if spec.artifacts.source != "build":
        return
    from sloth.artifacts.build_from_source.go_builder import require_buildable

    present = {artifact.name for artifact in delivery.artifacts if artifact.sha256 and artifact.origin == "source"}
    missing = [
        need for need in _list_version_needs(spec, version, delivery.components) if not need.optional and need.name not in present
    ]
    require_buildable(missing, source_dirs(registry.distribution(spec.kubernetes.distribution)))


def _list_all_needs(
    loaded: Loaded, version: str, components: Components | None = None, *, older: bool = False, update: Sequence[str] = ()
) -> list[Need]:
    """List all needed artifacts. The artifacts for older clusters are included if the lock file pins them."""
    from sloth.artifacts.download_or_build_all import keep_pinned_version
    from sloth.artifacts.lock_file import read_lock
    from sloth.artifacts.mirror_layout import Variant

    distribution = registry.distribution(loaded.spec.kubernetes.distribution)
    more = distribution.older_needs(version)
    lock = read_lock(lock_path(loaded)) if more and not older else None
    pinned = lock and any(
        all(lock.pin(Variant(need=need, origin="upstream", arch=arch)) for need in more) for arch in ARCHITECTURES
    )
    own = [
        keep_pinned_version(need, read_lock(lock_path(loaded))) if need.earlier and not {need.name, "all"} & {*update} else need
        for need in _list_version_needs(loaded.spec, version, components)
    ]
    return [*own, *(more if older or pinned else ())]


def _list_version_needs(spec: ClusterSpec, version: str, components: Components | None = None) -> list[Need]:
    """List the artifacts that the spec's distribution, mesh, clouds and addons need for `version`."""
    from sloth.runtime.choose_component_versions import list_distribution_needs

    addons = [need for each in chosen(spec, version, strict=False) for need in each.needs()]
    if registry.managed(spec.kubernetes.distribution):  # its nodes pull images themselves
        addons = [need for need in addons if need.kind == "file"]
    own = list_distribution_needs(spec, version, components or {})
    mesh = tailscale.list_needed_artifacts() if spec.mesh.kind == "tailscale" else ()
    return list(dict.fromkeys([*own, *mesh, *credential_provider_needs(spec), *addons]))  # addons share images


def _list_recorded_needs(loaded: Loaded, version: str, record: Record | None) -> list[Need]:
    """List the artifacts for `version`, using the component versions in `record` if the state has any."""
    return _list_version_needs(loaded.spec, version, _choose_components(loaded, version, record))


def source_dirs(distribution: Distribution) -> Path:
    """Folder with the distribution's Go module files."""
    module = sys.modules[type(distribution).__module__]
    return Path(str(module.__file__)).resolve().parent / "source"
