"""Computes a digest for each value of a spec, of its addons' files and of sloth.lock, keyed by the value's path."""

from __future__ import annotations

import hmac
import json
import posixpath
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import partial
from typing import Any

import yaml

from sloth.config.diff_against_applied_spec import digest_values_by_path
from sloth.config.load import Loaded
from sloth.model.secret import Secret
from sloth.runtime.find_version_lock_file import LOCK, peek_lock
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.spec_location import SPEC_FILE, list_relative_spec_paths

IN_FILE = ": "  # in the paths of all that is not in the spec itself
_MAX_VALUES_BYTES = 16 << 10  # a longer file of values is one value, so that the record stays small


def digest_document(document: Mapping[str, Any], key: Secret) -> dict[str, str]:
    spec = document.get("spec", {})
    addons = [{"name": each} if isinstance(each, str) else each for each in spec.get("addons", ())]
    values = dict(digest_values_by_path({**document, "spec": {**spec, "addons": addons}}, "", partial(digest_value, key)))
    values.pop("spec.kubernetes.version", None)  # no file takes a cluster back to an older one
    return values


def digest_files(loaded: Loaded, files: Mapping[str, bytes], key: Secret) -> dict[str, str]:
    """Return by path the positions of the spec's files, and digests of the pins and of the `files` that addons or nodes use."""
    values = {f"{LOCK}{IN_FILE}{name}": digest_value(key, pin) for name, pin in _list_pins(loaded).items()}
    # The value is the position, because the state sorts its keys.
    values |= {f"{SPEC_FILE}{name}": f"{number:03}" for number, name in enumerate(list_relative_spec_paths(loaded.files))}
    copied = [
        ("spec.host", each.file) for each in list_references(loaded.raw) if each.path[-1] == "content" and each.kind == "file"
    ]
    copied += [(f"spec.addons[{addon.name}].files", name) for addon in loaded.spec.addons for name in addon.config_files.values()]
    for field, name in ((field, posixpath.normpath(name)) for field, name in copied):
        values |= {f"{field}{IN_FILE}{name}": _digest_text(key, files[name])} if name in files else {}
    for addon in loaded.spec.addons:
        values_files = [posixpath.normpath(name) for name in addon.values_files]
        sources = [] if addon.git or addon.oci else [*addon.path.split(","), addon.chart]
        for name, content in files.items():
            path = f"spec.addons[{addon.name}]{IN_FILE}{name}"
            if name in values_files or any(_is_within(name, source) for source in sources if source):
                values[path] = _digest_text(key, content)
            if name in values_files and len(content) - content.count(b"\r") <= _MAX_VALUES_BYTES:
                with suppress(yaml.YAMLError, RecursionError):  # the addon reports it
                    document = yaml.load(content, yaml.BaseLoader)  # noqa: S506  it makes only text, lists and mappings
                    values |= dict(digest_values_by_path(document or {}, path, partial(digest_value, key)))
    return values


def drop_nested_paths(paths: Sequence[str]) -> list[str]:
    """Remove each path whose parent path is also in `paths`, because the parent is added or removed as a whole."""
    known = set(paths)
    return [path for path in paths if not any(path[: step.start()] in known for step in re.finditer(r"[.\[:]", path))]


def _digest_text(key: Secret, content: bytes) -> str:
    return digest_value(key, content.replace(b"\r\n", b"\n").decode("utf-8-sig", "surrogateescape"))


def _list_pins(loaded: Loaded) -> dict[str, str]:
    lock = peek_lock(loaded.files[0])
    pins = {entry.file: entry.digest or entry.sha256 for entry in lock.entries}
    pins |= {f"addons[{name}]": version for name, version in lock.addons().items()}
    return pins | {f"images.{cloud}.{name}": pin for cloud, images in lock.images.items() for name, pin in images.items()}


def _is_within(name: str, source: str) -> bool:
    pattern = posixpath.normpath(source).replace("**/", "*")
    return fnmatchcase(name, pattern) or fnmatchcase(name, f"{pattern}/*")


def digest_value(key: Secret, value: object) -> str:
    """Return a keyed digest of `value`. The key matters: `state show` prints the result, and a value may be a short password."""
    text = json.dumps(["spec value", value], sort_keys=True, default=str)
    return hmac.digest(key.reveal().encode(), text.encode(), "sha256").hex()[:12]
