"""Lists the phases of `sloth down`, which deletes the resources that provably belong to the cluster.

The command also checks for leftover resources.
"""

from __future__ import annotations

from collections.abc import Callable

from sloth.cluster.controller_resources import CloudResources, FindCloudResources, Release
from sloth.managed.cluster_phases import DeleteCluster
from sloth.model.phase_and_request_types import Phase
from sloth.phases.admit_invited_hosts import ReadInvitationCalls
from sloth.phases.destroy import Destroy
from sloth.phases.discovery import api_phases
from sloth.phases.find_machines import Survey
from sloth.phases.hosts.uninstall import CleanedHost, CleanHosts
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.publish_api_dns_name import DeleteDns


def list_resource_search_phases(tools: Tools, drivers: tuple[str, ...], report: Callable[[CloudResources], None]) -> list[Phase]:
    """List the read-only phases that find the cloud resources created by Kubernetes controllers."""
    return [*api_phases(tools), FindCloudResources(drivers, report)]


def list_down_phases(
    tools: Tools,
    *,
    existing: bool,
    clouds: tuple[str, ...] = (),
    made: CloudResources | None = None,
    report: Callable[[CloudResources], None] = lambda _: None,
    report_host: Callable[[CleanedHost], None] = lambda _: None,
) -> list[Phase]:
    """List the phases of `down`.

    `existing` is true if the cluster has hosts that sloth did not create. sloth must log in to such hosts and clean them. `made`
    contains the cloud resources that Kubernetes created. These resources are deleted first, and `report` receives the resources
    that remain.
    """
    release: list[Phase] = [Release(made, report)] if made and made.going else []
    if tools.reach:
        kept = made.retained if made else ()
        return [*(tools.reach if release else ()), *release, DeleteCluster(kept)]
    clean: list[Phase] = [CleanHosts(tools.distribution, report=report_host)] if existing else []
    login: list[Phase] = (
        [Survey(), ReadInvitationCalls(tools, ends_cluster=True), Connect(tools.login_for)] if release or clean else []
    )
    return [
        *login,
        *release,
        *clean,
        DeleteDns(again_later=True),
        Destroy(clouds=clouds),
        DeleteDns(title="Delete remaining DNS record"),
    ]
