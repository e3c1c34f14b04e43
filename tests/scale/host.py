"""A simulated host of a kubeadm cluster. It keeps files, stamps and peers; what it asks with kubectl reaches the real server."""

from __future__ import annotations

import base64
import hashlib
import json
import random
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.health import mesh
from sloth.mesh.interface_name_and_paths import OWN
from sloth.mesh.wireguard_setup_steps import UNCHANGED
from sloth.model.node_step_types import Ask, Do, Put, Result, Step
from sloth.phases.completion_marker import FOLDER as STAMPS
from sloth.testing import FakeHost
from sloth.testing.fake_host import Unexpected, command
from tests.mirrored import newest
from tests.scale.api import Api
from tests.unit.commands import toy_state
from tests.unit.health import views

SERVERS = (1, 2, 3)
KUBEADM = registry.distribution("kubeadm")
_SIGNS = {"arch": "amd64", "os": "debian 13", "user": "0", "cpus": "8", "memory": "32000", "wireguard": "kernel", **views.SIGNS}
_CERTIFICATE = views.certificate((time.time() - views.NOW) / 86400 + 300)


class Host(FakeHost):
    """A change that has no handler succeeds; a question that has none is an error."""

    def __init__(self, name: str, api: Api, host_key: str, directory: Path) -> None:
        super().__init__(name)
        directory.mkdir(parents=True)
        self.directory = directory  # for the state replica
        self.api = api
        self.host_key = host_key
        self.is_server = name.startswith("cp-")
        self.is_member = False
        self.mesh_key = base64.b64encode(hashlib.sha256(name.encode()).digest()).decode()
        self.peers: dict[str, bytes] = {}  # the digests of their files: a large cluster has a million
        self.untested: list[str] = []

    def _step(self, step: Step) -> Result:
        if isinstance(step, Put):
            self._put(step.path, str(step.content))
            return Result(changed=True)
        return replace(self._answer(step), changed=isinstance(step, Do))

    def _answer(self, step: Step) -> Result:
        text = command(step)
        if text == "true":  # only the login is tested
            return Result()
        if text.startswith("actions="):
            return toy_state.answer(self, step)
        for sign, handler in _HANDLERS.items():
            if sign in text:
                return Result(out=handler(self, text) or "")
        if self.is_server and self.is_member and "kubectl " in text:
            return self.api.run_shell(text, step.timeout)
        if isinstance(step, Ask):
            raise Unexpected(f"{self.name}: tests/scale/host.py has no answer to {text!r}")
        return Result()

    def _put(self, path: str, content: str) -> None:
        if path == OWN.incoming:
            if content.startswith("#clear"):
                self.peers.clear()
            for part in content.split("#put ")[1:]:
                self._add_peer(*part.split("\n", 1))
        elif path.startswith(OWN.peers):
            self._add_peer(path.rpartition("/")[2].removesuffix(".conf"), content)
        elif "kubeadm" in path:
            self.write(path, content)

    def _add_peer(self, name: str, content: str) -> None:
        name = sys.intern(name)
        self.peers[name] = hashlib.sha256(content.encode()).digest()
        self.untested.append(name)


def _inspect(host: Host, text: str) -> str:
    lines = [f"{key}={value}" for key, value in {**_SIGNS, **host.facts}.items()]
    sample = random.sample(list(host.peers), min(len(host.peers), mesh.PING_SAMPLE_SIZE))
    lines += [f"mesh.path.{peer}=1420 0.412" for peer in sample]
    if "mesh.seen." in text:
        lines += [f"mesh.seen.{peer}=12" for peer in (host.peers if mesh.PROBE in text else sample)]
    if "cert.$file" in text:
        lines += [f"cert.{each.path}={_CERTIFICATE}" for each in KUBEADM.certificates() if each.path in text]
    if "updates." in text:
        lines += ["updates.state=read", "updates.age=3600"]
    return "\n".join([*lines, _probe(host, text), f"clock={time.time()}"])


def _probe(host: Host, _text: str) -> str:
    if not host.is_member:
        return "kube.state=none"
    lines = ["kube.state=joined", f"kube.version={host.api.version}", "kube.serving=signed", "unit.kubelet=active"]
    if host.is_server:
        said = host.api.run_shell(KUBEADM.probe(), 60).out.splitlines()
        lines += [line for line in said if line.startswith(("kube.api=", "kube.etcd=", "kube.nodes="))]
        lines += _describe_manifests(host)
    return "\n".join(lines)


def _describe_manifests(host: Host) -> Iterator[str]:
    """Report what kubeadm would have made of its patches and its configuration."""
    for path in host.files:
        if found := re.search(r'"sloth.dev/encryption": "(\w+)"', host.text(path)):
            yield f"kube.encryption={found[1]}"
        if found := re.search(r'"sloth.dev/settings": "(\w+)"', host.text(path)):
            pod = path.rpartition("/")[2].partition("1+")[0]
            yield f"kube.settings.{pod}={found[1]}"
            yield f"kube.flags.{pod}={host.api.flags}"


def _join(host: Host, _text: str) -> None:
    host.api.register(host.name, control_plane=host.is_server)
    host.is_member = True
    if not host.api.flags:
        pairs = re.findall(r"name: (\S+)\s+value: ['\"]?([^\s'\"]+)", "\n".join(map(host.text, host.files)))
        host.api.flags = " ".join(f"--{name}={value}" for name, value in pairs)


def _stamp(host: Host, text: str) -> None:
    digest = re.findall(r"echo (\w+)", text)[0]
    host.write(f"{STAMPS}/{text.rpartition('/')[2]}", digest)
    host.facts[f"stamp.{text.rpartition('/')[2]}"] = f"{digest} ok"


def _apply_peers(host: Host, text: str) -> None:
    inputs = re.findall(r"INPUTS=(\w+)", text)[0]
    host.facts.update({"mesh.public_key": host.mesh_key, "mesh.files": inputs, "mesh.inputs": inputs, "mesh.applied": "ok"})


def _check_peers(host: Host, _text: str) -> str:
    lines = [f"peer {name} ok" for name in host.untested]
    host.untested.clear()
    host.facts["mesh.passed"] = "ok"
    return "\n".join([f"self {host.mesh_key} 51820", *lines, "end"])


def _list_peers(host: Host, text: str) -> str:
    names, head = list(host.peers), []
    if host.facts["mesh.files"] in text:
        asked = re.findall(r"/([^/ ]+)\.conf", text.partition(UNCHANGED)[2].partition(" else ")[0])
        names, head = names if asked == ["*"] else asked, [UNCHANGED]
    return "\n".join([*head, *(f"{host.peers[name].hex()}  {OWN.peers}/{name}.conf" for name in names)])


def _remove_peer(host: Host, text: str) -> None:
    del host.peers[text.rpartition("/")[2].removesuffix(".conf")]


def _ask_etcd(host: Host, text: str) -> str:
    if "endpoint health" in text:
        return json.dumps([{"endpoint": f"https://10.90.0.{n}:2379", "health": True} for n in SERVERS])
    if "endpoint status -w json" in text:
        return json.dumps([views.status(n, version=newest("etcd").parts[-3].removeprefix("v")) for n in SERVERS])
    if "member list -w json" in text:
        return json.dumps({"members": [views.member(n, f"cp-{n}") for n in SERVERS]})
    if "member list" in text:
        return "\n".join(f"{n}, started, cp-{n}, https://10.90.0.{n}:2380, https://10.90.0.{n}:2379, false" for n in SERVERS)
    return ""


def _sign_login(host: Host, text: str) -> str:
    command = text.replace("/etc/kubernetes/pki/ca.", f"{host.api.server.folder}/client-ca.")
    return subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True).stdout


# A part of a step's text -> its effect and its output. The first that fits counts.
_HANDLERS = {
    'echo "clock=': _inspect,
    "echo kube.state=joined": _probe,
    f"mv -fT {STAMPS}/": _stamp,
    "cat /var/lib/sloth/host-keys/": lambda host, _: f"{host.host_key}\n{host.host_key}",
    "test -d /etc/ssh": lambda *_: "",
    "sha256sum -c --status": lambda *_: "",  # every artifact is there already
    f"cat {OWN.public_key}": lambda host, _: host.mesh_key,
    "sloth-mesh sync": _apply_peers,
    "sloth-mesh check": _check_peers,
    f"sha256sum {OWN.peers}/": _list_peers,
    f"rm -f {OWN.peers}/": _remove_peer,
    "&& echo member;": lambda *_: "",
    "kubeadm token create": lambda *_: "kubeadm join --token abcdef.0123456789abcdef --discovery-token-ca-cert-hash sha256:00",
    "kubeadm init phase upload-certs": lambda *_: "ab" * 32,
    "jws-kubeconfig-": lambda *_: "",  # no controller signs the token
    "/member.new": _join,
    "kubelet.key -pubout": lambda *_: "key",
    "admin.conf | base64": lambda host, _: base64.b64encode(host.api.kubeconfig.encode()).decode(),
    "| openssl x509 -CA ": _sign_login,
    "etcdctl ": _ask_etcd,
}
