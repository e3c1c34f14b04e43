"""Manifests rendered by `kustomize build` (or `kubectl kustomize`) and `helm template`.

The command lines are those of kustomize 5 (`kustomize build --help`), kubectl 1.36 and Helm 3 and 4 (helm.sh/docs, "helm
template"). Hooks and tests belong to Helm's life cycle and are omitted.
"""

from __future__ import annotations

import logging
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.model.limits import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

log = logging.getLogger(__name__)
SECONDS = 300.0  # a chart may have to be fetched first
_MUCH = 2000  # characters of what a tool says


@dataclass(frozen=True, slots=True)
class Capabilities:
    """What charts ask for in `.Capabilities`: the cluster's version, and its groups and kinds."""

    version: str
    kinds: Sequence[str]


@dataclass(frozen=True, slots=True)
class Chart:
    """A chart (folder, archive, `oci://` URL or REPOSITORY/NAME), with release name and values."""

    chart: str
    release: str
    namespace: str = ""
    version: str = ""
    values: Sequence[str] = ()
    settings: Sequence[str] = ()
    hooks: bool = False  # include objects that only Helm itself would run
    cluster: Capabilities | None = None  # None = whatever this Helm assumes


def capabilities(client: Client) -> Capabilities:
    """Version and kinds of a cluster. Raises ApiError."""
    from sloth.kube.wire import Request, loads, ok

    request = Request("GET", "/version", what="get /version")
    version = loads(ok(client.send(request), request).body)["gitVersion"]
    kinds = client.resources()
    found = {each.api_version for each in kinds} | {f"{each.api_version}/{each.kind}" for each in kinds}
    return Capabilities(str(version), tuple(sorted(found)))


def kustomize(folder: str) -> tuple[str, bytes]:
    """Render a kustomization. Raises KubernetesError."""
    tool = shutil.which("kustomize")
    kubectl = shutil.which("kubectl")
    if tool:
        return f"kustomize {folder}", _run([tool, "build", folder])
    if kubectl:
        return f"kustomize {folder}", _run([kubectl, "kustomize", folder])
    raise _missing("kustomize", "kustomize or kubectl is not")


def helm(chart: Chart) -> tuple[str, bytes]:
    """Render a chart, including custom resource definitions, without tests. Raises KubernetesError."""
    command = [_helm(), "template", chart.release, chart.chart, "--include-crds"]
    command += ["--skip-tests"] if chart.hooks else ["--no-hooks", "--skip-tests"]
    if chart.namespace:
        command += ["--namespace", chart.namespace]
    if chart.version:
        command += ["--version", chart.version]
    for file in chart.values:
        command += ["--values", file]
    for setting in chart.settings:
        command += ["--set", setting]
    if chart.cluster:
        command += ["--kube-version", chart.cluster.version, "--api-versions", ",".join(chart.cluster.kinds)]
    return f"helm {chart.chart}", _run(command)


def pull_chart(chart: str, version: str, folder: Path) -> Path:
    """Download and unpack a chart below a new folder; returns the chart's own. Raises KubernetesError."""
    wanted = ["--version", version] if version else []
    _run([_helm(), "pull", chart, *wanted, "--untar", "--untardir", str(folder)])
    return next(folder.glob("*/Chart.yaml")).parent


def _helm() -> str:
    tool = shutil.which("helm")
    if not tool:
        raise _missing("helm", "helm is not")
    return tool


def _missing(tool: str, what: str) -> KubernetesError:
    return KubernetesError(
        "kube/no-tool",
        f"{what} installed, but this source needs it",
        hint=f"install {tool}, or render elsewhere and pipe the result: … | sloth kube apply --filename -",
    )


def _run(command: Sequence[str]) -> bytes:
    """Run the tool and return its output. Shows its messages after a failure, which name files and lines."""
    log.debug("running %s", " ".join(command[:3]))
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=stretched(SECONDS), check=False)
    except subprocess.TimeoutExpired as error:
        raise _failed(command, f"timed out after {stretched(SECONDS):g} s") from error
    except OSError as error:
        raise _failed(command, str(error)) from error
    if done.returncode:
        said = done.stderr.decode(errors="replace").strip()
        raise _failed(command, f"exit code {done.returncode}\n{said[-_MUCH:]}")
    return done.stdout


def _failed(command: Sequence[str], why: str) -> KubernetesError:
    words = " ".join([command[0].rpartition("/")[2], *command[1:3]])
    return KubernetesError("kube/render", f"`{words}` failed", detail=why, hint=f"run it by hand: {words}")
