"""Checks a spec for flags and fields that sloth manages."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from sloth.errors import ConfigError, SlothError
from sloth.k3s_family.extra_config import find_config_problems
from sloth.k3s_family.variant import K3sVariant
from sloth.model.spec import ClusterSpec
from sloth.node_setup.hardening import hardening_problems
from sloth.node_setup.refuse_health_breaking_flags import health_flag_problems
from sloth.node_setup.reserved_flags import OWN_FLAGS

# Besides those of every distribution: what the supervisor itself says to the API server.
_MANAGED_FLAGS = {**OWN_FLAGS, "apiServer": OWN_FLAGS["apiServer"] | {"advertise-port", "encryption-provider-config"}}


def find_spec_problems(spec: ClusterSpec, variant: K3sVariant) -> list[SlothError]:
    """Return every problem with the spec's flags and fields, in spec order."""
    found: list[SlothError] = []
    for part, flags in spec.kubernetes.args.items():
        found += _check_flags(part, flags, variant)
    found += health_flag_problems(spec, anonymous_by_default=False)  # k3s-io/k3s#12245
    found += _check_kubelet_fields("spec.kubernetes.kubelet.config", spec.kubernetes.kubelet, variant)
    for pool in spec.pools:
        found += _check_kubelet_fields(f"spec.pools[{pool.name}].kubelet", pool.kubelet, variant)
    return [*found, *hardening_problems(spec), *find_config_problems(spec, variant.name)]


def _check_flags(part: str, flags: Mapping[str, str], variant: K3sVariant) -> Iterator[SlothError]:
    where = f"spec.kubernetes.{part}.args"
    for flag in flags:
        # A sign at the end would be read as "put before" or "add to" (k3s-io/k3s: pkg/util/args.go).
        if flag.startswith("-") or flag.endswith(("-", "+")):
            yield ConfigError(
                "kubernetes/flag-dashes",
                f"{where}: write flag `{flag}` without leading dashes or trailing signs",
                where=f"{where}.{flag}",
                hint=f"write `{flag.strip('-+')}`",
            )
        elif flag in _MANAGED_FLAGS.get(part, ()):
            yield ConfigError(
                "kubernetes/own-flag",
                f"{where}: {variant.name} or sloth sets flag `{flag}`; remove it from the spec",
                where=f"{where}.{flag}",
                hint=f"remove `{flag}`",
            )


def _check_kubelet_fields(where: str, fields: Mapping[str, Any], variant: K3sVariant) -> Iterator[SlothError]:
    for name in ("cgroupDriver", "containerRuntimeEndpoint", "staticPodPath"):
        if name in fields:
            yield ConfigError(
                "kubernetes/own-kubelet-field",
                f"{where}: {variant.name} sets field `{name}`; remove it from the spec",
                where=f"{where}.{name}",
                hint=f"remove `{name}`",
            )
