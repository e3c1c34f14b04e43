"""Defines the objects and settings that all routes share for the life of the process."""

from __future__ import annotations

import threading
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from sloth.fleet import ClusterManager
from sloth.web.login.identify_caller import Logins
from sloth.web.login.user_session_database import get_ui_directory


@dataclass(frozen=True)
class Server:
    """The shared state of the web server.

    `origins` are the addresses at which browsers may reach the server, such as `http://127.0.0.1:8642`; the first is shown to
    users.

    State of one part of the API belongs to that part's router, in its `lifespan`.
    """

    clusters: ClusterManager
    logins: Logins
    origins: tuple[str, ...]
    demo: bool = False
    request_rate: str = "600/10 seconds"  # for each user
    stopping: threading.Event = field(default_factory=threading.Event)
    read_only: bool = False
    base_path: str = ""  # under which a proxy serves it, such as `/sloth`

    @property
    def url(self) -> str:
        """The address that is shown to people."""
        return self.origins[0] + self.base_path

    @property
    def folder(self) -> Path:
        """Where the server keeps its own files."""
        return get_ui_directory(self.clusters.options)

    @property
    def is_secure(self) -> bool:
        """Whether browsers reach the server by HTTPS."""
        return self.origins[0].startswith("https:")

    @property
    def cookie(self) -> str:
        """The name of the session cookie.

        The name contains the port because cookies ignore ports, and `__Host-` keeps other hosts of the domain from setting the
        cookie.
        """
        prefix = "__Secure-" if self.base_path else "__Host-"  # browsers take `__Host-` only for the path /
        return f"{prefix if self.is_secure else ''}sloth-{urlsplit(self.origins[0]).port or 443}"

    @property
    def cookie_attributes(self) -> dict[str, Any]:
        """The attributes that keep a cookie from plain HTTP, and from other applications of the host."""
        return {"secure": self.is_secure, "path": self.base_path or "/"}
