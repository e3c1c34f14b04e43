"""A namespace of a real API server for the Kubernetes registry, and a client that only says where it would call."""

import base64
import json
from contextlib import asynccontextmanager

from sloth.kube.wire import Request
from sloth.micro import Service, get
from sloth.micro.client.transport_protocol import Response
from sloth.micro.registries.kubernetes_rbac_rules import ROLE_RULES
from tests.micro.waiting import until


class Where(Service):
    @get("/")
    async def am_i(self) -> str: ...


class Mirror:
    """A transport that answers with the endpoint's URL."""

    async def send(self, endpoint, method, request):
        return Response(200, {}, json.dumps(endpoint.url).encode())


class Cluster:
    """A namespace, and a kubeconfig of its service account `app`."""

    url = "kubernetes:"

    def __init__(self, server, admin, folder):
        self.server, self.admin, self.peer, self.kubeconfig = server, admin, self, folder / "kubeconfig"
        self.namespace = self.create_namespace()
        self.apply("v1", "ServiceAccount", "app")
        path = f"/api/v1/namespaces/{self.namespace}/serviceaccounts/app/token"
        request = Request("POST", path, headers={"Content-Type": "application/json"}, body=b'{"spec": {}}')
        self.token = json.loads(admin.send(request).body)["status"]["token"]
        cluster = {
            "server": server.connection.server,
            "certificate-authority-data": base64.b64encode(server.connection.ca).decode(),
        }
        config = {
            "clusters": [{"name": "it", "cluster": cluster | {"tls-server-name": "kubernetes.default.svc"}}],
            "users": [{"name": "it", "user": {"token": self.token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it", "namespace": self.namespace}}],
        }
        self.kubeconfig.write_text(json.dumps(config | {"current-context": "it"}))

    def create_namespace(self):
        return self.admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "t-"}})["metadata"][
            "name"
        ]

    def apply(self, version, kind, name, about=(), **fields):
        metadata = {"name": name, "namespace": self.namespace, **dict(about)}
        self.admin.apply({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})

    async def allow(self, rules=ROLE_RULES, namespace=""):
        """Returns when the authorizer has seen it."""
        rbac, about = "rbac.authorization.k8s.io", {"namespace": namespace or self.namespace}
        subject = {"kind": "ServiceAccount", "name": "app", "namespace": self.namespace}
        self.apply(f"{rbac}/v1", "Role", "app", about, rules=rules)
        self.apply(f"{rbac}/v1", "RoleBinding", "app", about, subjects=[subject], roleRef={"kind": "Role", "name": "app"})
        right = {"verb": rules[0]["verbs"][0], "group": rules[0]["apiGroups"][0], "resource": rules[0]["resources"][0], **about}
        spec = {"user": f"system:serviceaccount:{self.namespace}:app", "resourceAttributes": right}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
        await until(lambda: self.admin.create(review)["status"]["allowed"])

    def add_service(self, name, about=(), **spec):
        self.apply("v1", "Service", name, about, spec={"ports": [{"name": "http", "port": 80}], **spec})

    def add_slice(self, service, name, pods, *, ports=({"name": "http", "port": 8080},), namespace=""):
        self.apply(
            "discovery.k8s.io/v1",
            "EndpointSlice",
            name,
            {"labels": {"kubernetes.io/service-name": service}, "namespace": namespace or self.namespace},
            addressType="IPv6" if ":" in "".join(pods) else "IPv4",
            endpoints=[{"addresses": [address], "conditions": conditions} for address, conditions in pods.items()],
            ports=list(ports),
        )

    @asynccontextmanager
    async def listed(self, name, url):
        host = url.removeprefix("http://").partition(":")[0]
        await self.allow()
        self.add_service(name)
        self.add_slice(name, f"{name}-{host}", {host: {}})
        yield
        self.admin.delete("endpointslices", f"{name}-{host}", namespace=self.namespace)

    def kill(self):
        self._killed = self.server.processes.pop()
        self._killed.kill()
        self._killed.wait()

    def start(self):
        self.server._spawn(*self._killed.args)
        self.server._wait()
