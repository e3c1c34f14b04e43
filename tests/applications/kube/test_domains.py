"""`sloth up` and `addons remove` keep the owners of domains up to date, at the real API server."""

import pytest

from sloth.applications.enforce_domain_ownership import POLICY
from sloth.cluster.plan_action import show_plan
from sloth.operations.addons.actions import remove_addon
from sloth.operations.tenants.build_kubernetes_objects import build_tenant_objects
from sloth.operations.tenants.load_tenant_spec import load_tenant
from tests.kube.tenants.routes import expect, ingress

pytestmark = pytest.mark.kube
COVERS = ("sloth/phases/addons/apply.py", "sloth/applications/enforce_domain_ownership.py")
OWNED = "another namespace owns"


def list_planned(app):
    return [step["phase"] for step in show_plan(app.world.options).data["steps"]]


def test_domain_is_protected_from_an_older_tenant_until_it_moves_or_is_removed(app):
    admin, name = app.client, f"team-{app.name}"
    first, second = ingress(f"{app.name}.example.com"), ingress(f"{app.name}.example.org")
    for kind in ("validatingadmissionpolicybindings", "validatingadmissionpolicies"):  # as release 0.4.0 left the cluster
        admin.delete(kind, POLICY)
    for item in build_tenant_objects(load_tenant(name, None, {"developers": ["bob"]})):
        admin.apply(item)
    assert list_planned(app) == ["Domain owners"]
    expect(admin, "bob", first, name)
    app.deploy()
    expect(admin, "bob", first, name, OWNED)
    admin.apply(ingress(f"{name}.example.com"), name)
    assert list_planned(app) == []
    app.deploy(domain="example.org")
    expect(admin, "bob", second, name, OWNED)
    expect(admin, "bob", first, name)
    remove_addon(app.world.options, app.name, yes=True, lose_volumes=True)
    expect(admin, "bob", second, name)
