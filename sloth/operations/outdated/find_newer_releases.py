"""Fetches a project's releases, and finds the releases that are newer than a pinned version."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable

from sloth.artifacts.http_download import Http
from sloth.artifacts.registry_pull import list_tags
from sloth.model.kubernetes_version_rules import format_minor_version, parse_version_numbers
from sloth.model.secret import Secret

_VERSION = re.compile(r"v?\d|[\w/@-]+\d\.\d")  # also behind a variant's name: distroless-v1.39.1
_MAX_RESPONSE_BYTES = 1 << 26  # bytes of a list: it describes every file of every release


def fetch_releases(protocol: str, project: str, http: Http) -> list[str]:
    """Return a project's published versions. Raises Refused, MachinesError, or ValueError if the response lists no versions."""
    if protocol not in _PROTOCOLS:
        raise ValueError("its server has no known list of releases")
    try:
        found = [each for each in _PROTOCOLS[protocol](project, http) if _VERSION.match(each)]
    except (LookupError, TypeError, AttributeError, ValueError):
        found = []
    if not found:
        raise ValueError("the response lists no releases")
    return found


def _fetch_github_releases(project: str, http: Http) -> list[str]:
    """Return the latest 100 releases from GitHub's REST API ("List releases").

    Without a token, an IP address may send 60 requests an hour.
    """
    token = os.environ.get("GITHUB_TOKEN", "").strip()
    headers = {"Authorization": f"Bearer {Secret(token).reveal()}"} if token else {}
    found = json.loads(
        http.read(f"https://api.github.com/repos/{project}/releases?per_page=100", headers=headers, limit=_MAX_RESPONSE_BYTES)
    )
    return [each["tag_name"] for each in found if not each["draft"] and not each["prerelease"]]


def _fetch_kubernetes_releases(version: str, http: Http) -> list[str]:
    """Return the newest Kubernetes release and the newest patch of `version`, from the markers that kubeadm also reads."""
    markers = ("stable", f"stable-{format_minor_version(version)}")
    return [http.read(f"https://dl.k8s.io/release/{marker}.txt").decode().strip() for marker in markers]


def _fetch_registry_tags(repository: str, http: Http) -> list[str]:
    return list_tags(repository, http=http)


def _fetch_pypi_releases(name: str, http: Http) -> list[str]:
    """Return a package's versions from PyPI's JSON API.

    The field `releases` is deprecated; without it, only the latest is known.
    """
    found = json.loads(http.read(f"https://pypi.org/pypi/{name}/json", limit=_MAX_RESPONSE_BYTES))
    usable = [version for version, files in found.get("releases", {}).items() if not all(file["yanked"] for file in files)]
    return [found["info"]["version"], *usable]


_PROTOCOLS = {
    "github": _fetch_github_releases,
    "kubernetes": _fetch_kubernetes_releases,
    "registry": _fetch_registry_tags,
    "pypi": _fetch_pypi_releases,
}


def find_newer_versions(pinned: str, published: Iterable[str]) -> tuple[str, str]:
    """Return the newest patch of the pinned minor version, and the newest version. Each is "" if nothing is newer.

    Only versions of the same form count: `8.2.1-alpine` for `8.1.0-alpine`, but neither `8.2.1` nor `9.0.0-rc1`.
    """
    own = parse_version_numbers(pinned)
    later = sorted(
        (each for each in published if _version_pattern(each) == _version_pattern(pinned) and parse_version_numbers(each) > own),
        key=parse_version_numbers,
    )
    patches = [each for each in later if parse_version_numbers(each)[:2] == own[:2]]
    return patches[-1] if patches else "", later[-1] if later else ""


def _version_pattern(version: str) -> str:
    return re.sub(r"\d+", "0", re.sub(r"\d+(\.\d+)+", "N", version))
