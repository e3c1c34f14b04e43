"""Declares the API's DNS name in a Linode domain. Each record is a separate resource, and duplicates are possible."""

from __future__ import annotations

from collections.abc import Iterator

import pulumi_linode as linode

from sloth.api import Listed, NamePlan, one


def records(plan: NamePlan) -> None:
    """Declare one record per value. The domain itself has an empty name. Linode rounds the TTL to supported values."""
    domain = linode.get_domain(domain=plan.zone).id
    for entry in plan.entries():
        for part, each in entry.each:
            about = {"record_type": each.type, "target": each.values[0], "ttl_sec": plan.ttl}
            linode.DomainRecord(part, domain_id=domain, name=each.label.strip("@"), **about)


def listed(plan: NamePlan) -> Iterator[Listed]:
    """List the first record of each name.

    Pulumi returns no further records, so the result is for display and cannot be imported.
    """
    domain = linode.get_domain(domain=plan.zone).id
    for name in plan.names:
        label = plan.label(name).strip("@")
        if item := one(r"not found|\[404\]", linode.get_domain_record, domain_id=domain, name=label):
            yield plan.listed(item.type, name, [item.target], "linode:index/domainRecord:DomainRecord", single=True)
