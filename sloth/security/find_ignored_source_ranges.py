"""Finds Services whose load balancer ignores their source ranges.

The addons' manifests/ranges.yaml refuse new Services of this kind. A load balancer that sends to NodePorts bypasses kube-proxy's
own filter, which applies only to packets for the load balancer's address. gcp-ccm has no rule here, because it writes the ranges
from the field or the annotation into a firewall rule.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

Object = Mapping[str, Any]
# Namespace and name of a ConfigMap that exists for as long as aws-ccm gives new Network Load Balancers a security group.
GROUPS_SINCE = ("aws-ccm", "security-groups")
_PREFIX = "service.beta.kubernetes.io/"
_RANGES = "load-balancer-source-ranges"


class IgnoredRanges(NamedTuple):
    """A Service whose load balancer ignores its source ranges, with the reason and the fix."""

    namespace: str
    name: str
    why: str
    mend: str


Verdict = tuple[str, str] | None  # why the ranges are ignored, and the fix


def has_source_ranges(service: Object) -> bool:
    """Return whether the Service's source ranges, from its field or else its annotation, exclude any clients."""
    ranges = _get_spec(service).get("loadBalancerSourceRanges") or _get_annotation(service, _RANGES).split(",")
    return all(cidr.strip() and not cidr.strip().endswith("/0") for cidr in ranges)


def find_ignored_ranges(services: Iterable[Object], addons: Collection[str], groups_since: str) -> Iterator[IgnoredRanges]:
    """Yield the Services whose source ranges the cloud controller in `addons` ignores.

    `groups_since` is the creation time of the ConfigMap GROUPS_SINCE, or "" if it does not exist.
    """
    rules = [rule for addon, rule in RULES.items() if addon in addons]
    for service in services:
        spec, meta = _get_spec(service), service["metadata"]
        if spec.get("type") != "LoadBalancer" or spec.get("loadBalancerClass") or not has_source_ranges(service):
            continue
        verdicts = (rule(service, groups_since) for rule in rules)
        yield from (IgnoredRanges(meta["namespace"], meta["name"], *verdict) for verdict in verdicts if verdict)


def _check_aws_ranges(service: Object, groups_since: str) -> Verdict:
    """Check an AWS load balancer.

    Follows ensureNLBSecurityGroup and, for Classic, buildELBSecurityGroupList of cloud-provider-aws.
    """
    kind = _get_annotation(service, "aws-load-balancer-type")
    attributes = _get_annotation(service, "aws-load-balancer-target-group-attributes")
    hides_clients = re.search("preserve_client_ip.enabled *= *false", attributes)
    if kind in ("external", "nlb-ip") or (kind == "nlb" and not hides_clients):  # another controller, or the nodes' own group
        return None
    if _get_annotation(service, "aws-load-balancer-security-groups"):
        mend = "Remove the annotation aws-load-balancer-security-groups, or move the ranges into those groups."
        return "aws-ccm writes no rules into the security groups that a Service names", mend
    return _check_nlb_security_group(service, groups_since) if kind == "nlb" else None


def _check_nlb_security_group(service: Object, groups_since: str) -> Verdict:
    """Check a Network Load Balancer that hides its clients' addresses. Only its own security group can filter those clients."""
    recreate = "the Service and create it again, which changes its address."
    if _get_annotation(service, "aws-load-balancer-ssl-cert"):  # aws-ccm fails to write the rules of such a balancer's group
        return "a Network Load Balancer with a certificate has no security group", f"Use a Classic one: delete {recreate}"
    if not groups_since:
        mend = f"Run `sloth up` with aws-ccm's `securityGroups: true`. Delete {recreate}"
        return "aws-ccm gives its balancer no security group", mend
    if service["metadata"].get("creationTimestamp", "") <= groups_since:  # both in UTC
        return "it is older than aws-ccm's security groups, and AWS adds none to an existing balancer", f"Delete {recreate}"
    return None


def _check_hcloud_ranges(_service: Object, _groups_since: str) -> Verdict:
    """Report the ranges as ignored, because hcloud-cloud-controller-manager never reads them (its issue 218)."""
    mend = "Filter clients in the program or its ingress controller, with the PROXY protocol. Then remove the ranges."
    return "load balancers of Hetzner have no firewall", mend


def _check_annotation_ranges(service: Object, _groups_since: str) -> Verdict:
    """Report source ranges that only the annotation sets.

    DigitalOcean's getSourceRangeRules and kube-proxy, which filters at Azure, both ignore the annotation.
    """
    if _get_spec(service).get("loadBalancerSourceRanges"):
        return None
    return f"the annotation {_RANGES} has no effect at this cloud", "Move the ranges to `spec.loadBalancerSourceRanges`."


def _get_spec(service: Object) -> Object:
    return service.get("spec") or {}


def _get_annotation(service: Object, name: str) -> str:
    return str((service["metadata"].get("annotations") or {}).get(_PREFIX + name, ""))


RULES: Mapping[str, Callable[[Object, str], Verdict]] = {
    "aws-ccm": _check_aws_ranges,
    "azure-ccm": _check_annotation_ranges,
    "digitalocean-ccm": _check_annotation_ranges,
    "hcloud-ccm": _check_hcloud_ranges,
}
