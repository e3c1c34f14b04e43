"""Checks whether a cluster is ready for an upgrade. The checks are pure functions of one cluster query's result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType

from sloth.model.finding import Finding
from sloth.model.kubernetes_version_rules import format_minor_version, list_skew_problems, minor, parse_version
from sloth.operations.upgrade import addon_compatibility, api_extension_checks
from sloth.operations.upgrade.inspect import Inspection
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_unknown_finding, build_warning
from sloth.phases.nodes.rolling.preflight_checks import check_budgets, check_nodes
from sloth.versions.removed_apis import RemovedApi, list_dropped_apis

_MAX_SNAPSHOT_AGE = 24 * 3600.0  # seconds after which a snapshot is worth a word


def run_upgrade_checks(
    seen: Inspection,
    *,
    names: Mapping[str, str],
    silent: Sequence[str],
    waiting: Sequence[str] = (),
    running: str,
    target: str,
    now: float,
    unit: str,
    components: Mapping[str, Sequence[str]] = MappingProxyType({}),
    after: Mapping[str, Sequence[str]] = MappingProxyType({}),
) -> list[Finding]:
    """Run all pre-upgrade checks, and return the findings with the blockers first.

    `names`: recorded nodes -> mesh address of a control-plane node, "" for a worker. `silent`: nodes that are not running or did
    not answer; those that are `waiting` hold nothing up.
    `now`: Unix seconds. `unit`: the systemd unit that runs the kubelet of a control-plane node. `components`,
    `after`: workloads of kube-system -> versions for the current and the target version.
    """
    found = [
        *check_nodes(seen, names, silent, unit, waiting),
        *_check_version_skew(seen, target),
        *_check_deprecated_apis(seen.apis, running, target),
        *_check_dropped_api_objects(seen.dropped, running, target),
        *check_budgets(seen.budgets, seen.idle_budgets),
        *api_extension_checks.check_extensions(seen.extensions, components, after),
        *addon_compatibility.check_running_addons(seen.addons, target),
        *_check_snapshot_age(seen.snapshot, now),
    ]
    return sorted(found, key=lambda each: -each.severity)


def run_workload_checks(seen: Inspection, running: str, target: str) -> list[Finding]:
    """Run the pre-upgrade checks that need neither nodes nor etcd."""
    return [
        *_check_deprecated_apis(seen.apis, running, target),
        *check_budgets(seen.budgets),
        *api_extension_checks.check_extensions(seen.extensions, {}, {}),
        *addon_compatibility.check_running_addons(seen.addons, target),
    ]


def _check_version_skew(seen: Inspection, target: str) -> list[Finding]:
    servers = [version for version in seen.servers.values() if version]
    kubelets = [node.version for node in seen.nodes.values()]
    return [
        build_blocker("skew", text, "sloth status shows every node's version")
        for text in list_skew_problems(servers, kubelets, target)
    ]


def _check_deprecated_apis(apis: Sequence[RemovedApi] | None, running: str, target: str) -> list[Finding]:
    if apis is None:
        hint = "kubectl get --raw /metrics | grep apiserver_requested_deprecated_apis"
        return [
            build_unknown_finding("apis", "cannot read the API servers' metrics, so deprecated APIs in use are unknown", hint)
        ]
    found = []
    for each in apis:
        if each.minor <= minor(running):
            continue  # gone already: whoever asked for it got no answer
        use = f"use {each.instead} instead" if each.instead else "it has no replacement"
        text = f"{each.api} {each.resource} is in use and is removed in {each.minor[0]}.{each.minor[1]}"
        if each.minor <= minor(target):
            found.append(
                build_blocker(
                    "apis",
                    f"{text}, so {format_minor_version(target)} does not serve it",
                    f"{use}; the API server resets this count when it restarts",
                )
            )
        else:
            found.append(build_warning("apis", text, use))
    return found


def _check_dropped_api_objects(objects: Mapping[str, str], running: str, target: str) -> list[Finding]:
    found = []
    for api in list_dropped_apis(running, target):
        what = f"{api.resource} of {api.api}, which {format_minor_version(target)} cannot read"
        show = f"kubectl get {api.qualified_name} -A -o yaml"
        if objects.get(api.qualified_name) == "some":
            found.append(build_blocker("apis", f"there are {what}", f"save and delete them: {show}"))
        elif objects.get(api.qualified_name) != "none":
            found.append(build_blocker("apis", f"cannot list {what}", show))
    return found


def _check_snapshot_age(taken: float, now: float) -> list[Finding]:
    if taken and now - taken < _MAX_SNAPSHOT_AGE:
        return []
    text = f"the newest etcd snapshot is {format_age(now - taken)} old" if taken else "there is no etcd snapshot yet"
    return [build_warning("snapshot", text, "no action is needed, because the upgrade saves a snapshot first")]


def format_age(seconds: float) -> str:
    """Age as text: minutes, hours or days, rounded down."""
    minutes = int(max(seconds, 0) // 60)
    return f"{minutes} min" if minutes < 120 else f"{minutes // 60} h" if minutes < 2880 else f"{minutes // 1440} days"


def list_unfinished_work(seen: Inspection, names: Mapping[str, str], target: str) -> list[str]:
    """List the reasons why a node does not run the target version or is not schedulable. Empty if the upgrade is complete."""
    found = []
    for name, address in names.items():
        node = seen.nodes.get(name)
        if node is None:
            found.append(f"{name}: not in Kubernetes")
            continue
        server = seen.servers.get(address) if address else target
        if server != target:
            found.append(f"{name}: its API server {f'runs {server}' if server else 'is unreachable'}")
        if parse_version(node.version) != parse_version(target):
            found.append(f"{name}: its kubelet runs {node.version}")
        if not node.ready:
            found.append(f"{name}: not Ready")
        if node.drained:
            found.append(f"{name}: still cordoned after the upgrade")
    return found
