"""Finds and runs `helm`, which is pinned, installed on first use, and isolated from the user's kubeconfig."""

from __future__ import annotations

import json
import os
import re
import shutil
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, MachinesError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.manifests.run_render_program import run_program
from sloth.model.architecture import get_local_platform
from sloth.model.node_binary_and_image_types import Need

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.wire import Object
    from sloth.manifests.record_helm_lookups import ResponseLog

VERSION = "v4.2.0"  # the one that the tests run
_OLDEST = (3, 13)  # has `--dry-run=server`
_RELEASES = "https://get.helm.sh"  # helm/helm, scripts/get-helm-4
# These would lead Helm to another cluster or namespace, or make it print values (helm.sh/docs/helm/helm).
_IGNORED = ("HELM_KUBE", "HELM_NAMESPACE", "HELM_DRIVER", "HELM_DEBUG", "KUBERNETES_")
_INSTALLING = threading.Lock()  # addons are rendered side by side


def describe_helm_artifact() -> Need:
    """Describe the pinned Helm release for this machine, which is verified against its published checksum."""
    system, _ = get_local_platform()
    url = f"{_RELEASES}/helm-{{version}}-{system}-{{arch}}.tar.gz"
    member = f"{system}-{{arch}}/helm"
    return Need(name="helm", version=VERSION, kind="binary", url=url, checksum_url=f"{url}.sha256", member=member, system=system)


def find_helm(mirror: str = "", authorities: str = "") -> str:
    """Return the path of Helm: the pinned binary, else a recent version in PATH, else a download of the pinned binary.

    The download comes from a mirror or from Helm's server. Raises KubernetesError.
    """
    pinned = cache_dir() / "engine" / f"helm-{VERSION}"
    with _INSTALLING:
        if not pinned.is_file() and (own := shutil.which("helm")) and _is_supported_helm(own):
            return own
        from sloth.artifacts.install_local_programs import MIRROR, install_program

        for each in filter(None, (mirror, str(cache_dir() / "mirror"))):
            with suppress(MachinesError):  # it may have been made for a spec without charts
                return str(install_program(describe_helm_artifact(), pinned, mirror=each, authorities=authorities))
        try:
            return str(install_program(describe_helm_artifact(), pinned, authorities=authorities))
        except MachinesError as error:
            raise KubernetesError(
                "kube/no-tool",
                f"charts need Helm, and Helm {VERSION} cannot be downloaded",
                detail=f"{error.summary}\n{error.detail}".strip(),
                hint=f"put Helm {'.'.join(map(str, _OLDEST))} or newer in PATH, or set {MIRROR} to a mirror that has it",
            ) from error


@cache
def _is_supported_helm(program: str) -> bool:
    try:
        found = re.match(rb"v(\d+)\.(\d+)", run_program([program, "version", "--short"]))
    except KubernetesError:
        return False
    return found is not None and (int(found[1]), int(found[2])) >= _OLDEST


def isolated_environment() -> dict[str, str]:
    """The environment of this process, without anything that leads Helm to a cluster."""
    return {**{name: value for name, value in os.environ.items() if not name.startswith(_IGNORED)}, "KUBECONFIG": os.devnull}


def run_helm(words: Sequence[str], settings: Mapping[str, str] | None = None, mirror: str = "", authorities: str = "") -> bytes:
    """Run Helm and return its output. `settings` are environment variables. Raises KubernetesError."""
    return run_program([find_helm(mirror, authorities), *words], {**isolated_environment(), **(settings or {})})


def dry_run(
    words: Sequence[str],
    client: Client | None,
    *,
    coming: Sequence[Object] = (),
    previous: Sequence[Object] = (),
    settings: Mapping[str, str] | None = None,
    mirror: str = "",
    log: ResponseLog | None = None,
) -> bytes:
    """Run Helm's `install`, `upgrade` or `template` so that templates can query the cluster, if a cluster exists.

    With the memory driver, Helm reads the `previous` releases from a file, and checks neither the validity nor the ownership of
    objects (pkg/cmd/root.go, `loadReleasesInMemory`). sloth makes both checks itself, and knows which kinds are about to be
    installed (`coming`). Raises SlothError.
    """
    from sloth.manifests.helm_read_only_proxy import serve_api

    with (
        tempfile.TemporaryDirectory(prefix="sloth-helm-") as name,
        serve_api(client, coming, log) if client else nullcontext() as url,
    ):
        if url is None:
            return run_helm(words, settings, mirror)
        kubeconfig, releases = Path(name, "kubeconfig"), Path(name, "releases")
        kubeconfig.touch(mode=0o600)
        kubeconfig.write_text(json.dumps(_build_kubeconfig(url)), encoding="utf-8")
        releases.write_text(json.dumps(previous), encoding="utf-8")
        own = {"KUBECONFIG": kubeconfig, "KUBECACHEDIR": name, "HELM_DRIVER": "memory", "HELM_MEMORY_DRIVER_DATA": releases}
        settings = {**(settings or {}), **{key: str(value) for key, value in own.items()}}
        return run_helm([*words, "--dry-run=server"], settings, mirror)


def _build_kubeconfig(url: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "sloth",
        "clusters": [{"name": "sloth", "cluster": {"server": url}}],
        "contexts": [{"name": "sloth", "context": {"cluster": "sloth"}}],
    }
