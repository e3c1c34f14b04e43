"""Handles the address on which the server listens, and the host names under which clients reach the server."""

from __future__ import annotations

import re
import socket
from contextlib import suppress

from sloth.errors import UsageError

DEFAULT_PORT = 8642
_HOST = r"[a-z0-9_.-]+|\[[0-9a-f:.]+\]"


def open_listening_socket(port: int | None, host: str = "127.0.0.1") -> socket.socket:
    """Listen on `port`, or without a port on the default port if it is free. An empty `host` means every address.

    Raises UsageError.
    """
    both = not host and socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if both or ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, DEFAULT_PORT if port is None else port), family=family, dualstack_ipv6=both)
    except (OSError, UnicodeError) as error:
        if port is None:
            return open_listening_socket(0, host)
        summary, detail = f"cannot listen on {bracket_ipv6_host(host)}:{port}", str(getattr(error, "strerror", error))
        raise UsageError("web/listen", summary, detail=detail, hint="choose another port; 0 takes a free one") from None


def parse_listen_address(text: str) -> tuple[int, str]:
    """Return port and host of `:8443`, `10.0.0.5:8443` or `[::1]:8443`. Raises UsageError."""
    found = re.fullmatch(rf"(?:({_HOST})?:)?([0-9]{{1,5}})", text.lower())
    if not found or int(found[2]) > 65535:
        raise UsageError("web/listen", f"--listen {text} is not HOST:PORT or :PORT", hint="sloth ui --listen :8443")
    return int(found[2]), (found[1] or "").strip("[]")


def parse_public_url(text: str) -> tuple[str, str]:
    """Return the origin of a public URL, as browsers write it, and the path without a trailing slash. Raises UsageError."""
    found = re.fullmatch(rf"https://({_HOST})(?::([0-9]{{1,5}}))?((?:/\w[\w.~-]*)*)/?", text, re.IGNORECASE | re.ASCII)
    hint = "sloth ui --listen :8443 --url https://sloth.example.com"
    if not found or not 0 < int(found[2] or 443) <= 65535:
        raise UsageError("web/listen", f"--url {text} is not https://HOST, with an optional port and plain path", hint=hint)
    if own := re.match(r"/(api|metrics|static)(?=/|$)", found[3]):
        raise UsageError("web/listen", f"the path of --url cannot begin with {own[0]}, which sloth uses itself", hint=hint)
    return format_origin(found[1].lower().strip("[]"), int(found[2] or 443)), found[3]


def format_origin(host: str, port: int) -> str:
    return f"https://{bracket_ipv6_host(host)}{'' if port == 443 else f':{port}'}"


def bracket_ipv6_host(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def list_local_hostnames(host: str) -> list[str]:
    """List the names and addresses of this machine, best first. `host` is the address on which the server listens."""
    own = socket.gethostname()
    names = [own, socket.getfqdn(), f"{own.partition('.')[0]}.local"]
    with suppress(OSError, UnicodeError):
        names += [str(each[4][0]) for each in socket.getaddrinfo(own, None)]
    chosen = [] if host in ("", "0.0.0.0", "::") else [host]  # noqa: S104
    found = (name.lower() for name in (*chosen, *names, "localhost", "127.0.0.1", "::1"))
    return [name for name in dict.fromkeys(found) if re.fullmatch(_HOST, bracket_ipv6_host(name))]
