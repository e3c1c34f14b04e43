"""Interprets the errors of a model's server. Servers agree on little more than the status, so the error text is searched."""

from __future__ import annotations

import json
import re

from sloth.errors import ConnectError, CredentialsError, SlothError, UsageError
from sloth.model.redaction import redact
from sloth.model.text_formatting import make_printable

_OVERFLOW = re.compile(
    r"context[ _](size|length|window)|prompt is too long|exceeds the maximum number of tokens|max_model_len"
    r"|too many tokens(?!, please wait)",  # with those words it is Bedrock's rate limit
    re.I,
)
_CONTEXT_SIZE = re.compile(r'"n_ctx":\s*(\d+)|maximum context length is (?:only )?(\d+)|max_model_len=(?:\w+=)?(\d+)')
_NO_TOOLS = re.compile(r"does not support tools|enable-auto-tool-choice|--jinja", re.I)
_BUSY = (408, 429, 500, 502, 503, 504, 529)


class ContextOverflow(Exception):
    """Raised if the request does not fit the model's context. `context` is the context's size in tokens, or 0."""

    def __init__(self, context: int) -> None:
        self.context = context


def is_transient_error(status: int, body: str) -> bool:
    """Return whether a later retry may succeed. OpenAI also responds with 429 when the account has no credit."""
    return status in _BUSY and "insufficient_quota" not in body and not _OVERFLOW.search(body) and not _NO_TOOLS.search(body)


def build_server_error(url: str, status: int, body: str) -> SlothError | ContextOverflow:
    """Convert an error response to an exception. A `status` of 200 means an error within a stream."""
    if _OVERFLOW.search(body):
        size = _CONTEXT_SIZE.search(body)
        return ContextOverflow(int(size[1] or size[2] or size[3]) if size else 0)
    if status in (401, 403):  # without the body: OpenAI quotes a part of the key
        hint = "check SLOTH_MODEL_KEY, or `key` in spec.assistant.model"
        return CredentialsError(
            "assistant/model-key", f"the model's server rejected the key: HTTP {status}", where=url, hint=hint
        )
    detail = make_printable(redact(_read_error_message(body))[:500], lines=True)
    if _NO_TOOLS.search(body):
        hint = "choose a model that can call tools; start vLLM with --enable-auto-tool-choice and --tool-call-parser"
        return UsageError("assistant/model-no-tools", "this model cannot call tools", detail=detail, where=url, hint=hint)
    if "insufficient_quota" in body or status == 402:
        summary, hint = "the quota of the model's account is used up", "add credit at the model's provider"
    elif status in (429, 503, 529):
        summary, hint = f"the model's server is busy: HTTP {status}", "ask again in a minute"
    elif status in (404, 405) or 300 <= status < 400:
        summary, hint = f"model or address not found: HTTP {status}", "check the name, and the address: most end with /v1"
    else:
        summary, hint = f"the model's server failed{f': HTTP {status}' if status != 200 else ''}", "see that server's log"
    return ConnectError("assistant/model-failed", summary, detail=detail, where=url, hint=hint)


def _read_error_message(body: str) -> str:
    try:
        found = json.loads(body)
        error = (found[0] if isinstance(found, list) else found)["error"]  # Gemini sends a list
        return str(error["message"] if isinstance(error, dict) else error)
    except (ValueError, LookupError, TypeError, RecursionError):
        return body
