"""Reads certificates on nodes and calculates the days until they expire.

Nodes send the whole certificates, which are public, so no node needs a tool to parse certificates.
"""

from __future__ import annotations

import base64
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from shlex import quote
from typing import TYPE_CHECKING, Any

from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.health.finding_constructors import RECOVER, RENEW, critical, healthy, unknown, warning
from sloth.model.finding import Finding
from sloth.model.node_inspection_facts import Facts
from sloth.model.severity import Severity, find_worst_severity

if TYPE_CHECKING:
    from sloth.health.rule_input_types import View

DAY = 86400.0
WARNING_DAYS = 30  # a kubelet renews its own long before
CRITICAL_DAYS = 7
_KEY = "cert."
CA_HINT = "sloth certs rotate --ca"


@dataclass(frozen=True, kw_only=True)
class Certificate:
    """One certificate on one node."""

    node: str
    name: str
    path: str
    authority: bool
    subject: str = ""
    issuer: str = ""
    expires: float | None = None  # Unix seconds; None = it could not be read
    missing: bool = False
    optional: bool = False  # that it is not there is no fault

    def days(self, now: float) -> int | None:
        """Whole days left; negative if expired; None if unreadable."""
        return None if self.expires is None else int((self.expires - now) // DAY)


def build_certificate_query(files: Sequence[CertificateFile], *, control_plane: bool) -> str:
    """Return a read-only script that prints `cert.PATH=BASE64` (DER of a file's first certificate) or `missing` per file."""
    mine = [each for each in files if control_plane or not each.control_plane]
    pem = " ".join(quote(each.path) for each in mine if not each.kubeconfig)
    conf = " ".join(quote(each.path) for each in mine if each.kubeconfig)
    if not mine:
        return ""
    first = '/-----BEGIN CERT/{on=1;next} /-----END CERT/{exit} on{gsub(/[ \\r]/,"");printf "%s",$0}'
    data = '$1=="client-certificate-data:"{print $2;exit}'
    return (
        f"for file in {pem}; do\n"
        f'  if [ -r "$file" ]; then echo "{_KEY}$file=$(awk \'{first}\' "$file")"; else echo "{_KEY}$file=missing"; fi\n'
        "done\n"
        f"for file in {conf}; do\n"
        f'  if [ -r "$file" ]; then echo "{_KEY}$file=$(awk \'{data}\' "$file" | base64 -d 2>/dev/null | awk \'{first}\')"\n'
        f'  else echo "{_KEY}$file=missing"; fi\n'
        "done\n"
    )


def parse_node_certificates(
    node: str, facts: Facts, files: Sequence[CertificateFile], *, control_plane: bool
) -> list[Certificate]:
    """Parse the certificates in a node's facts, in the order of `files`."""
    mine = [each for each in files if control_plane or not each.control_plane]
    return [_parse_certificate(node, each, facts.get(_KEY + each.path)) for each in mine]


def list_certificates(view: View) -> list[Certificate]:
    return [
        certificate
        for lease in view.leases
        for certificate in parse_node_certificates(
            lease.name, view.fact(lease.name), view.certificates, control_plane=lease.role == "control-plane"
        )
    ]


def _parse_certificate(node: str, file: CertificateFile, text: str) -> Certificate:
    found: dict[str, Any] = {"missing": text == "missing"}
    if text and text != "missing":
        found.update(_decode_der(text))
    return Certificate(node=node, name=file.name, path=file.path, authority=file.authority, optional=file.optional, **found)


def _decode_der(text: str) -> dict[str, Any]:
    from cryptography import x509

    try:
        certificate = x509.load_der_x509_certificate(base64.b64decode(text, validate=True))
        return {
            "subject": certificate.subject.rfc4514_string(),
            "issuer": certificate.issuer.rfc4514_string(),
            "expires": certificate.not_valid_after_utc.timestamp(),
        }
    except ValueError:
        return {}


def list_certificate_rows(view: View) -> list[dict[str, Any]]:
    """Rows for tables and JSON: every existing or expected certificate."""
    return [_build_row(each, view.now) for each in list_certificates(view) if not (each.missing and each.optional)]


def _build_row(each: Certificate, now: float) -> dict[str, Any]:
    days = each.days(now)
    expires = "" if each.expires is None else time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(each.expires))
    return {
        "node": each.node,
        "name": each.name,
        "path": each.path,
        "authority": each.authority,
        "days": days,
        "left": "missing" if each.missing else "unknown" if days is None else str(days),
        "expires": expires,
        "subject": each.subject,
        "issuer": each.issuer,
        "severity": find_worst_severity(
            [Severity.HEALTHY, *(finding.severity for finding in _check_certificate(each, now))]
        ).word,
    }


def certificates(view: View) -> Iterator[Finding]:
    """Yield a finding for each certificate problem, or else for the certificate that expires first on the node."""
    if not view.certificates:
        return
    for lease in view.leases:
        name = lease.name
        mine = parse_node_certificates(name, view.fact(name), view.certificates, control_plane=lease.role == "control-plane")
        if not view.answered(name):
            yield unknown("certificates", name, "not read: the node is unreachable", f"sloth ssh {name}")
            continue
        if view.fact(name).get("kube.state") != "joined":
            continue
        found = [finding for each in mine for finding in _check_certificate(each, view.now)]
        yield from found or _report_next_expiry(name, mine, view.now)


def _check_certificate(each: Certificate, now: float) -> Iterator[Finding]:
    days = each.days(now)
    hint = CA_HINT if each.authority else RENEW
    if each.missing and each.optional:
        return
    if each.missing:
        yield critical("certificates", each.node, f"{each.name} is missing: {each.path}", RECOVER, code="certificate-missing")
    elif days is None:
        yield unknown(
            "certificates",
            each.node,
            f"{each.name} could not be read: {each.path}",
            f"sloth ssh {each.node} -- ls -l {each.path}",
        )
    elif days < 0:
        yield critical("certificates", each.node, f"{each.name} expired {-days} days ago", RECOVER, code="certificate-expired")
    elif days < CRITICAL_DAYS:
        yield critical("certificates", each.node, f"{each.name} expires in {days} days", hint, code="certificate-expiring")
    elif days < WARNING_DAYS:
        yield warning("certificates", each.node, f"{each.name} expires in {days} days", hint, code="certificate-expiring")


def _report_next_expiry(name: str, mine: Sequence[Certificate], now: float) -> Iterator[Finding]:
    days = [(left, each.name) for each in mine if (left := each.days(now)) is not None]
    if days:
        yield healthy("certificates", name, f"the next to expire is {min(days)[1]}, in {min(days)[0]} days")
