"""The real Traefik at the real API server: what the domain policy admits takes no visitor, and what it refuses would."""

import ssl
import subprocess
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPSConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count

import pytest

from sloth.kube import ApiError, Client
from tests.applications.sites.stage import find_free_ports
from tests.e2e import traefik
from tests.e2e.cluster import eventually
from tests.kube.real import RealKube
from tests.kube.tenants import routes
from tests.kube.tenants.routes import SITE, build, find_refusal, ingress, ingress_route, service

pytestmark = pytest.mark.kube
COVERS = ("templates/tenants",)
VISITS = ((SITE, "/"), (SITE, "/pay"), (f"{SITE}.", "/"), ("www.example.com", "/pay"), ("a.customers.example.com", "/"))
_MARKS = count()


class Namespace(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Namespace", self.server.namespace)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@contextmanager
def serve(admin, namespace, name):
    """The API server refuses endpoints on loopback, so the administrator creates a Service of the type ExternalName."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Namespace) as server:
        server.namespace = namespace
        ports = [{"name": "http", "port": server.server_port}]
        admin.apply(service(name, type="ExternalName", externalName="127.0.0.1", ports=ports), namespace)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield
        server.shutdown()


class Proxy:
    def __init__(self, admin):
        self.admin, (self.port,) = admin, find_free_ports(1)

    def visit(self, host, path="/"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with suppress(OSError), closing(HTTPSConnection("127.0.0.1", self.port, context=context)) as connection:
            connection.request("GET", path, headers={"Host": host})
            response = connection.getresponse()
            return response.getheader("Namespace") or response.getheader("Location")
        return None

    def visit_all(self):
        """Wait until both providers have loaded all earlier writes, and return where each visitor arrives."""
        first, second = (f"mark-{next(_MARKS)}.test" for _ in range(2))
        for item in (
            ingress(first, {f"{routes.TRAEFIK}/router.priority": "99999"}),
            ingress_route(f"Host(`{second}`)", priority=99999),
        ):
            self.admin.apply(item, "default")

        def check():
            assert self.visit(first) == self.visit(second) == "default"

        eventually(check, 60, every=0.05)
        return [self.visit(*each) for each in VISITS]


@pytest.fixture(scope="module")
def proxy(real_server, tmp_path_factory):
    folder = tmp_path_factory.mktemp("visitors")
    with ExitStack() as stack:
        server = RealKube(folder)
        stack.callback(server.stop)
        admin = stack.enter_context(Client(server.connection))
        routes.populate(admin)
        admin.apply(build("networking.k8s.io/v1", "IngressClass", {"controller": "traefik.io/ingress-controller"}, "traefik"))
        for namespace, name in (("shop-eu", "store"), ("customers", "customers"), ("shop", "web"), ("default", "web")):
            stack.enter_context(serve(admin, namespace, name))
        made = Proxy(admin)
        settings = {
            "endpoint": server.connection.server,
            "token": server.token,
            "certAuthFilePath": folder / "certs" / "apiserver.crt",
            "allowExternalNameServices": "true",
        }
        arguments = [
            "--global.checkNewVersion=false",
            "--global.sendAnonymousUsage=false",
            f"--entryPoints.websecure.address=127.0.0.1:{made.port}",
            "--log.level=FATAL",
            "--entryPoints.websecure.http.tls=true",
            "--providers.providersThrottleDuration=10ms",
            *(f"--providers.kubernetes{kind}.{key}={value}" for kind in ("Ingress", "CRD") for key, value in settings.items()),
        ]
        process = stack.enter_context(subprocess.Popen([traefik.program(), *arguments], env={}))
        stack.callback(process.kill)
        yield made


@contextmanager
def deleting(admin, item):
    try:
        yield
    finally:
        with suppress(ApiError):
            admin.delete(admin.resource(f"{item['apiVersion']}/{item['kind']}"), item["metadata"]["name"], "shop")


USUAL = ["shop-eu", "shop-eu", "shop-eu", f"https://{SITE}/pay", "customers"]


def test_nothing_that_a_member_can_apply_takes_a_visitor(proxy):
    for item in (*(item for item, _ in routes.REFUSED.values()), *routes.ADMITTED.values()):
        if item["kind"] != "Service":  # the tenant's own Service stays
            with deleting(proxy.admin, item):
                find_refusal(proxy.admin, "shop", item, "shop", dry_run=False)
                assert proxy.visit_all() == USUAL, item


@pytest.mark.parametrize("case", routes.TAKING)
def test_the_refused_routes_would_take_visitors(proxy, case):
    item, _ = routes.TAKING[case]
    with deleting(proxy.admin, item):
        proxy.admin.apply(item, "shop")

        def check():  # Traefik picks either of two objects with the same name whenever it reloads
            assert proxy.visit_all() != USUAL

        eventually(check, 30, every=0.05)
