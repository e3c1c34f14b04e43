"""Renders the chart of an addon with Helm."""

from __future__ import annotations

import base64
import hashlib
import json
import re
import tempfile
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Object, Rendering
from sloth.addon_manager.namespaces import DEFAULT_NAMESPACE
from sloth.addon_manager.object_lookup import get_object_identity
from sloth.addon_manager.rendering_diff import get_field
from sloth.errors import KubernetesError
from sloth.manifests.chart_files import read_objects
from sloth.manifests.chart_values import ChartValues
from sloth.manifests.record_helm_lookups import ResponseLog, find_referenced_fields
from sloth.manifests.render_kustomize_and_helm import read_capabilities
from sloth.manifests.run_helm import dry_run
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_DEFINITIONS = re.compile(r"(charts/[^/]+/)*crds/.*\.(yaml|yml|json)")  # helm/helm, pkg/chart/v2/chart.go, `CRDObjects`
_CLOCK = re.compile(rb"\{\{[^}]*\b(now|ago)\b")
_ACTION = re.compile(rb"\{\{[^}]*")
_SOURCE = re.compile(r"^---\n(?=# Source: (.*)\n)", re.MULTILINE)


@dataclass(frozen=True)
class HelmChart:
    """Implements `catalogue.source.Chart` with Helm. `place` is the chart's directory or archive, and `files` its content."""

    spec: AddonSpec
    place: Path
    files: Mapping[str, bytes]
    values: ChartValues
    mirror: str = ""  # may have Helm

    @cached_property
    def _crds_by_file(self) -> dict[str, list[Object]]:
        found = {name: text for name, text in self.files.items() if _DEFINITIONS.fullmatch(name)}
        return {name: read_objects(f"{name} of {self.spec.name}", text) for name, text in found.items()}

    def definitions(self, client: Client, coming: Sequence[Object] = ()) -> list[Object]:
        found = _deduplicate_objects(item for objects in self._crds_by_file.values() for item in objects)
        if not any(name.startswith("charts/") for name in self._crds_by_file):
            return found
        # Only Helm knows which subcharts the values switch on.
        output = self._run(["template", "--include-crds", "--no-hooks"], client, coming=[*coming, *found]).decode()
        parts = _SOURCE.split(output)
        texts = [
            text for name, text in zip(parts[1::2], parts[2::2], strict=True) if _DEFINITIONS.fullmatch(_strip_chart_name(name))
        ]
        return _deduplicate_objects(item for text in texts for item in read_objects(f"crds/ of {self.spec.name}", text.encode()))

    def render(self, client: Client, revision: int, coming: Sequence[Object] = (), *, again: bool = False) -> Rendering:
        words = ["upgrade", "--reset-values"] if revision > 1 else ["install"]
        previous = [self._build_stub_release(revision - 1)] if revision > 1 else []
        log = ResponseLog(self._referenced_fields)
        release = json.loads(self._run([*words, "--output=json"], client, coming=coming, previous=previous, again=again, log=log))
        parts = _SOURCE.split(release.get("manifest", ""))
        texts = [*zip(parts[1::2], parts[2::2], strict=True), *((x["path"], x["manifest"]) for x in release.get("hooks") or ())]
        objects = _deduplicate_objects(
            item for name, text in texts for item in read_objects(f"the output of {name}", text.encode())
        )
        # Templates and files are most of a release, which must fit into a Secret, and Helm never reads them again.
        chart = {key: release["chart"].get(key) for key in ("metadata", "values")}
        details = {"chart": chart, "config": release.get("config"), "notes": release["info"].get("notes", "")}
        return Rendering(objects=objects, details=details, answers=log.digest(self._files_digest), lookups=log.lookups)

    def template(self, client: Client | None, *, lookup: bool = False, again: bool = False) -> list[Object]:
        words = ["template", "--include-crds", "--skip-tests"]
        if client and not lookup:
            cluster = read_capabilities(client)
            words += ["--kube-version", cluster.version, "--api-versions", ",".join(cluster.kinds)]
        output = self._run(words, client if lookup else None, again=again)
        return _deduplicate_objects(read_objects(f"the output of {self.spec.name}", output))

    def has_templates_of(self, release: Object) -> bool:
        own = [{"name": name, "data": base64.b64encode(text).decode()} for name, text in self.files.items()]
        stored = [{key: get_field(file, (key,)) for key in ("name", "data")} for file in release["chart"].get("templates") or ()]
        return all(file in own for file in stored if file["data"] and file["name"] != "templates/NOTES.txt")

    def read_manifest(self, manifest: str) -> list[Object]:
        return _deduplicate_objects(read_objects(f"Helm's revision of {self.spec.name}", manifest.encode()))

    def _build_stub_release(self, revision: int) -> Object:
        """Build the minimal release that Helm needs to render the next revision."""
        name, namespace = ReleaseIdentity.of(self.spec).name, self.spec.namespace or DEFAULT_NAMESPACE
        chart = {"metadata": {"name": name}}
        return {"name": name, "namespace": namespace, "version": revision, "info": {"status": "deployed"}, "chart": chart}

    def _run(
        self,
        words: Sequence[str],
        client: Client | None,
        *,
        coming: Sequence[Object] = (),
        previous: Sequence[Object] = (),
        again: bool = False,
        log: ResponseLog | None = None,
    ) -> bytes:
        settings = _shift_clock() if again and self._uses_clock else {}
        definitions = [each for each in coming if each["kind"] == "CustomResourceDefinition"]
        with tempfile.TemporaryDirectory(prefix="sloth-values-") as folder:
            release = ReleaseIdentity.of(self.spec)
            command = [words[0], release.name, str(self.place), *words[1:], "--namespace", release.namespace]
            command += self.values.options(Path(folder))
            try:
                return dry_run(
                    command, client, coming=definitions, previous=previous, settings=settings, mirror=self.mirror, log=log
                )
            except KubernetesError as error:
                if error.code != "kube/render":
                    raise
                raise KubernetesError(
                    "kube/render",
                    f"Helm cannot render the chart of {self.spec.name}",
                    detail=error.detail,
                    hint=f"correct the chart, or the values of `{self.spec.name}` in spec.addons",
                ) from None

    @cached_property
    def _files_digest(self) -> str:
        """The digest of all files, because a template can read a file that does not count as input, such as README.md."""
        digests = sorted((name, hashlib.sha256(text).hexdigest()) for name, text in self.files.items())
        return hashlib.sha256(json.dumps(digests).encode()).hexdigest()

    @cached_property
    def _referenced_fields(self) -> set[str]:
        texts = (*self.files.values(), json.dumps(self.values.content()).encode())
        return find_referenced_fields(action for text in texts for action in _ACTION.findall(text))

    @cached_property
    def _uses_clock(self) -> bool:
        """Whether a template uses the current time. Values are searched too, because values can be templates."""
        return any(map(_CLOCK.search, (*self.files.values(), json.dumps(self.values.content()).encode())))


def _strip_chart_name(source: str) -> str:
    return source.partition("/")[2]


def _deduplicate_objects(objects: Iterable[Object]) -> list[Object]:
    """Keep the last of any duplicate objects, as Helm does. Hooks for different events may share a name, and are all kept."""
    found = {}
    for number, item in enumerate(objects):
        hook = "helm.sh/hook" in (item["metadata"].get("annotations") or {})
        found[(item["apiVersion"].rpartition("/")[0], *get_object_identity(item), number if hook else -1)] = item
    return list(found.values())


def _shift_clock() -> dict[str, str]:
    """Wait for the next second, and choose a time zone that has another date than this machine."""
    time.sleep(1 - time.time() % 1)
    east = (datetime.now(UTC) + timedelta(hours=14)).date()
    return {"TZ": "Etc/GMT+12" if east == datetime.now().astimezone().date() else "Etc/GMT-14"}
