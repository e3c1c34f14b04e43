"""Reads from cert-manager's objects why a site has no certificate, and retries a failed issuance without the backoff."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.errors import ConnectError, KubernetesError, UsageError
from sloth.model.finding import create_evidence
from sloth.model.text_formatting import format_timestamp

if TYPE_CHECKING:
    from sloth.kube import Client

CERTIFICATES = "certificates.cert-manager.io"
ISSUER_ANNOTATION = "cert-manager.io/cluster-issuer"
_FAILED_STATES = ("invalid", "errored", "expired")
_FIRST_PAUSE, _LONGEST_PAUSE = 3600, 32 * 3600  # cert-manager doubles the pause after each failure
_SELF_CHECK = "Waiting for HTTP-01 challenge propagation"
_UNRESOLVED = re.compile(r"lookup (\S+)(?: on \S+)?: no such host")  # Go's net.DNSError
_RETRY_AFTER = re.compile(r"retry after (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC")  # Let's Encrypt's rate limits


@dataclass(frozen=True)
class Issuance:
    """The state of a certificate that cert-manager has not issued or renewed."""

    explanation: str  # cert-manager's reason, the time of its next attempt, and a remedy
    has_failed: bool = False  # cert-manager pauses before the next attempt
    is_blocked: bool = False  # a further wait is useless
    is_renewal: bool = False  # the site still has a valid certificate
    is_unknown: bool = False  # the site may have a certificate


def has_issuer(ingress: Mapping[str, Any]) -> bool:
    tls = ingress["spec"].get("tls") or [{}]
    return ISSUER_ANNOTATION in ingress["metadata"].get("annotations", {}) and {"hosts", "secretName"} <= tls[0].keys()


def read_issuance(ingress: Mapping[str, Any], client: Client) -> Issuance | None:
    """Return why the site's certificate is missing or not renewed, or None if the certificate is issued."""
    try:
        client.resource(CERTIFICATES)  # without cert-manager, a wait is useless
        certificate = _find_certificate(ingress, client)
    except (ConnectError, KubernetesError, UsageError) as error:
        return Issuance(f"its Certificate cannot be read: {error.summary}", is_blocked=True, is_unknown=True)
    hosts = ingress["spec"]["tls"][0]["hosts"]
    spec, issuer = certificate.get("spec"), ingress["metadata"]["annotations"][ISSUER_ANNOTATION]
    if not (spec and set(hosts) <= set(spec.get("dnsNames", ())) and spec["issuerRef"]["name"] == issuer):
        return Issuance("cert-manager has not requested a certificate yet", is_unknown=True)
    is_ready = _get_condition(certificate, "Ready").get("status") == "True"
    issuing = _get_condition(certificate, "Issuing")
    if is_ready and not issuing:
        return None
    has_failed = issuing.get("status") == "False"
    reason = _find_reason(certificate, client, has_failed=has_failed)
    quoted = "".join(each.text for each in create_evidence("status", " ".join(reason.split())))
    sentences = [f'cert-manager says "{quoted}"' if quoted else "cert-manager gives no reason"]
    is_unresolved = any(name in hosts for name in _UNRESOLVED.findall(reason))
    if has_failed:
        sentences.append(_describe_next_attempt(certificate))
    elif reason.startswith(_SELF_CHECK):
        sentences += ["It checks again every 10 s", _suggest_remedy(ingress, client, is_unresolved=is_unresolved)]
    else:
        sentences.append("The attempt is still running")
    return Issuance(". ".join(sentences), has_failed=has_failed, is_blocked=has_failed or is_unresolved, is_renewal=is_ready)


def restart_issuance(ingress: Mapping[str, Any], client: Client) -> bool:
    """Start a new attempt if the last attempt has failed, as `cmctl renew` does. Raises KubernetesError."""
    certificate = _find_certificate(ingress, client)
    failed = _get_condition(certificate, "Issuing")
    if failed.get("status") != "False" or _read_rate_limit(failed.get("message", "")) > time.time():
        return False
    # cert-manager discards the requests that failed before this time. A time from a clock that is ahead would start a loop.
    started = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(_read_failure_time(certificate) + 1))
    issuing = {"status": "True", "reason": "ManuallyTriggered", "message": "Restarted by sloth", "lastTransitionTime": started}
    conditions = [each | issuing if each is failed else each for each in certificate["status"]["conditions"]]
    meta = certificate["metadata"]
    change = {"metadata": {"resourceVersion": meta["resourceVersion"]}, "status": {"conditions": conditions}}
    client.patch(CERTIFICATES, meta["name"], change, meta["namespace"], subresource="status")
    return True


def triggers_issuance(changes: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether these changes of an Ingress have made cert-manager start an attempt by itself."""
    return any(
        each["action"] == "create" or any("spec.tls" in path or ISSUER_ANNOTATION in path for path in each["fields"])
        for each in changes
        if each["kind"] == "Ingress"
    )


def _find_certificate(ingress: Mapping[str, Any], client: Client) -> Object:
    meta = {"name": ingress["spec"]["tls"][0]["secretName"], "namespace": ingress["metadata"]["namespace"]}
    (certificate,) = fetch_live_objects([{"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": meta}], client)
    return certificate or {}


def _get_condition(item: Object, kind: str) -> Object:
    """Return the object's status condition of type `kind`, or an empty mapping if the condition is missing or outdated."""
    generation = item.get("metadata", {}).get("generation")
    conditions = (item.get("status") or {}).get("conditions") or ()
    return next(
        (each for each in conditions if (each["type"], each.get("observedGeneration", generation)) == (kind, generation)), {}
    )


def _find_reason(certificate: Object, client: Client, *, has_failed: bool) -> str:
    """Return the most specific reason. Only a Challenge says why a validation has failed."""
    meta, spec = certificate["metadata"], certificate["spec"]
    names = {name.removeprefix("*.") for name in spec["dnsNames"]}
    challenges = _list_if_permitted("challenges.acme.cert-manager.io", meta["namespace"], client)
    statuses = [each.get("status") or {} for each in challenges if each["spec"]["dnsName"] in names]
    # The failed Challenges of the last attempt outlive the start of the next attempt.
    current = [each for each in statuses if each.get("state") != "valid" and (each.get("state") in _FAILED_STATES) == has_failed]
    if reasons := [each["reason"] for each in current if each.get("reason")]:
        return str(max(reasons, key=lambda reason: bool(_UNRESOLVED.search(reason))))
    sources = []
    if not has_failed:
        issuers = _list_if_permitted("clusterissuers.cert-manager.io", None, client)
        sources += [each for each in issuers if each["metadata"]["name"] == spec["issuerRef"]["name"]]
        requests = _list_if_permitted("certificaterequests.cert-manager.io", meta["namespace"], client)
        sources += [
            each for each in requests if meta["uid"] in (owner["uid"] for owner in each["metadata"].get("ownerReferences", ()))
        ]
    unready = [each for each in (_get_condition(source, "Ready") for source in sources) if each.get("status") == "False"]
    conditions = [each for each in unready if each.get("reason") != "Failed"]
    conditions += [_get_condition(certificate, "Issuing"), _get_condition(certificate, "Ready")]
    return next((each["message"] for each in conditions if each.get("message")), "")


def _list_if_permitted(kind: str, namespace: str | None, client: Client) -> Sequence[Object]:
    try:
        return client.list(kind, namespace)
    except (ConnectError, KubernetesError, UsageError):  # a member's role may not include the kind
        return ()


def _read_failure_time(certificate: Object) -> float:
    failed_at = certificate["status"].get("lastFailureTime") or _get_condition(certificate, "Issuing")["lastTransitionTime"]
    return datetime.fromisoformat(failed_at).timestamp()


def _read_rate_limit(message: str) -> float:
    """Return the Unix time until which the ACME server refuses orders, or 0."""
    found = _RETRY_AFTER.search(message)
    return datetime.fromisoformat(f"{found[1]}Z").timestamp() if found else 0


def _describe_next_attempt(certificate: Object) -> str:
    failures = max(1, certificate["status"].get("failedIssuanceAttempts") or 1)
    next_attempt = _read_failure_time(certificate) + min(_FIRST_PAUSE * 2 ** (failures - 1), _LONGEST_PAUSE)
    return f"Its next attempt is at {format_timestamp(next_attempt)}"


def _suggest_remedy(ingress: Mapping[str, Any], client: Client, *, is_unresolved: bool) -> str:
    if is_unresolved:
        sites = _list_if_permitted("ingresses", ingress["metadata"]["namespace"], client)
        live = next((each for each in sites if each["metadata"]["name"] == ingress["metadata"]["name"]), {})
        published = (live.get("status") or {}).get("loadBalancer", {}).get("ingress", ())
        addresses = " or ".join(each.get("ip") or each.get("hostname") for each in published)
        return f"The DNS record must lead to port 80 of {addresses or 'the ingress controller'}"
    return (
        "The cluster cannot reach its own domain on port 80. If the internet can, as behind a router without NAT loopback,"
        " run `sloth addons add cert-manager --set skipSelfCheck=true`"
    )
