"""Sends messages and heartbeats. One request format suits ntfy, Slack and Discord, so nothing depends on the URL's host."""

from __future__ import annotations

import html
import json
from collections.abc import Mapping, Sequence

from sloth.errors import ConnectError
from sloth.model.redaction import redact
from sloth.model.secret import Reference
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import make_printable
from sloth.net.http_client import Rules, StatusError, open_url
from sloth.net.tls_trust import create_tls_context

_MAX_MESSAGE_BYTES = 1900  # bytes; Discord takes 2,000 characters
_MAX_LINE_LENGTH = 440  # characters, of up to four bytes
# ntfy 2.10 and later take the text from the JSON by this template (docs.ntfy.sh/publish, "Message templating").
_HEADERS = {"Content-Type": "application/json", "X-Template": "yes", "X-Message": "{{.content}}"}


def compose_message(cluster: str, lines: Sequence[str]) -> str:
    """Join as many lines as ntfy, Slack and Discord all accept, with secrets and control characters removed."""
    text = ""
    for index, line in enumerate(lines):
        clean = make_printable(" ".join(redact(f"{cluster}: {line}").split())).encode(errors="replace").decode()
        if len(clean) > _MAX_LINE_LENGTH:  # the command is at the end
            clean = f"{clean[: _MAX_LINE_LENGTH // 2]}…{clean[-_MAX_LINE_LENGTH // 2 :]}"
        if len((text + clean).encode()) > _MAX_MESSAGE_BYTES:
            return f"{text}And {len(lines) - index} more. Next: sloth health"
        text += f"{clean}\n"
    return text.rstrip()


def send_message(spec: ClusterSpec, text: str) -> None:
    """Post the text, if the spec has a webhook. Raises ConnectError, CredentialsError."""
    for_slack = {"text": html.escape(text, quote=False), "mrkdwn": False}  # its mentions are `<!everyone>`
    for_discord = {"content": text, "allowed_mentions": {"parse": []}}
    if spec.notify.url:
        _send_request(
            spec, "url", spec.notify.url, _HEADERS, json.dumps({**for_slack, **for_discord}, ensure_ascii=False).encode()
        )


def send_heartbeat(spec: ClusterSpec) -> None:
    """Request the heartbeat's URL, if the spec has one. Raises ConnectError, CredentialsError."""
    if spec.notify.heartbeat:
        _send_request(spec, "heartbeat", spec.notify.heartbeat, {}, None)


def _send_request(spec: ClusterSpec, field: str, url: Reference, headers: Mapping[str, str], body: bytes | None) -> None:
    authorities = spec.network.authorities_pem()
    rules = Rules(timeout=15.0, plain_http=True, context=create_tls_context(authorities) if authorities else None)
    try:
        with open_url(url.value.reveal(), rules, headers, body):
            return
    except StatusError as error:
        reason = f"HTTP {error.status}"
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or type(error).__name__  # other texts can quote a part of the URL
    raise ConnectError("maintain/not-sent", f"the request to spec.notify.{field} failed: {reason}", hint="sloth maintain --test")
