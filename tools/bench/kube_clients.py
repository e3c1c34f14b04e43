"""Installs the other Kubernetes clients that the benchmarks compare with, and writes a kubeconfig for all clients."""

from __future__ import annotations

import base64
import os
import subprocess
import sys
import venv
from pathlib import Path

import yaml

from tests.kube.real import RealKube

PINNED = ("lightkube==1.0.1", "lightkube-models==1.37.0.8", "kubernetes==37.0.2", "kr8s==0.20.15")


def bench_home() -> Path:
    """Where that environment is, or will be."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "sloth" / "bench-kube-venv"


def bench_python() -> str:
    """The interpreter of an environment with the other clients; made when it is missing or differs from PINNED."""
    home = bench_home()
    stamp, python = home / "pinned", home / "bin" / "python"
    wanted = "\n".join((*PINNED, sys.version))
    if not stamp.is_file() or stamp.read_text() != wanted:
        venv.create(home, with_pip=True, clear=True)
        subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *PINNED], check=True)
        subprocess.run([python, "-m", "compileall", "-q", str(home / "lib")], check=False)
        stamp.write_text(wanted)
    return str(python)


def kubeconfig(server: RealKube) -> str:
    """For all of them; the official client and kr8s know no `tls-server-name`, and the certificate has 127.0.0.1 in it too."""
    connection = server.connection
    assert connection.token
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "b",
        "clusters": [
            {
                "name": "b",
                "cluster": {
                    "server": connection.server,
                    "certificate-authority-data": base64.b64encode(connection.ca).decode(),
                },
            }
        ],
        "users": [{"name": "b", "user": {"token": connection.token.reveal()}}],
        "contexts": [{"name": "b", "context": {"cluster": "b", "user": "b", "namespace": "default"}}],
    }
    return yaml.safe_dump(document)  # as kubeconfigs are, which costs those who read YAML with Python
