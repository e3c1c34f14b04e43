"""Declares the API's DNS name in a Vultr domain. Each record is a separate resource, and no Pulumi function lists records."""

from __future__ import annotations

import ediri_vultr as vultr

from sloth.api import NamePlan


def records(plan: NamePlan) -> None:
    """Declare one record per value. The domain itself has an empty name."""
    domain = vultr.get_dns_domain(domain=plan.zone).id
    for entry in plan.entries():
        for part, one in entry.each:
            about = {"type": one.type, "data": one.written[0].removesuffix("."), "ttl": plan.ttl}
            vultr.DnsRecord(part, domain=domain, name=one.label.strip("@"), **about)
