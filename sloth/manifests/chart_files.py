"""Reads the files of a chart, including those in archives of subcharts, and parses Helm's output into objects."""

from __future__ import annotations

import io
import os
import re
import tarfile
import zlib
from collections.abc import Iterator
from pathlib import Path

from sloth.errors import KubernetesError
from sloth.files.data_and_cache_directories import find_existing_ancestor
from sloth.files.parse_yaml_like_go import NodeConverter, UnreadableYaml, compose_documents, decode_yaml_bytes
from sloth.kube.wire import Object
from sloth.manifests.helmignore import IgnoreRules

_ARCHIVE = re.compile(r"(charts/[^/]+/)*charts/[^/]+\.tgz")
_STANDARD = ("Chart.yaml", "values.yaml", "values.schema.json", "requirements.yaml", "templates", "charts", "crds", "files")
_LIMIT = 100 << 20  # bytes of an unpacked chart, as in Helm
_HOOK = "helm.sh/hook"
Files = Iterator[tuple[str, bytes]]


def read_chart(chart: Path, *, shared_folder: bool = False) -> dict[str, bytes]:
    """Map each path in a chart's directory or archive to its content, skipping hidden directories.

    `shared_folder` means that the directory also holds the spec, and therefore perhaps plans and logs. In that case only Helm's
    standard files are read. Raises KubernetesError.
    """
    reader = _Reader()
    try:
        if chart.is_dir():
            files = reader.read_folder(chart, shared=shared_folder)
        else:
            files = reader.read_archive(reader.read_file(chart), "")
        return dict(sorted(dict(reader.unpack_subcharts(files)).items()))
    except (OSError, tarfile.TarError, EOFError, zlib.error) as error:
        detail, hint = (
            (str(error), f"ls -lR {chart}") if chart.exists() else ("not found", f"ls -l {find_existing_ancestor(chart)}")
        )
        raise KubernetesError("kube/render", f"cannot read the chart {chart}", detail=detail, hint=hint) from error


class _Reader:
    """Reads a chart's files, up to `_LIMIT` bytes in total. Raises OSError and archive errors."""

    def __init__(self) -> None:
        self._size = 0

    def _count_against_limit(self, name: object, size: int) -> None:
        self._size += size
        if self._size > _LIMIT:
            raise OSError(f"with {name} it has more than {_LIMIT >> 20} MiB")

    def read_file(self, path: Path) -> bytes:
        self._count_against_limit(path, path.stat().st_size)
        return path.read_bytes()

    def read_folder(self, folder: Path, *, shared: bool) -> Files:
        ignore_file = folder / ".helmignore"
        rules = IgnoreRules(self.read_file(ignore_file) if ignore_file.is_file() else b"")
        for root, folders, names in os.walk(folder, followlinks=True):  # Helm follows links too
            inside = Path(root).relative_to(folder)
            if any(os.path.samefile(root, folder / above) for above in inside.parents):
                raise OSError(f"{inside} is a link to a directory above it")
            for found in (folders, names):
                found[:] = [
                    each
                    for each in found
                    if (each in _STANDARD or not shared or inside.parts)
                    and not rules.ignores((inside / each).as_posix(), folder=found is folders)
                ]
            folders[:] = [each for each in folders if each[0] != "."]
            for name in names:
                if (path := Path(root, name)).is_file():
                    yield (inside / name).as_posix(), self.read_file(path)

    def read_archive(self, content: bytes, prefix: str) -> Files:
        """Yield the archive's files below `prefix`. Without a prefix, the archive's top directory is stripped as well."""
        with tarfile.open(fileobj=io.BytesIO(content), mode="r:gz") as archive:
            for entry in archive:
                self._count_against_limit(entry.name, max(entry.size, tarfile.BLOCKSIZE))
                if entry.isfile() and (stream := archive.extractfile(entry)):
                    yield f"{prefix}/{entry.name}" if prefix else entry.name.partition("/")[2], stream.read()

    def unpack_subcharts(self, files: Files) -> Files:
        for name, content in files:
            if _ARCHIVE.fullmatch(name):
                yield from self.unpack_subcharts(self.read_archive(content, name.rpartition("/")[0]))
            else:
                yield name, content


class _LastKeyWinsValues(NodeConverter):
    twice = True


def read_documents(name: str, text: bytes) -> list[object]:
    """Parse YAML documents as Helm does: the last of duplicate keys wins. Raises KubernetesError."""
    try:
        found = [
            _LastKeyWinsValues().of(node)
            for node in compose_documents(decode_yaml_bytes(text))
            if node.value or node.id != "scalar"
        ]
    except UnreadableYaml as error:
        raise _unreadable_error(name, f"line {error.line}: {error.why}") from None
    return [each for each in found if each is not None]


def read_objects(name: str, text: bytes) -> list[Object]:
    """Parse the objects in Helm's output or in a file of `crds/`, and flatten lists. Raises KubernetesError."""
    return [item for document in read_documents(name, text) for item in _extract_objects(name, document)]


def check_metadata(name: str, meta: Object) -> None:
    """Check that labels and annotations are mappings, since sloth reads and extends them before the server validates them.

    Raises KubernetesError.
    """
    for key in ("annotations", "labels"):
        if not isinstance(meta.get(key) or {}, dict):
            hint = f"write `metadata.{key}` as `key: value`"
            raise KubernetesError("kube/render", f"cannot read {name}", detail=f"`metadata.{key}` is not a mapping", hint=hint)


def _extract_objects(name: str, document: object) -> Iterator[Object]:
    if not isinstance(document, dict):
        raise _unreadable_error(name, "a document is not a mapping")
    meta = document["metadata"] if isinstance(document.get("metadata"), dict) else {}
    check_metadata(name, meta)
    hook = {key: value for key, value in (meta.get("annotations") or {}).items() if key.startswith(_HOOK)}
    if str(document.get("kind")).endswith("List") and "items" in document:
        for item in (item for each in document["items"] or () for item in _extract_objects(name, each)):
            yield _add_annotations(item, hook) if hook else item  # a list that is a hook makes hooks of its items
    elif document:
        fields = {
            "apiVersion": document.get("apiVersion"),
            "kind": document.get("kind"),
            "metadata.name": meta.get("name") or (_HOOK in hook and meta.get("generateName")),
        }
        if wrong := [field for field, value in fields.items() if not value or not isinstance(value, str)]:
            raise _unreadable_error(name, f"{document.get('kind') or 'an object'} has no text in `{wrong[0]}`")
        yield document


def _add_annotations(item: Object, annotations: Object) -> Object:
    meta = item["metadata"]
    return {**item, "metadata": {**meta, "annotations": {**(meta.get("annotations") or {}), **annotations}}}


def _unreadable_error(name: str, why: str) -> KubernetesError:
    return KubernetesError("kube/render", f"cannot read {name}", detail=why, hint="correct the chart or its values")
