"""Digests that tell whether the source of an addon has changed."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping
from contextlib import suppress

from sloth.errors import KubernetesError
from sloth.manifests.chart_files import read_documents

_CHART = r"(charts/[^/]+/)*"
_TEMPLATE = re.compile(rf"{_CHART}(templates/|crds/).*")
_PARSED = re.compile(rf"{_CHART}(Chart|requirements|values)\.yaml")
_UNRENDERED = re.compile(rf"{_CHART}(templates/NOTES\.txt|(Chart|requirements)\.lock|\.helmignore)|(.*/)?\.git.*")
_DOCUMENT = re.compile(rf"{_CHART}((README|LICENSE|NOTICE|CHANGELOG|OWNERS)[^/]*|[^/]+\.md|(docs|ci|tests|examples)/.*)")
_READS_FILES = re.compile(rb"\.Files\b")


def hash_json(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def chart_digest(files: Mapping[str, bytes], values: object) -> str:
    """Hash the files and values that determine a chart's objects.

    A changed digest causes an upgrade, which regenerates random values. If a template reads a file that the digest omits, a
    change to that file changes the rendered output, which also causes an upgrade.
    """
    code = b"\n".join([*(files[x] for x in files if _TEMPLATE.fullmatch(x) or _PARSED.fullmatch(x)), json.dumps(values).encode()])
    reads_files = _READS_FILES.search(code) is not None

    def counts(name: str) -> bool:
        if _UNRENDERED.fullmatch(name):
            return False
        if _TEMPLATE.fullmatch(name) or _PARSED.fullmatch(name):
            return True
        return reads_files and not _DOCUMENT.fullmatch(name)

    return hash_json([{name: _file_digest(name, content) for name, content in files.items() if counts(name)}, values])


def _file_digest(name: str, content: bytes) -> str:
    """Hash a file. Files that Helm parses are hashed without their comments, because templates cannot see the comments."""
    if _PARSED.fullmatch(name):
        with suppress(KubernetesError):
            return hash_json(read_documents(name, content))
    return hashlib.sha256(content).hexdigest()
