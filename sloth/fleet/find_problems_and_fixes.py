"""Finds a cluster's problems and the commands that fix them, from the diagnosis of `sloth recover` and from the API."""

from __future__ import annotations

import shlex
from collections.abc import Collection
from dataclasses import dataclass, field, replace

from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.quick_health_check import Health
from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import ENDED, evaluate_container, list_container_statuses, read_state
from sloth.kube.workloads.revisions import REVISION_ANNOTATION
from sloth.kube.workloads.rollout_status import progress
from sloth.kube.workloads.typed_view_base import part
from sloth.kube.workloads.unhealthy_state_to_finding import state_to_finding
from sloth.model.common_command_options import Options
from sloth.model.finding import Finding
from sloth.model.severity import Severity
from sloth.runtime.rerun_after_state_update import restart_after_catch_up


@dataclass(frozen=True)
class Remedy:
    """One problem, with the `command` that fixes or explains the problem.

    `target` is a node, `namespace/name`, or empty for the cluster. `allowed` means that the spec lets an agent repair the
    problem. `done` means that an agent has repaired the problem. `finding` describes the problem as `sloth health` would, with
    severity and evidence.
    """

    kind: str
    target: str
    cause: str
    command: str
    allowed: bool = False
    done: bool = False
    finding: Finding | None = field(default=None, compare=False, repr=False)


def build_remedy(finding: Finding, kind: str = "") -> Remedy:
    """Convert a finding to a Remedy, which has the released field names. Pass `kind` if it differs from the finding's code."""
    return Remedy(kind or finding.code, finding.subject, finding.summary, finding.hint, finding=finding)


def build_simple_remedy(severity: Severity, code: str, target: str, cause: str, command: str) -> Remedy:
    """Return the remedy for a finding without evidence."""
    return build_remedy(Finding(code=code, severity=severity, subject=target, summary=cause, hint=command))


def repair_nodes(options: Options, *, dry_run: bool) -> list[Remedy]:
    """Diagnose over SSH, and repair what the spec allows. Blocks. Raises SlothError."""
    from sloth.operations.recover.actions import heal_cluster  # loads the SSH library, which `sloth ui` starts without

    found, allowed, left = restart_after_catch_up(lambda: heal_cluster(options, dry_run=dry_run))
    remaining = {(problem.kind, problem.node) for problem in left}
    known = {(problem.kind, problem.node) for problem in found}
    remedies = []
    for problem in [*found, *(each for each in left if (each.kind, each.node) not in known)]:
        command = "sloth recover" if problem.cure in ("services", "member", "up") else problem.command
        remedy = build_remedy(replace(problem.as_finding(), hint=_add_cluster_option(command, options)))
        done = problem in allowed and (problem.kind, problem.node) not in remaining
        remedies.append(replace(remedy, allowed=problem in allowed, done=done))
    return remedies


def _add_cluster_option(command: str, options: Options) -> str:
    """Append `--cluster` to a command, except to `sloth up`, which works only from the spec file."""
    return command if command.startswith("sloth up") else f"{command} --cluster {options.cluster}"


def find_node_remedies(cluster: ClusterInfo, health: Health, explained: Collection[str]) -> list[Remedy]:
    """Return remedies for an unavailable API server and for nodes that are not ready, except nodes that are `explained`."""
    if health.error:
        return [build_simple_remedy(Severity.CRITICAL, "api-unavailable", "", health.error.summary, health.error.hint)]
    return [
        build_simple_remedy(
            Severity.CRITICAL,
            "node-not-ready",
            node.name,
            "it is not ready",
            _build_kube_command(cluster, "describe", f"node/{node.name}"),
        )
        for node in health.nodes or ()
        if not node.ready and node.name not in explained
    ]


async def find_workload_remedies(cluster: ClusterInfo, client: AsyncClient) -> list[Remedy]:
    """Return remedies for overdue rollouts and pods that cannot start. Only people decide on these. Raises SlothError."""
    found = []
    for item in await _list_visible_objects(client, "deployments"):
        meta = item["metadata"]
        state = read_state(item)
        if state.code == "rollout-failed":
            verb = ("rollout", "undo") if (meta.get("annotations") or {}).get(REVISION_ANNOTATION, "1") != "1" else ("describe",)
            command = _build_kube_command(cluster, *verb, f"deployment/{meta['name']}", "--namespace", meta["namespace"])
            summary = f"its rollout is {progress(item).text}"
            found.append(build_remedy(replace(state_to_finding(item, state), summary=summary, hint=command)))
    for pod in await _list_visible_objects(client, "pods"):
        meta = pod["metadata"]
        if part(pod, "status").get("phase") in ENDED or meta.get("deletionTimestamp"):
            continue
        for container in list_container_statuses(pod):
            verdict = evaluate_container(container)
            if verdict.tone == "bad":
                words = ["describe", f"pod/{meta['name']}"]
                if verdict.code == "crash":
                    words = ["logs", meta["name"], "--container", container["name"], "--previous"]
                command = _build_kube_command(cluster, *words, "--namespace", meta["namespace"])
                found.append(build_remedy(replace(state_to_finding(pod, verdict), hint=command), "pod-failing"))
    return found


async def _list_visible_objects(client: AsyncClient, kind: str) -> list[Object]:
    """List the objects in all namespaces, or in the user's own namespace if the user lacks that permission."""
    try:
        return await client.list(kind, EVERYWHERE)
    except ApiError as error:
        if error.status != 403:
            raise
        return await client.list(kind)


def _build_kube_command(cluster: ClusterInfo, *words: str) -> str:
    option = {"record": "--cluster", "stored": "--cluster", "context": "--context"}.get(cluster.source)
    return shlex.join(["sloth", "kube", *words, *((option, cluster.name_in_source) if option else ())])
