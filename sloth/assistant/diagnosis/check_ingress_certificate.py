"""Checks that the certificate of an Ingress has not expired, and covers the hosts of the Ingress."""

from __future__ import annotations

import base64

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, text


async def check_certificate(reader: Reader, ingress: Object, entry: Map) -> list[Cause]:
    """Check that a certificate has not expired and covers its hosts. `entry` is an item of the Ingress's `tls`."""
    from cryptography import x509  # slow to import, and most questions do without

    name = text(entry, "secretName")
    secret = await reader.get("secrets", ingress["metadata"]["namespace"], name)
    if secret is None:
        return []
    try:
        certificate = x509.load_pem_x509_certificate(base64.b64decode(text(part(secret, "data"), "tls.crt")))
        lists = [each.value for each in certificate.extensions if isinstance(each.value, x509.SubjectAlternativeName)]
    except (ValueError, x509.DuplicateExtension, x509.InvalidVersion):
        return [build_cause(ingress, "ingress-tls", f"its TLS Secret {name} has no certificate in tls.crt")]
    if certificate.not_valid_after_utc < reader.now:
        summary = f"the certificate in its TLS Secret {name} expired on {certificate.not_valid_after_utc:%Y-%m-%d}"
        return [build_cause(ingress, "ingress-tls", summary, advice="Renew it.")]
    names = {host.lower() for each in lists for host in each.get_values_for_type(x509.DNSName)}
    uncovered = [host for host in entry.get("hosts") or () if names.isdisjoint({host, f"*.{host.partition('.')[2]}"})]
    if not uncovered:
        return []
    summary = f"the certificate in its TLS Secret {name} is for {', '.join(sorted(names)[:5]) or 'no host'}, not {uncovered[0]}"
    return [build_cause(ingress, "ingress-tls", summary)]
