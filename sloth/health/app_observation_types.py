"""Defines the data that is read from an application, and that the application's health rules evaluate."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from sloth.health.request_failure_rate import Tally
from sloth.model.finding import Finding, Part
from sloth.model.saved_cluster_state import Deploy, FailedDeploy

if TYPE_CHECKING:
    from sloth.applications.diagnose_and_retry_certificates import Issuance

# Beside its Deployments and StatefulSets, an application must have each object of these kinds that was applied.
PART_KINDS = ("CronJob", "Service", "Ingress", "PersistentVolumeClaim", "Secret", "ConfigMap", "IngressRouteTCP")


@dataclass(frozen=True, kw_only=True)
class ServedCertificate:
    """The certificate of a TLS handshake."""

    serial: int
    names: Sequence[str]
    expires: float  # Unix seconds

    def covers(self, domain: str) -> bool:
        return domain in self.names or f"*.{domain.partition('.')[2]}" in self.names


@dataclass(frozen=True, kw_only=True)
class Visit:
    """The result of requesting a site's front page."""

    status: int = 0  # 0 without a response
    failure: str = ""  # continues a sentence that begins with the URL; empty if the site works
    certificate: ServedCertificate | None = None
    requests: int = 0  # with redirects
    is_stock_404: bool = False  # Go's default page, which Traefik sends for a host without a route
    failed_requests: int = 0  # of `requests`, those that Traefik counts as failures
    is_unanswered: bool = False  # the first request has timed out
    is_excused: bool = False  # the server rejects the front page, but serves its clients


@dataclass(frozen=True, kw_only=True)
class Site:
    """An application's Ingress, and the result of a request through the Ingress."""

    domains: Sequence[str]
    path: str = ""  # below them, without a slash at its end
    addresses: Sequence[str] = ()  # in the Ingress's status
    visit: Visit | None = None  # None if it could not be requested
    tally: Tally | None = None  # None if the controller has no counters
    own_secret: str = ""  # the Secret of a certificate that the user supplies
    is_renewal_planned: bool = False  # cert-manager's time for it has not come yet
    issuance: Issuance | None = None  # why cert-manager has not issued or renewed the certificate

    @property
    def url(self) -> str:
        return f"https://{self.domains[0]}{self.path}"

    def list_urls(self, port: int = 0) -> list[str]:
        """List the address of each domain. `port` is the local HTTPS port of a cluster that runs on this computer."""
        suffix = "" if port in (0, 443) else f":{port}"
        return [f"https://{domain}{suffix}{self.path}" for domain in self.domains]


@dataclass(frozen=True, kw_only=True)
class Process:
    """The state of one workload of an application."""

    role: str  # `web`, `worker`, `job` or `database`
    name: str  # for `sloth app logs --process`: `web`, `db`, or the name of a worker or job in the spec
    about: Part
    image: str  # that the workload asks for, without a pinned digest
    state: str  # `1 of 2 ready`, `no pods`, `suspended`, or the schedule of a job
    last_run: str = ""  # of a job: `running`, `succeeded` or `failed`; empty if no run is known
    last_run_at: str = ""  # when that run was started, in RFC 3339


@dataclass(frozen=True, kw_only=True)
class Observation:
    """The observed state of an application or standalone database, except pod counts, which are listed for all addons."""

    namespace: str = ""
    image: str = ""  # that the site serves
    unfinished_image: str = ""  # of a deploy that is running or was killed
    is_deploying: bool = False  # that deploy still renews its lock
    at: int = 0  # Unix seconds of the observation, by the API server's clock
    deployed_at: int = 0  # of the last complete deploy, by the same clock
    failure: FailedDeploy | None = None  # of a deploy that did not write the state
    site: Site | None = None
    objects: Collection[Part] = ()  # all that exist
    jobs: Mapping[str, str] = field(default_factory=dict)  # CronJob -> its last Job if that has failed, else ""
    parts: Sequence[Part] = ()  # its workloads, and a database that it shares with other applications
    processes: Sequence[Process] = ()  # the states of those parts
    claims: Sequence[str] = ()  # NAMESPACE/NAME of the PVCs of those parts
    deploys: Sequence[Deploy] = ()  # the oldest first
    archivers: Sequence[Part] = ()  # the StatefulSets among those parts whose databases run on replicas
    faults: Sequence[Finding] = ()  # of those parts, as far as the count of ready pods does not show them
    second_ingresses: Sequence[Finding] = ()
    error: str = ""  # why it could not be read completely


def collect_tallies(observed: Mapping[str, Observation]) -> dict[str, Tally]:
    """Return the request counts of each application whose requests were counted."""
    return {name: seen.site.tally for name, seen in observed.items() if seen.site and seen.site.tally}
