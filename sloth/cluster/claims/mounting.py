"""Mounts PVCs and stops their workloads for a restore, by running the backup scripts on a control-plane node."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Generator, Sequence
from dataclasses import dataclass
from shlex import join
from typing import Any

from sloth.backup.mounts import mount_program
from sloth.backup.node_files import HOLD, hold_steps
from sloth.backup.scripts import fill
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, Order
from sloth.model.step import Do, once, run_step
from sloth.phases.claim_pods import END_SECONDS
from sloth.phases.server import FindServer, kubectl_of, server_of

_MOUNT_SECONDS = 480  # as in mount_claim.sh
_FAILED = "failed"


def name_token(claims: Collection[str]) -> str:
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

    def stop_workloads(self, token: str, claim: str) -> Generator[Order, Any, None]:
        """Scale the PVC's workloads to 0. Only `start_workloads` starts them again."""
        hook = {"claims": [claim], "stop": True, "before": [], "after": [], "timeout": END_SECONDS}
        command = f"{join(['echo', json.dumps(hook)])} | sh {HOLD} stop {token}"
        said = yield from self._try(f"stop the workloads of PVC {claim}", command)
        if said[-1] == _FAILED:
            summary = f"the workloads of PVC {claim} cannot be stopped"
            reason = said[-2].partition("; ")[0]  # the rest is advice for backups
            raise KubernetesError("volumes/not-stopped", summary, detail=reason, hint="sloth explain volumes/not-stopped")

    def start_workloads(self, token: str) -> Generator[Order, Any, None]:
        yield from self._run("start the workloads", f"sh {HOLD} start {token}")

    def open(
        self, token: str, claim: str, *, nodes: Sequence[str] = (), seconds: int = _MOUNT_SECONDS
    ) -> Generator[Order, Any, tuple[str, str]]:
        """Mount the PVC in a pod, and return the pod's node and UID. If `nodes` is given, a new pod runs on one of them."""
        settings = ["env", f"MOUNT_NODES={' '.join(nodes)}", f"MOUNT_SECONDS={seconds}"]
        said = yield from self._try(f"mount PVC {claim}", join([*settings, *self._call_mount("open", token, claim)]))
        if said[-1] == _FAILED:
            raise explain_no_mount(claim, said[-2])
        node, pod = said[-1].split()
        if node not in {each.name for each in self.cluster.answering}:
            raise explain_no_mount(claim, f"its pod is on {node}, which sloth cannot log in to")
        return node, pod

    def find_folder(self, claim: str, node: str, pod: str, volume: str) -> Generator[Order, Any, str]:
        """Return the path on the node at which the volume is mounted for the given pod."""
        command = join(["sh", "-c", fill("find_mount.sh"), "find-mount", pod, volume])
        said = yield from self._try(f"find the mount of PVC {claim}", command, node)
        if said[-1] == _FAILED:
            raise explain_no_mount(claim, said[-2])
        return said[-1]

    def close(self, token: str) -> Generator[Order, Any, None]:
        """Delete the helper pods that were created to mount PVCs for this token."""
        yield from self._run("unmount PVCs", join(self._call_mount("close", token)))

    def _call_mount(self, *words: str) -> list[str]:
        return ["sh", "-c", mount_program(kubectl_of(self.distribution)), "mount", *words]

    def _try(self, title: str, command: str, node: str = "") -> Generator[Order, Any, list[str]]:
        """Run a command that may fail, and return its output lines. A failure ends them with its reason and `_FAILED`."""
        said = yield from self._run(title, f"{command} 2>&1 || echo {_FAILED}", node)
        return ["", *said.splitlines()]

    def _run(self, title: str, command: str, node: str = "") -> Generator[Order, Any, str]:
        if not self.server:
            server = server_of((yield from FindServer(self.distribution).run(self.cluster)))
            steps = hold_steps(server, kubectl_of(self.distribution))
            yield Each(title="prepare to mount PVCs", scripts={server.name: once(steps)})
            self.server = server.name
        node = node or self.server
        step = Do(title=title, run=command, timeout=2 * _MOUNT_SECONDS)
        answers = yield Each(title=title, scripts={node: run_step(step)})
        return str(answers[node].out)


def explain_no_mount(claim: str, reason: str) -> KubernetesError:
    summary = f"PVC {claim} cannot be mounted"
    return KubernetesError("volumes/not-mounted", summary, detail=reason, hint="sloth explain volumes/not-mounted")
