"""The API with which a cloud plugin detects changes made outside sloth (drift) and calls its cloud's API directly.

It is used in the plugin's `drift.py` and `direct.py`, and in its Pulumi program to mark the properties that sloth owns.
"""

from __future__ import annotations

from sloth.clouds.keep_iam_trust_restrictions import with_trust_limits
from sloth.clouds.mark_owned_pulumi_properties import owning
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
from sloth.model.direct_cloud_api_protocol import ApiAnswer, CloudApi, DirectResource, Properties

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
