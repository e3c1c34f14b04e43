"""Finds the applications and databases that accept connections from every pod of the cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications.build_network_policies import ALLOW_WITH
from sloth.applications.render import PART_OF, build_pod_selector
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.security.finding_types import NotChecked, ScanFinding

Object = Mapping[str, Any]
_ISOLATE = "Remove `spec.isolateApplications: false`, list an unknown ingress controller in `allowFrom`,"


def list_isolatable_applications(pods: Iterable[Object]) -> dict[str, bool]:
    """Find the applications and databases to which these pods belong.

    The result maps each `NAMESPACE/NAME` to whether any of its pods uses the node's network.
    """
    found: dict[str, bool] = {}
    for pod in pods:
        labels = pod["metadata"].get("labels") or {}
        entry = "" if PROJECT_LABEL in labels else labels.get(PART_OF, "")
        if entry and (DATABASE in labels or build_pod_selector(entry).items() <= labels.items()):
            name = f"{pod['metadata']['namespace']}/{labels.get(DATABASE, entry)}"
            found[name] = found.get(name, False) or bool(pod["spec"].get("hostNetwork"))
    return found


def check_isolation(
    applications: Mapping[str, bool], policies: Iterable[Object], is_enforced: bool | None
) -> Iterator[ScanFinding | NotChecked]:
    """Report the applications that no NetworkPolicy of sloth protects. `is_enforced` is None for an unknown pod network."""
    own = (each["metadata"] for each in policies if ALLOW_WITH in (each["metadata"].get("annotations") or {}))
    with_policy = applications.keys() & {f"{meta['namespace']}/{meta['name']}" for meta in own}
    if with_policy and is_enforced is None:
        yield NotChecked("exposure", "sloth cannot tell whether this pod network enforces NetworkPolicies", failed=False)
    for name, uses_host_network in sorted(applications.items()):
        if name not in with_policy:
            yield _build_isolation_finding(name, "it has no NetworkPolicy", _ISOLATE)
        elif is_enforced is False:
            yield _build_isolation_finding(
                name, "nothing in the cluster enforces its NetworkPolicy", "Add `network-policy` to `spec.addons`"
            )
        elif uses_host_network:
            yield _build_isolation_finding(
                name, "NetworkPolicies do not apply to pods with `hostNetwork`", "Remove `hostNetwork` from the patch"
            )


def _build_isolation_finding(name: str, detail: str, edit: str) -> ScanFinding:
    title, fix = "An application is not isolated", f"{edit} and run `sloth up`."
    return ScanFinding(check="exposure/open-application", severity="medium", title=title, subject=name, detail=detail, mend=fix)
