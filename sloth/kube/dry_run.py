"""Turns requests into dry runs, to which the server responds as if it had made the change (kubernetes.io, API Concepts)."""

from __future__ import annotations

import json

from msgspec.structs import replace

from sloth.kube.wire import JSON, Request

_DRY = ("dryRun", "All")


def as_dry_run(request: Request) -> Request:
    """The request as a dry run; reads stay as they are."""
    if request.method in ("GET", "HEAD") or _DRY in request.query:
        return request
    if request.method == "DELETE" and request.body:  # options in a body replace those of the query
        return replace(request, body=json.dumps({**json.loads(request.body), "dryRun": ["All"]}).encode())
    return replace(request, query=(*request.query, _DRY), headers={"Content-Type": JSON, **request.headers})
