"""A worker of the spec of `sloth init`, with its user-data, and the real kube-proxy, CNI plugins and Traefik.

This module plays the kubelet, the controllers of DaemonSets and EndpointSlices, and the cloud's load balancer.
"""

import http.client
import json
import os
import socket
import ssl
import subprocess
import time
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from ipaddress import ip_network

from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.model.node_step_types import Put
from sloth.node_setup.kube_proxy import kube_proxy_settings
from sloth.node_setup.pod_network import cni_config, pod_network_steps
from sloth.phases.machines.create import build_machine_request
from sloth.runtime.pulumi import _build_user_data
from tests.cli.test_init_file import IDS
from tests.kube.addons.test_client_addresses import ANNOTATIONS
from tests.kube.addons.test_clouds import cluster_of, of, rendered
from tests.request_path.hosts import Host

VISITOR, PUBLIC, ROUTER = "198.51.100.77", "203.0.113.5", "203.0.113.1"
NAMESPACE = "kube-system"
# A proxy calls the NodePort from the private network. The others pass packets on, with the balancer's address.
PROXIES, PASSING = ("hcloud", "aws", "digitalocean"), ("gcp", "azure")
BALANCERS = {"traefik": "192.0.2.80", "second": "192.0.2.81"}


def wait_for(condition, every=0.2):
    end = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < end, "timed out"
        time.sleep(every)


@dataclass
class Pod:
    host: Host
    ports: list
    spec: dict | None = None
    address: str = ""
    process: subprocess.Popen | None = None


class Worker:
    """Use it from a thread in the namespace `outside`, which has the API server, the balancer and the visitor."""

    def __init__(self, cloud, lab, stack, folder):
        self.cloud, self.lab, self.stack, self.folder = cloud, lab, stack, folder
        self.client, self.host = lab.client, Host(stack)
        text = CliRunner().invoke(app, ["init", "shop", "--provider", cloud], env=IDS).stdout
        cluster = cluster_of(text if cloud in PROXIES + PASSING else f"{text}  addons: [traefik]\n")
        self.network = ip_network(registry.provider(cloud).cidr(cluster.spec))
        self.private, self.neighbour = str(self.network[5]), str(self.network[7])
        node = cluster.workers[0]
        self.node = replace(node, machine=replace(node.machine, address=PUBLIC, private_address=self.private))
        self.cluster = replace(cluster, nodes=(*cluster.control_plane, self.node))
        self.services = {}
        self._boot()
        self._start_kube_proxy()
        self.deploy("shop")
        backend = {"service": {"name": "shop", "port": {"number": 80}}}
        rule = {"http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
        self._create("networking.k8s.io/v1", "Ingress", "shop", spec={"rules": [rule]})
        objects = rendered(self.cluster)["traefik"]
        for service in of(objects, "Service"):
            self._create_service(service["metadata"], service["spec"])
        self.traefik = self._start_traefik(self.client.apply(of(objects, "DaemonSet")[0]))
        self._publish("traefik", self.traefik)
        wait_for(lambda: self.post().startswith("200 shop"))

    def _boot(self):
        host, outside, length = self.host, self.lab.outside, self.network.prefixlen
        host.connect("public", f"{PUBLIC}/24", outside, f"{ROUTER}/24")
        host.connect("private", f"{self.private}/{length}", outside, f"{self.neighbour}/{length}")
        host.shell(f"ip route add default via {ROUTER}; ip address add {self.node.mesh_address}/32 dev lo")
        wanted = build_machine_request(self.node.lease, self.cluster)
        user_data = _build_user_data(registry.provider(self.cloud), self.cluster.spec, wanted).reveal()
        for words in json.loads(user_data.partition("\n")[2])["bootcmd"]:
            if words[0] == "sh":  # the others install packages and files, which a network namespace does not confine
                host.run(*words)
        files = [step for step in pod_network_steps(self.node, self.cluster) if isinstance(step, Put)]
        script = next(step.content for step in files if step.path.endswith("/pod-network"))
        host.run("sh", "-c", script.replace("/run/sloth", str(self.folder)), "sh", "up")

    def _start_kube_proxy(self):
        addresses = [{"type": "InternalIP", "address": self.node.mesh_address}]
        self._create("v1", "Node", self.node.name, status={"addresses": addresses})
        config = {
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
            "kind": "KubeProxyConfiguration",
            **kube_proxy_settings(self.node, self.cluster),
            "clusterCIDR": self.cluster.spec.network.pods,
            "hostnameOverride": self.node.name,
            "clientConnection": {"kubeconfig": str(self.lab.kubeconfig)},
            "conntrack": {"maxPerCore": 0},  # this limit is the whole machine's
            "oomScoreAdj": 0,
        }
        file = self.folder / "kube-proxy.json"
        file.write_text(json.dumps(config))
        self.host.start(self.folder / "kube-proxy.log", self.lab.programs / "kube-proxy", f"--config={file}")

    def _create(self, version, kind, name, metadata=(), **fields):
        namespace = None if kind == "Node" else NAMESPACE
        item = {"apiVersion": version, "kind": kind, "metadata": {**dict(metadata), "name": name}, **fields}
        created = self.client.create(item, namespace)
        self.stack.callback(self.client.delete, kind, name, namespace)
        return created

    def _create_service(self, metadata, spec):
        name = metadata["name"]
        self.services[name] = self._create("v1", "Service", name, metadata, spec=spec)
        owner = {"labels": {"kubernetes.io/service-name": name}}
        self._create("discovery.k8s.io/v1", "EndpointSlice", name, owner, addressType="IPv4", endpoints=[])
        if spec.get("type") != "LoadBalancer":
            return
        ingress = {"ip": BALANCERS[name], "ipMode": "Proxy" if self.cloud in PROXIES else "VIP"}
        self.client.patch("services", name, {"status": {"loadBalancer": {"ingress": [ingress]}}}, NAMESPACE, subresource="status")
        self.lab.outside.shell(f"ip route add {BALANCERS[name]} via {PUBLIC}")
        if self.cloud == "gcp":  # as Google's guest agent does for each forwarding rule
            self.host.shell(f"ip route add local {BALANCERS[name]} dev public")

    def _publish(self, name, *pods):
        """Make these pods the endpoints of the Service, if it exists."""
        if name not in self.services:
            return
        endpoints = [{"addresses": [pod.address], "nodeName": self.node.name, "conditions": {"ready": True}} for pod in pods]
        ports = [{"name": port["name"], "port": port["containerPort"]} for pod in pods[:1] for port in pod.ports]
        self.client.patch("endpointslices", name, {"endpoints": endpoints, "ports": ports}, NAMESPACE)

    def _call_cni(self, command, pod):
        config = json.loads(json.dumps(cni_config(self.node, self.cluster)).replace("/run/sloth", str(self.folder)))
        plugins = config.pop("plugins")
        config["runtimeConfig"] = {"portMappings": [{**port, "protocol": "tcp"} for port in pod.ports if "hostPort" in port]}
        env = {"PATH": os.environ["PATH"], "CNI_PATH": str(self.lab.programs), "CNI_COMMAND": command, "CNI_IFNAME": "eth0"}
        env |= {"CNI_NETNS": pod.host.path, "CNI_CONTAINERID": pod.host.path.rpartition("/")[2]}
        for plugin in plugins if command == "ADD" else reversed(plugins):
            result = self.host.run(self.lab.programs / plugin["type"], input=json.dumps(config | plugin), env=env)
            if result:
                config["prevResult"] = json.loads(result)
                pod.address = config["prevResult"]["ips"][0]["address"].partition("/")[0]

    def deploy(self, name, **service):
        """Start an application behind a Service on port 80."""
        pod = Pod(Host(self.stack), [{"name": "web", "containerPort": 8000}])
        self._call_cni("ADD", pod)
        pod.host.serve(name, 8000)
        self._create_service({"name": name}, {"ports": [{"name": "web", "port": 80}], **service})
        self._publish(name, pod)
        address = self.services[name]["spec"]["clusterIP"]
        wait_for(lambda: self._probe(address, 80, "/", "POST"))

    def _probe(self, address, port, path, method="GET"):
        with self.host.entered(), suppress(OSError), closing(http.client.HTTPConnection(address, port, timeout=2)) as connection:
            connection.request(method, path)
            return connection.getresponse().status == 200
        return False

    def _start_traefik(self, daemon_set):
        (container,) = daemon_set["spec"]["template"]["spec"]["containers"]
        pod, probe = Pod(Host(self.stack), container["ports"], container), container["readinessProbe"]
        self._call_cni("ADD", pod)
        command = (self.lab.programs / "traefik", *container["args"])
        pod.process = pod.host.start(self.folder / "traefik.log", *command, env={"KUBECONFIG": str(self.lab.kubeconfig)})
        time.sleep(probe.get("initialDelaySeconds", 0))
        port = next(port["containerPort"] for port in pod.ports if port["name"] == probe["httpGet"]["port"])
        wait_for(lambda: self._probe(pod.address, port, probe["httpGet"]["path"]), every=0.05)  # a probe can come at any moment
        return pod

    def _stop_traefik(self, pod, *others):
        self._publish("traefik", *others)
        time.sleep(pod.spec.get("lifecycle", {}).get("preStop", {}).get("sleep", {}).get("seconds", 0))
        pod.process.terminate()
        pod.process.wait(60)
        self._call_cni("DEL", pod)

    def roll_out(self, spec=None):
        """Replace Traefik's pod by one for this spec, in the order of the DaemonSet's strategy."""
        objects = rendered(replace(self.cluster, spec=spec or self.cluster.spec))["traefik"]
        daemon_set, old = self.client.apply(of(objects, "DaemonSet")[0]), self.traefik
        if daemon_set["spec"]["updateStrategy"]["rollingUpdate"]["maxSurge"]:
            self.traefik = self._start_traefik(daemon_set)
            self._publish("traefik", old, self.traefik)
            self._stop_traefik(old, self.traefik)
        else:
            self._stop_traefik(old)
            self.traefik = self._start_traefik(daemon_set)
            self._publish("traefik", self.traefik)

    def _connect(self, name, port):
        service = self.services.get(name)
        if not service or self.cloud in PASSING:
            return socket.create_connection((BALANCERS[name] if service else PUBLIC, port), 10, (VISITOR, 0))
        node_port = next(each["nodePort"] for each in service["spec"]["ports"] if each["port"] == port)
        peer = socket.create_connection((self.private, node_port), 10, (self.neighbour, 0))
        if ANNOTATIONS[self.cloud].items() <= service["metadata"].get("annotations", {}).items():
            peer.sendall(f"PROXY TCP4 {VISITOR} {BALANCERS[name]} 50000 {port}\r\n".encode())
        return peer

    def post(self, service="traefik", port=80, seconds=0):
        """Send 1 kB a second through the Service's balancer, or without one to the node. Return the response or the error."""
        with closing(http.client.HTTPConnection("shop.test")) as connection:
            try:
                connection.sock = self._connect(service, port)
                if port == 443:
                    connection.sock = ssl._create_unverified_context().wrap_socket(connection.sock)
                connection.request("POST", "/", headers={"Content-Length": str(seconds * 1000)})
                for _ in range(seconds):
                    time.sleep(1)
                    connection.send(bytes(1000))
                response = connection.getresponse()
                return f"{response.status} {response.read().decode()}"
            except (OSError, http.client.HTTPException) as error:
                return repr(error)
