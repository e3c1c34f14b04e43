"""Migrates a chart revision from sloth 0.1 by converting the revision's fingerprint to a `Baseline`.

Both hold digests that show whether the chart would now render different objects.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.addon_manager.describe_addon_changes import keyed_digest
from sloth.addon_manager.detect_chart_output_changes import Baseline
from sloth.addon_manager.rendering_diff import blank_fields, matches_renderings

if TYPE_CHECKING:
    from sloth.addon_manager.chart_renderer import ChartRenderer
    from sloth.addon_manager.helm_revision_store import Release

_MISMATCH = "unknown"  # equals no digest


def convert_fingerprint(release: Release, renderer: ChartRenderer) -> Release:
    """Return the revision with a baseline built from its fingerprint. An outdated fingerprint gives an outdated baseline.

    The conversion renders the chart, so the renderer must have the inputs of this revision. Raises SlothError.
    """
    fingerprint, key = release.fingerprint, renderer.key
    if fingerprint is None or release.state is None or release.origin.baseline:
        return release
    number = release.state.rendered_as
    unplaced, first, second = renderer.render_raw(number), renderer.render_cached(number), renderer.render(number, again=True)
    looks_at_others = bool(release.select_foreign_lookups(first.lookups))
    is_current = keyed_digest(key, blank_fields(list(unplaced.objects), fingerprint.random)) == fingerprint.digest
    if not is_current:  # the order of the output may differ between renderings
        objects, again = renderer.patch_and_label_all(first.objects), renderer.patch_and_label_all(second.objects)
        is_current = matches_renderings(objects, again, [*release.objects, *release.hooks], checksums=looks_at_others)
    baseline = Baseline.of(first, second, key)
    if not is_current:
        baseline = replace(baseline, answers=_MISMATCH, output=_MISMATCH, outline=_MISMATCH)
    # A fingerprint cannot show the effect of a `lookup` on a random field, so the plan must say that one may have changed.
    lookups = _MISMATCH if fingerprint.random and looks_at_others else ""
    return replace(release, origin=replace(release.origin, baseline=baseline, lookups=lookups))
