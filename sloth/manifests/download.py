"""Downloads a manifest: over HTTPS by default, with a size limit, and verified against a checksum if one is given."""

from __future__ import annotations

import hashlib
import hmac
import zlib
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, MachinesError, UsageError

if TYPE_CHECKING:
    from sloth.artifacts.http_download import Http

LIMIT = 16 << 20  # bytes of one document


def download(url: str, digest: str = "", *, plain_http: bool = False, http: Http | None = None) -> bytes:
    """Return the text at a URL. Raises UsageError (`kube/plain-http`), KubernetesError (`kube/download`, `kube/checksum`)."""
    from sloth.artifacts.http_download import Http, Refused  # heavy, and most manifests are files

    if url.startswith("http://") and not plain_http and not digest:
        raise UsageError(
            "kube/plain-http",
            f"{url} is not encrypted, so the manifest could be changed in transit",
            hint="use https://, --sha256 HEX or --allow-http",
        )
    # A checksum says what the text must be, whoever carries it.
    schemes = frozenset({"https", "http"}) if url.startswith("http://") else frozenset({"https"})
    try:
        found = (http or Http(schemes=schemes)).read(url, limit=LIMIT)
    except (Refused, MachinesError) as error:
        why = error.detail or error.summary if isinstance(error, MachinesError) else str(error)
        raise KubernetesError("kube/download", f"cannot download {url}", detail=why, hint=f"curl -fLO {url}") from error
    got = hashlib.sha256(found).hexdigest()
    if digest and not hmac.compare_digest(got, digest.lower()):
        raise KubernetesError(
            "kube/checksum",
            f"the content of {url} has changed: its SHA-256 differs; nothing was applied",
            detail=f"expected {digest.lower()}\ngot      {got}",
            hint="review the new content before you accept its checksum",
        )
    return _decompress_gzip(found, url)


def _decompress_gzip(found: bytes, url: str) -> bytes:
    """Decompress gzip (RFC 1952), which some stores send without being asked."""
    if not found.startswith(b"\x1f\x8b"):
        return found
    try:
        text = zlib.decompressobj(wbits=31).decompress(found, LIMIT + 1)
    except zlib.error as error:
        raise KubernetesError("kube/download", f"{url} is damaged", detail=str(error), hint=f"curl -fLO {url}") from error
    if len(text) > LIMIT:
        raise KubernetesError("kube/download", f"{url} is larger than {LIMIT >> 20} MiB", hint=f"curl -fLO {url}")
    return text
