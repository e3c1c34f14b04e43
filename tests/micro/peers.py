"""The real servers that clients talk to, on the loopback: services, NATS, Consul, CoreDNS."""

import json
import socket
import subprocess
import time
import urllib.request
from contextlib import suppress

from tests.kube.real import binary
from tests.micro.server import ROOT, clean_environment, command_for
from tests.mirrored import find_newest
from tests.ports import free_port
from tests.tools import conda, debian, missing


class Peer:
    """A process that listens on a port, and can be killed and started again."""

    def __init__(self, folder, port, command, env=()):
        self.port, self.url = port, f"http://127.0.0.1:{port}"
        self.log = folder / f"{port}.log"
        self._command, self._env = [str(word) for word in command], clean_environment(**dict(env))

    def start(self):
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self._command, cwd=ROOT, env=self._env, stdout=log, stderr=log)
        end = time.monotonic() + 90
        while True:
            with suppress(OSError):
                if self.is_ready():
                    return self
            if self.process.poll() is not None or time.monotonic() > end:
                self.kill()
                raise AssertionError(self.log.read_text())
            time.sleep(0.02)

    def is_ready(self):
        socket.create_connection(("127.0.0.1", self.port), 1).close()
        return True

    def kill(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.kill()


def serve(folder, target, *options, **env):
    port = free_port()
    return Peer(folder, port, command_for(target, port, *options), env)


def nats(folder, *options):
    port, program = free_port(), debian("nats-server") / "usr/sbin/nats-server"
    return Peer(folder, port, [program, "--addr", "127.0.0.1", "--port", port, "--jetstream", "--store_dir", folder, *options])


class Consul(Peer):
    """Keeps nothing on disk, so it comes back empty. With `token`, everything needs that token."""

    def __init__(self, folder, token=""):
        port = free_port()
        ports = {"http": port, "server": free_port(), "serf_lan": free_port(), "serf_wan": -1, "dns": -1, "grpc": -1}
        config = {"ports": ports, "disable_update_check": True, "connect": {"enabled": False}, "log_level": "info"}
        if token:
            config["acl"] = {"enabled": True, "default_policy": "deny", "tokens": {"master": token, "agent": token}}
        (file := folder / f"{port}.json").write_text(json.dumps(config))
        command = [conda("consul", "1.7.3") / "consul", "agent", "-dev", "-bind=127.0.0.1", "-client=127.0.0.1"]
        super().__init__(folder, port, [*command, f"-config-file={file}"])
        self.token = token

    def get(self, path):
        request = urllib.request.Request(self.url + path, headers={"X-Consul-Token": self.token})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return json.load(response)

    def is_ready(self):
        return self.get("/v1/status/leader") and self.get("/v1/catalog/nodes")


class CoreDns(Peer):
    """Serves the zone cluster.local from `records`, and forwards nothing."""

    def __init__(self, folder):
        if not find_newest("coredns"):
            missing("the mirror has no coredns: sloth mirror create")
        port, self._zone, self._serial = free_port(), folder / "zone", 0
        self.nameserver = f"127.0.0.1:{port}"
        self.write([])
        (file := folder / "Corefile").write_text(
            f"cluster.local:{port} {{\nbind 127.0.0.1\nfile {self._zone} {{\nreload 50ms\n}}\n}}\n"
        )
        super().__init__(folder, port, [binary("coredns", folder), "-conf", file])

    def write(self, records):
        self._serial += 1
        head = ["$ORIGIN cluster.local.", "$TTL 1", f"@ SOA ns admin {self._serial} 1 1 1 1"]
        (aside := self._zone.with_suffix(".new")).write_text("\n".join([*head, *records, ""]))
        aside.replace(self._zone)
