"""Debian's docker-registry on the lab's neighbour, from which nodes really pull."""

from __future__ import annotations

import json
import tarfile
import urllib.request
from pathlib import Path

from tests import tools
from tests.e2e.cluster import eventually
from tests.home.neighbour import Neighbour
from tests.realistic_lab.network import run

NAME = "registry.example.test"
_CONFIG = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": "/srv/images"}}, "http": {"addr": ":5000"}}


class Registry:
    """Has no TLS, so a spec names it as the mirror of `NAME`."""

    def __init__(self, neighbour: Neighbour) -> None:
        self.url = f"http://{neighbour.address}:5000"
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self._pushed: set[tuple[str, str]] = set()
        run("docker", "cp", tools.debian("docker-registry") / "usr/bin/docker-registry", f"{neighbour.container}:/srv")
        neighbour.run("tee", "/srv/registry.yaml", stdin=json.dumps(_CONFIG))
        neighbour.run("systemd-run", "--unit=registry", "/srv/docker-registry", "serve", "/srv/registry.yaml")

        def check() -> None:
            assert neighbour.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", f"{self.url}/v2/") == "200"

        eventually(check)

    def describe(self) -> dict[str, object]:
        """Return `spec.kubernetes`."""
        return {"registries": {"mirrors": {NAME: [self.url]}}}

    def push(self, archive: Path, repository: str, tag: str) -> str:
        """Upload the image of an OCI archive, and return its digest."""
        base = f"{self.url}/v2/{repository}"
        with tarfile.open(archive) as tar:

            def read(name: str) -> bytes:
                return tar.extractfile(name.replace("sha256:", "blobs/sha256/")).read()

            [entry] = json.loads(read("index.json"))["manifests"]
            manifest = json.loads(read(entry["digest"]))
            for digest in (blob["digest"] for blob in (manifest["config"], *manifest["layers"])):
                if (repository, digest) not in self._pushed:
                    upload = self._send("POST", f"{base}/blobs/uploads/")
                    self._send("PUT", f"{upload}&digest={digest}", read(digest))
                    self._pushed.add((repository, digest))
            self._send("PUT", f"{base}/manifests/{tag}", read(entry["digest"]), entry["mediaType"])
        return entry["digest"]

    def _send(self, method: str, url: str, body: bytes = b"", kind: str = "application/octet-stream") -> str:
        with self._opener.open(urllib.request.Request(url, body, {"Content-Type": kind}, method=method), timeout=120) as response:
            return response.headers["Location"]
