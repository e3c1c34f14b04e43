"""Keeps the static address that every public instance is created with."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pulumi_gcp import compute

from sloth.api import AddressRules, CloudPlan, ServerPlan

from .program import make_address_labels

# 730 hours at the list price of 0.005 USD. An unused address costs twice as much (cloud.google.com/vpc/network-pricing).
_MONTHLY_PRICE = 3.65


def _build_tags(plan: CloudPlan, server: ServerPlan) -> Mapping[str, str]:
    return make_address_labels(plan, server)


def _declare_static_address(name: str, ident: str, tags: Mapping[str, str], options: Any) -> object:
    *_, region, _, address = ident.split("/")
    return compute.Address(name, name=address, region=region, labels=dict(tags), opts=options)


RULES = AddressRules(
    adopts=True,
    tags=_build_tags,
    price=lambda reader, location: (_MONTHLY_PRICE, "USD"),
    release="gcloud compute addresses delete {id}",
    declare=_declare_static_address,
)
