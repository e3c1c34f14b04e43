"""Mounts PVCs and stops their workloads for a restore, by running the backup scripts on a control-plane node."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Generator, Sequence
from dataclasses import dataclass
from shlex import join
from typing import Any

from sloth.backup.install_node_programs import HOLD, workload_hold_steps
from sloth.backup.render_pvc_mount_scripts import render_mount_script
from sloth.backup.scripts import render_template
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest
from sloth.phases.find_control_plane_node import FindServer, get_kubectl_command, require_working_server
from sloth.phases.restart_pods_using_pvc import POD_TERMINATION_SECONDS

_MOUNT_SECONDS = 480  # as in mount_claim.sh
_FAILED = "failed"


def restore_token(claims: Collection[str]) -> str:
    """Return the token that labels the stopped workloads and the helper pods of a restore of these PVCs.

    The token depends only on the PVC names, so repeating an interrupted command finds the same workloads and pods.
    """
    return f"restore-{hashlib.sha256(' '.join(sorted(claims)).encode()).hexdigest()[:16]}"


@dataclass
class Mounter:
    """Stops and starts workloads with `hold.sh`, and mounts PVCs with `mount_claim.sh`. Its methods raise SlothError."""

    cluster: Cluster
    distribution: Distribution
    server: str = ""

    def stop_workloads(self, token: str, claim: str) -> Generator[PhaseRequest, Any, None]:
        """Scale the PVC's workloads to 0. Only `start_workloads` starts them again."""
        hook = {"claims": [claim], "stop": True, "before": [], "after": [], "timeout": POD_TERMINATION_SECONDS}
        command = f"{join(['echo', json.dumps(hook)])} | sh {HOLD} stop {token}"
        said = yield from self._try_command(f"stop the workloads of PVC {claim}", command)
        if said[-1] == _FAILED:
            summary = f"the workloads of PVC {claim} cannot be stopped"
            reason = said[-2].partition("; ")[0]  # the rest is advice for backups
            raise KubernetesError("volumes/not-stopped", summary, detail=reason, hint="sloth explain volumes/not-stopped")

    def start_workloads(self, token: str) -> Generator[PhaseRequest, Any, None]:
        yield from self._run("start the workloads", f"sh {HOLD} start {token}")

    def open(
        self, token: str, claim: str, *, nodes: Sequence[str] = (), seconds: int = _MOUNT_SECONDS
    ) -> Generator[PhaseRequest, Any, tuple[str, str]]:
        """Mount the PVC in a pod, and return the pod's node and UID. If `nodes` is given, a new pod runs on a listed node."""
        settings = ["env", f"MOUNT_NODES={' '.join(nodes)}", f"MOUNT_SECONDS={seconds}"]
        said = yield from self._try_command(f"mount PVC {claim}", join([*settings, *self._mount_command("open", token, claim)]))
        if said[-1] == _FAILED:
            raise mount_failure_error(claim, said[-2])
        node, pod = said[-1].split()
        if node not in {each.name for each in self.cluster.answering}:
            raise mount_failure_error(claim, f"its pod is on {node}, which sloth cannot log in to")
        return node, pod

    def find_folder(self, claim: str, node: str, pod: str, volume: str) -> Generator[PhaseRequest, Any, str]:
        """Return the path on the node at which the volume is mounted for the given pod."""
        command = join(["sh", "-c", render_template("find_mount.sh"), "find-mount", pod, volume])
        said = yield from self._try_command(f"find the mount of PVC {claim}", command, node)
        if said[-1] == _FAILED:
            raise mount_failure_error(claim, said[-2])
        return said[-1]

    def close(self, token: str) -> Generator[PhaseRequest, Any, None]:
        """Delete the helper pods that were created to mount PVCs for this token."""
        yield from self._run("unmount PVCs", join(self._mount_command("close", token)))

    def _mount_command(self, *words: str) -> list[str]:
        return ["sh", "-c", render_mount_script(get_kubectl_command(self.distribution)), "mount", *words]

    def _try_command(self, title: str, command: str, node: str = "") -> Generator[PhaseRequest, Any, list[str]]:
        """Run a command that may fail, and return its output lines.

        After a failure, the last two lines are the reason and `_FAILED`.
        """
        said = yield from self._run(title, f"{command} 2>&1 || echo {_FAILED}", node)
        return ["", *said.splitlines()]

    def _run(self, title: str, command: str, node: str = "") -> Generator[PhaseRequest, Any, str]:
        if not self.server:
            server = require_working_server((yield from FindServer(self.distribution).run(self.cluster)))
            steps = workload_hold_steps(server, get_kubectl_command(self.distribution))
            yield Each(title="prepare to mount PVCs", scripts={server.name: script_from_steps(steps)})
            self.server = server.name
        node = node or self.server
        step = Do(title=title, run=command, timeout=2 * _MOUNT_SECONDS)
        answers = yield Each(title=title, scripts={node: run_step(step)})
        return str(answers[node].out)


def mount_failure_error(claim: str, reason: str) -> KubernetesError:
    summary = f"PVC {claim} cannot be mounted"
    return KubernetesError("volumes/not-mounted", summary, detail=reason, hint="sloth explain volumes/not-mounted")
