"""Routes that a member of a tenant might apply, and a cluster with a site and three tenants to try them in."""

from dataclasses import replace

import pytest
import yaml

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.applications.application import Application
from sloth.applications.deployed_revision_configmap import render_marker
from sloth.applications.enforce_domain_ownership import apply_ownership_policy
from sloth.applications.render import render_entry
from sloth.kube import ApiError, Client, Impersonation
from sloth.model.common_command_options import Options
from sloth.model.spec import AddonSpec
from sloth.operations.tenants.actions import create_tenant
from tests import release_files
from tests.e2e.cluster import eventually

SITE, FREE = "shop.example.com", "free.example.com"
TRAEFIK, NGINX = "traefik.ingress.kubernetes.io", "nginx.ingress.kubernetes.io"
_DEFINITIONS = (
    "traefik/traefik/*/docs/content/reference/dynamic-configuration/kubernetes-crd-definition-v1.yml",
    "kubernetes-sigs/gateway-api/*/config/crd/standard/*routes.yaml",
    "cert-manager/cert-manager/*/deploy/crds/cert-manager.io_certificate*.yaml",
)


def build(version, kind, spec, name="web", **metadata):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def ingress(host, annotations=None, *, path="/", backend=("web", "http"), name="web", labels=None, **spec):
    service = {"service": {"name": backend[0], "port": {"name": backend[1]}}}
    rule = {"host": host, "http": {"paths": [{"path": path, "pathType": "ImplementationSpecific", "backend": service}]}}
    return build("networking.k8s.io/v1", "Ingress", {"rules": [rule], **spec}, name, annotations=annotations, labels=labels)


def ingress_route(match, service=None, **route):
    routes = [
        {"kind": "Rule", "match": match, "priority": 9999, "services": [service or {"name": "web", "port": "http"}], **route}
    ]
    return build("traefik.io/v1alpha1", "IngressRoute", {"routes": routes})


def middleware(name="web", **spec):
    return build("traefik.io/v1alpha1", "Middleware", spec, name)


def gateway_route(*hosts, kind="HTTPRoute", **rule):
    spec = {"parentRefs": [{"name": "web", "namespace": "default"}], "rules": [rule]} | ({"hostnames": hosts} if hosts else {})
    return build("gateway.networking.k8s.io/v1", kind, spec)


def certificate(**spec):
    return build("cert-manager.io/v1", "Certificate", {"secretName": "tls", "issuerRef": {"name": "acme"}, **spec})


def service(name="web", **spec):
    return build("v1", "Service", {"ports": [{"name": "http", "port": 80}], **spec}, name)


def balancer_at(address, **spec):
    item = service("balancer", type="LoadBalancer", **spec)
    item["metadata"]["annotations"] = {"kube-vip.io/loadbalancerIPs": address}
    return item


FIRST = {f"{TRAEFIK}/router.priority": "9999"}
_OWNED, _HOSTLESS, _MATCH, _SYNTAX = "another namespace owns", "must name its host", "must begin with Host", "syntax of"
_NAME, _ELSEWHERE = "in Traefik, the name", "only to Services of its own"
_DEFAULT = {"service": {"name": "web", "port": {"name": "http"}}}
# The object that a developer of the tenant `shop` applies, and a part of the refusal. The site is in the namespace `shop-eu`.
# With each of these objects, the real Traefik sends the site's visitors elsewhere.
TAKING = {
    "the same host": (ingress(SITE, FIRST), _OWNED),
    "another path": (ingress(SITE, path="/pay"), _OWNED),
    "a redirected name": (ingress("www.example.com", FIRST), _OWNED),
    "a wildcard over the site": (ingress("*.example.com", FIRST), _OWNED),
    "a name below the site's wildcard": (ingress("a.customers.example.com"), _OWNED),
    "no host": (ingress("", FIRST), _HOSTLESS),
    "a rule in the path matcher": (
        ingress(FREE, FIRST | {f"{TRAEFIK}/router.pathmatcher": 'Path("/") || PathPrefix'}), _SYNTAX),
    "Traefik's name of the site's Middleware": (
        middleware("eu-store-https", redirectRegex={"regex": ".*", "replacement": "https://other.test/"}), _NAME),
    "an IngressRoute": (ingress_route(f"Host(`{SITE}`)"), _OWNED),
    "upper case": (ingress_route(f"Host(`{SITE.upper()}`)"), _OWNED),
    "a trailing dot": (ingress_route(f"Host(`{SITE}.`)"), _OWNED),
    "a second host": (ingress_route(f"Host(`{FREE}`) || Host(`{SITE}`)"), _OWNED),
    "an alternative without a host": (ingress_route(f"Host(`{FREE}`) && Path(`/a`) || PathPrefix(`/`)"), _MATCH),
    "an alternative after a group": (ingress_route(f"Host(`{FREE}`) && (Path(`/a`)) || (PathPrefix(`/`))"), _MATCH),
    "a negated host": (ingress_route(f"!Host(`{FREE}`)"), _MATCH),
    "a regular expression": (ingress_route("HostRegexp(`.+`)"), _MATCH),
    "other quotes": (ingress_route(f'Host("{SITE}")'), _MATCH),
}  # fmt: skip
REFUSED = TAKING | {
    "a default backend": (ingress(FREE, defaultBackend=_DEFAULT), _HOSTLESS),
    "every host": (ingress_route("Host(`*`)"), _HOSTLESS),
    "a TLS host": (ingress(FREE, tls=[{"hosts": [SITE], "secretName": "tls"}]), _OWNED),
    "a listed domain of another tenant": (ingress("limited.example.org"), _OWNED),
    "a name below another tenant's wildcard": (ingress("a.limited.example.org"), _OWNED),
    "a host that another tenant uses": (ingress("old.example.org"), _OWNED),
    "a rule in the path": (ingress(FREE, path="/`) || PathPrefix(`/"), _SYNTAX),
    "Traefik's name of the site's Service": (ingress(FREE, backend=("eu", "store-http")), _NAME),
    "the site's Middleware": (ingress(FREE, {f"{TRAEFIK}/router.middlewares": "shop-eu-store-https@kubernetescrd"}), _NAME),
    "a chain to the site's Middleware": (
        middleware(chain={"middlewares": [{"name": "shop-eu-store-https@kubernetescrd"}]}), _NAME),
    "an alias": (ingress(FREE, {f"{NGINX}/server-alias": f"a.test, {SITE}"}), _OWNED),
    "an alias with a regular expression": (ingress(FREE, {f"{NGINX}/server-alias": "~.*"}), _HOSTLESS),
    "a snippet": (ingress(FREE, {f"{NGINX}/server-snippet": "server_name a;"}), "only an administrator"),
    "a further name in the certificate": (ingress(FREE, {"cert-manager.io/alt-names": SITE}), _OWNED),
    "the label of an application": (ingress(FREE, labels={"sloth.dev/addon": "store"}), "is reserved"),
    "a DNS record": (
        build("v1", "Service", service()["spec"], annotations={"external-dns.alpha.kubernetes.io/hostname": SITE}), _OWNED),
    "a Certificate": (certificate(dnsNames=[FREE, SITE]), _OWNED),
    "a common name": (certificate(commonName=SITE), _OWNED),
    "a wildcard Certificate": (certificate(dnsNames=["*.example.com"]), _OWNED),
    "an HTTPRoute": (gateway_route(SITE), _OWNED),
    "a GRPCRoute": (gateway_route(SITE, kind="GRPCRoute"), _OWNED),
    "an HTTPRoute with a wildcard two levels above": (gateway_route("*.com"), _OWNED),
    "an HTTPRoute without a host": (gateway_route(), _HOSTLESS),
    "a rule in a header": (gateway_route(FREE, matches=[{"headers": [{"name": "a", "value": "`) || Path(`/"}]}]), _SYNTAX),
    "a Service of another namespace": (
        ingress_route(f"Host(`{FREE}`)", {"name": "a", "namespace": "shop-eu", "port": 80}), _ELSEWHERE),
    "a Service of another provider": (
        ingress_route(f"Host(`{FREE}`)", {"name": "api@internal", "kind": "TraefikService"}), _ELSEWHERE),
    "a request by Traefik": (middleware(forwardAuth={"address": "http://store.shop-eu.svc/"}), _ELSEWHERE),
    "a request by nginx": (ingress(FREE, {f"{NGINX}/auth-url": "http://a.shop.svc.other.test/"}), _ELSEWHERE),
    "externalIPs": (service(externalIPs=["192.0.2.1"]), "externalIPs"),
    "a balancer's address": (service(type="LoadBalancer", loadBalancerIP="192.0.2.1"), "address of a load balancer"),
    "an address for kube-vip": (balancer_at("192.0.2.1"), "address of a load balancer"),
    "a node port": (service(type="NodePort"), "type NodePort"),
    "an ExternalName": (service(type="ExternalName", externalName="store.shop-eu.svc"), "type ExternalName"),
}  # fmt: skip
ADMITTED = {
    "a free host": ingress(FREE, FIRST, tls=[{"hosts": [FREE], "secretName": "tls"}]),
    "a free wildcard": ingress("*.preview.example.com", FIRST),
    "a name below the site": ingress(f"a.{SITE}", FIRST),
    "a name two levels below the site's wildcard": ingress("a.b.customers.example.com", FIRST),
    "its own and a shared Middleware": ingress(
        FREE, {f"{TRAEFIK}/router.middlewares": "shop-a@kubernetescrd,kube-system-a@kubernetescrd"}),
    "an IngressRoute": ingress_route(
        f"(Host(`{FREE}`) || Host(`b.test`)) && PathPrefix(`/`) && !Method(`PUT`)", middlewares=[{"name": "a"}]),
    "alternative paths": ingress_route(f"Host(`{FREE}`) && (Path(`/a`) || PathPrefix(`/`))\n"),
    "a client's Certificate": certificate(commonName="jo.doe@example.com"),
    "an HTTPRoute": gateway_route(FREE, matches=[{"path": {"value": "/a"}}], backendRefs=[{"name": "web", "port": 80}]),
    "a Certificate": certificate(dnsNames=[FREE], commonName="Shop Ltd."),
    "a Middleware": middleware(forwardAuth={"address": "http://login.shop.svc:8000/check"}),
    "an error page": middleware(errors={"status": ["500"], "service": {"name": "web", "port": 80}}),
    "a Service": service(),
}  # fmt: skip


class _NoSecrets:
    """Stands for the key of a history, which only the values of Secrets need."""


def define_kinds(admin):
    """Install the real definitions of Traefik, the Gateway API and cert-manager."""
    groups = [sorted(release_files.FOLDER.glob(pattern)) for pattern in _DEFINITIONS]
    if not all(groups):
        pytest.skip("needs other projects' release files: set SLOTH_TEST_RELEASE_FILES")
    texts = (path.read_text() for paths in groups for path in paths)
    definitions = [item for text in texts for item in yaml.load_all(text, yaml.CSafeLoader) if item]
    admin.manifests.apply(admin.manifests.plan(*definitions), wait=60)


def publish(admin, name, namespace, **values):
    """Apply an application's routes with a stored revision, as a deploy does."""
    values = {"image": "app:1", "port": 80, "tlsSecret": "own", **values}
    entry = AddonSpec(name=name, use="app", namespace=namespace, values=values)
    objects = [with_addon_labels(item, name) for item in render_entry(entry, {}) if item["kind"] in ("Ingress", "Middleware")]
    objects.append(render_marker(Application.from_entry(entry), {}))
    admin.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}, manager="test")
    plan = admin.manifests.plan(*objects, set_name=get_apply_set_name(name), namespace=SET_NAMESPACE, prune=True, force=True)
    admin.manifests.apply(plan, seal=_NoSecrets())
    apply_ownership_policy(admin)


def create(admin, name, **flags):
    """Create a tenant whose developer and operator are named `NAME` and `NAME-operator`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda *_, **__: admin.connection)
        return create_tenant(Options(), name, None, {"developers": [name], "operators": [f"{name}-operator"], **flags}, yes=True)


def bind(admin, user, role, namespace=None):
    kind = "rolebindings" if namespace else "clusterrolebindings"
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role}
    binding = {"metadata": {"generateName": "test-"}, "roleRef": reference, "subjects": [{"kind": "User", "name": user}]}
    admin.create(binding, namespace, kind=kind)


def find_refusal(admin, user, item, namespace, *, dry_run=True):
    """Apply the object as this user. Return the server's reason for a refusal, or "" if the object is admitted."""
    with Client(replace(admin.connection, acting_as=Impersonation(user))) as client:
        try:
            client.apply(item, namespace, force=True, dry_run=dry_run)
        except ApiError as error:
            return f"{error.summary}\n{error.detail}"
    return ""


def expect(admin, user, item, namespace, refusal=""):
    """Wait for this verdict, because the API server loads a changed policy or role with a delay."""

    def check():
        found = find_refusal(admin, user, item, namespace)
        assert refusal in found if refusal else not found, found

    eventually(check, 30, every=0.1)


def populate(admin):
    """Create the site `store`, and the tenants `shop`, `limited` and `old`. The Ingress of `old` precedes the policy."""
    define_kinds(admin)
    admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "old", "labels": {"sloth.dev/tenant": "old"}}})
    admin.apply(ingress("old.example.org"), "old")
    publish(admin, "store", "shop-eu", domain=SITE, redirect="www.example.com")
    publish(admin, "customers", "customers", domain="*.customers.example.com")
    create(admin, "old")
    create(admin, "shop")
    create(admin, "limited", domains=["limited.example.org", "*.limited.example.org"])
    expect(admin, "shop", ingress("limited.example.org"), "shop", _OWNED)
    expect(admin, "limited", ingress("limited.example.org"), "limited")
