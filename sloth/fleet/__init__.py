"""Manages many clusters from a single program. See docs/reference/fleet.md.

`ClusterManager` keeps track of the clusters and provides their clients and agents.
"""

from sloth.fleet.acting_user import Actor
from sloth.fleet.cluster_repair_agent import Agent, ClusterAccess, KubernetesAgent
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.controller import Controller
from sloth.fleet.find_problems_and_fixes import Remedy
from sloth.fleet.leader_election import LeaderElection
from sloth.fleet.manager import ClusterManager
from sloth.fleet.quick_health_check import Health, NodeHealth
from sloth.fleet.work_queue import WorkQueue

__all__ = [
    "Actor", "Agent", "ClusterAccess", "ClusterInfo", "ClusterManager", "Controller", "Health", "KubernetesAgent",
    "LeaderElection", "NodeHealth", "Remedy", "WorkQueue",
]  # fmt: skip
