"""Finds the content of one addon: a chart, a kustomization or manifests, from a folder, a repository or a registry."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from sloth.addon_manager.manifest_source_protocols import Object, Source
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.errors import ConfigError, KubernetesError
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.manifests.addon_chart_renderer import HelmChart
from sloth.manifests.chart_digest import chart_digest, hash_json
from sloth.manifests.chart_downloads import Downloads
from sloth.manifests.chart_files import check_metadata, read_chart, read_documents
from sloth.manifests.chart_values import ChartValues
from sloth.manifests.git_repository import clone, fetch_submodule, is_overlapping_path, list_submodules
from sloth.manifests.read_apply_sources import KUSTOMIZATIONS, Sources
from sloth.manifests.render_kustomize_and_helm import render_kustomization
from sloth.manifests.source_pins import SourcePins
from sloth.model.redaction import find_secrets, register_secrets_for_masking
from sloth.model.spec import AddonSpec, ClusterSpec

_APPLYING = {"pre-install", "post-install", "pre-upgrade", "post-upgrade"}


@dataclass(frozen=True, kw_only=True)
class AddonSource:
    """Fetches and reads the source of one addon. `folder` is an empty directory that exists while the source is in use.

    `locate` resolves a path from the spec.
    """

    spec: AddonSpec
    cluster: ClusterSpec
    folder: Path
    pins: SourcePins
    locate: Callable[[str], Path]
    reveal: Callable[[Mapping[str, Any]], str]
    spec_folder: Path | None
    _warnings: list[str] = field(default_factory=list)

    @property
    def _downloads(self) -> Downloads:
        return Downloads(self.spec, self.cluster, self.folder, self.reveal)

    def read(self) -> Source:
        """Fetch the source, and read it as a chart or as manifests. Raises SlothError."""
        source_path = self._fetch()
        archive = source_path.is_file() and source_path.name.endswith((".tgz", ".tar.gz"))
        return (
            self._read_chart_source(source_path)
            if self.spec.chart or archive or (source_path / "Chart.yaml").is_file()
            else self._read_manifest_source(source_path)
        )

    def _fetch(self) -> Path:
        spec = self.spec
        if spec.files:
            return _write_files(spec.files, self.folder / "chart")
        if spec.chart:
            if spec.has_local_chart or ("://" not in spec.chart and self.locate(spec.chart).exists()):
                return self.locate(spec.chart)
            chart_path = self._downloads.chart()
            self.pins.check(spec.chart, spec.version, chart_path)
            return chart_path
        if spec.git:
            return self._resolve_subpath(self._clone())
        if spec.oci:
            root = self._downloads.artifact()
            address, _, tag = spec.oci.partition("@")[0].rpartition(":")
            self.pins.check(address, tag, root)
            charts = [] if spec.path else [each for each in root.iterdir() if (each / "Chart.yaml").is_file()]
            return (
                charts[0] if charts and charts == list(root.iterdir()) else self._resolve_subpath(root)
            )  # as `helm push` packs it
        return self.locate(spec.path)

    def _resolve_subpath(self, root: Path) -> Path:
        subpath = root / self.spec.path.lstrip("/")
        if not (subpath.exists() and subpath.resolve().is_relative_to(root.resolve())):
            raise ConfigError(
                "addons/no-path",
                f"{self.spec.name}: {self.spec.path} not found in its {'repository' if self.spec.git else 'artifact'}",
                detail=f"it has: {', '.join(sorted(each.name for each in root.iterdir() if each.name != '.git'))}",
                hint=f"correct `path` of `{self.spec.name}` in spec.addons",
            )
        return subpath

    def _clone(self) -> Path:
        """Clone the repository with the submodules it needs.

        Charts and kustomizations can use submodules anywhere; plain manifests only below `path`.
        """
        spec, root = self.spec, self.folder / "repository"
        clone(spec, root)
        self.pins.check(spec.git, spec.ref, root)
        rendered = any((root / spec.path / name).is_file() for name in ("Chart.yaml", *KUSTOMIZATIONS))
        for path in list_submodules(spec, root):
            required = is_overlapping_path(path, spec.path)
            try:
                if required or rendered:
                    fetch_submodule(spec, root, path)
                    self.pins.check(f"{spec.git}#{path}", spec.ref, root / path)
            except KubernetesError:
                if required:
                    raise
                self._warnings.append(f"the submodule {path} cannot be fetched and is left out")
        return root

    def _read_chart_source(self, chart_path: Path) -> Source:
        shared = self.spec_folder is not None and self.spec_folder.is_relative_to(chart_path.resolve())
        chart_path = self._downloads.with_dependencies(chart_path) if chart_path.is_dir() else chart_path
        files = read_chart(chart_path, shared_folder=shared)
        self._check_version(files)
        values = ChartValues(self.spec, self.locate, self.reveal)
        register_secrets_for_masking(values.content())
        return Source(
            digest=chart_digest(files, values.content()),
            chart=HelmChart(self.spec, chart_path.absolute(), files, values, self.cluster.artifacts.mirror),
            secrets=values.secrets,
            confidential=any(find_secrets(values.content())),
            warnings=self._warnings,
        )

    def _check_version(self, files: Mapping[str, bytes]) -> None:
        """Warn if the chart's version is not the spec's. Helm ignores the version of a chart that it does not download."""
        asked = self.spec.version.removeprefix("v")
        for document in read_documents("Chart.yaml", files.get("Chart.yaml", b"")):
            found = str(document.get("version")) if isinstance(document, dict) else ""
            if asked.count(".") > 1 and "x" not in asked.split(".") and found.removeprefix("v") != asked:
                self._warnings.append(f"the spec says version {self.spec.version}, but its chart has {found}")

    def _read_manifest_source(self, source_path: Path) -> Source:
        spec = self.spec
        rendered = any((source_path / name).is_file() for name in KUSTOMIZATIONS)
        texts = (
            [render_kustomization(str(source_path), self.cluster.artifacts.mirror)]
            if rendered
            else Sources(files=[str(source_path)]).read()
        )
        manifests = parse_manifests(texts)
        for manifest in manifests:
            check_metadata(manifest.where, manifest.object["metadata"])
        objects = [each.object for each in manifests]
        # In the output of `helm template`. Applied like other objects, a pre-delete Job would clean up what runs.
        never = [each for each in objects if list_hook_events(each) and _APPLYING.isdisjoint(list_hook_events(each))]
        self._warnings.extend(
            f"{_format_kind_and_name(each)} is left out: it is a hook for {', '.join(list_hook_events(each))}" for each in never
        )
        objects = [each for each in objects if each not in never]
        if not objects:
            raise ConfigError(
                "addons/empty",
                f"{spec.name} has no objects; nothing was changed",
                detail=f"its source is empty: {spec.path or spec.oci or spec.ref}",
                hint=f"restore its files; or take `{spec.name}` out of spec.addons, then run `sloth addons remove {spec.name}`",
            )
        for_charts = {"values": spec.values, "secrets": spec.secrets, "releaseName": spec.release_name}
        if unused := [name for name, value in for_charts.items() if value]:
            raise ConfigError(
                "config/addon-source",
                f"{spec.name} is not a chart, so it has no use for `{unused[0]}`",
                hint=f"delete `{unused[0]}` of `{spec.name}` in spec.addons; `patches` change manifests",
            )
        return Source(digest=hash_json(objects), objects=objects, warnings=self._warnings)


def _format_kind_and_name(item: Object) -> str:
    return f"{item['kind']} {item['metadata']['name']}"


def _write_files(files: Mapping[str, str], folder: Path) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8", errors="surrogateescape")
    return folder
