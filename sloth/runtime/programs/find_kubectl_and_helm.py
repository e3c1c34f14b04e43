"""Finds kubectl and helm. The user's own programs take precedence over the versions that sloth pins."""

from __future__ import annotations

import os
import re
import shutil
from contextlib import suppress
from dataclasses import replace

from sloth.errors import KubernetesError, MachinesError, SlothError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.kube.client import Client
from sloth.kube.wire import Request
from sloth.model.architecture import get_local_platform
from sloth.model.node_binary_and_image_types import Need

PINNED = ("kubectl", "helm")
_VERSION_TIMEOUT = 10.0  # seconds


def find_program(name: str, client: Client) -> str:
    """Return the executable for `name`. A missing kubectl or helm is replaced by sloth's pinned one. Raises KubernetesError."""
    if name not in PINNED or shutil.which(name):
        return name
    if name == "kubectl":
        return _install_kubectl(choose_kubectl(_read_cluster_minor(client)))
    from sloth.manifests.run_helm import find_helm

    return find_helm()


def _read_cluster_minor(client: Client) -> str:
    """Return the cluster's minor version, such as `1.36`, or "" if the request fails.

    kubectl reports the failure itself if its command needs the cluster.
    """
    try:
        answer = client.with_timeout(_VERSION_TIMEOUT).send(Request("GET", "/version"))
    except SlothError:
        return ""
    found = re.search(rb'"gitVersion":\s*"v(\d+\.\d+)', answer.body)
    return found[1].decode() if found else ""


def choose_kubectl(minor: str) -> Need:
    """Choose the kubectl download for this machine's system: the nodes' version of `minor`, or else the newest version."""
    from sloth import registry

    kubeadm = registry.distribution("kubeadm")
    versions = kubeadm.versions()
    version = next((each for each in versions if each.startswith(f"v{minor}.")), versions[0])
    need = next(need for need in kubeadm.needs(version) if need.name == "kubectl")
    system, _ = get_local_platform()
    url = need.url.replace("/linux/", f"/{system}/")
    return replace(need, system=system, url=url, checksum_url=f"{url}.sha256")


def _install_kubectl(need: Need) -> str:
    from sloth.artifacts.install_local_programs import MIRROR, install_program

    path = cache_dir() / "engine" / f"kubectl-{need.version}" / "kubectl"  # it takes its name from the file
    with suppress(MachinesError):
        return str(install_program(need, path, mirror=str(cache_dir() / "mirror")))
    try:
        return str(install_program(need if os.environ.get(MIRROR) else replace(need, source=""), path))  # never a build
    except MachinesError as error:
        raise KubernetesError(
            "kube/no-tool",
            f"kubectl is not installed, and kubectl {need.version} cannot be downloaded",
            detail=f"{error.summary}\n{error.detail}".strip(),
            hint=f"put kubectl in PATH, or set {MIRROR} to a mirror that has it",
        ) from error
