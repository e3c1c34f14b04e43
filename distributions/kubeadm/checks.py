"""Checks a spec for flags and fields that sloth manages."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from sloth.api import OWN_FLAGS, ClusterSpec, ConfigError, SlothError, hardening_problems, health_flag_problems, version_numbers

from . import releases

_OWN_FIELDS = {
    "apiVersion", "kind", "cgroupDriver", "staticPodPath", "clusterDNS", "clusterDomain", "podCIDR", "containerRuntimeEndpoint",
    "authentication", "authorization", "rotateCertificates", "port", "address",
}  # fmt: skip


def check_spec(spec: ClusterSpec) -> list[SlothError]:
    """Return every problem in the spec's settings for kubeadm, in the order of the spec."""
    found: list[SlothError] = []
    for part, flags in spec.kubernetes.args.items():
        found += _check_flags(part, flags)
    found += health_flag_problems(spec, anonymous_by_default=True)
    if spec.kubernetes.encryption and "encryption-provider-config" in spec.kubernetes.args.get("apiServer", {}):
        found.append(_encryption_conflict_error())
    found += _check_kubelet_fields("spec.kubernetes.kubelet", spec.kubernetes.kubelet)
    for pool in spec.pools:
        found += _check_kubelet_fields(f"spec.pools[{pool.name}].kubelet", pool.kubelet)
    return [*found, *hardening_problems(spec), *_check_runtime_versions(spec)]


def _check_runtime_versions(spec: ClusterSpec) -> Iterator[SlothError]:
    for name in sorted(releases.RUNTIME_OPTIONS.keys() & spec.kubernetes.options.keys()):
        asked, where = spec.kubernetes.options[name], f"spec.kubernetes.{name}"
        listed = [releases.listed_components(version)[name] for version in releases.versions()]
        if spec.artifacts.source == "build":
            text = f"a build from source cannot choose the version of {name}"
            yield ConfigError("config/unknown-version", text, where=where, hint=f"remove `{name}`")
        elif all(version_numbers(asked)[:2] != version_numbers(each)[:2] for each in listed):
            text = f"{name} {asked} is of a minor version that this sloth does not list"
            yield ConfigError("config/unknown-version", text, where=where, hint=f"use {listed[0]}, or another patch of it")


def _encryption_conflict_error() -> ConfigError:
    return ConfigError(
        "kubeadm/two-encryptions",
        "spec.kubernetes.apiServer.args sets an encryption configuration, but sloth sets one too",
        where="spec.kubernetes.apiServer.args.encryption-provider-config",
        hint="remove the flag, or set spec.kubernetes.encryption.enabled to false",
    )


def _check_flags(part: str, flags: Mapping[str, str]) -> list[SlothError]:
    where = f"spec.kubernetes.{part}.args"
    found: list[SlothError] = []
    for flag in flags:
        if flag.startswith("-"):
            found.append(
                ConfigError(
                    "kubeadm/flag-dashes",
                    f"{where}: write flag `{flag}` without leading dashes",
                    where=f"{where}.{flag}",
                    hint=f"write `{flag.lstrip('-')}`",
                )
            )
        elif flag in OWN_FLAGS.get(part, ()):
            found.append(
                ConfigError(
                    "kubeadm/own-flag",
                    f"{where}: sloth sets flag `{flag}`; remove it from the spec",
                    where=f"{where}.{flag}",
                    hint=f"remove `{flag}`",
                )
            )
    return found


def _check_kubelet_fields(where: str, fields: Mapping[str, Any]) -> list[SlothError]:
    return [
        ConfigError(
            "kubeadm/own-kubelet-field",
            f"{where}: sloth sets field `{field}`; remove it from the spec",
            where=f"{where}.{field}",
            hint=f"remove `{field}`",
        )
        for field in fields
        if field in _OWN_FIELDS
    ]
