"""Names for the `drift.py` of a cloud plugin."""

from __future__ import annotations

from sloth.model.cloud_drift import (
    AddedEntry,
    AddedRule,
    Addition,
    CloudReader,
    Corrections,
    DriftRules,
    LiveResource,
    LiveStack,
    LiveValues,
)

__all__ = [
    "AddedEntry",
    "AddedRule",
    "Addition",
    "CloudReader",
    "Corrections",
    "DriftRules",
    "LiveResource",
    "LiveStack",
    "LiveValues",
]
