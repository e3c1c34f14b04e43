"""Names for the `drift.py` of a cloud plugin."""

from __future__ import annotations

from sloth.model.cloud_drift import AddedRule, CloudReader, Corrections, DriftRules, LiveResource, LiveStack

__all__ = ["AddedRule", "CloudReader", "Corrections", "DriftRules", "LiveResource", "LiveStack"]
