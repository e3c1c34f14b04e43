"""Reads the input files of `sloth scan`: exceptions and Trivy reports."""

from __future__ import annotations

from pathlib import Path

import msgspec

from sloth.config.schema_formats import is_iso_date
from sloth.errors import UsageError
from sloth.files import parse_yaml_like_go
from sloth.files.compose_limited_yaml import TooLarge, UnreadableYaml
from sloth.files.msgspec_thread_safety import prepare
from sloth.model.spec import ScanException
from sloth.security.vulnerabilities import ImageVulnerability, read_trivy_report

_MIB = 2**20


class _Entry(msgspec.Struct, forbid_unknown_fields=True):
    """An entry of an exceptions file. Unknown fields are rejected, so that a misspelt `subject` cannot widen an exception."""

    check: str
    reason: str
    until: str
    subject: str = "*"

    def __post_init__(self) -> None:
        if "/" not in self.check:
            raise ValueError("`check` is not a name such as cis/1.2.11")
        if not self.reason.strip():
            raise ValueError("`reason` is empty")
        if not is_iso_date(self.until):
            raise ValueError("`until` is not a day such as 2027-03-31")


def read_exceptions(path: Path) -> list[ScanException]:
    """Read scan exceptions from a YAML list in the format of `spec.scan.exceptions`. Raises UsageError."""
    try:
        documents = [
            value
            for value, _ in parse_yaml_like_go.parse_documents(
                parse_yaml_like_go.decode_yaml_bytes(_read_limited_file(path, _MIB))
            )
        ]
        entries = [entry for each in documents for entry in msgspec.convert(each, prepare(list[_Entry]))]
    except (OSError, ValueError, UnreadableYaml, TooLarge) as error:
        hint = "write a list whose entries have check, reason, until and perhaps subject"
        raise UsageError("scan/exceptions", f"{path} is not a list of exceptions", detail=str(error), hint=hint) from None
    return [ScanException(**msgspec.structs.asdict(each)) for each in entries]


def read_trivy_file(path: Path) -> tuple[str, list[ImageVulnerability]]:
    """Read a Trivy JSON report, and return its image and vulnerabilities. Raises UsageError."""
    try:
        return read_trivy_report(parse_yaml_like_go.decode_yaml_bytes(_read_limited_file(path, 128 * _MIB)).encode())
    except (OSError, ValueError, RecursionError, UnreadableYaml) as error:
        hint = "give what `trivy image --format json` writes"
        raise UsageError("scan/trivy-report", f"{path} is not a report of Trivy", detail=str(error), hint=hint) from None


def _read_limited_file(path: Path, limit: int) -> bytes:
    with path.open("rb") as stream:
        content = stream.read(limit + 1)
    if len(content) > limit:
        raise ValueError(f"it is larger than {limit // _MIB} MiB")
    return content
