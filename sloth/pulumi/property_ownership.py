"""Decides which values of a resource sloth owns: the values that the program declares now or declared in the last run.

All other values are kept. Three values of each property are compared: the program's value, the input in Pulumi's state, and the
cloud's value. All functions are pure. See docs/decisions/0075-owned.md.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import yaml

from sloth.model.cloud_drift import EntryTest, Marks, Merge
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.pulumi.translate_progress_events import SECRET_KEY, ResourceReading, contains_secret

Path = tuple[str, ...]
DERIVED_TAGS = frozenset({"tagsAll", "allTags", "effectiveLabels", "pulumiLabels"})  # plugins compute these from tags
_FREE_KEYS = re.compile(r"(?i)(tags|labels|metadata)$")  # properties whose keys or entries anybody may choose
_IDENTITIES = ("key", "name", "label")  # two entries of a list that agree in one of these are the same entry


@dataclass(frozen=True, kw_only=True)
class Kept:
    """A value on a resource that sloth does not own, and therefore preserves.

    The program declares `value` or `entries` in addition to sloth's own values. If neither is set, the program ignores changes at
    `path`.
    """

    path: Path
    own: Any = None  # what sloth declares there
    value: Any = None
    entries: Sequence[tuple[int, Any]] = ()  # of a list, with their positions
    in_document: bool = False  # the property is a JSON text, and the path leads into it
    is_news: bool = True  # False: nobody has changed it, as with a value that the cloud computes

    @property
    def is_ignored(self) -> bool:
        return self.value is None and not self.entries

    @property
    def is_tag(self) -> bool:
        return any(map(_FREE_KEYS.search, self.path))


@dataclass
class PropertyDiff:
    """The differences in one top-level property, sorted by owner."""

    kept: list[Kept] = field(default_factory=list)
    drifted: list[Kept] = field(default_factory=list)  # sloth's own values that were changed at the cloud
    is_declared: bool = False
    is_edited: bool = False  # the program declares something else than last time

    @property
    def is_settled(self) -> bool:
        """Whether the property differs only in values that were set outside sloth."""
        return bool(self.kept) and not self.drifted and not self.is_edited


def examine_property(reading: ResourceReading, key: str, marks: Marks, *, exact: bool = True) -> PropertyDiff:
    """Sort the parts of the property `key` into values that sloth owns and values that were set outside sloth.

    `exact`: an entry of sloth's list is sloth's as a whole, so that a firewall rule cannot gain another kind of source.
    """
    values = [_without_defaults(source).get(key) for source in (reading.declared, reading.stored, reading.live or {})]
    if key in marks.merged and all(_is_block(parse_document(text)) for text in (values[0], values[2])):
        return _examine_merged(key, marks.merged[key], values)
    is_document = key in marks.shared and any(isinstance(value, str) for value in values[:2])
    if is_document:
        values = [parse_document(value) for value in values]
    declared, stored, live = values
    if declared is None and live is True and key.endswith("Protection"):
        stored = None  # sloth lifts none, and earlier releases have left those of others in the stored inputs
    if _is_block(declared) and isinstance(stored, Mapping) and SECRET_KEY in stored:
        stored = declared  # an import has sealed the block whole, with the keys of others: that shows no edit of the spec
    finding = PropertyDiff(is_declared=declared is not None, is_edited=not _is_same(declared, stored))
    walk = _PropertyWalker(marks, exact, is_document, finding)
    walk.visit((key,), declared, stored, live, reading.known.get(key))
    return finding


def _examine_merged(key: str, merge: Merge, texts: Sequence[Any]) -> PropertyDiff:
    declared, stored, live = map(parse_document, texts)
    finding = PropertyDiff(is_declared=True, is_edited=not _is_same(declared, stored))
    merged = merge(declared, live)
    if merged != declared:
        finding.kept.append(Kept(path=(key,), own=texts[0], value=serialize_document(merged)))
    if not _is_same(merged, live) and not finding.is_edited:
        finding.drifted.append(Kept(path=(key,), own=texts[0], is_news=False))
    return finding


@dataclass
class _PropertyWalker:
    marks: Marks
    exact: bool
    is_document: bool
    finding: PropertyDiff
    new_blocks: set[Path] = field(default_factory=set)  # that the state's inputs lack

    def visit(self, path: Path, declared: Any, stored: Any, live: Any, known: Any) -> None:
        name = ".".join(path)
        is_changed_default = name in self.marks.defaults and _is_default_changed(stored, live)
        is_newer = name in self.marks.floors and _parse_version(live) > _parse_version(declared)
        if is_changed_default or is_newer:
            self._record_kept_value(path, declared, live, is_news=name not in self.marks.computed)
        elif declared is None and stored is None:
            self._visit_undeclared(path, live, known)
        elif _is_block(live) and self._can_compare_by_key(path, declared, stored):
            if not _is_block(stored):
                self.new_blocks.add(path)
            for key in sorted({*live, *(declared or ()), *(stored or ())} - DERIVED_TAGS):
                parts = (value.get(key) if _is_block(value) else None for value in (declared, stored, live, known))
                self.visit((*path, key), *parts)
        elif isinstance(live, list) and (name in self.marks.shared or path in (("tags",), ("labels",))):
            self._visit_shared(path, declared, stored, live, self.marks.shared.get(name, bool))
        elif not _matches_live_value(declared, live, exact=self.exact):
            self._record_drift(path, declared, stored)
        elif not _matches_live_value(declared, live, exact=True) and _is_same(declared, stored):
            self._record_kept_value(path, declared, live, is_news=live != known)

    def _can_compare_by_key(self, path: Path, declared: Any, stored: Any) -> bool:
        """Return whether to compare the value key by key.

        A block that the program has dropped is removed as a whole, but in tags and documents only sloth's own keys are removed.
        """
        return _is_block(declared) or (declared is None and _is_block(stored) and self._has_free_keys(path))

    def _has_free_keys(self, path: Path) -> bool:
        return bool(path and (self.is_document or _FREE_KEYS.search(path[-1])))

    def _visit_undeclared(self, path: Path, live: Any, known: Any) -> None:
        name = ".".join(path)
        test = self.marks.shared.get(name, bool)
        if name in self.marks.needed:
            if live:
                self._record_drift(path, None, None)
        elif test is not bool and isinstance(live, list):
            self._visit_shared(path, None, None, live, test)
        elif self._has_free_keys(path[:-1]) and live is not None:  # a tag may have no value
            self._record_kept_value(path, None, live)
        elif not _is_empty(live):
            self._record_kept_value(path, None, live, is_news=live != known and name not in self.marks.computed)

    def _visit_shared(self, path: Path, declared: Any, stored: Any, live: list[Any], may_stay: EntryTest) -> None:
        own = [entry for entries in (declared, stored) if isinstance(entries, list) for entry in entries]
        others = {
            index: _without_empty(entry)  # plugins refuse their own empty texts
            for index, entry in enumerate(live)
            if may_stay(entry) and not contains_secret(entry) and not any(_is_same_entry(mine, entry) for mine in own)
        }
        if others:
            self.finding.kept.append(Kept(path=path, entries=tuple(others.items())))
        rest = [entry for index, entry in enumerate(live) if index not in others]
        if not _matches_live_value(declared, rest, exact=self.exact):
            self._record_drift(path, declared, stored)

    def _record_kept_value(self, path: Path, own: Any, live: Any, *, is_news: bool = True) -> None:
        # The engine cannot ignore a part of a text or of a new block, and plugins write ignored tags from their derived ones.
        is_passed = self._has_free_keys(path[:-1]) or (is_news and path[:-1] in self.new_blocks)
        value = live if is_passed and not contains_secret(live) else None
        self.finding.kept.append(Kept(path=path, own=own, value=value, in_document=self.is_document, is_news=is_news))

    def _record_drift(self, path: Path, declared: Any, stored: Any) -> None:
        if _is_same(declared, stored):
            self.finding.drifted.append(Kept(path=path, own=declared, is_news=False))


def merge_entries(reading: ResourceReading, key: str, is_wanted: Callable[[Any], bool]) -> list[Kept]:
    """Keep the cloud's value of a property, adding the program's wanted entries and removing the entries that it dropped.

    Returns nothing if that is the declared value.
    """
    declared, stored, live = (_without_defaults(source).get(key) for source in (reading.declared, reading.stored, reading.live))
    merged = _merge_wanted_entries(declared, stored, live, is_wanted)
    return [] if _is_same(declared, merged) else [Kept(path=(key,), own=reading.declared[key], value=merged)]


def _merge_wanted_entries(declared: Any, stored: Any, live: Any, is_wanted: Callable[[Any], bool]) -> Any:
    if not is_wanted(declared):
        return _without_empty(live)
    if _is_block(declared) and _is_block(live):
        before = stored if _is_block(stored) else {}
        parts = {
            key: _merge_wanted_entries(declared.get(key), before.get(key), live.get(key), is_wanted)
            for key in {**declared, **live}
        }
        return _without_empty(parts)
    if not (isinstance(declared, list) and isinstance(live, list)):
        return declared
    merged = []
    for entry in live:
        new, old = (next((own for own in entries or () if _is_same_rule(own, entry)), None) for entries in (declared, stored))
        if new is not None or old is None:
            merged.append(_merge_wanted_entries(new, old, entry, is_wanted))
    return merged + [own for own in declared if is_wanted(own) and not any(_is_same_rule(own, entry) for entry in live)]


def _is_same_rule(own: Any, live: Any) -> bool:
    """Return whether two entries differ at most in the content of their lists, like a firewall rule with other sources."""
    if not (_is_block(own) and _is_block(live)):
        return bool(own == live)
    lists = [key for key, value in own.items() if value and isinstance(value, list)]
    rest = {key: value for key, value in own.items() if not isinstance(value, list)}
    return _is_same_entry(rest, live) and (not lists or any(map(live.get, lists)))


def remove_kept_from_inputs(inputs: Mapping[str, Any], kept: Iterable[Kept]) -> dict[str, Any]:
    """Return the stored inputs without the kept values, which the next run would mistake for values removed from the spec."""
    result = dict(inputs)
    for item in kept:
        result = _remove_kept_value(result, item.path, item)
    return result


def _remove_kept_value(value: Any, path: Path, item: Kept) -> Any:
    if not path and item.entries:
        if not isinstance(value, list):
            return value
        return [
            entry for entry in value if not any(_matches_live_value(other, entry, exact=False) for _, other in item.entries)
        ] or None
    if not path:
        return item.own
    if isinstance(value, str) and _is_block(document := parse_document(value)):
        rest = _remove_kept_value(document, path, item)
        return serialize_document(rest) if rest else None
    if not _is_block(value):
        return value
    changed = {**value, path[0]: _remove_kept_value(value.get(path[0]), path[1:], item)}
    return {key: part for key, part in changed.items() if part is not None}


def parse_document(text: Any) -> Any:
    """Parse a string that contains a JSON or YAML object. Any other value is returned unchanged."""
    if not isinstance(text, str):
        return text
    for parse in (json.loads, yaml.safe_load):  # YAML refuses JSON that is indented with tabs
        with suppress(ValueError, yaml.YAMLError):
            document = parse(text)
            return json.loads(serialize_document(document)) if isinstance(document, Mapping) else text
    return text


def serialize_document(document: Any) -> str:
    return json.dumps(document, default=str)


def _is_default_changed(default: Any, live: Any) -> bool:
    """Return whether someone has changed a default value.

    A default that was never applied, as after an import, is used only if the cloud has no value.
    """
    return not _is_empty(live) if default is None else not _matches_live_value(default, live, exact=False)


def _parse_version(text: Any) -> tuple[int, ...]:
    return parse_version_numbers(text) if isinstance(text, str) else ()


def _is_same_entry(own: Any, live: Any) -> bool:
    """Return whether the cloud's list entry `live` is sloth's entry `own`, even if it was edited."""
    if isinstance(own, str) and isinstance(live, str) and "=" in own:  # a taint
        return own.partition("=")[0] == live.partition("=")[0]
    if _is_block(own) and _is_block(live) and any(own.get(key) and own[key] == live.get(key) for key in _IDENTITIES):
        return True
    return _matches_live_value(own, live, exact=False)


def _matches_live_value(own: Any, live: Any, *, exact: bool) -> bool:
    """Return whether the cloud has sloth's value. Order is ignored, and a block's extra keys count only with `exact`."""
    if not own and not live:
        return True
    if _is_block(own) and _is_block(live):
        keys = {*own, *live} if exact else own
        return all(_matches_live_value(own.get(key), live.get(key), exact=exact) for key in keys)
    if isinstance(own, list) and isinstance(live, list):
        return len(own) == len(live) and all(any(_matches_live_value(mine, entry, exact=exact) for entry in live) for mine in own)
    if isinstance(own, str) and isinstance(live, str) and own.startswith("projects/"):  # Google answers with links
        return own == live or live.endswith(f"/{own}")
    return bool(own == live) and not contains_secret(live)


def _is_same(declared: Any, stored: Any) -> bool:
    return bool(declared == stored) or (
        _matches_live_value(declared, stored, exact=True) and _matches_live_value(stored, declared, exact=True)
    )


def _is_block(value: Any) -> bool:
    return isinstance(value, Mapping) and SECRET_KEY not in value


def _is_empty(value: Any) -> bool:
    return value in (None, "", [], {})


def _without_empty(entry: Any) -> Any:
    return {key: _without_empty(value) for key, value in entry.items() if not _is_empty(value)} if _is_block(entry) else entry


def _without_defaults(value: Any) -> Any:
    """Recursively remove the defaults that a plugin has filled in, and the plugin's internal keys, which start with `__`."""
    if isinstance(value, list):
        return [_without_defaults(entry) for entry in value]
    if not _is_block(value):
        return value
    filled = value.get("__defaults") or ()
    return {key: _without_defaults(part) for key, part in value.items() if key not in filled and not key.startswith("__")}
