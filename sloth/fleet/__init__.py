"""Manages many clusters from a single program. See docs/reference/fleet.md.

`ClusterManager` keeps track of the clusters and provides their clients and agents.
"""

from sloth.fleet.actor import Actor
from sloth.fleet.agent import Agent, ClusterAccess, KubernetesAgent
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.controller import Controller
from sloth.fleet.health import Health, NodeHealth
from sloth.fleet.leader_election import LeaderElection
from sloth.fleet.manager import ClusterManager
from sloth.fleet.remedies import Remedy
from sloth.fleet.work_queue import WorkQueue

__all__ = [
    "Actor", "Agent", "ClusterAccess", "ClusterInfo", "ClusterManager", "Controller", "Health", "KubernetesAgent",
    "LeaderElection", "NodeHealth", "Remedy", "WorkQueue",
]  # fmt: skip
