"""Which Ingresses compete with a site, and which hosts the policy's table has room for."""

import json

import pytest

from sloth.applications.enforce_domain_ownership import Assignments, choose_owners
from sloth.health.app_observation_types import Observation
from sloth.health.applications.competing_ingresses import find_competing_ingresses
from sloth.health.applications.site_and_deploy_checks import check_site

COVERS = ("sloth/health/applications/competing_ingresses.py", "sloth/applications/enforce_domain_ownership.py")


def ingress(namespace, host, path="/", labels=None, **spec):
    metadata = {"namespace": namespace, "name": "web", "uid": f"{namespace}{path}", "labels": labels}
    return {"metadata": metadata, "spec": {"rules": [{"host": host, "http": {"paths": [{"path": path}]}}], **spec}}


@pytest.mark.parametrize(
    ("other", "is_reported"),
    [
        (ingress("agency", "shop.test"), True),
        (ingress("agency", "shop.test", "/pay"), True),
        (ingress("agency", "*.test"), True),
        (ingress("blog", "shop.test", labels={"sloth.dev/addon": "blog"}), True),
        (ingress("blog", "shop.test", "/blog", labels={"sloth.dev/addon": "blog"}), False),
        (ingress("shop", "shop.test", "/.well-known/acme-challenge/a"), False),
        (ingress("agency", "a.shop.test"), False),
        (ingress("agency", "shop.test", ingressClassName="internal"), False),
    ],
)
def test_second_ingress_is_reported(other, is_reported):
    site = ingress("shop", "shop.test", ingressClassName="traefik")
    seen = Observation(second_ingresses=find_competing_ingresses(site, [site, other]))
    assert [finding.code for finding in check_site("shop", seen, 0)] == ["site-second-ingress"] * is_reported


def test_many_routes_neither_overflow_the_policy_nor_crowd_out_the_next_namespace():
    routed = [(f"{number}.team-{team}.test", f"team-{team}") for team in range(20) for number in range(1000)]
    owners = choose_owners(Assignments({"shop.test": ["shop"]}, [], []), [("shop.test", "team-0"), *routed])
    assert len(json.dumps(owners)) < 100_000
    assert (owners["shop.test"], owners["0.team-1.test"]) == (["shop"], ["team-1"])
