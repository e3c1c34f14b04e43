"""A site that stores uploads in a volume, and a client that remembers which uploads were acknowledged."""

from __future__ import annotations

import json
import secrets
from pathlib import Path

from tests.realistic_lab.miniflux import REPOSITORY, Visitor, write_image

_TAG = "uploads"
IMAGE = f"{REPOSITORY}:{_TAG}"
_SERVER = r"""
busybox mkdir -p /data/cgi-bin /data/files
echo ready >/data/index.html
cat >/data/cgi-bin/put <<'END'
#!/bin/sh
cat >"/data/files/$QUERY_STRING" && printf 'Status: 201 Created\r\nContent-Length: 0\r\n\r\n'
END
busybox chmod +x /data/cgi-bin/put
trap exit TERM
busybox httpd -f -p 8000 -h /data &
wait
"""


def write_uploads_image(folder: Path) -> Path:
    """Write an image that listens on port 8000 and needs a volume at /data."""
    return write_image(folder, _TAG, _SERVER)


class Uploader(Visitor):
    """Each write uploads one file whose content follows from the file's name."""

    def check_health(self) -> None:
        self.request("/")

    def write_row(self) -> None:
        name = secrets.token_hex(8)
        self.request(f"/cgi-bin/put?{name}", name * 1000)
        self.written.append(name)

    def read_rows(self) -> list[str]:
        """Return the acknowledged uploads whose content is intact. A missing file is an AssertionError."""
        return [name for name in self.written if json.loads(self.request(f"/files/{name}")) == name * 1000]
