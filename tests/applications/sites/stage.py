"""The real Traefik on loopback, which reads rendered applications from the fake API server."""

from __future__ import annotations

import base64
import json
import socket
import ssl
import subprocess
import time
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.applications.render import render_entry
from sloth.applications.render_site_ingress import build_traefik_name, list_domains, list_redirects
from sloth.health.addons import check_addons
from sloth.health.app_observation_types import collect_tallies
from sloth.health.applications.read_sites_and_workloads import ApplicationObserver
from sloth.health.request_failure_rate import Tally
from sloth.kube import Client
from sloth.model.spec import AddonSpec
from sloth.testing.kube import FakeKube
from tests.applications.unit.test_health import view_with
from tests.e2e import traefik
from tests.e2e.cluster import eventually

READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


def issue_certificate(domain, days, others=()):
    """Return the data of a TLS Secret, whose certificate of 90 days has so many left."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string(f"CN={domain}")
    end = datetime.now(UTC) + timedelta(days=days)
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), end - timedelta(days=90), end)
    names = x509.SubjectAlternativeName([x509.DNSName(each) for each in (domain, *others)])
    certificate = builder.add_extension(names, False).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return {"tls.crt": base64.b64encode(certificate.public_bytes(pem)).decode(), "tls.key": base64.b64encode(private).decode()}


def find_free_ports(count):
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class Stage:
    """Each application is at NAME.test, and its pod is a port on loopback."""

    def __init__(self, kube, client, middlewares=None):
        self.kube, self.client, self.middlewares = kube, client, middlewares
        self.https, self.admin = find_free_ports(2)
        self.tallies = {}

    def put(self, version, kind, namespace, name, meta=None, **fields):
        metadata = {"name": name, "namespace": namespace, **(meta or {})}
        self.client.apply({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})
        if "status" in fields:
            self.client.patch(kind, name, {"status": fields["status"]}, namespace, subresource="status")

    def put_traefik(self, labels=None, metrics="admin", name="traefik", status=READY):
        ports = [{"name": "websecure", "containerPort": self.https}, {"name": metrics, "containerPort": self.admin}]
        spec = {"containers": [{"name": "traefik", "image": "traefik", "ports": ports}]}
        self.put("v1", "Pod", "kube-system", name, {"labels": labels or {"app": "traefik"}}, spec=spec, status=status)

    def publish(self, name, port, *, days=60, certified=(), **values):
        """Apply an application, and wait until Traefik has loaded it. Its certificate also has the `certified` names."""
        issuer = {} if "tlsSecret" in values else {"issuer": "private"}
        values = {"image": "app:1", "port": port, "domain": f"{name}.test", **issuer, **values}
        self.client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        for item in render_entry(AddonSpec(name=name, use="app", namespace=name, values=values), {}):
            if item["kind"] in ("Middleware", "Ingress"):
                self._move_middlewares_to_files(item)
            if item["kind"] in ("Deployment", "Service", "Ingress", "CronJob"):
                self.client.apply(with_addon_labels(item, name))
        endpoints = [{"addresses": ["127.0.0.1"], "conditions": {"ready": True, "serving": True}}]
        fields = {"addressType": "IPv4", "ports": [{"name": "http", "port": port}], "endpoints": endpoints}
        self.put("discovery.k8s.io/v1", "EndpointSlice", name, name, {"labels": {"kubernetes.io/service-name": name}}, **fields)
        data = issue_certificate(f"{name}.test", days, certified)
        self.put("v1", "Secret", name, values.get("tlsSecret", f"{name}-tls"), type="kubernetes.io/tls", data=data)

        def check():
            loaded = self._read_admin("/api/rawdata").replace('\\"', "`")
            assert f"Host(`{[*list_domains(values), *list_redirects(values)][-1]}`)" in loaded
            assert "@file` does not exist" not in loaded
            # Traefik watches the endpoints separately, and responds with 503 until they have arrived too.
            services = json.loads(self._read_admin("/api/http/services?perPage=1000"))
            assert f":{port}" in str([each for each in services if build_traefik_name(name, name) in each["name"]])
            assert f'cn="{name}.test"' in self._read_admin("/metrics")

        eventually(check, 60, every=0.1)

    def _move_middlewares_to_files(self, item):
        """The fake API server lacks Traefik's CRDs, so Traefik reads the same Middlewares from files."""
        meta = item["metadata"]
        if not self.middlewares:
            meta.pop("annotations", None)
        elif item["kind"] == "Middleware":
            name = build_traefik_name(meta["namespace"], meta["name"])
            draft = self.middlewares / f"{name}.new"  # Traefik drops the route while it sees an empty file
            draft.write_text(yaml.safe_dump({"http": {"middlewares": {name: item["spec"]}}}))
            draft.replace(draft.with_suffix(".yaml"))
        else:
            meta["annotations"] = {key: value.replace("@kubernetescrd", "@file") for key, value in meta["annotations"].items()}

    def _read_admin(self, path):
        with closing(HTTPConnection("127.0.0.1", self.admin)) as connection:
            try:
                connection.request("GET", path)
            except ConnectionError:
                return ""
            return connection.getresponse().read().decode()

    def count_requests(self, name):
        """Add up the counters of an application's routers and Service."""
        lines = self._read_admin("/metrics").splitlines()
        return sum(
            int(line.split()[-1]) for line in lines if "_requests_total{" in line and build_traefik_name(name, name) in line
        )

    def request(self, name, path="/", method="GET", body=None, headers=None, seconds=30):
        """Send a visitor's request, and return its status."""
        return self.fetch(name, path, method, body, headers, seconds).status

    def fetch(self, name, path="/", method="GET", body=None, headers=None, seconds=30):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with closing(HTTPConnection(f"{name}.test")) as connection:
            plain = socket.create_connection(("127.0.0.1", self.https), seconds)
            connection.sock = context.wrap_socket(plain, server_hostname=f"{name}.test")
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            response.read()
            return response

    def observe(self, name, **options):
        observed = ApplicationObserver(self.client, self.tallies, int(time.time()), **options).observe({name: name})
        self.tallies |= msgspec.json.decode(msgspec.json.encode(collect_tallies(observed)), type=dict[str, Tally])
        return observed[name]

    def check(self, name):
        """Return the rule's findings for an application whose pod is ready."""
        return list(check_addons(replace(view_with(self.observe(name), name=name), now=time.time())))


def list_ingress_arguments():
    """Return the addon's settings for Ingresses that do not depend on a cluster."""
    (proxy,) = yaml.safe_load_all((load_addon("traefik").folder / "manifests/proxy.yaml").read_text())
    words = [word for word in proxy["spec"]["template"]["spec"]["containers"][0]["args"] if isinstance(word, str)]
    return [
        word for word in words if word.startswith(("--providers.kubernetesIngress.", "--serversTransport.")) and "${" not in word
    ]


@contextmanager
def open_stage():
    with FakeKube(execute=True) as kube, Client(kube.connection) as client, TemporaryDirectory() as middlewares:
        stage = Stage(kube, client, Path(middlewares))
        controller = {"controller": "traefik.io/ingress-controller"}
        client.apply(
            {"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": {"name": "traefik"}, "spec": controller}
        )
        stage.put_traefik()
        arguments = [
            "--global.checkNewVersion=false",
            "--global.sendAnonymousUsage=false",
            f"--entryPoints.traefik.address=127.0.0.1:{stage.admin}",
            f"--entryPoints.websecure.address=127.0.0.1:{stage.https}",
            "--entryPoints.websecure.http.tls=true",
            "--entryPoints.websecure.proxyProtocol.trustedIPs=10.0.0.0/16",  # as behind a load balancer
            f"--providers.kubernetesIngress.endpoint={kube.url}",
            f"--providers.kubernetesIngress.token={kube.connection.token.reveal()}",
            *list_ingress_arguments(),
            f"--providers.file.directory={middlewares}",
            "--providers.providersThrottleDuration=10ms",
            "--metrics.prometheus=true",
            "--metrics.prometheus.addRoutersLabels=true",
            "--api.insecure=true",
        ]
        with subprocess.Popen([traefik.program(), *arguments], env={"KUBE_FEATURE_WatchListClient": "false"}) as process:
            try:
                yield stage
            finally:
                process.kill()
