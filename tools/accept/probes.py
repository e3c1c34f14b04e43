"""Uses an addon for its purpose: applies the objects of a file in uses/, and runs its probes."""

from __future__ import annotations

import base64
import re
import secrets
import shlex
from collections.abc import Mapping
from contextlib import closing
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from string import Template
from typing import Any

import yaml
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256

from tools.accept.addons import ENTRIES
from tools.accept.commands import Failed, Sloth, retry

USES = Path(__file__).with_name("uses")


def read_use(name: str) -> dict[str, Any]:
    """Read the check of an addon, with the check that it extends."""
    use = _read_file(ENTRIES[name].use)
    if "extends" not in use:
        return use
    base = _read_file(use["extends"])
    return {**base, **use, "lasting": [*base["lasting"], *use["lasting"]]}


def _read_file(stem: str) -> dict[str, Any]:
    return dict(yaml.safe_load((USES / f"{stem}.yaml").read_text("utf-8")))


def fill(value: Any, variables: Mapping[str, str]) -> Any:
    """Replace `$name` in all texts. Other names stay, for the shell."""
    if isinstance(value, dict):
        return {key: fill(item, variables) for key, item in value.items()}
    if isinstance(value, list):
        return [fill(item, variables) for item in value]
    return Template(value).safe_substitute(variables) if isinstance(value, str) else value


def build_objects(use: Mapping[str, Any], variables: Mapping[str, str]) -> list[Any]:
    """Return the namespace of one round, a web server for each entry of `servers`, and the other objects."""
    objects = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "$ns", "labels": use.get("labels", {})}}]
    manifests = Path(__file__).with_name("server.yaml").read_text("utf-8")
    for name, pod in use.get("servers", {}).items():
        deployment, service = fill(list(yaml.safe_load_all(manifests)), {"server": name})
        deployment["spec"]["template"]["spec"].update(pod)
        objects += [deployment, service]
    return list(fill([*objects, *use.get("objects", ())], variables))


class AddonCheck:
    """The check of one addon. Each round has its own namespace and text, so that no earlier result can pass it."""

    def __init__(self, sloth: Sloth, name: str) -> None:
        self._sloth = sloth
        self._name = name
        self._use = read_use(name)
        self._rounds: list[dict[str, str]] = []

    def run(self, facts: Mapping[str, str]) -> str:
        """Check what earlier rounds have left, then do a new one. Raises Failed, Stopped."""
        for earlier in self._rounds:
            self._run_probes(self._use.get("lasting", []), earlier)
        namespace = f"accept-{self._name}-{len(self._rounds) + 1}"
        variables = {**facts, "ns": namespace, "text": f"t{secrets.token_hex(8)}", "class": ENTRIES[self._name].storage_class}
        self._rounds.append(variables)
        setup = {"apply": build_objects(self._use, variables)}
        self._run_probes([setup, *self._use.get("probes", ()), *self._use.get("lasting", ())], variables)
        return str(self._use["proves"])

    def _run_probes(self, probes: list[Any], variables: dict[str, str]) -> None:
        for probe in probes:
            output = retry(partial(self._judge, fill(probe, variables), variables["ns"]), probe.get("minutes", 5))
            if "save" in probe:
                variables[probe["save"]] = output

    def _judge(self, probe: Mapping[str, Any], namespace: str) -> str:
        self._sloth.raise_if_stopped()  # not every probe runs a command
        try:
            output = self._act(probe, probe.get("namespace", namespace)).strip()
        except Failed as error:
            if "refusal" in probe and probe["refusal"] in str(error):
                return ""
            raise
        found = re.search(probe.get("expect", ""), output)
        if "refusal" in probe or not found:
            raise Failed(f"{probe}\nanswered: {output!r}")
        return found[1] if found.groups() else output

    def _act(self, probe: Mapping[str, Any], namespace: str) -> str:
        match probe:
            case {"apply": objects}:
                (self._sloth.folder / "addon.yaml").write_text(yaml.safe_dump_all(objects), "utf-8")
                return self._sloth.kube("apply", "-f", "addon.yaml")
            case {"kube": command}:
                verb, *words = shlex.split(command)
                return self._sloth.kube(verb, "-n", namespace, *words)
            case {"in": server, "run": script}:
                return self._sloth.kube("exec", "-n", namespace, f"deployment/{server}", "--quiet", "--", "sh", "-c", script)
            case {"node": node, "run": script}:
                return str(self._sloth.run("nodes", "exec", "--node", node, "--", script))
            case {"get": host}:
                return _get_page(host)
            case {"seal": text, "certificate": certificate}:
                return _seal(text, certificate, f"{namespace}/proof")
        raise ValueError(f"unknown probe: {probe}")


def _seal(text: str, certificate: str, secret_name: str) -> str:
    """Encrypt a value of a SealedSecret (bitnami-labs/sealed-secrets, docs/developer/crypto.md)."""
    public_key = x509.load_pem_x509_certificate(certificate.encode()).public_key()
    if not isinstance(public_key, rsa.RSAPublicKey):
        raise Failed("the controller's certificate has no RSA key")
    key = AESGCM.generate_key(256)
    wrapped = public_key.encrypt(key, padding.OAEP(padding.MGF1(SHA256()), SHA256(), secret_name.encode()))
    encrypted = AESGCM(key).encrypt(bytes(12), text.encode(), None)
    return base64.b64encode(len(wrapped).to_bytes(2) + wrapped + encrypted).decode()


def _get_page(host: str) -> str:
    """Ask from this machine: in the cluster, kube-proxy answers also for an address that nobody announces."""
    try:
        with closing(HTTPConnection(host, timeout=5)) as connection:
            connection.request("GET", "/")
            return connection.getresponse().read(1000).decode(errors="replace")
    except (OSError, HTTPException) as error:
        raise Failed(f"http://{host}/: {error}") from None
