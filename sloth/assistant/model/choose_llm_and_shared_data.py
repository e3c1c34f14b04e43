"""Determines which language model answers for a cluster, and which data the model may see."""

from __future__ import annotations

import asyncio
import os
from dataclasses import dataclass
from urllib.parse import urlsplit

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import SlothError, UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError
from sloth.model import hide_secret_env_variables
from sloth.model.secret import Reference, Secret
from sloth.model.spec import AssistantSpec, ModelSpec
from sloth.net.http_client import is_url_allowed
from sloth.net.no_proxy import is_loopback
from sloth.runtime.load_spec_and_state import load_selected_spec

SHARE_ANNOTATION = "sloth.dev/assistant-share"  # of the namespace kube-system, for clusters without a spec
_OLLAMA_PORT, _OLLAMA_CONTEXT = 11434, 4096  # its default below 24 GiB of video memory (ollama, docs/context-length.mdx)
_CONTEXT = 32_000
_URL, _NAME, _KEY, _TOKENS = "SLOTH_MODEL_URL", "SLOTH_MODEL", "SLOTH_MODEL_KEY", "SLOTH_MODEL_CONTEXT"
_EXAMPLE = f"export {_URL}=http://127.0.0.1:11434/v1 {_NAME}=qwen3:14b"


@dataclass(frozen=True, kw_only=True)
class Model:
    """The settings of a model. `url` is the part before `/chat/completions`. `context` is in tokens.

    `timeout` is the number of seconds to wait for the next byte.
    """

    url: str
    name: str
    key: Secret | None = None
    context: int = _CONTEXT
    timeout: float = 120
    share: frozenset[str] = frozenset()  # of `logs` and `env`


async def find_model(scope: Scope) -> Model | None:
    """Return the model set in the environment, or else in the cluster's spec, or None. Raises SlothError."""
    assistant = await asyncio.to_thread(_read_applied_spec, scope)
    model = _read_model_from_environment() or assistant.model
    if not model:
        return None
    key = await asyncio.to_thread(lambda: model.key.value if model.key else None)  # a password manager may ask its owner
    url = _validate_model_url(model.url, has_key=key is not None)
    share = await _read_share_setting(scope, assistant)
    if share is None:
        share = frozenset(("logs", "env") if _is_local_model(url, model.name) else ())
    context = model.context or (_OLLAMA_CONTEXT if urlsplit(url).port == _OLLAMA_PORT else _CONTEXT)
    return Model(url=url, name=model.name, key=key, context=context, timeout=model.timeout, share=share)


async def find_shared_data(scope: Scope) -> frozenset[str]:
    """Return the kinds of data that an unknown model, such as an MCP client's model, may see. Raises SlothError."""
    return await _read_share_setting(scope, await asyncio.to_thread(_read_applied_spec, scope)) or frozenset()


def _read_applied_spec(scope: Scope) -> AssistantSpec:
    """Return `spec.assistant` as last applied. A file in the current directory must not decide where a cluster's data goes."""
    if scope.cluster.source != "record":
        return AssistantSpec()
    return load_selected_spec(scope.options).spec.assistant


def _read_model_from_environment() -> ModelSpec | None:
    url, name, tokens = (os.environ.get(each, "").strip() for each in (_URL, _NAME, _TOKENS))
    if not url and not name:
        return None
    if not url or not name:
        raise UsageError("assistant/model-settings", f"{_NAME if url else _URL} is not set", hint=_EXAMPLE)
    if tokens and not (tokens.isdecimal() and int(tokens) >= 2048):
        summary = f"{_TOKENS} must be a number of tokens, at least 2048"
        raise UsageError("assistant/model-settings", summary, hint=f"export {_TOKENS}={_CONTEXT}")
    key = (
        Reference({"env": _KEY}, resolve)
        if hide_secret_env_variables.get_environment_with_secrets().get(_KEY, "").strip()
        else None
    )
    return ModelSpec(url=url, name=name, key=key, context=int(tokens or 0))


def _validate_model_url(url: str, *, has_key: bool) -> str:
    """Validate the model's URL, and return the API's base URL. Errors never quote the URL, because it may contain a login."""
    try:
        parts = urlsplit(url)
        plain = bool(parts.hostname) and parts.port != 0 and "@" not in parts.netloc and not (parts.query or parts.fragment)
    except ValueError:
        plain = False
    if not plain or not url.isprintable() or not is_url_allowed(url, plain_http=True):
        summary = "the model's address must be an http or https URL without login and query"
        raise UsageError("assistant/model-settings", summary, hint=_EXAMPLE)
    if has_key and not is_url_allowed(url):
        summary = "the model's key would go to another machine unencrypted"
        raise UsageError("assistant/model-settings", summary, hint="use an https address, or forward its port to this machine")
    base = url.rstrip("/").removesuffix("/chat/completions")
    return base if urlsplit(base).path else f"{base}/v1"


def _is_local_model(url: str, name: str) -> bool:
    """Return whether the model runs on this machine.

    Ollama forwards models whose tag ends with `cloud` to its own servers (ollama, docs/cloud.mdx).
    """
    return is_loopback(urlsplit(url).hostname or "") and not name.endswith("cloud")


async def _read_share_setting(scope: Scope, assistant: AssistantSpec) -> frozenset[str] | None:
    """Return the kinds of data that the cluster shares with a model, or None if the setting is absent.

    If the setting cannot be read, nothing is shared, because the setting might forbid sharing.
    """
    if scope.cluster.source == "record":
        return None if assistant.share is None else frozenset(assistant.share)
    try:
        namespace = await scope.client.get("namespaces", "kube-system")
    except SlothError as error:
        return None if isinstance(error, ApiError) and error.status == 404 else frozenset()
    text = (namespace["metadata"].get("annotations") or {}).get(SHARE_ANNOTATION)
    return None if text is None else frozenset(each.strip() for each in text.split(","))
