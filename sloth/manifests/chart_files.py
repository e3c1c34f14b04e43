"""Reads the files of a chart, also inside the archives of its subcharts, and what Helm makes of them."""

from __future__ import annotations

import io
import os
import re
import tarfile
import zlib
from collections.abc import Iterator
from pathlib import Path

from sloth.errors import KubernetesError
from sloth.files.go_yaml import NotReadable, Values, decoded, nodes
from sloth.kube.wire import Object

_ARCHIVE = re.compile(r"(charts/[^/]+/)*charts/[^/]+\.tgz")
_STANDARD = ("Chart.yaml", "values.yaml", "values.schema.json", "requirements.yaml", "templates", "charts", "crds", "files")
_GENERATED = ("Chart.lock", "requirements.lock")  # they have the time at which dependencies were fetched
_LIMIT = 100 << 20  # bytes of an unpacked archive, as in Helm


def read_chart(chart: Path, *, shared_folder: bool = False) -> dict[str, bytes]:
    """Path -> content, of a folder or an archive, without hidden files. Raises KubernetesError.

    `shared_folder`: it also has the spec, and so perhaps plans and logs. Then only Helm's usual files count.
    """
    try:
        files = _folder_files(chart, shared_folder) if chart.is_dir() else _archive_files(chart.read_bytes(), "")
        found = dict(_unpack_subcharts(files))
    except (OSError, tarfile.TarError, EOFError, zlib.error) as error:
        raise KubernetesError(
            "kube/render", f"cannot read the chart {chart}", detail=str(error), hint=f"ls -lR {chart}"
        ) from error
    return {name: found[name] for name in sorted(found) if "/." not in f"/{name}" and name not in _GENERATED}


def _folder_files(folder: Path, shared: bool) -> Iterator[tuple[str, bytes]]:
    for root, folders, names in os.walk(folder, followlinks=True):  # Helm follows links too
        for found in (folders, names):
            found[:] = [each for each in found if each[0] != "." and (each in _STANDARD or not shared or Path(root) != folder)]
        for path in (Path(root, name) for name in names):
            if path.is_file():
                yield path.relative_to(folder).as_posix(), path.read_bytes()


def _archive_files(content: bytes, prefix: str) -> Iterator[tuple[str, bytes]]:
    """Below `prefix` with the archive's top folder; without both if there is no prefix."""
    with tarfile.open(fileobj=io.BytesIO(content), mode="r:gz") as archive:
        size = 0
        for entry in archive:
            if (size := size + entry.size) > _LIMIT:
                raise tarfile.TarError(f"it has more than {_LIMIT >> 20} MiB")
            if entry.isfile() and (stream := archive.extractfile(entry)):
                yield f"{prefix}/{entry.name}" if prefix else entry.name.partition("/")[2], stream.read()


def _unpack_subcharts(files: Iterator[tuple[str, bytes]]) -> Iterator[tuple[str, bytes]]:
    for name, content in files:
        if _ARCHIVE.fullmatch(name):
            yield from _unpack_subcharts(_archive_files(content, name.rpartition("/")[0]))
        else:
            yield name, content


class _LastKeyCounts(Values):
    twice = True


def read_documents(name: str, text: bytes) -> list[object]:
    """As Helm reads YAML: of a key that is there twice, the last one counts. Raises KubernetesError."""
    try:
        found = [_LastKeyCounts().of(node) for node in nodes(decoded(text)) if node.value or node.id != "scalar"]
    except NotReadable as error:
        raise _unreadable(name, f"line {error.line}: {error.why}") from None
    return [each for each in found if each is not None]


def read_objects(name: str, text: bytes) -> list[Object]:
    """The objects in Helm's output or in a file of `crds/`, with lists taken apart. Raises KubernetesError."""
    return [item for document in read_documents(name, text) for item in _objects(name, document)]


def _objects(name: str, document: object) -> Iterator[Object]:
    if not isinstance(document, dict):
        raise _unreadable(name, "a document is not a mapping")
    if str(document.get("kind")).endswith("List") and "items" in document:
        for item in document["items"] or ():
            yield from _objects(name, item)
    elif document:
        meta = document["metadata"] if isinstance(document.get("metadata"), dict) else {}
        hook = "helm.sh/hook" in (meta.get("annotations") or {})
        fields = {
            "apiVersion": document.get("apiVersion"),
            "kind": document.get("kind"),
            "metadata.name": meta.get("name") or (hook and meta.get("generateName")),
        }
        if wrong := [field for field, value in fields.items() if not value or not isinstance(value, str)]:
            raise _unreadable(name, f"{document.get('kind') or 'an object'} has no text in `{wrong[0]}`")
        yield document


def _unreadable(name: str, why: str) -> KubernetesError:
    return KubernetesError("kube/render", f"cannot read {name}", detail=why, hint="correct the chart or its values")
