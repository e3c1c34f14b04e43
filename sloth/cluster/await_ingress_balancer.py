"""Waits for the ingress controller's load balancer and reads its address.

The wait comes after all addons are installed, because any addon may be the one that assigns the address. It also comes after the
spec is saved and the volumes are restored, so that a refused load balancer does not block those steps.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from sloth.addon_manager.cloud_addon_facts import BALANCERS, list_providers_with_addon
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.locate_ingress_controller import list_ingress_with_balancer
from sloth.applications.render_site_ingress import TRAEFIK
from sloth.errors import KubernetesError, SlothError
from sloth.health.system_pods import NAMESPACE
from sloth.kube.wire import Object
from sloth.kube.workloads.balancer_targets import list_addresses
from sloth.kube.workloads.explain_pending_load_balancer import FAILED, MissingAddress, explain_missing_address
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.model.timeout_factor import stretched
from sloth.model.withhold_program_output import quote_output
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.runtime.observe_applications import choose_connect_phase, query_api
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.kube import Client

_REFUSED = "addons/load-balancer-failed"
_POLL_INTERVAL = 3  # seconds
# A controller retries after 5, 15, 35 and 75 seconds, and later every 5 minutes (k8s.io/cloud-provider, controllers/service).
_CONTROLLER_RETRY_SECONDS = 90
_TIMEOUT_AT_CLOUD = 420
_TIMEOUT_WITHOUT_CLOUD = 15  # MetalLB and similar controllers assign an address immediately


def await_ingress_balancer(context: RunContext, cluster: Cluster) -> KubernetesError | None:
    """Wait for the load balancer's address, and return an error if the cloud refused to create the load balancer.

    Raises SlothError.
    """
    addons = [load_addon_for_spec(entry) for entry in list_ingress_with_balancer(cluster.spec) if entry.wait is not False]
    if not addons or cluster.silent_staying:  # the controller may be on the unreachable node
        return None
    at_cloud = context.is_managed or bool(list_providers_with_addon(cluster.spec, BALANCERS))
    waits = [AwaitAddress(addon.namespace, addon.name, at_cloud, context.elapsed) for addon in addons]
    try:
        context.run([choose_connect_phase(context), *waits], cluster)
    except KubernetesError as error:
        if error.code != _REFUSED:
            raise
        return error
    return None


def read_ingress_balancer(context: RunContext, cluster: Cluster) -> list[str]:
    """Return the addresses of Traefik's Service, even if Traefik is bundled with the distribution.

    The result is empty if the Service cannot be read. Raises Interrupted.
    """
    service = query_api(context, cluster, "Find the load balancer", lambda client: _find_service(client, NAMESPACE, TRAEFIK))
    return [] if isinstance(service, SlothError) else list_addresses(service)


def _find_service(client: Client, namespace: str, name: str) -> Object:
    return next(iter(client.list("services", namespace, fields=f"metadata.name={name}")), {})


@dataclass(frozen=True)
class AwaitAddress:
    """A phase that waits for a Service to receive its load balancer address."""

    namespace: str
    name: str
    at_cloud: bool
    elapsed: float  # seconds since the command started
    title: str = "Load balancer"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Wait for the address. Raises KubernetesError if the cloud refuses to create the load balancer."""
        subject = f"Service {self.namespace}/{self.name}"
        title = f"wait for the address of {subject}"
        missing = yield build_api_request(title, find_working_server(cluster), cluster, self._wait, changes=False)
        if missing is None:
            return cluster
        summary, reason = f"{subject}: {missing.summary}", quote_output(missing.reason)
        hint = f"sloth kube describe service {self.name} --namespace {self.namespace}"
        # Without a cloud, users may install their controller, or its address pool, after `up`.
        if self.at_cloud and missing.code == FAILED:
            raise KubernetesError(_REFUSED, summary, detail=reason, hint=hint)
        yield Say(text="\n".join(filter(None, (summary, reason, hint))), warning=True)
        return cluster

    def _wait(self, client: Client, say: Callable[[str], None]) -> MissingAddress | None:
        from sloth.kube.threads import sleep

        limit = stretched(_TIMEOUT_AT_CLOUD if self.at_cloud else _TIMEOUT_WITHOUT_CLOUD)
        waited = failing = 0
        began = datetime.now(UTC)
        while (missing := self._read(client)) and waited < limit:
            if missing.code == FAILED:
                if not failing:
                    say(f"waiting for the controller to try again: {quote_output(missing.reason)}")
                failing += _POLL_INTERVAL
                # Ignore failures from before this command, because the user may have fixed their cause.
                command_age = self.elapsed + (datetime.now(UTC) - began).total_seconds()
                is_current = missing.reason_age <= command_age and not missing.is_retrying
                if is_current and failing > stretched(_CONTROLLER_RETRY_SECONDS):
                    break
            elif missing.is_problem:
                break
            sleep(_POLL_INTERVAL)
            waited += _POLL_INTERVAL
        return missing

    def _read(self, client: Client) -> MissingAddress | None:
        service = _find_service(client, self.namespace, self.name)
        if not service:  # the run skipped the Service's addon, and has already explained why
            return None
        events = client.list("events", self.namespace, fields=f"involvedObject.name={self.name}")
        now = datetime.fromtimestamp(client.transport.read_clock(), UTC)
        return explain_missing_address(service, events, now, has_controller=self.at_cloud)
