"""Each domain has one owner: what the real API server admits from members, controllers and administrators."""

from dataclasses import replace

import pytest

from sloth.applications.application import Application
from sloth.applications.enforce_domain_ownership import POLICY, apply_ownership_policy
from sloth.applications.issue_and_revoke_access_tokens import ACCOUNTS, issue_token
from sloth.errors import KubernetesError
from sloth.kube import ApiError, Client, Impersonation
from sloth.model.common_command_options import Options
from sloth.operations.tenants.actions import show_tenant
from tests.kube.real import RealKube
from tests.kube.tenants import routes
from tests.kube.tenants.routes import FIRST, FREE, SITE, bind, build, create, expect, find_refusal, ingress, publish, service

pytestmark = pytest.mark.kube
COVERS = (
    "sloth/applications/enforce_domain_ownership.py",
    "sloth/applications/issue_and_revoke_access_tokens.py",
    "templates/tenants",
)
OWNED, UNLISTED = "another namespace owns", "is not among the domains"
CERT_MANAGER = "system:serviceaccount:cert-manager:cert-manager"
EDIT = "system:aggregate-to-edit"  # no controller copies these rules to the role `edit`


@pytest.fixture(scope="module")
def admin(real_server, tmp_path_factory):
    """The administrator of a separate API server, because other tests install the same custom kinds."""
    server = RealKube(tmp_path_factory.mktemp("domains"))
    try:
        with Client(server.connection) as client:
            routes.populate(client)
            yield client
    finally:
        server.stop()


@pytest.mark.parametrize("case", routes.REFUSED)
def test_member_is_refused_and_administrator_is_not(admin, case):
    item, reason = routes.REFUSED[case]
    assert reason in find_refusal(admin, "shop", item, "shop")
    admin.apply(item, "shop", dry_run=True)


@pytest.mark.parametrize("case", routes.ADMITTED)
def test_member_routes_what_has_no_other_owner(admin, case):
    assert find_refusal(admin, "shop", routes.ADMITTED[case], "shop") == ""


def test_limited_tenant_routes_only_its_list(admin, monkeypatch):
    for host in ("limited.example.org", "a.limited.example.org", "*.limited.example.org"):
        assert find_refusal(admin, "limited", ingress(host), "limited") == ""
    for host in (FREE, "a.b.limited.example.org", "unlimited.example.org"):
        assert UNLISTED in find_refusal(admin, "limited", ingress(host), "limited")
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda *_, **__: admin.connection)
    assert show_tenant(Options(), "limited").data["domains"] == ["*.limited.example.org", "limited.example.org"]
    create(admin, "none", domains=[])
    expect(admin, "none", ingress(FREE), "none", UNLISTED)


@pytest.mark.parametrize("domain", [SITE, "limited.example.org"])
def test_tenant_cannot_list_an_assigned_domain(admin, domain):
    with pytest.raises(KubernetesError) as caught:
        create(admin, "late", domains=[domain])
    assert caught.value.code == "tenants/domain-taken"


def test_update_is_checked_and_an_older_route_can_only_stay(admin):
    create(admin, "older")
    rival, ports = ingress(SITE, path="/blog", name="rival"), service("ports", type="NodePort", externalIPs=["192.0.2.1"])
    for item in (rival, ports, ingress("older.example.org")):
        admin.apply(item, "older")
    assert not apply_ownership_policy(admin)
    expect(admin, "shop", ingress("older.example.org"), "shop", OWNED)
    for item in (rival, ingress("older.example.org", path="/new"), {**ports, "spec": ports["spec"] | {"selector": {"a": "b"}}}):
        expect(admin, "older", item, "older")
    for item in (ingress(SITE), ingress(SITE, path="/pay", name="rival"), ingress(SITE, FIRST, path="/blog", name="rival")):
        assert OWNED in find_refusal(admin, "older", item, "older")
    assert [each.split()[0] for each in create(admin, "older", domains=["older.example.org"]).warnings] == [SITE]


def test_member_keeps_the_address_of_a_balancer_but_cannot_change_it(admin):
    create(admin, "balanced")
    admin.apply(routes.balancer_at("192.0.2.1"), "balanced")
    for item in (routes.balancer_at("192.0.2.1", selector={"a": "b"}), service(type="LoadBalancer")):
        expect(admin, "balanced", item, "balanced")
    expect(admin, "balanced", routes.balancer_at("192.0.2.2"), "balanced", "address of a load balancer")


def test_application_takes_precedence_and_can_be_shared_by_path(admin):
    create(admin, "early", domains=["*.early.test", "a.early.test"])
    expect(admin, "early", ingress("*.early.test"), "early")
    publish(admin, "front", "front", domain="a.early.test")
    expect(admin, "early", ingress("a.early.test"), "early", OWNED)
    assert OWNED in find_refusal(admin, "early", ingress("*.early.test"), "early")
    assert find_refusal(admin, "early", ingress("b.early.test"), "early") == ""
    bind(admin, "ana", EDIT, "front")
    expect(admin, "ana", ingress("a.early.test", path="/api"), "front")
    publish(admin, "api", "api", domain="a.early.test", path="/api")
    expect(admin, "ana", ingress("a.early.test", path="/api"), "front", OWNED)


def test_editing_the_live_ingress_changes_no_assignment(admin):
    publish(admin, "wiki", "wiki", domain="wiki.test")
    admin.delete("ingresses", "wiki", "wiki")
    assert not apply_ownership_policy(admin)
    expect(admin, "shop", ingress("wiki.test"), "shop", OWNED)


def test_editor_of_a_plain_namespace_keeps_all_but_foreign_routes(admin):
    bind(admin, "bob", EDIT, "default")
    expect(admin, "bob", service(type="NodePort"), "default")
    assert OWNED in find_refusal(admin, "bob", ingress(SITE), "default")
    assert "externalIPs" in find_refusal(admin, "bob", service(externalIPs=["192.0.2.1"]), "default")


def test_kinds_without_a_checkable_host_need_an_administrator(admin):
    bind(admin, "carl", "cluster-admin", "shop")
    route = build("traefik.io/v1alpha1", "IngressRouteTCP", {"routes": [{"match": "HostSNI(`*`)"}]})
    request = build("cert-manager.io/v1", "CertificateRequest", {"request": "YQ==", "issuerRef": {"name": "acme"}})
    for item in (route, request, build("traefik.io/v1alpha1", "TLSStore", {}, "default")):
        expect(admin, "carl", item, "shop", "only an administrator")


def test_controllers_are_exempt_but_cert_manager_solves_only_for_the_owner(admin):
    publish(admin, "docs", "shop", domain="www.example.com", path="/docs")
    for user in ("controller", CERT_MANAGER):
        bind(admin, user, EDIT)
    expect(admin, "controller", ingress(SITE), "shop")
    expect(admin, CERT_MANAGER, ingress(SITE), "shop", OWNED)
    expect(admin, CERT_MANAGER, ingress("www.example.com"), "shop")
    for item, namespace in ((ingress(FREE), "limited"), (ingress(SITE), "default"), (service(type="NodePort"), "shop")):
        assert find_refusal(admin, CERT_MANAGER, item, namespace) == ""


def test_deleted_binding_comes_back(admin):
    admin.delete("validatingadmissionpolicybindings", POLICY)
    assert apply_ownership_policy(admin) and not apply_ownership_policy(admin)
    expect(admin, "shop", ingress(SITE), "shop", OWNED)


def pod(container=None, **spec):
    return build("v1", "Pod", {"containers": [{"name": "a", "image": "a", **(container or {})}], **spec})


WAYS_TO_THE_NODE = {
    "hostPath": pod(volumes=[{"name": "a", "hostPath": {"path": "/"}}]),
    "privileged": pod({"securityContext": {"privileged": True}}),
    "capabilities": pod({"securityContext": {"capabilities": {"add": ["SYS_ADMIN"]}}}),
    "hostPort": pod({"ports": [{"containerPort": 443, "hostPort": 443}]}),
    "hostNetwork": pod(hostNetwork=True),
    "hostPID": pod(hostPID=True),
    "hostIPC": pod(hostIPC=True),
    "probe of another host": pod({"livenessProbe": {"tcpSocket": {"host": "192.0.2.1", "port": 22}}}),
}
# Verb, kind and namespace. "" stands for the credential's own namespace.
FORBIDDEN = """
    patch namespaces; create persistentvolumes; create storageclasses; get nodes/proxy; create clusterrolebindings;
    patch validatingadmissionpolicies; delete validatingadmissionpolicybindings; create certificatesigningrequests;
    create endpoints; create endpointslices; patch pods/status; patch services/status; patch ingresses/status; get pods/proxy;
    get services/proxy; create pods/binding; create ingressroutetcps; create tlsroutes; impersonate serviceaccounts;
    escalate roles; bind roles; get secrets default; create pods default; patch configmaps kube-system;
    create serviceaccounts/token kube-system; create serviceaccounts/token sloth-credentials; get secrets sloth-credentials
"""


@pytest.mark.parametrize(
    ("user", "namespace"), [("shop-operator", "shop"), (f"system:serviceaccount:{ACCOUNTS}:store.ci", "shop-eu")]
)
def test_credential_leads_neither_to_the_node_nor_to_another_namespace(admin, user, namespace):
    issue_token(Application(name="store", namespace="shop-eu"), "ci", 600, admin)
    for name, item in WAYS_TO_THE_NODE.items():  # whoever creates the pod, such as the controller of a holder's Deployment
        with pytest.raises(ApiError) as caught:
            admin.create(item, namespace, dry_run=True)
        assert "violates PodSecurity" in caught.value.detail, name
    expect(admin, user, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "control"}}, namespace)
    unlabelled = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": {"a": "b"}}}
    for item in (unlabelled, ingress("limited.example.org"), service(type="NodePort"), service(externalIPs=["192.0.2.1"])):
        assert find_refusal(admin, user, item, namespace)
    with Client(replace(admin.connection, acting_as=Impersonation(user))) as client:
        for verb, what, *other in map(str.split, FORBIDDEN.split(";")):
            kind, _, part = what.partition("/")
            assert not client.may(verb, kind, other[0] if other else namespace, subresource=part), (verb, what)


def test_tenant_with_a_way_out_is_reported(admin):
    bind(admin, "system:serviceaccount:open:default", "view", "default")
    bind(admin, "system:serviceaccount:open:default", "view", "kube-public")
    first, second, level = create(admin, "open", podSecurity="privileged").warnings
    assert "further permissions" in first and "further permissions" in second and "take over the nodes" in level


def test_full_table_stays_within_the_limits_of_the_api_server(admin):
    for team in range(12):
        admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"team-{team}"}})
        rules = [{"host": f"preview-{number}.team-{team}.example.net"} for number in range(300)]
        admin.create(build("networking.k8s.io/v1", "Ingress", {"rules": rules}), f"team-{team}")
    apply_ownership_policy(admin)
    expect(admin, "shop", ingress("*.team-0.example.net"), "shop", OWNED)
    assert find_refusal(admin, "shop", ingress("*.preview.example.com"), "shop") == ""
    for team in range(12):
        admin.delete("ingresses", "web", f"team-{team}")
    apply_ownership_policy(admin)
