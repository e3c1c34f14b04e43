"""Looks up OSV's advisories about Go modules, in the OSV service or in a downloaded copy of its database."""

from __future__ import annotations

import json
import re
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import date
from pathlib import Path

import msgspec

from sloth.files.msgspec_thread_safety import prepare
from sloth.net.http_client import Rules, StatusError, read_url
from sloth.security.finding_types import NotChecked, ScanFinding, abbreviate_names
from sloth.security.list_software_versions import Component, to_module_version
from sloth.security.vulnerabilities import Advisory, check_component

_AREA = "vulnerability"
_MAX_RESPONSE_BYTES = 32 * 2**20  # bytes of an answer, as at the service, or of one advisory
_MAX_PAGES = 20
_STALE_AFTER_DAYS = 30  # days
_UNREADABLE = (OSError, ValueError, RuntimeError, EOFError, zipfile.BadZipFile, zlib.error)


class _Page(msgspec.Struct, forbid_unknown_fields=True):
    """One page of an OSV response. A response without vulnerabilities is `{}`, so an unknown field means another service."""

    vulns: list[Advisory] = []
    next_page_token: str = ""


def check_osv(source: str, components: Sequence[Component], today: date) -> list[ScanFinding | NotChecked]:
    """Check the components for vulnerabilities that OSV lists. `source` is a URL, a zip file or a directory."""
    components = [each for each in components if each.modules]
    if not source:
        why = "OSV was not queried: add `--osv https://api.osv.dev`, or set `spec.scan.osv`"
        return [NotChecked(_AREA, why, failed=False)]
    if re.match("https?://", source):
        return list(_check_with_osv_service(source.rstrip("/"), components))
    try:
        return list(_search_offline_database(Path(source), components, today))
    except _UNREADABLE as error:
        return [NotChecked(_AREA, f"the copy of OSV in {source} cannot be read: {_describe_error(error)}")]


def _check_with_osv_service(url: str, components: Sequence[Component]) -> Iterator[ScanFinding | NotChecked]:
    failures: dict[str, list[str]] = {}
    with ThreadPoolExecutor(8) as pool:
        asked = {each: pool.submit(_query_advisories, url, each) for each in components}
    for component, future in asked.items():
        try:
            yield from check_component(component, future.result())
        except _UNREADABLE as error:
            failures.setdefault(_describe_error(error), []).append(f"{component.name} {component.version}")
    yield from (
        NotChecked(_AREA, f"OSV gave no response about {abbreviate_names(names)}: {why}") for why, names in failures.items()
    )


def _query_advisories(url: str, component: Component) -> list[Advisory]:
    """Fetch a component's advisories from the OSV service. Source: google.github.io/osv.dev/post-v1-query."""
    found = []
    for module in component.modules:
        query = {"package": {"name": module, "ecosystem": "Go"}, "version": to_module_version(component)}
        for _ in range(_MAX_PAGES):
            headers, body = {"Content-Type": "application/json"}, json.dumps(query).encode()
            page = msgspec.json.decode(
                read_url(f"{url}/v1/query", Rules(), headers, body, limit=_MAX_RESPONSE_BYTES), type=prepare(_Page)
            )
            found += page.vulns
            if not page.next_page_token:
                break
            query["page_token"] = page.next_page_token
        else:
            raise ValueError(f"its response has more than {_MAX_PAGES} pages")
    return found


def _search_offline_database(path: Path, components: Sequence[Component], today: date) -> Iterator[ScanFinding | NotChecked]:
    wanted = [module.encode() for each in components for module in each.modules]
    advisories, newest, has_kubernetes = [], b"", False
    for content in _read_offline_advisories(path):
        if len(content) > _MAX_RESPONSE_BYTES:
            raise ValueError(f"an advisory is larger than {_MAX_RESPONSE_BYTES} bytes")
        has_kubernetes = has_kubernetes or b'"k8s.io/kubernetes"' in content
        newest = max([newest, *re.findall(rb'"modified": ?"(\d{4}-\d\d-\d\d)', content)])
        if b'"affected"' in content and any(module in content for module in wanted):
            advisories.append(msgspec.json.decode(content, type=prepare(Advisory)))
    if not has_kubernetes:
        raise ValueError("it has no advisory about Kubernetes, so it is not that of the ecosystem Go")
    if newest and (today - date.fromisoformat(newest.decode())).days > _STALE_AFTER_DAYS:
        yield NotChecked(_AREA, f"the copy of OSV has nothing after {newest.decode()}", failed=False)
    for component in components:
        yield from check_component(component, advisories)


def _read_offline_advisories(path: Path) -> Iterator[bytes]:
    if path.is_dir():
        for file in sorted(each for each in path.rglob("*.json") if each.is_file()):
            with file.open("rb") as stream:
                yield stream.read(_MAX_RESPONSE_BYTES + 1)
    elif path.is_file():
        with zipfile.ZipFile(path) as archive:
            for name in (each for each in archive.namelist() if each.endswith(".json")):
                with archive.open(name) as member:
                    yield member.read(_MAX_RESPONSE_BYTES + 1)
    else:
        raise ValueError("it is neither a file nor a directory")


def _describe_error(error: Exception) -> str:
    if isinstance(error, StatusError):
        return f"HTTP {error.status}"
    return str(getattr(error, "strerror", None) or error)
