"""Validates the durations in kubelet settings, for which the schema accepts any text.

The kubelet exits on each mistake that is reported here. Source: k8s.io/kubernetes, pkg/kubelet/eviction/helpers.go
(ParseThresholdConfig), and Go's time.ParseDuration.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path, format_path

CODE = "config/kubelet-period"
GRACE_PERIODS = "evictionSoftGracePeriod"
_CLUSTER: Path = ("spec", "kubernetes", "kubelet", "config")
_GO_DURATION = re.compile(r"[-+]?0|\+?(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|\u00b5s|\u03bcs|ms|s|m|h))+")
_NO_THRESHOLD = ("0%", "100%")  # the kubelet ignores these

_Settings = dict[str, tuple[Any, Path]]  # key -> its value, and where the spec has it


def check_kubelet_durations(context: RuleContext) -> Iterator[Finding]:
    """Check the durations in each pool's merged kubelet settings.

    The cluster may set a threshold while the pool sets its grace period.
    """
    for index, pool in enumerate(context.spec.pools):
        layers = ((_CLUSTER, context.spec.kubernetes.kubelet), (context.pool_path(index, "kubelet"), pool.kubelet))
        grace_periods = _merge_field(layers, GRACE_PERIODS)
        flush = _merge_field(layers, "logging").get("flushFrequency")  # a number is nanoseconds
        for value, path in (*grace_periods.values(), *([flush] if flush else [])):
            if isinstance(value, str) and not _GO_DURATION.fullmatch(value):
                summary = f"`{format_path(path)}` is not a duration"
                yield context.find(
                    CODE, path, summary, "write it like 90s or 1m30s", rule="a duration such as `90s`", value=value
                )
        for signal, (value, path) in _merge_field(layers, "evictionSoft").items():
            if signal not in grace_periods and value not in _NO_THRESHOLD:
                yield context.find(
                    CODE,
                    path,
                    f"`{format_path(path)}` has no grace period, so the kubelet would not start",
                    f"add `{GRACE_PERIODS}: {{{signal}: 1m}}` beside `evictionSoft`",
                    rule="each soft threshold has a grace period",
                    depends=tuple((*layer_path, GRACE_PERIODS) for layer_path, _ in layers),
                )


def _merge_field(layers: tuple[tuple[Path, Mapping[str, Any]], ...], field: str) -> _Settings:
    """Merge one map of the kubelet's settings; later layers win."""
    merged: _Settings = {}
    for path, settings in layers:
        if isinstance(settings.get(field), Mapping):
            merged |= {key: (value, (*path, field, key)) for key, value in settings[field].items()}
    return merged


RULES: tuple[Rule, ...] = (check_kubelet_durations,)
