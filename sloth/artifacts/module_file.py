"""Files of a Go module, such as custom resource definitions: from a module proxy, verified by the `go.sum` of a source folder.

The protocol and the names in a module's zip are those of go.dev/ref/mod ("GOPROXY protocol", "Module zip files"); the hash `h1:`
is that of golang.org/x/mod/sumdb/dirhash. A file that no module has comes from its own URL, verified by its SHA-256.
"""

from __future__ import annotations

import base64
import hashlib
import json
import os
import re
import zipfile
from pathlib import Path, PurePosixPath

from sloth.artifacts.fetch import Http
from sloth.artifacts.layout import Variant
from sloth.artifacts.store import Store, Stored
from sloth.errors import MachinesError
from sloth.files.go_yaml import decoded, documents

_PROXY = "https://proxy.golang.org"
# A proxy in a machine room may have no certificate: go.sum verifies the content.
_HTTP = Http(schemes=frozenset({"https", "http"}))
_MOST = 1 << 28  # bytes of a module's zip


def address(variant: Variant) -> str:
    """URL of the module's zip at the first proxy in GOPROXY. Raises MachinesError if there is none: `off`, `direct`."""
    need = variant.need
    if need.url:
        return variant.fill(need.url)
    first = re.split(r"[,|]", os.environ.get("GOPROXY") or _PROXY)[0].strip()
    if not first.startswith(("https://", "http://")):
        raise MachinesError(
            "artifacts/no-source",
            f"cannot download {need.module}: GOPROXY is {first}",
            hint="set GOPROXY to a module proxy, or spec.artifacts.mirror to a mirror that has the file",
        )
    module, version = (re.sub("[A-Z]", lambda found: f"!{found[0].lower()}", text) for text in (need.module, variant.version))
    return f"{first.rstrip('/')}/{module}/@v/{version}.zip"


def pinned_sum(variant: Variant) -> str:
    """The module's hash in `go.sum`. Raises MachinesError."""
    need = variant.need
    if need.url:
        return need.sha256
    path = Path(need.source) / "go.sum"
    wanted = f"{need.module} {variant.version} "
    for line in path.read_text(encoding="utf-8").splitlines() if path.is_file() else ():
        if line.startswith(wanted):
            return line.removeprefix(wanted).strip()
    raise MachinesError(
        "artifacts/no-checksum",
        f"no checksum for {need.module} {variant.version} in {path}",
        hint="set spec.artifacts.mirror to a mirror that has the file",
    )


def fetch_files(variant: Variant, store: Store, http: Http = _HTTP) -> Stored:
    """The objects of a YAML file, or of all YAML files in a folder, as a JSON list; of a chart, its files as a JSON map.

    JSON, because every run reads them: a megabyte of YAML takes a third of a second. Raises MachinesError, Refused.
    """
    need, expect = variant.need, pinned_sum(variant)
    key = hashlib.sha256(f"{expect} {need.member}".encode()).hexdigest()
    with store.alone(f"file-{key[:16]}"):
        if known := store.recall(key):
            return known
        texts = _download(variant, store, http, expect)
        if "Chart.yaml" in texts:
            found: object = _complete({name: text.decode() for name, text in texts.items()})
        else:
            found = [item for text in texts.values() for item, _ in documents(decoded(text)) if item]
        blob = store.put([json.dumps(found, separators=(",", ":")).encode()])
        store.remember(key, blob)
        return blob


def _download(variant: Variant, store: Store, http: Http, expect: str) -> dict[str, bytes]:
    """The store keeps a module's zip: several files come from one."""
    url, key = address(variant), hashlib.sha256(expect.encode()).hexdigest()
    if variant.need.url:
        return {url: (store.get(expect) or store.put(http.chunks(url, limit=_MOST), expect=expect, what=url)).path.read_bytes()}
    with store.alone(f"module-{key[:16]}"), store.scratch() as folder:
        if known := store.recall(key):
            return _texts(known.path, variant, url, expect)
        path = folder / "module.zip"
        with path.open("wb") as stream:
            stream.writelines(http.chunks(url, limit=_MOST))
        texts = _texts(path, variant, url, expect)
        store.remember(key, store.adopt(path))
        return texts


def _texts(path: Path, variant: Variant, url: str, expect: str) -> dict[str, bytes]:
    need = variant.need
    try:
        with zipfile.ZipFile(path) as archive:
            if (found := _hash(archive)) != expect:
                raise MachinesError(
                    "artifacts/wrong-content",
                    f"{url} does not match its checksum",
                    detail=f"promised: {expect}\ngot:      {found}",
                    hint="run the command again; if the error persists, do not trust the source",
                )
            root = PurePosixPath(f"{need.module}@{variant.version}", need.member)
            names = [PurePosixPath(name) for name in sorted(archive.namelist()) if name.startswith(str(root))]
            chart = root / "Chart.yaml" in names
            wanted = [name for name in names if (name.is_relative_to(root) if chart else _has_objects(name, root))]
            if wanted:
                return {str(name.relative_to(root)): archive.read(str(name)) for name in wanted}
    except zipfile.BadZipFile as error:
        raise MachinesError(
            "artifacts/wrong-content",
            f"{url} is not a module's zip file",
            detail=str(error),
            hint="check the proxy in GOPROXY, then run the command again",
        ) from None
    raise MachinesError(
        "artifacts/not-in-archive",
        f"{need.module} {variant.version} has no {need.member}",
        detail=url,
        hint="report it to the addon's author",
    )


def _complete(chart: dict[str, str]) -> dict[str, str]:
    """The chart without optional parts that are elsewhere: Helm refuses it without them, even where they are switched off."""
    (about, _), *_ = documents(chart["Chart.yaml"])
    if "values.tmpl.yaml" in chart:  # Envoy Gateway's release only fills in its image
        chart = {"values.yaml": chart["values.tmpl.yaml"], **chart}
    parts = {PurePosixPath(name).parts[1] for name in chart if name.startswith("charts/")}
    about["dependencies"] = [each for each in about.get("dependencies") or () if each["name"] in parts or "condition" not in each]
    return {name: text for name, text in chart.items() if name != "Chart.lock"} | {"Chart.yaml": json.dumps(about)}


def _has_objects(name: PurePosixPath, root: PurePosixPath) -> bool:
    return name == root or (name.parent == root and name.suffix in (".yaml", ".yml") and name.stem != "kustomization")


def _hash(archive: zipfile.ZipFile) -> str:
    lines = [f"{hashlib.sha256(archive.read(name)).hexdigest()}  {name}\n" for name in sorted(archive.namelist())]
    return "h1:" + base64.b64encode(hashlib.sha256("".join(lines).encode()).digest()).decode()
