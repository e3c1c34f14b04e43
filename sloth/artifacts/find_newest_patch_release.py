"""Asks a project's servers for the newest patch release of a minor version, with a short timeout."""

from __future__ import annotations

import json
import logging
import os
import queue
import threading
import time

from sloth.artifacts.http_download import Http, Refused, tls_context
from sloth.errors import MachinesError
from sloth.model.kubernetes_version_rules import list_later_patches
from sloth.model.timeout_factor import stretched

log = logging.getLogger(__name__)
TIMEOUT = 3.0  # seconds
_MAX_AGE = 600.0  # seconds: `up` must get the answer that its plan got a moment ago
_answers: dict[str, tuple[float, str]] = {}  # URL -> time and body


def is_version_check_enabled() -> bool:
    """Return whether the user allows checks for newer releases."""
    return os.environ.get("SLOTH_VERSION_CHECK", "").lower() not in ("off", "0", "false", "no")


def fetch_newest_release(url: str, minor: str, authorities: str = "") -> str:
    """Return the newest release of `minor` as the server reports it, without validation, or "" if there is no response.

    dl.k8s.io answers with the bare version. Rancher's channel server lists the channels `v1.36` and so on, as JSON.
    """
    body = _read_cached(url, authorities)
    if not body.startswith("{"):
        return body
    try:
        return next((str(channel["latest"]) for channel in json.loads(body)["data"] if channel["id"] == f"v{minor}"), "")
    except (ValueError, KeyError, TypeError):
        return ""


def fetch_newest_github_tag(repository: str, current: str, authorities: str = "") -> str:
    """Return the newest released patch after `current`, from a repository's address in GitHub's API; "" if none is known."""
    # The list of releases has megabytes. That of tags is short, but a tag exists before its files do.
    listing = _read_cached(f"{repository}/git/matching-refs/tags/{current.rpartition('.')[0]}.", authorities)
    try:
        tags = [each["ref"].removeprefix("refs/tags/") for each in json.loads(listing)]
        for tag in list_later_patches(current, tags)[:2]:
            release = json.loads(_read_cached(f"{repository}/releases/tags/{tag}", authorities) or "{}")
            if release.get("assets") and not release.get("prerelease"):
                return tag
    except (ValueError, KeyError, TypeError, AttributeError):
        log.info("%s: no list of tags", repository)
    return ""


def _read_cached(url: str, authorities: str) -> str:
    if url not in _answers or time.monotonic() - _answers[url][0] > _MAX_AGE:
        _answers[url] = time.monotonic(), _read_with_deadline(url, authorities)
    return _answers[url][1].strip()


def _read_with_deadline(url: str, authorities: str) -> str:
    bodies: queue.SimpleQueue[bytes] = queue.SimpleQueue()
    http = Http(attempts=1, timeout=TIMEOUT, context=tls_context(authorities))

    def read() -> None:
        try:
            bodies.put(http.read(url, headers={"Accept": "application/json, text/plain"}))
        except (Refused, MachinesError, ValueError) as error:
            log.info("%s: %s", url, error)
            bodies.put(b"")

    # A socket's timeout does not limit the lookup of a name, which hangs in a network without a way out.
    threading.Thread(target=read, daemon=True).start()
    try:
        return bodies.get(timeout=stretched(TIMEOUT)).decode(errors="replace")
    except queue.Empty:
        return ""
