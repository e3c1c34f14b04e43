"""Pushes images with the OCI distribution protocol (github.com/opencontainers/distribution-spec, "Push")."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import urlencode, urljoin, urlsplit

from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.registry_mirrors_and_auth import Registries, build_origin_endpoint
from sloth.artifacts.registry_pull import parse_image_reference
from sloth.artifacts.write_oci_archive import Blob
from sloth.net.no_proxy import is_loopback

# `[http://]HOST[/PATH]`, as users name a place for images
REGISTRY = re.compile(
    r"(?:(http)://|https://)?((?:localhost|[\w-]+(?:\.[\w-]+)+|[\w-]+(?=:)|\[[\da-f:]+\])(?::\d+)?)((?:/[a-z0-9][a-z0-9._-]*)*)/?"
)
FAILURES = (Refused, OSError)


def choose_http_settings(host: str, *, plain: bool = False) -> Http:
    """Return the HTTP settings for a registry. As in Docker, a registry on this machine needs no TLS."""
    return Http(schemes=frozenset({"http"})) if plain or is_loopback(re.sub(r":\d+\Z", "", host).strip("[]")) else Http()


@dataclass
class Pusher:
    """Pushes images, and uploads each blob only once: a later repository mounts the blobs from an earlier repository."""

    http: Http
    registries: Registries
    _homes: dict[str, str] = field(default_factory=dict)  # digest of a blob -> a repository that has it
    _token: dict[str, str] = field(default_factory=dict, repr=False)

    def push(self, ref: str, manifest: Blob, blobs: Sequence[Blob]) -> int:
        """Push the image, and return the bytes sent: 0 if the registry has the image. Raises FAILURES or MachinesError."""
        name = parse_image_reference(ref)
        root = f"{build_origin_endpoint(name.host, self.http).root}/{name.repository}"
        sent = 0
        found = self._head(name.host, f"{root}/manifests/{name.tag}", {"Accept": manifest.media_type})
        if found is None or found.get("Docker-Content-Digest") != f"sha256:{manifest.sha256}":
            sent = sum(self._upload(name.host, root, blob) for blob in blobs) + manifest.size
            self._send(name.host, "PUT", f"{root}/manifests/{name.tag}", {"Content-Type": manifest.media_type}, manifest.data)
        self._homes |= {blob.sha256: name.repository for blob in blobs}
        return sent

    def _upload(self, host: str, root: str, blob: Blob) -> int:
        digest = f"sha256:{blob.sha256}"
        if self._head(host, f"{root}/blobs/{digest}", {}) is not None:
            return 0
        mount = f"?{urlencode({'mount': digest, 'from': self._homes[blob.sha256]})}" if blob.sha256 in self._homes else ""
        status, headers = self._send(host, "POST", f"{root}/blobs/uploads/{mount}", {}, b"")
        if status == HTTPStatus.CREATED:
            return 0
        upload_url = urljoin(f"{root}/blobs/uploads/", headers.get("Location", ""))
        upload_url += f"{'&' if '?' in upload_url else '?'}{urlencode({'digest': digest})}"
        body = blob.path.read_bytes() if blob.path else blob.data
        self._send(host, "PUT", upload_url, {"Content-Type": "application/octet-stream"}, body)
        return blob.size

    def _head(self, host: str, url: str, headers: Mapping[str, str]) -> Mapping[str, str] | None:
        try:
            return self._send(host, "HEAD", url, headers, None)[1]
        except Refused as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise
            return None

    def _send(
        self, host: str, method: str, url: str, headers: Mapping[str, str], body: bytes | None
    ) -> tuple[int, Mapping[str, str]]:
        """Send a request. After a 401, authenticate and retry once. Another server that receives uploads gets no token."""
        endpoint = build_origin_endpoint(host, self.http)
        own = urlsplit(url).netloc == urlsplit(endpoint.root).netloc

        def attempt() -> tuple[int, Mapping[str, str]]:
            with self.http.open(url, {**headers, **(self._token if own else {})}, method=method, body=body) as response:
                return response.status_code, response.headers

        try:
            return attempt()
        except Refused as error:
            if error.status != HTTPStatus.UNAUTHORIZED or not own:
                raise
            self._token = self.registries.authorize(endpoint, error)
            return attempt()
