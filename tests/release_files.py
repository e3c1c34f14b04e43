"""Upstream's manifests and charts for tests: from a folder, else the test is skipped.

The folder has what raw.githubusercontent.com serves, as `OWNER/REPOSITORY/TAG/PATH`. With `SLOTH_TEST_DOWNLOADS=1` the official
addresses are asked first.
"""

import os
from functools import cache
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from sloth.artifacts.blob_store import Store
from sloth.artifacts.download_addon_manifests import describe_file_recipe, fetch_file
from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.mirror_layout import Variant
from sloth.errors import MachinesError
from tests import tools

FOLDER = Path(os.environ.get("SLOTH_TEST_RELEASE_FILES") or Path(__file__).resolve().parents[2] / "shared" / "release-files")
RAW = "https://raw.githubusercontent.com/"
_offline = {}  # host -> its error: each is waited for once


class _HttpOrFolder(Http):
    def read(self, url, **more):
        try:
            return self._download(url, **more)
        except (Refused, MachinesError):
            path = FOLDER / url.removeprefix(RAW)
            if url.startswith(RAW) and path.is_file():
                return path.read_bytes()
            raise

    def _download(self, url, **more):
        host = urlsplit(url).netloc
        if os.environ.get("SLOTH_TEST_DOWNLOADS") != "1":
            raise MachinesError("artifacts/unreachable", f"{url} is not in {FOLDER}", hint="set SLOTH_TEST_DOWNLOADS=1")
        if host in _offline:
            raise _offline[host]
        try:
            return super().read(url, **more)
        except MachinesError as error:
            if error.code == "artifacts/unreachable":
                _offline[host] = error
            raise


@cache
def _fetch(need):
    """The artifact and its blob, or the reason why this machine cannot have them."""
    variant, store = Variant(need=need, origin="upstream"), Store(tools.cache("addon-files", Path.mkdir))
    try:
        blob = fetch_file(variant, store, _HttpOrFolder(attempts=1, timeout=10))
    except MachinesError as error:
        if error.code not in ("artifacts/unreachable", "artifacts/not-upstream"):
            raise
        if os.environ.get("SLOTH_TEST_DOWNLOADS") != "1":
            return "needs another project's release file: set SLOTH_TEST_DOWNLOADS=1"
        return error.summary
    return variant.artifact(sha256=blob.sha256, size=blob.size, recipe=describe_file_recipe(need)), blob


def fetch(needs):
    """Artifact and blob of each file among these needs. Skips the test if one cannot be had."""
    found = [_fetch(need) for need in needs if need.kind == "file"]
    for each in found:
        if isinstance(each, str):
            pytest.skip(each)
    return found


def available(needs):
    """Whether this machine can have all files among these needs."""
    return not any(isinstance(_fetch(need), str) for need in needs if need.kind == "file")
