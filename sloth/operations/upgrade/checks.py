"""Checks before an upgrade. Pure functions on the data of one query."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType

from sloth.model.finding import Finding
from sloth.model.versions import minor, minor_text, parse, skew_problems
from sloth.operations.upgrade import addons, extensions
from sloth.operations.upgrade.look import Inspection
from sloth.phases.rolling.checks import check_budgets, check_nodes
from sloth.phases.rolling.finding import blocks, unknown, warns
from sloth.versions.removed_apis import Removed, dropped_between

_OLD = 24 * 3600.0  # seconds after which a snapshot is worth a word


def findings(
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
        *_skew(seen, target),
        *_apis(seen.apis, running, target),
        *_dropped(seen.dropped, running, target),
        *check_budgets(seen.budgets, seen.idle_budgets),
        *extensions.findings(seen.extensions, components, after),
        *addons.findings(seen.addons, target),
        *_snapshot(seen.snapshot, now),
    ]
    return sorted(found, key=lambda each: -each.severity)


def workload_findings(seen: Inspection, running: str, target: str) -> list[Finding]:
    """Run the pre-upgrade checks that need neither nodes nor etcd."""
    return [
        *_apis(seen.apis, running, target),
        *check_budgets(seen.budgets),
        *extensions.findings(seen.extensions, {}, {}),
        *addons.findings(seen.addons, target),
    ]


def _skew(seen: Inspection, target: str) -> list[Finding]:
    servers = [version for version in seen.servers.values() if version]
    kubelets = [node.version for node in seen.nodes.values()]
    return [blocks("skew", text, "sloth status shows every node's version") for text in skew_problems(servers, kubelets, target)]


def _apis(apis: Sequence[Removed] | None, running: str, target: str) -> list[Finding]:
    if apis is None:
        hint = "kubectl get --raw /metrics | grep apiserver_requested_deprecated_apis"
        return [unknown("apis", "cannot read the API servers' metrics, so deprecated APIs in use are unknown", hint)]
    found = []
    for each in apis:
        if each.minor <= minor(running):
            continue  # gone already: whoever asked for it got no answer
        use = f"use {each.instead} instead" if each.instead else "it has no replacement"
        text = f"{each.api} {each.resource} is in use and is removed in {each.minor[0]}.{each.minor[1]}"
        if each.minor <= minor(target):
            found.append(
                blocks(
                    "apis",
                    f"{text}, so {minor_text(target)} does not serve it",
                    f"{use}; the API server resets this count when it restarts",
                )
            )
        else:
            found.append(warns("apis", text, use))
    return found


def _dropped(objects: Mapping[str, str], running: str, target: str) -> list[Finding]:
    found = []
    for api in dropped_between(running, target):
        what = f"{api.resource} of {api.api}, which {minor_text(target)} cannot read"
        show = f"kubectl get {api.qualified} -A -o yaml"
        if objects.get(api.qualified) == "some":
            found.append(blocks("apis", f"there are {what}", f"save and delete them: {show}"))
        elif objects.get(api.qualified) != "none":
            found.append(blocks("apis", f"cannot list {what}", show))
    return found


def _snapshot(taken: float, now: float) -> list[Finding]:
    if taken and now - taken < _OLD:
        return []
    text = f"the newest etcd snapshot is {age(now - taken)} old" if taken else "there is no etcd snapshot yet"
    return [warns("snapshot", text, "no action is needed, because the upgrade saves a snapshot first")]


def age(seconds: float) -> str:
    """Age as text: minutes, hours or days, rounded down."""
    minutes = int(max(seconds, 0) // 60)
    return f"{minutes} min" if minutes < 120 else f"{minutes // 60} h" if minutes < 2880 else f"{minutes // 1440} days"


def unfinished(seen: Inspection, names: Mapping[str, str], target: str) -> list[str]:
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
        if parse(node.version) != parse(target):
            found.append(f"{name}: its kubelet runs {node.version}")
        if not node.ready:
            found.append(f"{name}: not Ready")
        if node.drained:
            found.append(f"{name}: still cordoned after the upgrade")
    return found
