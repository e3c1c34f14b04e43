"""The API with which a cloud plugin detects changes made outside sloth (drift) and calls its cloud's API directly.

It is used in the plugin's `drift.py` and `direct.py`, and in its Pulumi program to mark the properties that sloth owns.
"""

from __future__ import annotations

from sloth.clouds.property_ownership import owning
from sloth.clouds.trust_policy import with_trust_limits
from sloth.model.cloud_api import ApiAnswer, CloudApi, DirectResource, Properties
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
    "ApiAnswer",
    "CloudApi",
    "CloudReader",
    "Corrections",
    "DirectResource",
    "DriftRules",
    "LiveResource",
    "LiveStack",
    "LiveValues",
    "Properties",
    "owning",
    "with_trust_limits",
]
