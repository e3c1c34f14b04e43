"""Finds the flags and feature gates that prevent a component of a given version from starting.

Sources: kubernetes/kubernetes, CHANGELOG-1.37.md and the feature gates of v1.36.3 and v1.37.2; etcd.io, "Upgrade etcd from v3.6
to v3.7".
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from sloth.model.kubernetes_version_rules import format_minor_version, minor, parse_version_numbers
from sloth.model.spec import ClusterSpec
from sloth.versions.removed_apis import list_dropped_apis


@dataclass(frozen=True, kw_only=True)
class Changes:
    """The settings that one minor version no longer accepts. Names are separated by spaces."""

    etcd: str  # the oldest that it comes with
    flags: Mapping[str, str]  # by part of the spec
    gates: str
    always_on: str
    always_off: str


_CHANGES = {
    (1, 37): Changes(
        etcd="3.7.0",
        flags={"controllerManager": "concurrent-service-syncs"},
        gates="""
            APIServerTracing AnonymousAuthConfigurableEndpoints AnyVolumeDataSource AuthorizeNodeWithSelectors
            AuthorizeWithSelectors BtreeWatchCache ConsistentListFromCache GangScheduling JobBackoffLimitPerIndex
            JobPodReplacementPolicy JobSuccessPolicy LogarithmicScaleDown OrderedNamespaceDeletion PodLifecycleSleepAction
            PodLifecycleSleepActionAllowZero PreventStaticPodAPIReferences RelaxedDNSSearchValidation
            ResilientWatchCacheInitialization RetryGenerateName SchedulerQueueingHints SidecarContainers
            StreamingCollectionEncodingToJSON StreamingCollectionEncodingToProtobuf StructuredAuthenticationConfiguration
            WorkloadAwarePreemption
        """,
        always_on="""
            DisableCPUQuotaWithExclusiveCPUs DRAExtendedResource DRAPrioritizedList DRAResourceClaimDeviceStatus HostnameOverride
            HPAConfigurableTolerance InPlacePodVerticalScalingInitContainers NodeDeclaredFeatures PLEGOnDemandRelist
            PodReadyToStartContainersCondition RelaxedServiceNameValidation WatchCacheInitializationPostStartHook
        """,
        always_off="DeclarativeValidationTakeover",
    ),
}
_ETCD_WITHOUT_EXPERIMENTAL = (3, 7)


@dataclass(frozen=True)
class Settings:
    """The flags and fields that components start with."""

    args: Mapping[str, Mapping[str, Any]]  # part of the spec -> flags
    kubelets: Mapping[str, Mapping[str, Any]]  # field of the spec -> its content


def get_spec_settings(spec: ClusterSpec) -> Settings:
    kubernetes = spec.kubernetes
    pools = {f"spec.pools[{pool.name}].kubelet": pool.kubelet for pool in spec.pools}
    return Settings(kubernetes.args, {"spec.kubernetes.kubelet.config": kubernetes.kubelet, **pools})


def find_removed_settings(spec: ClusterSpec, version: str) -> list[str]:
    """Describe the settings of a spec that this version, or an earlier one, has removed."""
    found: list[str] = []
    for (major, number), changes in _CHANGES.items():
        if (major, number) <= parse_version_numbers(version)[:2]:
            found += find_upgrade_blockers(
                get_spec_settings(spec), f"{major}.{number - 1}.0", f"{major}.{number}.0", changes.etcd
            )
    return found


def find_upgrade_blockers(settings: Settings, running: str, target: str, etcd: str) -> Iterator[str]:
    """Describe the settings that `running` accepts, and `target` with that etcd does not."""
    if etcd and minor(etcd) >= _ETCD_WITHOUT_EXPERIMENTAL:
        for flag in settings.args.get("etcd", {}):
            if flag.startswith("experimental-"):
                yield f"spec.kubernetes.etcd.args: etcd {format_minor_version(etcd)} has no flag {flag}"
    version = f"Kubernetes {format_minor_version(target)}"
    switches = _parse_key_value_pairs(settings.args.get("apiServer", {}).get("runtime-config", ""))
    for api in dict.fromkeys(dropped.api for dropped in list_dropped_apis(running, target)):
        if any(f"{switch}/".startswith(f"{api}/") for switch in switches):
            yield f"spec.kubernetes.apiServer.args: {version} has no {api} for runtime-config"
    changes = _CHANGES.get(minor(target))
    if changes is None or minor(running) == minor(target):
        return
    gates = {field: kubelet.get("featureGates") or {} for field, kubelet in settings.kubelets.items()}
    for part, flags in settings.args.items():
        field = f"spec.kubernetes.{part}.args"
        gates[field] = _parse_key_value_pairs(flags.get("feature-gates", ""))
        yield from (f"{field}: {version} has no flag {flag}" for flag in changes.flags.get(part, "").split() if flag in flags)
    for field, values in gates.items():
        yield from (f"{field}: {version} {problem}" for problem in _find_rejected_gates(values, changes))


def _find_rejected_gates(gates: Mapping[str, Any], changes: Changes) -> Iterator[str]:
    for name, value in gates.items():
        gate = name.removeprefix("kube:")
        is_on = str(value).lower() in ("true", "t", "1")
        if gate in changes.gates.split():
            yield f"has no feature gate {gate}"
        elif gate in (changes.always_off if is_on else changes.always_on).split():
            yield f"cannot turn the feature gate {gate} {'on' if is_on else 'off'}"


def _parse_key_value_pairs(text: object) -> dict[str, str]:
    """Parse `a=true, b=false`."""
    pairs = [item.partition("=") for item in str(text).split(",")]
    return {name.strip(): value.strip() for name, _, value in pairs}
