"""Lists the settings that were not imported, by file, line and name. Values are omitted, because any may be a secret."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from sloth.model.redaction import redact
from sloth.operations.importing.draft_spec import SECRET_REASON, Draft
from sloth.operations.importing.setting_with_file_and_line import UNKNOWN, Setting

NOT_TRANSLATED = "not translated"  # the spec may well have a field for it


@dataclass(frozen=True, order=True)
class Omission:
    """A setting that is not in the spec."""

    file: str
    line: int
    setting: str
    reason: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}: {self.setting} ({self.reason})"


@dataclass(frozen=True)
class Report:
    """How the new spec differs from the old files."""

    lost: list[Omission]
    unneeded: list[Omission]
    notes: list[str]

    def list_lines(self, *, whole: bool) -> Iterator[str]:
        """Yield the lines of the report. With `whole`, also list the settings that need no field in the spec."""
        sections: dict[str, list[str] | list[Omission]] = {
            "Not carried over": self.lost,
            "To check": self.notes,
            "Not needed": self.unneeded if whole else [],
        }
        for title, entries in sections.items():
            if entries:
                yield f"{title} ({len(entries)}):"
                yield from (f"  {entry}" for entry in entries)


def build_report(draft: Draft) -> Report:
    """Build the import report, which accounts for every setting in the old files."""
    carried = {source for entry in draft.entries.values() for source in entry.sources}
    accounted = {*carried, *draft.lost, *draft.unneeded}
    lost: set[Omission] = set()
    unneeded: set[Omission] = set()

    def visit(setting: Setting) -> None:
        lost.update(_build_omission(earlier, "a later line has the same key") for earlier in setting.replaced)
        if setting in draft.lost:
            lost.add(_build_omission(setting, draft.lost[setting]))
        elif setting in draft.unneeded and setting not in carried:
            unneeded.add(_build_omission(setting, draft.unneeded[setting]))
        elif _is_untranslated_block(setting, accounted):
            lost.add(_build_omission(setting, NOT_TRANSLATED))  # one line for the whole block
        elif inner := setting.parts or setting.children():
            for child in inner:  # also of a map that is a source: each scalar must be named itself
                visit(child)
        elif setting in carried:
            return
        elif setting.value in (None, "", []) and not setting.unknown:
            unneeded.add(_build_omission(setting, "it is empty"))
        else:
            lost.add(_build_omission(setting, _explain_omission(draft, setting)))

    for root in draft.roots:
        visit(root)
    return Report(sorted(lost), sorted(unneeded), [_sanitize_line(note) for note in draft.notes])


def _is_untranslated_block(setting: Setting, accounted: set[Setting]) -> bool:
    """Return whether the setting holds several values, all untranslated and with nothing else to report."""
    content = list(setting.walk())
    if any(inner in accounted or inner.parts or inner.replaced or inner.unknown or inner.remark for inner in content):
        return False
    return bool(setting.name) and sum(1 for inner in content if inner and inner.is_scalar) > 1


def _explain_omission(draft: Draft, setting: Setting) -> str:
    if draft.has_secret(setting.name.rpartition(".")[2], setting.value):
        return setting.unknown or SECRET_REASON
    return setting.unknown or setting.remark or NOT_TRANSLATED


def _build_omission(setting: Setting, reason: str) -> Omission:
    return Omission(
        _sanitize_line(setting.file), setting.line, _sanitize_line(setting.name) or "the document", _sanitize_line(reason)
    )


def _sanitize_line(text: str) -> str:
    """Redact a text and make it safe for a one-line comment, which a line break in a key would otherwise end."""
    return "".join(letter if letter.isprintable() else " " for letter in redact(text.replace(UNKNOWN, "…")))
