"""Keeps plaintext secrets out of commits, because a pushed secret stays in every clone."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from sloth.errors import UsageError
from sloth.files.parse_yaml_like_go import UnreadableYaml, decode_yaml_bytes, parse_documents
from sloth.git.bare_clone import Blob
from sloth.model.redaction import find_private_keys, find_secrets, is_derived_name, looks_random, mentions_secret_object
from sloth.runtime.locate_spec_in_git import GitSource

_FOR_PROGRAMS = ("env", "args", "command", "httpHeaders", "annotations", "commonAnnotations", "configMapGenerator")
_OBJECT_NAME = re.compile(r"[a-z./_-]++(?:\d++[a-z./_-]*+){0,2}")  # such as `oauth2proxy-k8s`
_EXPRESSION = re.compile(r"^[$%@!]|[({\[<]|:/|^\w+:")  # code and references, such as `vault:db#password`
_SEALED = re.compile(r"ENC\[AES256_GCM,.*\]")  # by SOPS


def refuse_plain_secrets(source: GitSource, edits: Mapping[str, Blob | None]) -> None:
    """Refuse edits that add plain-text secrets which the branch lacks. The error names only locations. Raises UsageError."""
    listed, spec = source.copy.list_files(source.commit), source.known.spec
    settings = {*source.paths, *(source.locate(name) for addon in spec.addons for name in addon.values_files)}

    def find_all(blobs: Mapping[str, Blob | None]) -> Iterator[tuple[str, str, str]]:
        for name, blob in blobs.items():
            yield from ((name, *found) for found in _find_secrets_in_file(source.copy.read(blob), by_name=name in settings))

    known = {value for _, _, value in find_all({name: listed.get(name) for name in edits})}
    locations = list(dict.fromkeys(f"{name}: {location}" for name, location, value in find_all(edits) if value not in known))
    if locations:
        hint = "use a secret reference in the spec; for manifests, a SealedSecret or an ExternalSecret"
        summary = "this change has secrets in plain text; nothing was pushed"
        raise UsageError("git/plain-secret", summary, detail="\n".join(locations[:20]), hint=hint)


def _find_secrets_in_file(content: bytes, *, by_name: bool) -> Iterator[tuple[str, str]]:
    """Yield the location and value of each secret. With `by_name`, a field's name is enough to mark a secret, as in a spec."""
    text = decode_yaml_bytes(content, errors="replace")  # an invalid byte must not hide a secret
    with suppress(UnreadableYaml):  # not all files of charts and kustomizations are YAML
        for document, _ in parse_documents(text):
            yield from (found for found in _find_secrets_in_objects(document) if not _SEALED.fullmatch(found[1]))
            if by_name:
                yield from ((".".join(map(str, path)), value) for path, value in find_secrets(document, certain=True))
    yield from (("a private key", text[start:end]) for start, end in find_private_keys(text))


def _find_secrets_in_objects(value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, list):
        for each in value:
            yield from _find_secrets_in_objects(each)
    elif isinstance(value, dict):
        holders = value.get("items") or [] if value.get("kind") == "SecretList" else [value] * (value.get("kind") == "Secret")
        for part in (each.get(name) for each in holders if isinstance(each, dict) for name in ("data", "stringData")):
            yield from (
                (f"key {key} of a Secret", str(each)) for key, each in (part if isinstance(part, dict) else {}).items() if each
            )
        yield from _find_secrets_in_settings(value)
        for generator in value.get("secretGenerator") or ():
            yield from (("secretGenerator", str(each)) for each in _list_generator_inputs(generator))
        for each in value.values():
            yield from _find_secrets_in_objects(each)
    elif isinstance(value, str) and mentions_secret_object(value):  # a kustomization's patch, or a chart's extra manifest
        with suppress(UnreadableYaml):
            yield from _find_secrets_in_objects([each for each, _ in parse_documents(value) if not isinstance(each, str)])


def _find_secrets_in_settings(item: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield credentials in ConfigMaps, containers and annotations. Only random values count: manifests are full of defaults."""
    fields = ("data",) if item.get("kind") == "ConfigMap" else _FOR_PROGRAMS
    for path, value in find_secrets({name: _drop_derived_values(item[name]) for name in fields if name in item}, certain=True):
        if looks_random(value) and not _EXPRESSION.search(value) and not _OBJECT_NAME.fullmatch(value):
            yield ".".join(map(str, path)), value


def _drop_derived_values(settings: Any) -> Any:
    """Leave out checksums and public keys, which look as random as credentials."""
    if isinstance(settings, list):
        return [_drop_derived_values(entry) for entry in settings]
    if not isinstance(settings, dict):
        return settings
    if "value" in settings and is_derived_name(str(settings.get("name"))):
        return {}
    return {name: value for name, value in settings.items() if not is_derived_name(str(name))}


def _list_generator_inputs(generator: Any) -> list[Any]:
    return [generator[name] for name in ("literals", "files", "envs") if isinstance(generator, dict) and generator.get(name)]
