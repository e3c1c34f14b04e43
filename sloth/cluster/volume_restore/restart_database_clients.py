"""Restarts the clients of a restored database, because their pods may still wait on connections to the lost server."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.applications.restart_database_clients import restart_clients
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.errors import Interrupted, NotWorking, SlothError
from sloth.health.applications.site_and_deploy_checks import describe_site
from sloth.kube import Client
from sloth.kube.threads import sleep
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.timeout_factor import stretched
from sloth.phases.find_machines import Survey
from sloth.runtime.observe_applications import observe_applications, query_api

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

_ROLLOUT_SECONDS = 300
_SITE_CHECKS = 10
_CHECK_PAUSE = 3.0  # seconds; the ingress controller learns of the new pods a little later


def list_lost_databases(results: Sequence[ClaimResult]) -> list[str]:
    """List the PVCs of the databases that had lost their node or their directory."""
    return [each.claim for each in results if each.is_database and each.action in ("moved", "filled") and "/" in each.claim]


def restart_database_clients(context: RunContext, results: Sequence[ClaimResult]) -> tuple[list[str], list[SlothError]]:
    """Restart the clients of the lost databases among these results, and check their sites. Raises SlothError.

    Returns lines for the user, and the errors.
    """
    claims = list_lost_databases(results)
    if not claims:
        return [], []
    restarted: list[tuple[str, str]] = []
    cluster = context.run([Survey()], context.cluster(as_recorded=True))
    found = query_api(context, cluster, "Restart applications", partial(_restart_and_wait, claims, restarted))
    errors = [found] if isinstance(found, SlothError) else found
    lines = [f"restarted Deployment {namespace}/{name}" for namespace, name in restarted]
    sites = [each.name for each in context.loaded.spec.addons if each.has_domain and (each.namespace, each.name) in restarted]
    if errors or not sites:
        return lines, errors
    responses, errors = _check_sites(context, cluster, sites)
    return [*lines, *responses], errors


def _restart_and_wait(claims: Sequence[str], restarted: list[tuple[str, str]], client: Client) -> list[SlothError]:
    """Restart the databases' client Deployments, add the Deployments to `restarted`, and wait for the rollouts.

    Returns the errors of the rollouts that do not finish.
    """
    for claim in claims:
        namespace, _, database = claim.partition("/")
        restarted += [(namespace, name) for name in restart_clients(client, namespace, database)]
    errors = []
    for namespace, name in restarted:
        try:
            client.rollout.status("deployments", name, namespace, seconds=stretched(_ROLLOUT_SECONDS))
        except Interrupted:
            raise
        except SlothError as error:
            errors.append(error)
    return errors


def _check_sites(context: RunContext, cluster: Cluster, names: Collection[str]) -> tuple[list[str], list[SlothError]]:
    for attempt in range(_SITE_CHECKS):
        sleep(_CHECK_PAUSE if attempt else 0)
        observed = observe_applications(context, cluster, {})
        lines: list[str] = []
        errors: list[SlothError] = []
        for name, seen in observed.items():
            if name not in names:
                continue
            if seen.error:
                errors.append(NotWorking("addons/not-ready", f"{name} could not be checked: {seen.error}", hint="sloth status"))
            elif seen.site and seen.site.visit and seen.site.visit.failure:
                summary = f"{name}: {seen.site.url} {seen.site.visit.failure}"
                errors.append(NotWorking("addons/not-ready", summary, hint=f"sloth app logs {name}"))
            elif seen.site:
                lines.append(f"{name}: {describe_site(seen.site)}")
        if not errors:
            break
    return lines, errors
