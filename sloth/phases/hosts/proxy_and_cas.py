"""Installs the spec's proxy settings and CA certificates on nodes before apt first runs, and removes them when unset."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, Put, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest
from sloth.node_setup.proxy_and_certificates import apt_proxy_and_ca_steps, remove_proxy_and_ca_steps
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp

STAMP = "outbound"  # a node with this completion marker, valid or not, may have such settings


def update_proxy_and_cas(cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Update the proxy settings and CA certificates on the nodes whose completion marker is outdated.

    Does nothing in clusters whose spec never had these settings.
    """
    wanted = apt_proxy_and_ca_steps(cluster.spec)
    facts = {node.name: cluster.fact(node.name) for node in cluster.answering}
    if wanted:
        scripts = {
            name: script_from_steps(_with_completion_marker(wanted))
            for name, fact in facts.items()
            if not fact.stamped(STAMP, digest_steps(wanted))
        }
    else:
        removal: list[Step] = [*remove_proxy_and_ca_steps(), Do(title=f"remove stamp {STAMP}", run=f"rm -f {FOLDER}/{STAMP}")]
        scripts = {name: script_from_steps(removal) for name, fact in facts.items() if fact.get(f"stamp.{STAMP}")}
    if scripts:
        yield Each(title="update proxy and certificate authorities", scripts=scripts)


def _with_completion_marker(steps: list[Step]) -> list[Step]:
    """Add a completion marker to the steps.

    The marker is first invalidated instead of removed, so that the files from an interrupted run are still found.
    """
    _, *rest = with_stamp(STAMP, steps, [step.path for step in steps if isinstance(step, Put)])
    return [Do(title=f"begin {STAMP}", run=f"mkdir -p -m 0700 {FOLDER} && echo unfinished >{FOLDER}/{STAMP}"), *rest]
