"""Merges the values that the spec gives a chart: first the values files, then inline values, then secrets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import ConfigError, KubernetesError
from sloth.files.parse_yaml_like_go import decode_yaml_bytes, dump_yaml_safe_json
from sloth.manifests.chart_files import read_documents
from sloth.manifests.read_apply_sources import read_limited
from sloth.model.secret import learn
from sloth.model.spec import AddonSpec

_SEPARATOR = re.compile(r"\\.|([,=])")  # in `--set`, these end a path unless they are escaped


@dataclass(frozen=True)
class ChartValues:
    """The values of one chart. `locate` resolves a path from the spec, and `reveal` resolves a secret reference.

    Everything is read once, and secrets only when they are needed.
    """

    spec: AddonSpec
    locate: Callable[[str], Path]
    reveal: Callable[[Mapping[str, Any]], str]

    @cached_property
    def _values_files(self) -> list[tuple[Path, bytes]]:
        """The path and content of each values file. Raises ConfigError."""
        found = []
        for path in map(self.locate, self.spec.values_files):
            try:
                found.append((path, read_limited(path)))
            except OSError as error:
                why = f"{self.spec.name}: cannot read the values file {path}: {error.strerror}"
                raise ConfigError("addons/values-file", why, hint=f"ls -l {path}") from None
        return found

    @cached_property
    def _documents(self) -> list[list[object]]:
        try:
            found = [read_documents(str(path), text) for path, text in self._values_files]
        except KubernetesError as error:
            why = f"{self.spec.name}: {error.summary}"
            raise ConfigError("addons/values-file", why, detail=error.detail, hint="correct the file") from None
        for (path, _), documents in zip(self._values_files, found, strict=True):
            if not all(isinstance(each, dict) for each in documents):
                why = f"{self.spec.name}: the values file {path} is not a mapping"
                raise ConfigError("addons/values-file", why, hint="correct the file")
        return found

    @property
    def _inline_values(self) -> dict[str, Any]:
        return {key: value for key, value in self.spec.values.items() if key != "file" or not self.spec.values_files}

    def content(self) -> list[object]:
        """Return the values as input for a digest, without comments, formatting or secret values. Raises ConfigError."""
        return [self._documents, self._inline_values, sorted(self.spec.secrets)]

    @cached_property
    def _decrypted_files(self) -> dict[Path, str]:
        """The decrypted text of each values file that is encrypted with SOPS, recognized by the key `sops`."""
        found = {}
        for (path, _), documents in zip(self._values_files, self._documents, strict=True):
            if any(isinstance(each, dict) and isinstance(each.get("sops"), dict) and "mac" in each["sops"] for each in documents):
                found[path] = resolve({"command": ["sops", "--decrypt", str(path)]}).reveal()
                for text in _iter_strings(read_documents(str(path), found[path].encode())):
                    learn(text)
        return found

    @cached_property
    def _secrets(self) -> dict[str, str]:
        return {path: self.reveal(reference) for path, reference in self.spec.secrets.items()}

    def secrets(self) -> list[str]:
        """Return the decrypted values files and the values of the secrets. Raises CredentialsError."""
        return [*self._decrypted_files.values(), *(self._secrets[path] for path in sorted(self._secrets))]

    def options(self, folder: Path) -> list[str]:
        """Write the values to files in the private `folder`, and return the Helm options that name the files.

        No value appears in an argument. Raises CredentialsError.
        """
        texts = [
            (self._decrypted_files.get(path) or decode_yaml_bytes(text)).encode() for path, text in self._values_files
        ]  # Helm reads no UTF-16
        files = [("--values=", text) for text in (*texts, dump_yaml_safe_json(self._inline_values).encode())]
        files += [(f"--set-file={_escape_set_path(path)}=", value.encode()) for path, value in self._secrets.items()]
        for number, (_, content) in enumerate(files):
            (folder / str(number)).touch(mode=0o600)
            (folder / str(number)).write_bytes(content)
        return [f"{option}{folder / str(number)}" for number, (option, _) in enumerate(files)]


def _escape_set_path(path: str) -> str:
    return _SEPARATOR.sub(lambda found: f"\\{found[1]}" if found[1] else found[0], path)


def _iter_strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, (Mapping, Sequence)):
        for each in value.values() if isinstance(value, Mapping) else value:
            yield from _iter_strings(each)
