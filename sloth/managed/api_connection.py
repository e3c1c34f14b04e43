"""Defines the phase that connects directly to a managed cluster's API, and explains connection failures."""

from __future__ import annotations

import base64
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.clouds.resolve_firewall_sources import AUTO
from sloth.errors import ConfigError, ConnectError, CredentialsError, KubernetesError, SlothError, UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.managed.saved_pool_layout import find_service_and_cloud, read_layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import SeenCluster
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client

EXEC_VERSION = "client.authentication.k8s.io/v1"
_REQUEST_TIMEOUT = 10.0  # seconds for one request
_TRIES = 36  # after a change: AKS applies new networks up to two minutes late, and EKS new access entries
_PAUSE = 5.0  # seconds between them
_NOT_YET = Secret("", known=False)
_REFUSED = ("kube/unauthorized", "kube/forbidden")


def build_kubeconfig(name: str, seen: SeenCluster) -> Secret:
    """Build a kubeconfig with the service's client certificate, or else with an exec entry that asks sloth for a token."""

    def encoded(pem: str) -> str:
        return base64.b64encode(pem.encode()).decode()

    call = {"command": "sloth", "args": ["kubeconfig", "--token", "--cluster", name]}
    user: dict[str, Any] = {"exec": {"apiVersion": EXEC_VERSION, **call, "interactiveMode": "IfAvailable"}}
    if seen.key:
        user = {"client-certificate-data": encoded(seen.certificate), "client-key-data": encoded(seen.key.reveal())}
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": seen.server, "certificate-authority-data": encoded(seen.authority)}}],
        "users": [{"name": f"{name}-admin", "user": user}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": f"{name}-admin"}}],
        "current-context": name,
    }
    return Secret(yaml_text(document), known=seen.key is not None)


@dataclass(frozen=True)
class ReachApi:
    """A phase that connects to the API with the address and credentials that the cloud reported, or else the recorded ones."""

    building: bool = False  # in `up`: the kubeconfig is saved, and a rehearsal may have no cluster yet
    title: str = "Reach the API"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Check that the API accepts requests. Raises ConnectError, CredentialsError or UsageError."""
        seen, name = cluster.seen.cluster, cluster.spec.name
        kubeconfig = build_kubeconfig(name, seen) if seen and seen.server else cluster.record.kubeconfig
        if kubeconfig is None and self.building:
            return replace(cluster, direct=_NOT_YET)
        if kubeconfig is None:
            raise UsageError("kubeconfig/none", f"{name} has no kubeconfig yet", hint="sloth up")
        if self.building:
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(replace, kubeconfig=kubeconfig))))
        cluster = replace(cluster, direct=kubeconfig)
        try:
            try:
                yield build_api_request("ask the API", None, cluster, partial(_probe_api, 1), changes=False)
            except (ConnectError, KubernetesError):
                if not cluster.changed:
                    raise
                # True only in a rehearsal: what would open the API has not happened.
                if (
                    yield build_api_request(
                        "wait for the API", None, cluster, partial(_probe_api, _TRIES), changes=False, awaits=True
                    )
                ):
                    return replace(cluster, direct=_NOT_YET)
        except SlothError as error:
            if error.code in _REFUSED:
                raise _access_denied_error(cluster, error) from error
            if isinstance(error, ConnectError):
                raise _unreachable_error(cluster, error) from error
            raise
        return cluster


def wait_for_api(client: Client) -> None:
    """Wait until a change of access has taken effect. Raises ConnectError, KubernetesError."""
    _probe_api(_TRIES, client, lambda _: None)


def _probe_api(tries: int, client: Client, _say: Callable[[str], None]) -> None:
    from sloth.kube.threads import sleep

    brief = client.with_timeout(stretched(_REQUEST_TIMEOUT))
    for left in reversed(range(tries)):
        try:
            brief.get("namespaces", "kube-system")
        except (ConnectError, KubernetesError):
            if not left:
                raise
            sleep(_PAUSE)
        else:
            return


def _access_denied_error(cluster: Cluster, error: SlothError) -> CredentialsError:
    service, _ = find_service_and_cloud(cluster.spec)
    who, creator = cluster.seen.caller, read_layout(cluster.record).creator
    if "admins" not in service.options_schema().get("properties", {}):
        hint = f"give these credentials the permissions that the page of {service.title} lists, then `sloth up`"
    else:
        hint = f"add {who} to spec.kubernetes.admins, then `sloth up`" if who else "sloth status"
    return CredentialsError(
        "managed/not-admitted",
        f"{cluster.spec.name} does not accept {who or 'these credentials'} as an administrator",
        detail="\n".join(filter(None, (error.summary, creator and f"it was created by {creator}"))),
        where="spec.kubernetes.admins",
        hint=hint,
    )


def _unreachable_error(cluster: Cluster, error: SlothError) -> ConnectError:
    from sloth.clouds.detect_own_public_ip import public_address

    seen = cluster.seen.cluster
    allowed = (seen.allowed if seen else ()) or read_layout(cluster.record).access
    lines = [error.summary, f"it allows {', '.join(allowed)}", *([f"the cloud reports: {seen.state}"] if seen else [])]
    hint = "check that spec.access.api has this machine's address, then `sloth up`"
    if seen and seen.is_private:
        lines.append("it has only a private endpoint")
        hint = "run the same command from a network of spec.access.api that has a route into the cluster's"
    elif AUTO in cluster.spec.access.api:  # only then may a service be asked for it
        with suppress(ConfigError):
            if (here := public_address()) not in allowed:
                lines, hint = [*lines, f"this machine has moved to {here}"], "sloth up"
    summary = f"the API of {cluster.spec.name} is unreachable"
    return ConnectError("managed/unreachable", summary, detail="\n".join(lines), where="spec.access.api", hint=hint)
