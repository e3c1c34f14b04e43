"""Finds and hides secrets in specs, chart values and Kubernetes objects.

Such documents do not mark their secrets, so secrets are recognized by position and format.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.model.redaction.redact_text import find_secret_spans, redact
from sloth.model.redaction.secret_names import is_secret_name, is_secret_reference_name, suggests_secret
from sloth.model.redaction.secret_patterns import Span, is_ordinary_word, is_placeholder, looks_random
from sloth.model.secret import MASK, find_known, learn, mask, mask_spans

Path: TypeAlias = tuple[str | int, ...]
_Found: TypeAlias = Iterator[tuple[Path, str, Span]]

_PUBLIC_MAPS = ("labels", "matchLabels", "nodeSelector")
_FLAG = re.compile(r"--?[\w.-]+")
_SHORT_FLAG = re.compile(r"-[apPw](?=[^\s=/:{]+\Z)")
_PATH_NAME = re.compile(r"[^.\[\]]+")


@dataclass(frozen=True)
class _SecretSearch:
    certain: bool = False

    def walk(self, value: Any, path: Path = (), *, secret: bool = False) -> _Found:
        """Yield the path, text and secret span of each value with a secret. `secret` means that its position makes it one."""
        if isinstance(value, Mapping):
            for name, inner in value.items():
                if name not in _PUBLIC_MAPS:
                    yield from self._walk_field(value, str(name), inner, (*path, name), secret)
        elif isinstance(value, (list, tuple)):
            for index, inner in enumerate(value):
                follows_flag = index > 0 and self._is_secret_flag(value[index - 1], inner)
                yield from self.walk(inner, (*path, index), secret=secret or follows_flag)
        elif secret and value is not None and not isinstance(value, bool) and not is_placeholder(str(value)):
            yield path, str(value), (0, len(str(value)))
        elif isinstance(value, str):
            yield from ((path, value, span) for span in find_secret_spans(value, certain=self.certain))

    def _walk_field(self, parent: Mapping[str, Any], name: str, value: Any, path: Path, inherited: bool) -> _Found:
        if parent.get("kind") == "Secret" and name in ("patch", "data", "stringData") and isinstance(value, Mapping):
            if name == "patch":
                yield from self.walk({**value, "kind": "Secret"}, path)
                return
            for key, inner in value.items():
                if key != "$patch" and not isinstance(inner, list):  # directives
                    yield from self.walk(inner, (*path, key), secret=True)
            return
        if not self.certain and isinstance(value, (list, tuple)):
            yield from _find_command_secrets(parent.get("command") or parent.get("image") or value[:1], value, path)
        variable = name == "value" and self._has_secret_name(str(parent.get("name")), value)
        # Only the texts directly in a map such as `credentials`: a whole sub-chart may have such a name.
        member = inherited and isinstance(value, str) and not is_secret_reference_name(name)
        if name == "description" and "type" in parent:  # a schema
            member = False
        yield from self.walk(value, path, secret=variable or member or self._has_secret_name(name, value))

    def _is_secret_flag(self, flag: object, value: object) -> bool:
        if not isinstance(flag, str) or not _FLAG.fullmatch(flag) or str(value).startswith("-"):
            return False
        return self._has_secret_name(flag, value)

    def _has_secret_name(self, name: str, value: object) -> bool:
        if self.certain:
            return is_secret_name(name, certain=True)
        return suggests_secret(name) and (is_secret_name(name) or (isinstance(value, str) and looks_random(value)))


def _find_command_secrets(program: object, words: Sequence[object], path: Path) -> _Found:
    """Yield the secrets in a command's arguments, judged with the program: `-a` means a password only to some programs."""
    for index, word in enumerate(words):
        previous = words[index - 1] if index else ""
        if not isinstance(word, str) or not isinstance(previous, str) or "-" not in (word[:1], previous[:1]):
            continue
        name = str(program[0] if program and isinstance(program, (list, tuple)) else program)[-100:]
        flag = previous if _FLAG.fullmatch(previous) else ""
        lead = f"{name} {flag} "
        starts = [start - len(lead) for start, _ in find_secret_spans(lead + word) if start >= len(lead)]
        short = _SHORT_FLAG.match(flag + word)
        if short and flag in ("", short[0]) and looks_random(short.string[2:]):  # the image may not name its program
            starts.insert(0, 2 - len(flag))
        elif flag == "-c" or "\n" in word:  # a script is no single value
            continue
        if starts:
            yield (*path, index), word, (starts[0], len(word))


def find_secrets(document: Any, *, certain: bool = False) -> Iterator[tuple[Path, str]]:
    """Yield the path and text of each secret in `document`. With `certain`, only secrets that justify refusing the document."""
    return ((path, text[start:end]) for path, text, (start, end) in _SecretSearch(certain).walk(document))


def hide_secrets(document: Any, hide: Callable[[Any], Any] = lambda _value: MASK) -> Any:
    """Return a copy in which each value that has a secret is replaced as a whole."""
    paths = {path for path, _ in find_secrets(document)}
    return _map_leaf_values(document, (), lambda path, value: hide(value) if path in paths else value)


def redact_document(document: Any) -> Any:
    """Return a copy with `***` for each secret. The rest of a file or command stays readable."""
    spans: dict[Path, list[Span]] = {}
    for path, _, span in _SecretSearch().walk(document):
        spans.setdefault(path, []).append(span)

    def hide(path: Path, value: Any) -> Any:
        if path in spans:
            return mask_spans(str(value), [*spans[path], *find_known(str(value))])
        return mask(value) if isinstance(value, str) else value

    return _map_leaf_values(document, (), hide)


def redact_field(path: str, text: str) -> str:
    """Redact a value as plans show it: at a path such as `env[TOKEN].value`, with maps and lists as JSON."""
    name = _extract_field_name(path)
    if text.startswith(("{", "[")):
        with suppress(ValueError, RecursionError):
            value = json.loads(text)
            hidden = redact_document({name: value})[name]
            return redact(text if hidden == value else json.dumps(hidden, ensure_ascii=False))
    return str(redact_document({name: text})[name])


def list_redacted_parts(path: str, text: str) -> list[str]:
    """List the parts of `text` that `redact_field` hides because of their name or format."""
    name = _extract_field_name(path)
    if text.startswith(("{", "[")):
        with suppress(ValueError, RecursionError):
            value = json.loads(text)
            hidden = redact_document({name: value})[name]
            rest = text if hidden == value else json.dumps(hidden, ensure_ascii=False)
            parts = [secret for _, secret in find_secrets({name: value})]
            return parts + [rest[start:end] for start, end in find_secret_spans(rest)]
    return [secret for _, secret in find_secrets({name: text})]


def _extract_field_name(path: str) -> str:
    names = _PATH_NAME.findall(path.removesuffix(".value"))
    is_item = "[" in path and not path.endswith("].value")
    if is_item:  # a container or volume may have any name
        names = _PATH_NAME.findall(path.rpartition("]")[2]) or ["item"]
    return ".".join(names[1:] if path.startswith(("data.", "binaryData.")) else names[-2:])


def register_secrets_for_masking(document: Any) -> None:
    """Mask the document's secrets in all messages, except words such as `postgres`, which would make them unreadable."""
    for _, secret in find_secrets(document):
        if not is_ordinary_word(secret):
            learn(secret)


def _map_leaf_values(value: Any, path: Path, change: Callable[[Path, Any], Any]) -> Any:
    if isinstance(value, Mapping):
        return {name: _map_leaf_values(inner, (*path, name), change) for name, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [_map_leaf_values(inner, (*path, index), change) for index, inner in enumerate(value)]
    return change(path, value)
