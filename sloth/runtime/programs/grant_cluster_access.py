"""Builds the environment that gives an external program access to a cluster, without the cluster's own credentials."""

from __future__ import annotations

import base64
import json
import os
import secrets
import shlex
import shutil
import ssl
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sloth.kube.client import Client
from sloth.kube.streams.local_api_proxy_server import HOST, serve_relay
from sloth.kube.streams.local_api_proxy_upstream import SendWrite
from sloth.runtime.programs.find_kubectl_and_helm import PINNED

# These overrule a kubeconfig, and would lead to another cluster (helm.sh/docs/helm/helm; client-go, tools/clientcmd).
_OVERRIDES = {"HELM_KUBEAPISERVER", "HELM_KUBECONTEXT", "HELM_KUBETOKEN", "HELM_KUBECAFILE", "HELM_KUBETLS_SERVER_NAME"}
_OVERRIDES |= {"KUBERNETES_MASTER", "KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"}


@contextmanager
def grant_access(client: Client, send_write: SendWrite | None = None) -> Iterator[dict[str, str]]:
    """Yield an environment whose kubeconfig works until the block ends. `send_write`, if given, handles the write requests."""
    token = secrets.token_urlsafe(32)
    with tempfile.TemporaryDirectory(prefix="sloth-with-", ignore_cleanup_errors=True) as name:
        folder = Path(name)
        certificate, tls = _create_tls(folder)
        with serve_relay(client.transport, tls, token, send_write) as url:
            kubeconfig = folder / "kubeconfig"
            kubeconfig.touch(mode=0o600)
            kubeconfig.write_text(_format_kubeconfig(client, url, certificate, token), encoding="utf-8")
            yield _build_environment(kubeconfig)


def _create_tls(folder: Path) -> tuple[bytes, ssl.SSLContext]:
    from sloth.certificates.self_signed import create_self_signed  # slow to import

    certificate, key = create_self_signed("sloth kube with", [HOST])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.NamedTemporaryFile(dir=folder, buffering=0) as pair:
        pair.write(certificate + key)
        tls.load_cert_chain(pair.name)
    return certificate, tls


def _format_kubeconfig(client: Client, url: str, certificate: bytes, token: str) -> str:
    name = client.connection.name or "sloth"
    cluster = {"server": url, "certificate-authority-data": base64.b64encode(certificate).decode()}
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": name, "user": {"token": token}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name, "namespace": client.namespace}}],
    }
    return json.dumps(document)


def _build_environment(kubeconfig: Path) -> dict[str, str]:
    environment = {name: value for name, value in os.environ.items() if name not in _OVERRIDES}
    environment["KUBECONFIG"] = str(kubeconfig)
    environment["KUBECACHEDIR"] = str(kubeconfig.with_name("cache"))  # kubectl caches by port, which another cluster may get
    environment["PATH"] = _add_missing_programs(kubeconfig)
    for name in ("NO_PROXY", "no_proxy"):
        direct = os.environ.get(name) or os.environ.get(name.swapcase(), "")
        environment[name] = direct if direct == "*" else f"{direct},{HOST}".lstrip(",")
    return environment


def _add_missing_programs(kubeconfig: Path) -> str:
    """Return a PATH that has kubectl and helm. A missing one is a script, so that it is downloaded only if it is used."""
    path = os.environ.get("PATH", os.defpath)
    folder = kubeconfig.with_name("bin")
    folder.mkdir()
    for name in PINNED:
        if not shutil.which(name):
            command = shlex.join([sys.executable, "-P", "-m", "sloth.cli.kube.exec_pinned", str(kubeconfig), name])
            script = folder / name
            script.touch(mode=0o700)
            script.write_bytes(os.fsencode(f'#!/bin/sh\nexport PATH={shlex.quote(path)}\nexec {command} "$@"\n'))
    return f"{path}{os.pathsep}{folder}"
