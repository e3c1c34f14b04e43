"""Downloads pinned programs and images to this machine only when a node needs them uploaded."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.disk_full import explain_full_disk
from sloth.artifacts.download_upstream_releases import Upstream
from sloth.artifacts.http_download import Http
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.contracts.provider import Emit
from sloth.errors import SlothError
from sloth.model.node_binary_and_image_types import Artifact

_AT_ONCE = 4  # files


class OnDemandDownloader:
    """Downloads each file once, however many nodes wait for it. Thread-safe."""

    def __init__(self, cache: Path, emit: Emit, *, http: Http, registries: Registries) -> None:
        self._store = Store(cache)
        self._upstream = Upstream(self._store, emit, http=http, registries=registries)
        self._slots = threading.Semaphore(_AT_ONCE)
        self._failures: dict[str, SlothError] = {}  # by file, so that not every node repeats the attempts

    def fetch(self, artifacts: Sequence[Artifact]) -> list[Stored]:
        """Return the files in order. Raises MachinesError or StateError."""
        with ThreadPoolExecutor(_AT_ONCE, thread_name_prefix="fetch") as pool:
            return list(pool.map(self._fetch_one, artifacts))

    def _fetch_one(self, artifact: Artifact) -> Stored:
        with self._store.alone(f"demand-{hashlib.sha256(artifact.file.encode()).hexdigest()}"), self._slots:
            if artifact.file in self._failures:
                raise self._failures[artifact.file]
            try:
                with explain_full_disk():
                    return self._upstream.fetch_pinned(artifact)
            except SlothError as error:
                self._failures[artifact.file] = error
                raise
