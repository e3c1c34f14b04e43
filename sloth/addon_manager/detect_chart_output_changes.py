"""Detects that a chart would now render different objects, from the responses that Helm gets from the cluster."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from sloth.addon_manager.describe_addon_changes import keyed_digest
from sloth.addon_manager.manifest_source_protocols import Rendering
from sloth.addon_manager.rendering_diff import Path, blank_fields, build_unordered_outline, find_differences


@dataclass(frozen=True, kw_only=True)
class Baseline:
    """Keyed digests of the cluster's responses to Helm at one time, and of the objects that Helm rendered from them."""

    answers: str
    lookups: Mapping[str, str]  # by the title of each object that a `lookup` found
    output: str
    outline: str  # of the output without order and `random`
    random: Sequence[Path]

    @classmethod
    def of(cls, first: Rendering, second: Rendering, key: str) -> Baseline:
        outline = build_unordered_outline(first.objects)
        random = list(find_differences(outline, build_unordered_outline(second.objects)))
        return cls(
            answers=keyed_digest(key, first.answers),
            lookups=_digest_lookups(first, key),
            output=keyed_digest(key, first.objects),
            outline=keyed_digest(key, blank_fields(outline, random)),
            random=random,
        )

    def find_changed_lookups(self, now: Rendering, key: str) -> list[str]:
        """Return the titles of the looked-up objects that were added, changed or removed."""
        lookups = _digest_lookups(now, key)
        return sorted(title for title in {*lookups, *self.lookups} if lookups.get(title) != self.lookups.get(title))

    def is_outdated(self, now: Rendering, key: str, own: Collection[str] = ()) -> bool:
        """Return whether a cluster response has changed in a way that can affect the output.

        `own` has the titles of the chart's objects.
        """
        if keyed_digest(key, now.answers) == self.answers or keyed_digest(key, now.objects) == self.output:
            return False
        if keyed_digest(key, blank_fields(build_unordered_outline(now.objects), self.random)) != self.outline:
            return True
        changed = self.find_changed_lookups(now, key)
        if not self.random:
            return bool(changed)
        # A random field can hide the effect, as a salted hash does. Its own objects a chart looks up to repeat their values,
        # which the outline would show; applications write into them all the time.
        return any(title not in own for title in changed)


def _digest_lookups(rendering: Rendering, key: str) -> dict[str, str]:
    return {title: keyed_digest(key, digest)[:16] for title, digest in rendering.lookups.items()}
