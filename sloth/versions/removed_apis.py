"""APIs that Kubernetes versions remove, and which of them clients still use.

Sources: Kubernetes documentation, "Deprecated API Migration Guide" (up to 1.32); from 1.33 on the generated
`zz_generated.prerelease-lifecycle.go` of k8s.io/api v0.36.3 (`APILifecycleRemoved`, `APILifecycleReplacement`). Their use comes
from the API servers' metric `apiserver_requested_deprecated_apis` (Kubernetes documentation, "Kubernetes Metrics Reference"): one
line for each deprecated API requested since that server started, with the release that removes it.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from sloth.model.kubernetes_version_rules import minor


@dataclass(frozen=True, kw_only=True)
class RemovedApi:
    """A resource of an API version, and the minor version that removes it."""

    minor: tuple[int, int]
    api: str  # group and version
    resource: str  # plural
    instead: str = ""  # API version to use in its place; "" = none

    @property
    def qualified_name(self) -> str:
        """The resource's fully qualified name for kubectl, such as `workloads.v1alpha2.scheduling.k8s.io`."""
        group, _, version = self.api.partition("/")
        return f"{self.resource}.{version}.{group}"


_FLOW = "flowcontrol.apiserver.k8s.io"
_ADMISSION = "admissionregistration.k8s.io"
_DEVICES = ("deviceclasses", "resourceclaims", "resourceclaimtemplates", "resourceslices")
_LINES: tuple[tuple[int, str, tuple[str, ...], str], ...] = (
    (25, "batch/v1beta1", ("cronjobs",), "batch/v1"),
    (25, "discovery.k8s.io/v1beta1", ("endpointslices",), "discovery.k8s.io/v1"),
    (25, "events.k8s.io/v1beta1", ("events",), "events.k8s.io/v1"),
    (25, "autoscaling/v2beta1", ("horizontalpodautoscalers",), "autoscaling/v2"),
    (25, "policy/v1beta1", ("poddisruptionbudgets",), "policy/v1"),
    (25, "policy/v1beta1", ("podsecuritypolicies",), ""),
    (25, "node.k8s.io/v1beta1", ("runtimeclasses",), "node.k8s.io/v1"),
    (26, f"{_FLOW}/v1beta1", ("flowschemas", "prioritylevelconfigurations"), f"{_FLOW}/v1"),
    (26, "autoscaling/v2beta2", ("horizontalpodautoscalers",), "autoscaling/v2"),
    (27, "storage.k8s.io/v1beta1", ("csistoragecapacities",), "storage.k8s.io/v1"),
    (29, f"{_FLOW}/v1beta2", ("flowschemas", "prioritylevelconfigurations"), f"{_FLOW}/v1"),
    (32, f"{_FLOW}/v1beta3", ("flowschemas", "prioritylevelconfigurations"), f"{_FLOW}/v1"),
    (33, "authentication.k8s.io/v1beta1", ("selfsubjectreviews",), "authentication.k8s.io/v1"),
    (34, f"{_ADMISSION}/v1beta1", ("validatingadmissionpolicies", "validatingadmissionpolicybindings"), f"{_ADMISSION}/v1"),
    (35, "storage.k8s.io/v1alpha1", ("volumeattributesclasses",), "storage.k8s.io/v1"),
    (37, "networking.k8s.io/v1beta1", ("ipaddresses", "servicecidrs"), "networking.k8s.io/v1"),
    (37, "storage.k8s.io/v1beta1", ("volumeattributesclasses",), "storage.k8s.io/v1"),
    (37, "certificates.k8s.io/v1alpha1", ("clustertrustbundles",), "certificates.k8s.io/v1beta1"),
    (38, "resource.k8s.io/v1beta1", _DEVICES, "resource.k8s.io/v1"),
    (38, f"{_ADMISSION}/v1alpha1", ("mutatingadmissionpolicies", "mutatingadmissionpolicybindings"), f"{_ADMISSION}/v1beta1"),
    (38, "coordination.k8s.io/v1alpha2", ("leasecandidates",), "coordination.k8s.io/v1beta1"),
    (39, "resource.k8s.io/v1beta2", _DEVICES, "resource.k8s.io/v1"),
    (39, "coordination.k8s.io/v1beta1", ("leasecandidates",), ""),
    (40, f"{_ADMISSION}/v1beta1", ("mutatingadmissionpolicies", "mutatingadmissionpolicybindings"), f"{_ADMISSION}/v1"),
)
TABLE = tuple(
    RemovedApi(minor=(1, number), api=api, resource=resource, instead=instead)
    for number, api, resources, instead in _LINES
    for resource in resources
)
# Alpha versions whose stored objects no later API server can read (CHANGELOG-1.37.md). They were never deprecated, so the metric
# does not show them.
DROPPED = tuple(RemovedApi(minor=(1, 37), api="scheduling.k8s.io/v1alpha2", resource=name) for name in ("podgroups", "workloads"))
_METRIC = "apiserver_requested_deprecated_apis"
_LABEL = re.compile(r'(\w+)="([^"]*)"')


def list_removed_apis(running: str, target: str) -> list[RemovedApi]:
    """List the APIs that the `running` version serves and the `target` version does not."""
    return [each for each in (*TABLE, *DROPPED) if minor(running) < each.minor <= minor(target)]


def list_dropped_apis(running: str, target: str) -> list[RemovedApi]:
    """List the APIs whose objects must be deleted before this upgrade."""
    return [removed for removed in list_removed_apis(running, target) if removed in DROPPED]


def parse_requested_apis(metrics: str) -> list[RemovedApi]:
    """Parse the requested deprecated APIs from the metrics, sorted and without duplicates.

    Lines without a removal release are skipped.
    """
    found = {}
    for line in metrics.splitlines():
        if not line.startswith(f"{_METRIC}{{") or line.rpartition(" ")[2] in ("0", ""):
            continue
        labels = dict(_LABEL.findall(line))
        number = re.fullmatch(r"(\d+)\.(\d+)", labels.get("removed_release", ""))
        if number:
            api = "/".join(filter(None, (labels.get("group", ""), labels.get("version", ""))))
            resource = "/".join(filter(None, (labels.get("resource", ""), labels.get("subresource", ""))))
            key = (int(number[1]), int(number[2])), api, resource
            found[key] = RemovedApi(
                minor=key[0], api=api, resource=resource, instead=_find_replacement_api(api, labels.get("resource", ""))
            )
    return [found[key] for key in sorted(found)]


def _find_replacement_api(api: str, resource: str) -> str:
    return next((each.instead for each in TABLE if (each.api, each.resource) == (api, resource)), "")
