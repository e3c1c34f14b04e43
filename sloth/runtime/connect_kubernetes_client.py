"""Connects the Kubernetes client to a cluster of sloth, directly or through SSH to a control-plane node.

`with Client(connection(Options(cluster="shop"))) as client: …`

Nothing is connected, and no provider is asked, before the first request.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from sloth.add_options_to_hints import suggest_cert_renewal
from sloth.contracts.kubernetes_api_protocol import ApiEndpoint, endpoints, expires_within
from sloth.errors import SlothError, UsageError
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.fetch_state import fetch_record
from sloth.runtime.load_spec_and_state import cluster_name, list_cluster_names, load_selected_spec, state_of

if TYPE_CHECKING:
    from sloth.kube.connection import Connection
    from sloth.kube.route import Route

_KUBE = Command("kube", READING, needs_distribution=False)


def load_admin_kubeconfig(options: Options) -> tuple[Record, str]:
    """Return the record and the administrator's kubeconfig of the selected cluster. Raises UsageError or StateError."""
    name = cluster_name(options)
    record = state_of(options, name).load()
    if not (options.cluster or (record and record.founded)):
        fetch_record(options)
        record = state_of(options, name).load()
    if record is None and options.cluster:
        known = ", ".join(list_cluster_names(options)) or "none"
        raise UsageError(
            "kubeconfig/none", f"cluster {name} not found", detail=f"known: {known}", hint="sloth kube clusters list"
        )
    if record is None or record.kubeconfig is None:
        raise UsageError("kubeconfig/none", f"{name} has no kubeconfig yet", hint="sloth up")
    if record.managed:
        from sloth.runtime.set_up_managed_cluster_access import localize_exec_entry

        return record, localize_exec_entry(record.kubeconfig.reveal(), options, record)
    if expires_within(record.kubeconfig, 1):
        from sloth.runtime.kube_transport_for_phases import renew_if_expired
        from sloth.runtime.run_context import run_context

        return record, renew_if_expired(record.kubeconfig, partial(run_context, options, load_selected_spec(options))).reveal()
    return record, record.kubeconfig.reveal()


def connection(
    options: Options, *, via_ssh: bool = False, namespace: str = "", tell: Callable[[str], None] | None = None
) -> Connection:
    """Return an administrator's connection to the cluster. With `via_ssh`, no direct connection is tried.

    A fallback is reported to `tell`, else to `options.user`. Raises UsageError, StateError, KubernetesError.
    """
    record, text = load_admin_kubeconfig(options)
    found = parse_kubeconfig(text, namespace)
    if record.managed and not via_ssh:
        from sloth.runtime.set_up_managed_cluster_access import make_recorded_tokens

        return replace(make_recorded_tokens(options, record).serve(found), renewal="sloth up")
    route = _choose_route(options, record, found.server, tell or options.user.notify, via_ssh=via_ssh)
    renewal = suggest_cert_renewal(is_rotating_authorities=bool(record.authorities))
    return replace(found, route=route, renewal=f"{renewal} --cluster {record.cluster}")


def parse_kubeconfig(kubeconfig: str, namespace: str = "") -> Connection:
    """Parse a record's kubeconfig. Raises KubernetesError."""
    from sloth.kube.kubeconfig import merge, read

    return merge([(read(kubeconfig.encode(), "of sloth"), Path())]).connection(namespace=namespace)


def is_api_closed(record: Record) -> bool:
    """Whether the recorded spec closes the API to the outside."""
    spec = record.document.get("spec") or {}
    return (spec.get("access") or {}).get("api") == []


def _choose_route(options: Options, record: Record, server: str, report: Callable[[str], None], *, via_ssh: bool) -> Route | None:
    from sloth.kube.select_http_proxy import find_environment_proxy
    from sloth.runtime.api_route_with_fallback import DirectFirstRoute
    from sloth.ssh.api_tunnel import SshRoute

    members = [lease for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined]
    if via_ssh and record.managed:
        raise UsageError("usage/managed", f"the nodes of {record.cluster} have no SSH login", hint="leave out --via-ssh")
    if via_ssh and not members:
        raise UsageError("kube/no-way", f"{record.cluster} has no control-plane node yet", hint="sloth up")
    at = urlsplit(server)
    if not members or not at.hostname:
        return None
    through = SshRoute(
        lambda: list_api_endpoints(options), report, explain=lambda error: _explain_address_change(error, options, record)
    )
    if via_ssh or is_api_closed(record):
        return through
    return None if find_environment_proxy(server) else DirectFirstRoute(at.hostname, at.port or 443, through, report)


def _explain_address_change(error: SlothError, options: Options, record: Record) -> None:
    from sloth.runtime.allow_own_ip_in_firewall import explain_address_change

    explain_address_change([error], load_selected_spec(options).spec, record)


def list_api_endpoints(options: Options) -> list[ApiEndpoint]:
    """Return the API endpoints of the control-plane nodes that their providers report as running. Raises SlothError."""
    from sloth.phases.find_machines import Survey
    from sloth.runtime.run_context import run_context

    with run_context(options, load_selected_spec(options), _KUBE, lock=False, quiet=True) as context:
        cluster = context.run([Survey()], context.cluster(as_recorded=True))
        members = [node for node in cluster.control_plane if context.record.node(node.name).joined]
        found = [(node.mesh_address, context.login(node, cluster)) for node in members]
        if not found:
            raise UsageError("kube/no-way", f"{cluster.spec.name} has no running control-plane node", hint="sloth up")
    return endpoints(found)
