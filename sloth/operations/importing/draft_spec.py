"""Holds the spec that an import is building. Every value records the source settings from which the value came.

A source setting counts as imported only while the spec has a value that came from the setting. An importer therefore cannot drop
a setting silently: settings that the importer overlooks, or that validation removes, appear in the report.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.config.yaml_tree_with_positions import Path
from sloth.model.redaction import find_secrets, is_secret_value
from sloth.model.redaction.secret_patterns import is_ordinary_word
from sloth.operations.importing.setting_with_file_and_line import UNKNOWN, Setting

SECRET_REASON = "it may hold a secret, and secrets are never copied"  # noqa: S105
MIN_SECRET_LENGTH = 6  # characters; shorter ones are part of other words by chance


@dataclass(frozen=True)
class Item:
    """Identifies a list item by a key that stays valid when earlier items are removed."""

    key: Hashable


SpecLocation: TypeAlias = tuple[str | Item, ...]


def spec_location(path: str, *more: str | Item) -> SpecLocation:
    """Return the location in the draft of a dotted path below `spec`."""
    return ("spec", *path.split("."), *more)


@dataclass(eq=False)
class Entry:
    """A value that is in the spec as a whole or not at all."""

    value: Any
    sources: list[Setting]
    fallback: Any = None  # takes its place if it cannot be used
    restricts: bool = False  # without it the cluster would be more open


class Draft:
    """Collects the values of the new spec, and the reasons why other settings were not imported."""

    def __init__(self, roots: Sequence[Setting]) -> None:
        self.roots = roots
        self.entries: dict[SpecLocation, Entry] = {}
        self.lost: dict[Setting, str] = {}
        self.unneeded: dict[Setting, str] = {}
        self.refused: set[SpecLocation] = set()  # for which the files have a value that the spec did not get
        self.notes: list[str] = []
        self.from_environment: set[str] = set()  # values that their owner keeps out of the files
        self.is_named = False  # by the user, or by the old file
        self.on_removal: dict[SpecLocation, Callable[[], object]] = {}  # sets what is needed without the value at that place
        found = {secret for root in roots for _, secret in find_secrets({root.name.rpartition(".")[2]: root.plain()})}
        self.secrets = {secret for secret in found if len(secret) >= MIN_SECRET_LENGTH}

    def put(self, place: SpecLocation, value: Any, *sources: Setting, fallback: Any = None, restricts: bool = False) -> bool:
        """Set a value that fully represents `sources`, and return whether it was set. The first value for a location wins."""
        given = [source for source in sources if source.file]
        why = self._find_rejection_reason(place, value, sources)
        if not why:
            self.entries.setdefault(place, Entry(value, [], fallback, restricts)).sources.extend(given)
            return True
        self.lose(why, *filter(None, given))
        if any(given) and place not in self.entries:
            self.refused.add(place)
        if fallback is not None:
            self.entries.setdefault(place, Entry(fallback, [], restricts=restricts))
        return False

    def copy(self, place: SpecLocation, setting: Setting, fallback: Any = None) -> bool:
        """Copy the text of a setting into the spec, if the setting is present."""
        return self.put(place, setting.text, setting, fallback=fallback)

    def append(self, place: SpecLocation, value: Any, *sources: Setting) -> bool:
        """Append an item to a list in the spec, unless the list already has that item."""
        return self.put((*place, Item(repr(value))), value, *sources)

    def copy_all(self, location: SpecLocation, settings: Setting) -> None:
        """Append the text of each item of `settings` to a list in the spec."""
        for setting in settings:
            self.append(location, setting.text, setting)

    def get(self, place: SpecLocation) -> Any:
        """Return the value that was set, or None."""
        return self.entries[place].value if place in self.entries else None

    def lose(self, why: str, *settings: Setting) -> None:
        """Record why `settings` are not imported. The reason applies even if a setting is also the source of a value."""
        for setting in settings:
            if setting:
                self.lost.setdefault(setting, setting.unknown or why)

    def skip(self, why: str, *settings: Setting) -> None:
        """Record why `settings` need no field in the spec. The report lists such settings separately."""
        for setting in settings:
            self.unneeded.setdefault(setting, why)

    def skip_same_as_sloth(self, parent: Setting, values: dict[str, str | int | bool]) -> None:
        """Skip the settings that have the given `values`, because those values ask for what sloth does anyway."""
        for path, value in values.items():
            setting = parent[path]
            if setting.switch is value or setting.text == str(value):
                self.skip("sloth does the same", setting)

    def note(self, text: str) -> None:
        """Add a note about a difference that belongs to no written setting, such as a different default."""
        if text not in self.notes:
            self.notes.append(text)

    def remove(self, place: SpecLocation, why: str) -> None:
        """Remove a value and everything below it from the spec, and record the reason."""
        fallback = self.entries[place].fallback
        for other in [other for other in self.entries if other[: len(place)] == place]:
            entry = self.entries[other]
            self.lose(why, *entry.sources)
            if other == place and not entry.sources and fallback is None:
                self.note(f"a default or consequence of the old settings is left out: {why}")
            if other == place and fallback is not None:
                self.entries[place] = Entry(fallback, [], restricts=entry.restricts)
            else:
                del self.entries[other]
                self.refused.add(other)
        if place in self.on_removal:
            self.on_removal.pop(place)()

    def build(self) -> tuple[dict[str, Any], dict[Path, SpecLocation]]:
        """Return the spec, and a map from each path of the spec to its location in the draft."""
        nested: dict[Any, Any] = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {}}
        for location, entry in self.entries.items():
            parent = nested
            for key in location[:-1]:
                parent[key] = parent.get(key) or {}  # an empty list gives way to its items
                parent = parent[key]
            parent[location[-1]] = deepcopy(entry.value)
        places: dict[Path, SpecLocation] = {}
        return _convert_items_to_lists(nested, (), (), places), places

    def has_secret(self, name: str, value: Any) -> bool:
        """Return whether the value looks like a secret, or contains a secret from elsewhere in the imported files."""
        known = [secret for secret in self.secrets if not is_ordinary_word(secret)]
        texts = [name, *_list_strings(value)]
        if any(is_secret_value(text) or any(secret in text for secret in known) for text in texts):
            return True
        return any(find_secrets({name: value}))

    def _find_rejection_reason(self, location: SpecLocation, value: Any, sources: Sequence[Setting]) -> str:
        if unknown := next((inner.unknown for source in sources for inner in source.walk() if inner.unknown), ""):
            return unknown
        may_be_empty = "labels" in location and all(source.is_scalar for source in sources)
        is_chart_value = location[-2:-1] == ("values",)  # which may be null, empty or a template
        if not is_chart_value and (_has_none(value) or (value == "" and not may_be_empty)):
            return "its value does not have the expected form"
        name = location[-1] if isinstance(location[-1], str) else "item"
        if any(UNKNOWN in text or ("{{" in text and not is_chart_value) for text in (name, *_list_strings(value))):
            return "it has a variable or template that was not filled in"
        if sources and self.has_secret(name, value):
            return SECRET_REASON
        if location in self.entries and self.entries[location].value != value:
            return "the spec has one value for this, and got it from another setting"
        return ""


def _has_none(value: Any) -> bool:
    """Return whether a value, or one of its fields, could not be read. A spec would treat `null` as the default."""
    return value is None or (isinstance(value, dict) and None in value.values())


def _list_strings(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        value = [*value, *value.values()]
    if isinstance(value, list):
        for inner in value:
            yield from _list_strings(inner)
    elif isinstance(value, str):
        yield value


def _convert_items_to_lists(value: Any, path: Path, location: SpecLocation, places: dict[Path, SpecLocation]) -> Any:
    """Turn the maps of `Item`s into lists."""
    places[path] = location
    if not isinstance(value, dict):
        return value
    if any(isinstance(key, Item) for key in value):
        return [_convert_items_to_lists(value[key], (*path, index), (*location, key), places) for index, key in enumerate(value)]
    return {key: _convert_items_to_lists(inner, (*path, key), (*location, key), places) for key, inner in value.items()}
