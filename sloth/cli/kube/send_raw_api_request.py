"""Implements `--raw`, which sends one request to a path of the API and prints the response unchanged."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated
from urllib.parse import parse_qsl

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option
from sloth.cli.kube.validate_argument_values import parse_document, read_file
from sloth.errors import UsageError
from sloth.kube.wire import JSON, Request, ok
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Raw = Annotated[str, Option("--raw", metavar="PATH", help="Send the request to this path of the API, and print the response.")]


def send_raw(target: KubeTarget, method: str, path: str, files: Sequence[str] | None, *, other_options: object) -> Outcome:
    """Send the request, with the given file, if any, as the body. Raises SlothError.

    `other_options` is true if the command line has further options. Such options are refused, because a --dry-run would not reach
    the server.
    """
    wanted = {"GET": (0,), "DELETE": (0, 1)}.get(method, (1,))
    if other_options or not path.startswith("/") or len(files or ()) not in wanted:
        summary = f"--raw takes one path{'' if method == 'GET' else ' and one --filename'}, without other arguments"
        raise UsageError("kube/raw-path", summary, hint="sloth kube get --raw /readyz?verbose")
    address, _, query = path.partition("?")
    body = target.shared("body", lambda: read_file(files[0])) if files else b""
    headers = {"Content-Type": JSON if body.lstrip().startswith(b"{") else "application/yaml"} if body else {}
    words = tuple(parse_qsl(query, keep_blank_values=True))
    request = Request(method, address, words, headers, body, what=f"{method.lower()} {address}")
    with target.client() as client:
        if body:
            _refuse_masked_values(client, request)
        if method != "GET" or {"watch", "follow"}.isdisjoint(dict(words)):
            sys.stdout.buffer.write(ok(client.send(request), request).body)
            return Outcome("")
        with client.open(request) as chunks:
            for chunk in chunks:
                sys.stdout.buffer.write(chunk)
                sys.stdout.buffer.flush()
    return Outcome("")


def _refuse_masked_values(client: Client, request: Request) -> None:
    """Raise UsageError if the body would store a mask as a value."""
    from sloth.kube.refuse_masked_writes import refuse_masked_request

    try:
        content = parse_document(request.body, "the body", "")
    except UsageError:
        return  # the server judges what is neither JSON nor YAML
    client.run(refuse_masked_request(request, content))
