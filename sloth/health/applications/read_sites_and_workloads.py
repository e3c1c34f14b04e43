"""Reads applications through the API: a request to each site, Traefik's counters, and the state of each workload."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from sloth.applications.deploy_history import list_deploys
from sloth.applications.deploy_lock_and_history_store import LOCK_SECONDS, parse_journal
from sloth.applications.diagnose_and_retry_certificates import has_issuer, read_issuance
from sloth.applications.postgres import is_replicated
from sloth.applications.render_site_ingress import build_traefik_name, get_tls_secret_name
from sloth.errors import ConnectError, KubernetesError
from sloth.health.app_observation_types import Observation, Site, Visit
from sloth.health.applications.competing_ingresses import find_competing_ingresses
from sloth.health.applications.describe_workloads import describe_process, list_mounted_pvcs, name_used_database
from sloth.health.applications.failing_rollout_checks import find_serving_image
from sloth.health.applications.http_probe import probe_site, read_certificate
from sloth.health.applications.list_all_app_objects import Namespace, read_namespaces, select_workloads
from sloth.health.applications.object_fault_checks import check_objects
from sloth.health.applications.read_ingress_counters import (
    IngressPod,
    Statuses,
    is_foreign_class,
    list_ingress_pods,
    read_status_counts,
)
from sloth.health.applications.site_and_deploy_checks import WARNING_DAYS
from sloth.health.applications.workload_faults import WorkloadObserver, identify_workload
from sloth.health.certificate_expiry import DAY
from sloth.health.request_failure_rate import (
    FrontPageState,
    Tally,
    count_requests,
    update_refusal_state,
    update_rejection_state,
    update_request_tally,
)
from sloth.health.system_pods import NAMESPACE
from sloth.kube.threads import WIDTH, together
from sloth.kube.wire import Object
from sloth.kube.workloads.balancer_targets import list_addresses
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.finding import Finding, Part

if TYPE_CHECKING:
    from sloth.kube import Client

_CONCURRENCY = 48  # logs that are read at once, and sites that are requested at once
_MOST_COUNTED = 10  # pods; a share needs only a sample
_MOST_DIALLED = 3
_CONFIRMATIONS = 5  # good requests that end an outage; a single request may miss the one bad replica
_RENEWAL_SECONDS = 3600


class ApplicationObserver:
    """Observes each application once. `tallies` are the previous request counts. `now` overrides the API server's time."""

    def __init__(
        self, client: Client, tallies: Mapping[str, Tally], now: int | None = None, *, has_own_ingress: bool = True
    ) -> None:
        self._client = client
        self._tallies = tallies
        self._given_now = now
        self._now = 0
        self._has_own_ingress = has_own_ingress
        self._pods: dict[str, list[IngressPod]] = {}  # by ingress class
        self._statuses: dict[IngressPod, Statuses] = {}
        self._errors: dict[IngressPod, str] = {}

    def observe(self, entries: Mapping[str, str]) -> dict[str, Observation]:
        """Observe applications and standalone databases, given with their namespaces. Raises SlothError if a list fails."""
        namespaces, ingresses = read_namespaces(self._client, entries)
        self._now = int(self._client.transport.read_clock()) if self._given_now is None else self._given_now
        found = {name: namespaces[namespace] for name, namespace in entries.items()}
        sites = {name: site for name, namespace in entries.items() if (site := _find_site(name, namespace, found[name]))}
        classes = {_get_ingress_class(ingress) for ingress, _ in sites.values()}
        self._pods = {name: list_ingress_pods(self._client, name) for name in classes}
        requested = {name for name, (ingress, _) in sites.items() if self._pods[_get_ingress_class(ingress)]}
        width = WIDTH.set(WIDTH.get(_CONCURRENCY))
        try:
            works: list[Callable[[], dict[str, Any]]] = [
                partial(self._observe_sites, sites),
                partial(self._find_faults, found, requested),
            ]
            described, faults = together(works)
        finally:
            WIDTH.reset(width)
        observations = {}
        for name, namespace in entries.items():
            site, error = described.get(name, (None, ""))
            seconds = find_competing_ingresses(sites[name][0], ingresses) if name in sites else ()
            seen = self._build_observation(name, namespace, found[name])
            observations[name] = replace(seen, site=site, error=error, second_ingresses=seconds, faults=faults[name])
        return observations

    def _build_observation(self, name: str, namespace_name: str, namespace: Namespace) -> Observation:
        """Build an entry's observation from the listed objects alone."""
        objects = namespace.select(name)
        own = select_workloads(objects)
        database = Part("StatefulSet", namespace_name, name_used_database(own))
        if database in namespace.objects and database not in objects:
            own.append(namespace.objects[database])
        stored, site = namespace.journals.get(name, {}), objects.get(Part("Deployment", namespace_name, name))
        journal, observer = parse_journal(stored), WorkloadObserver(self._client, self._now, jobs=namespace.jobs)
        claims = [f"{namespace_name}/{about.name}" for about in objects if about.kind == "PersistentVolumeClaim"]
        return Observation(
            namespace=namespace_name,
            image=find_serving_image(site, journal, namespace.pods) if site else "",
            unfinished_image=journal.unfinished,
            is_deploying=bool(journal.unfinished and journal.holder) and self._is_journal_fresh(stored),
            at=self._now,
            deployed_at=journal.finished_at if journal.finished_at <= self._now + LOCK_SECONDS else 0,  # not in the future
            failure=journal.failure,
            objects=list(objects),
            jobs={each["metadata"]["name"]: observer.find_failed_run(each) for each in own if each["kind"] == "CronJob"},
            parts=[identify_workload(each) for each in own],
            processes=[describe_process(name, each, observer.list_runs(each)) for each in own],
            claims=sorted({*claims, *list_mounted_pvcs(own)}),
            deploys=list_deploys(journal),
            archivers=[identify_workload(each) for each in own if is_replicated(each)],
        )

    def _observe_sites(self, sites: Mapping[str, tuple[Map, Map]]) -> dict[str, tuple[Site, str]]:
        """Request each site, and only then read the counters, which must include those requests."""
        visits = together([partial(self._request_site, *site) for site in sites.values()])
        counted = [pod for pods in self._pods.values() for pod in pods[:_MOST_COUNTED] if pod.is_ready and pod.metrics_port]
        together([partial(self._read_pod_counters, pod) for pod in counted])
        described = together(
            [partial(self._describe_site, *site, visit) for site, visit in zip(sites.values(), visits, strict=True)]
        )
        return dict(zip(sites, described, strict=True))

    def _is_journal_fresh(self, journal: Map) -> bool:
        """Return whether the journal was written just now."""
        times = [when(entry.get("time")) for entry in parts(journal["metadata"], "managedFields")]
        return any(time and abs(self._now - time.timestamp()) < LOCK_SECONDS for time in times)

    def _find_faults(self, namespaces: Mapping[str, Namespace], requested: Collection[str]) -> dict[str, list[Finding]]:
        """Find the faults of each entry's objects and workloads.

        The log of a `requested` site is not read, because its responses say more; nor is a database's log, because a database
        does not log its successful work.
        """
        checks, faults = [], {}
        for name, namespace in namespaces.items():
            objects, observer = namespace.select(name), WorkloadObserver(self._client, self._now, namespace.pods, namespace.jobs)
            faults[name] = list(check_objects(name, namespace, datetime.fromtimestamp(self._now, UTC)))
            for item in select_workloads(objects):
                reads_logs = item["kind"] == "Deployment" and not (name in requested and item["metadata"]["name"] == name)
                checks.append(partial(observer.find_faults, name, item, reads_logs=reads_logs))
        for fault in chain.from_iterable(together(checks)):
            faults[fault.subject].append(fault)
        return faults

    def _request_site(self, ingress: Map, deployment: Map) -> Visit | str:
        """Request a site. Returns the result, or the reason for sending no request: "" for an unknown ingress controller."""
        pods = self._pods[_get_ingress_class(ingress)]
        if not pods:
            is_missing = self._has_own_ingress and not is_foreign_class(self._client, _get_ingress_class(ingress))
            return f"its ingress controller has no pod in {NAMESPACE}" if is_missing else ""
        result: Visit | str = Visit(failure="is not served: no pod of the ingress controller is ready")
        for pod in [pod for pod in pods if pod.is_ready][:_MOST_DIALLED]:  # a dead node's pods stay ready for a while
            try:
                return self._probe_front_page(pod, ingress, deployment)
            except (ConnectError, KubernetesError) as error:
                result = error.summary
        return result

    def _probe_front_page(self, pod: IngressPod, ingress: Map, deployment: Map) -> Visit:
        """Request the front page, several times after a failure. No request is sent while a rejection counts as harmless."""
        page = self._get_last_front_page(deployment)
        if page.is_excused(self._now) and pod.metrics_port:
            dial = partial(self._client.dial, pod.name, pod.https_port, NAMESPACE)
            return replace(read_certificate(dial, _list_domains(ingress)[0]), is_excused=True)
        requests = 0
        for _ in range(1 if page.rejection is None else _CONFIRMATIONS):
            visit = self._request_through_pod(pod, ingress)
            requests += visit.requests
            if visit.failure:
                break
        return replace(visit, requests=requests)

    def _get_last_front_page(self, deployment: Map) -> FrontPageState:
        last = self._tallies.get(deployment["metadata"]["name"])
        if last is None:
            return FrontPageState()
        # The clients of a former version excuse nothing.
        is_same = last.revision == _identify_version(deployment)
        return last.front_page if is_same else replace(last.front_page, rejection=None, excused_at=0)

    def _request_through_pod(self, pod: IngressPod, ingress: Map) -> Visit:
        domains, service = _list_domains(ingress), _name_traefik_service(ingress)
        request = partial(
            probe_site, partial(self._client.dial, pod.name, pod.https_port, NAMESPACE), domains[0], domains, _get_path(ingress)
        )
        first = request()
        if not (first.is_stock_404 and pod.metrics_port) or (before := read_status_counts(self._client, pod)) is None:
            return first
        # A program in Go sends the same page, but then Traefik counts it. Old counts outlive a broken router.
        visit, after = request(), read_status_counts(self._client, pod)
        if visit.is_stock_404 and after is not None and after[service][404] <= before[service][404]:
            return replace(visit, failure="has no route in Traefik")
        return replace(visit, requests=first.requests + visit.requests)

    def _read_pod_counters(self, pod: IngressPod) -> None:
        try:
            statuses = read_status_counts(self._client, pod)
        except (ConnectError, KubernetesError) as error:
            self._errors[pod] = error.summary
            return
        if statuses is not None:
            self._statuses[pod] = statuses

    def _describe_site(self, ingress: Map, deployment: Map, visit: Visit | str) -> tuple[Site, str]:
        """Return the site, and why a part of it could not be read."""
        site = Site(domains=_list_domains(ingress), path=_get_path(ingress), addresses=list_addresses(ingress))
        secret = next((text(each, "secretName") for each in parts(ingress["spec"], "tls")), "")
        if secret != get_tls_secret_name(ingress["metadata"]["name"]):
            site = replace(site, own_secret=secret)
        if has_issuer(ingress) and not self._has_lasting_certificate(site, visit):
            site = replace(site, issuance=read_issuance(ingress, self._client))
        if not isinstance(visit, Visit):
            return site, visit
        site = replace(site, visit=visit, is_renewal_planned=self._is_renewal_planned(ingress, visit))
        pods = self._pods[_get_ingress_class(ingress)]
        service = _name_traefik_service(ingress)
        counts = {pod.run: self._statuses[pod][service] for pod in pods if pod in self._statuses}
        error = next((self._errors[pod] for pod in pods if pod in self._errors), "")
        if not counts:
            return site, error
        page, tally = self._get_last_front_page(deployment), self._update_request_tally(deployment, pods, counts, visit)
        if visit.failure:
            page = update_rejection_state(page, visit.status, counts, tally, is_unanswered=visit.is_unanswered)
            visit = replace(visit, failure="", is_excused=True) if page.excused_at else visit
        elif not visit.is_excused and (page.usual_status or not error):
            mixed = [pod.run for pod in pods if pod.started <= self._find_last_rollout(deployment)]
            page = update_refusal_state(page, visit.status, counts, mixed=mixed, has_health=_has_http_readiness_probe(deployment))
            visit = replace(visit, failure=f"refuses requests with {visit.status}" if page.refusal else "")
        return replace(site, visit=visit, tally=replace(tally, front_page=page)), ""

    def _has_lasting_certificate(self, site: Site, visit: Visit | str) -> bool:
        served = visit.certificate if isinstance(visit, Visit) else None
        return bool(served and all(map(served.covers, site.domains)) and served.expires - self._now > WARNING_DAYS * DAY)

    def _update_request_tally(
        self, deployment: Map, pods: Sequence[IngressPod], counts: Mapping[str, Mapping[int, int]], visit: Visit
    ) -> Tally:
        meta, revision = deployment["metadata"], _identify_version(deployment)
        replaced = self._find_last_rollout(deployment)
        since = min((pod.started for pod in pods if pod.started > replaced), default=self._now)
        last = self._tallies.get(meta["name"]) or Tally(at=since, since=since, revision=revision)
        # A pod that was not read keeps its counters, or its whole past would count as new next time.
        counters = {pod.run: last.counters[pod.run] for pod in pods if pod.run in last.counters}
        counters |= {run: count_requests(count) for run, count in counts.items()}
        # A pod that has also served an earlier version counts only from its first reading.
        mixed = {pod.run: counters[pod.run] for pod in pods if pod.run in counts and pod.started <= replaced}
        last = replace(last, counters={**mixed, **last.counters})
        return update_request_tally(
            last, counters, revision=revision, now=self._now, own_requests=visit.requests, own_failures=visit.failed_requests
        )

    def _find_last_rollout(self, deployment: Map) -> float:
        """Return when the running version replaced an earlier version, in Unix seconds, or 0 for the first version."""
        if _get_revision(deployment) in ("", "1"):
            return 0
        # The age of the ReplicaSet would miss a rollback, which reuses an old one.
        for condition in parts(part(deployment, "status"), "conditions"):
            if condition.get("reason") == "NewReplicaSetAvailable" and (ended := text(condition, "lastUpdateTime")):
                return datetime.fromisoformat(ended).timestamp()
        return self._now

    def _is_renewal_planned(self, ingress: Map, visit: Visit) -> bool:
        """Return whether a certificate expires soon only because it is short-lived, and its renewal is not overdue."""
        if not visit.certificate or visit.certificate.expires - self._now > WARNING_DAYS * DAY:
            return False
        meta = ingress["metadata"]
        try:
            issued = self._client.get("certificates.cert-manager.io", get_tls_secret_name(meta["name"]), meta["namespace"])
            status = part(issued, "status")
            expires, renewal = (datetime.fromisoformat(text(status, key)).timestamp() for key in ("notAfter", "renewalTime"))
        except (KubernetesError, ValueError):
            return False
        return expires == visit.certificate.expires and self._now < min(expires, renewal + _RENEWAL_SECONDS)


def _find_site(name: str, namespace_name: str, namespace: Namespace) -> tuple[Object, Object] | None:
    """Return the Ingress and the Deployment of an application with a domain, if both exist."""
    objects = namespace.select(name)
    ingress, deployment = (objects.get(Part(kind, namespace_name, name)) for kind in ("Ingress", "Deployment"))
    return (ingress, deployment) if ingress and deployment and _list_domains(ingress) else None


def _identify_version(deployment: Map) -> str:
    """Return a text that changes with each rollout, or "" while the site is stopped."""
    is_stopped = deployment["spec"].get("replicas") == 0
    return "" if is_stopped else f"{deployment['metadata']['uid'][-8:]}-{_get_revision(deployment)}"


def _get_revision(deployment: Map) -> str:
    return text(part(deployment["metadata"], "annotations"), "deployment.kubernetes.io/revision")


def _has_http_readiness_probe(deployment: Map) -> bool:
    return any("httpGet" in part(each, "readinessProbe") for each in deployment["spec"]["template"]["spec"]["containers"])


def _name_traefik_service(ingress: Map) -> str:
    return build_traefik_name(ingress["metadata"]["namespace"], ingress["metadata"]["name"], "http")


def _get_ingress_class(ingress: Map) -> str:
    return text(ingress["spec"], "ingressClassName")


def _get_path(ingress: Map) -> str:
    paths = (path for rule in parts(ingress["spec"], "rules") for path in parts(part(rule, "http"), "paths"))
    return min((text(path, "path").rstrip("/") for path in paths), key=len, default="")


def _list_domains(ingress: Map) -> list[str]:
    return [rule["host"] for rule in parts(ingress["spec"], "rules") if rule.get("host")]
