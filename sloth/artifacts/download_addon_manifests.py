"""Downloads the manifests and charts of addons from the URLs where their projects publish them.

The files are stored as JSON, because every run reads the files and parsing a megabyte of YAML takes a third of a second.
Manifests become a list of objects, and a chart becomes a map of its files. `sloth.lock` and mirrors pin the stored bytes, so the
format must not change.
"""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
import zlib
from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import Any

from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_pull import pull_layer
from sloth.errors import ConfigError, MachinesError
from sloth.files.parse_yaml_like_go import UnreadableYaml, decode_yaml_bytes, parse_documents
from sloth.model.node_binary_and_image_types import Need

_OCI = "oci://"
CHART_LAYER = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"  # helm.sh/docs/topics/registries
_LIMIT = 100 << 20  # bytes of a download, and of an unpacked chart


def list_download_urls(variant: Variant) -> list[str]:
    """Return the URLs of an addon's file, in order. Raises ConfigError if the addon.yaml has no `url`."""
    need = variant.need
    if not need.url:
        raise ConfigError(
            "addons/no-address",
            f"{need.name} {variant.version} has no `url` in its addon.yaml",
            detail=f"it names the Go module {need.module}, but sloth does not take files from modules" if need.module else "",
            hint="set `url` to the address where the project publishes the file, and delete `source`, `module` and `member`",
        )
    return [variant.fill(need.url + member) for member in need.members or ("",)]


def describe_file_recipe(need: Need) -> str:
    """Return the revision that a pin records besides the digest. A pin of another revision is replaced instead of compared."""
    return f"revision {need.revision}" if need.revision else ""


def fetch_file(variant: Variant, store: Store, http: Http, registries: Registries | None = None) -> Stored:
    """Download a file, and compare it with the checksum of its addon.yaml if there is one. Raises ConfigError, MachinesError."""
    urls, expect = list_download_urls(variant), variant.need.sha256
    key = hashlib.sha256(f"{expect} ".encode()).hexdigest()  # as in existing caches
    if expect and (known := store.recall(key)):
        return known
    bodies = [_download(url, variant, store, http, registries) for url in urls]
    if expect:
        store.put(bodies, expect=expect, what=variant.fill(variant.need.url))
    blob = store.put([_convert_to_json(urls, bodies)])
    if expect:
        store.remember(key, blob)
    return blob


def _convert_to_json(urls: Sequence[str], bodies: Sequence[bytes]) -> bytes:
    """Convert the downloaded chart or manifests to the JSON that is stored. Raises MachinesError."""
    found: object
    if urls[0].startswith(_OCI) or urls[0].endswith(".tgz"):
        found = _read_chart(urls[0], bodies[0])
    else:
        found = [item for url, body in zip(urls, bodies, strict=True) for item in _read_objects(url, body)]
    return json.dumps(found, separators=(",", ":")).encode()


def _download(url: str, variant: Variant, store: Store, http: Http, registries: Registries | None) -> bytes:
    try:
        if not url.startswith(_OCI):
            return http.read(url, limit=_LIMIT)
        with store.scratch() as folder:
            pull_layer(url.removeprefix(_OCI), CHART_LAYER, folder / "chart", http=http, registries=registries)
            return (folder / "chart").read_bytes()
    except Refused as error:
        raise _build_unavailable_error("artifacts/not-upstream", url, variant, str(error)) from None
    except MachinesError as error:
        if error.code != "artifacts/unreachable":
            raise
        raise _build_unavailable_error(error.code, url, variant, error.summary) from None


def _build_unavailable_error(code: str, url: str, variant: Variant, why: str) -> MachinesError:
    return MachinesError(
        code,
        f"cannot download {variant.need.name} {variant.version} from {url}",
        detail=f"{why}\nManifests and charts of addons cannot be built from source.",
        hint="run `sloth mirror create --directory DIR` where this address can be reached, and set spec.artifacts.mirror to DIR",
    )


def _read_objects(url: str, body: bytes) -> list[Any]:
    """Parse and validate a downloaded manifest, so that a proxy's error page is never pinned as a manifest."""
    try:
        found = [item for item, _ in parse_documents(decode_yaml_bytes(body)) if item]
    except UnreadableYaml as error:
        raise _build_content_error(url, "a manifest", str(error)) from None
    if not found or not all(isinstance(item, dict) and "kind" in item for item in found):
        raise _build_content_error(url, "a manifest", f"it begins with {body[:200]!r}")
    return found


def _read_chart(url: str, body: bytes) -> dict[str, str]:
    """Map the paths in a chart's archive, without the top directory, to the files' contents.

    Bytes that are not UTF-8 are kept as surrogates.
    """
    files, size = {}, 0
    try:
        with tarfile.open(fileobj=io.BytesIO(body), mode="r:gz") as archive:
            for entry in archive:
                path, size = PurePosixPath(entry.name), size + entry.size
                if size > _LIMIT:
                    raise _build_content_error(url, "a chart", f"it has more than {_LIMIT >> 20} MiB")
                if entry.isdir():
                    continue
                stream = archive.extractfile(entry) if entry.isfile() else None
                if stream is None or path.is_absolute() or ".." in path.parts or not path.parts[1:]:
                    raise _build_content_error(url, "a chart", f"{entry.name!r} is not a regular file in the chart's directory")
                files["/".join(path.parts[1:])] = stream.read().decode(errors="surrogateescape")
    except (tarfile.TarError, EOFError, OSError, zlib.error) as error:
        raise _build_content_error(url, "a chart", str(error)) from None
    if "Chart.yaml" not in files:
        raise _build_content_error(url, "a chart", "it has no Chart.yaml")
    return dict(sorted(files.items()))


def _build_content_error(url: str, what: str, why: str) -> MachinesError:
    return MachinesError(
        "artifacts/wrong-content",
        f"{url} is not {what}",
        detail=why,
        hint="run the command again; if the error persists, do not trust the source",
    )
