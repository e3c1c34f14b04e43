"""Validates the values of catalogue addons in ways that the addons' schemas cannot express."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator

from sloth.addon_manager.validate_metallb_addresses import find_range_fault, list_metallb_ranges
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext


def check_address_pool(context: RuleContext) -> Iterator[Finding]:
    """Refuse addresses that MetalLB cannot read, or that have another use."""
    for index, entry in enumerate(context.spec.addons):
        ranges = list_metallb_ranges([entry])
        for position, text in enumerate(ranges):
            fault = find_range_fault(text, ranges[:position], context.spec)
            if fault:
                yield context.find(
                    "config/address-pool",
                    ("spec", "addons", index, "values", "addresses", position),
                    f"addon metallb: `{text}` {fault}",
                    "list unused addresses of the hosts' network, like 192.168.1.210-192.168.1.219 or 192.168.1.210/32",
                    rule="ranges or networks that have no other use",
                )


def check_ca_bundle(context: RuleContext) -> Iterator[Finding]:
    """Refuse a `caBundle` that is truncated or contains a private key.

    The bundle goes into a ClusterIssuer, which is not secret.
    """
    for index, entry in enumerate(context.spec.addons):
        bundle = entry.values.get("caBundle") if entry.name == "cert-manager" and not entry.external else ""
        fault = _find_bundle_fault(bundle) if bundle else ""
        if fault:
            yield context.find(
                "config/ca-bundle",
                ("spec", "addons", index, "values", "caBundle"),
                f"addon cert-manager: `caBundle` {fault}",
                "openssl x509 -in ca.pem | openssl base64 -A",
                rule="only certificates, as a PEM file in base64 on one line",
            )


def _find_bundle_fault(bundle: str) -> str:
    from sloth.kube.pem import extract_certificates  # `validate` does not load the client otherwise

    try:
        text = b64decode(bundle)
    except ValueError:
        return "is cut off"
    if b"PRIVATE KEY" in text:
        return "contains a private key"
    return "" if extract_certificates(text) else "is cut off"


def check_source_ranges(context: RuleContext) -> Iterator[Finding]:
    """Refuse source ranges on Traefik's Service while Traefik's host ports accept traffic from anywhere."""
    for index, entry in enumerate(context.spec.addons):
        is_traefik = entry.name == "traefik" and entry.enabled and not entry.external
        if not is_traefik or all(patch.get("kind") != "Service" for patch in entry.patches):
            continue
        from sloth.addon_manager.detect_source_range_bypass import (
            bypasses_source_ranges,
        )  # `validate` does not load the client otherwise

        if bypasses_source_ranges(entry, context.spec):
            yield context.find(
                "config/bypassed-ranges",
                ("spec", "addons", index, "patches"),
                "addon traefik: its host ports bypass the source ranges of its Service",
                "sloth explain config/bypassed-ranges",
                rule="with source ranges, a second patch removes the host ports",
            )


RULES: tuple[Rule, ...] = (check_address_pool, check_ca_bundle, check_source_ranges)
