"""Reads all sources of one `apply`, `diff` or `validate` in order."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from glob import glob, has_magic
from pathlib import Path

from sloth.errors import UsageError
from sloth.files.compose_limited_yaml import MAX_BYTES
from sloth.files.path_exists import is_file
from sloth.kube.applying.parse_manifests import build_too_large_error
from sloth.manifests.download import download
from sloth.manifests.render_kustomize_and_helm import Chart, render_chart, render_kustomization

Text = tuple[str, bytes]
ENDINGS = (".yaml", ".yml", ".json")
KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
# Files of other tools, and the option for their folders.
_OPTION_BY_TOOL_FILE = {
    **dict.fromkeys(KUSTOMIZATIONS, "--kustomize"),
    "Chart.yaml": "--helm",
}


@dataclass(frozen=True, slots=True)
class Sources:
    """Sources from the command line. `digests` are the SHA-256 of the URLs in `files`, in order; `below`: read folders
    recursively.
    """

    files: Sequence[str] = ()
    kustomize: Sequence[str] = ()
    charts: Sequence[Chart] = ()
    digests: Sequence[str] = ()
    plain_http: bool = False
    below: bool = True

    @property
    def named(self) -> bool:
        return bool(self.files or self.kustomize or self.charts)

    def read(self) -> list[Text]:
        """Return the texts of all sources. Raises SlothError."""
        if not self.named:
            raise UsageError("kube/no-file", "nothing to apply", hint="--filename FILE")
        web = [name for name in self.files if _is_url(name)]
        if self.digests and len(self.digests) != len(web):
            raise UsageError(
                "kube/checksum",
                f"{len(web)} URLs but {len(self.digests)} checksums",
                hint="pass --sha256 once for each URL, in the same order",
            )
        digest = dict(zip(web, self.digests, strict=True)) if self.digests else {}
        found, size = [], 0
        for name, text in (each for file in self.files for each in self._read_source(file, digest.get(file, ""))):
            size += len(text)
            if size > MAX_BYTES:
                raise build_too_large_error(name)
            found.append((name, text))
        found += [render_kustomization(folder) for folder in self.kustomize]
        return found + [render_chart(chart) for chart in self.charts]

    def _read_source(self, name: str, digest: str) -> Iterator[Text]:
        path = Path(name)
        if name == "-":
            yield "stdin", sys.stdin.buffer.read(MAX_BYTES + 1)
        elif _is_url(name):
            yield name, download(name, digest, plain_http=self.plain_http)
        elif path.is_dir():
            yield from _read_directory(path, below=self.below)
        elif path.exists():  # a pipe, too: `-f <(command)`
            _require_plain_manifest(path)
            yield name, _read_file(path)
        elif several := _expand_file_names(name):
            for each in several:
                yield from self._read_source(each, digest)
        else:
            raise UsageError("kube/no-file", f"no such file or directory: {name}", hint=f"ls {name}")


def _is_url(name: str) -> bool:
    return name.startswith(("https://", "http://"))


def _expand_file_names(name: str) -> list[str]:
    """Expand `a.yaml,b.yaml` and glob patterns, as kubectl does."""
    if "," in name:
        return [each for each in name.split(",") if each]
    return sorted(glob(name)) if has_magic(name) else []


def _require_plain_manifest(path: Path) -> None:
    if path.name in _OPTION_BY_TOOL_FILE:
        raise UsageError(
            "kube/other-source",
            f"{path.parent} contains a {path.name}, so its files must be rendered first",
            hint=f"{_OPTION_BY_TOOL_FILE[path.name]} {path.parent}",
        )


def _read_directory(path: Path, *, below: bool) -> Iterator[Text]:
    """Yield the manifests in a directory, sorted, and recursively if `below`. Skips hidden files and linked directories."""
    for name in _OPTION_BY_TOOL_FILE:
        if (path / name).is_file():
            _require_plain_manifest(path / name)
    found = [
        each
        for each in (path.rglob("*") if below else path.iterdir())
        if each.suffix in ENDINGS and is_file(each) and not any(part.startswith(".") for part in each.relative_to(path).parts)
    ]
    if not found:
        raise UsageError("kube/no-file", f"{path} has no files that end in {', '.join(ENDINGS)}", hint=f"ls -R {path}")
    for each in sorted(found):
        yield str(each), _read_file(each)


def read_limited(path: Path) -> bytes:
    """Read a file of at most `MAX_BYTES`. Raises UsageError if the file is larger, or OSError."""
    with path.open("rb") as stream:  # a pipe or a device has no size to ask for
        if os.fstat(stream.fileno()).st_size > MAX_BYTES or len(text := stream.read(MAX_BYTES + 1)) > MAX_BYTES:
            raise build_too_large_error(str(path))
    return text


def _read_file(path: Path) -> bytes:
    try:
        return read_limited(path)
    except OSError as error:
        raise UsageError(
            "kube/no-file", f"cannot read {path}: {error.strerror or error}", where=str(path), hint=f"ls -l {path}"
        ) from error
