"""Renders manifests with `kustomize build` (or `kubectl kustomize`) and `helm template`.

The command lines follow kustomize 5 (`kustomize build --help`), kubectl 1.36, and Helm 3 and 4 (helm.sh/docs, "helm template").
Hooks and tests belong to Helm's release life cycle and are omitted. The charts of addons do have that life cycle (see
`HelmChart`).
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.model.mask_guessable_secrets import work_for_owner

if TYPE_CHECKING:
    from sloth.kube import Client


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
    client: Client | None = None  # of the cluster that its templates see
    warn: Callable[[str], None] = lambda _: None


def read_capabilities(client: Client) -> Capabilities:
    """Read the cluster's version and kinds. Raises ApiError."""
    from sloth.kube.wire import Request, loads, ok

    request = Request("GET", "/version", what="get /version")
    version = loads(ok(client.send(request), request).body)["gitVersion"]
    kinds = client.resources()
    found = {each.api_version for each in kinds} | {f"{each.api_version}/{each.kind}" for each in kinds}
    return Capabilities(str(version), tuple(sorted(found)))


def render_kustomization(folder: str, mirror: str = "") -> tuple[str, bytes]:
    """Render a kustomization, which may use `helmCharts`. Helm may be downloaded from `mirror`. Raises KubernetesError."""
    from sloth.manifests.run_helm import find_helm, isolated_environment
    from sloth.manifests.run_render_program import run_program
    from sloth.model.withhold_program_output import quote_output

    tool, kubectl = shutil.which("kustomize"), shutil.which("kubectl")
    if not (tool or kubectl):
        raise KubernetesError(
            "kube/no-tool",
            "kustomize or kubectl is not installed, but this source needs it",
            hint="install kustomize, or render elsewhere and pipe the result: … | sloth kube apply --filename -",
        )
    command = [tool, "build", folder] if tool else [str(kubectl), "kustomize", folder]
    try:
        with work_for_owner():  # its messages decide about a second try
            return f"kustomize {folder}", run_program(command)
    except KubernetesError as error:
        if "must specify --enable-helm" not in error.detail:  # kustomize, api/internal/builtins/HelmChartInflationGenerator.go
            error.detail = quote_output(error.detail)
            raise
    command += ["--enable-helm", "--helm-command", find_helm(mirror)]
    return f"kustomize {folder}", run_program(command, isolated_environment())


def render_chart(chart: Chart) -> tuple[str, bytes]:
    """Render a chart with its CRDs and without tests. Hooks are left out with a warning. Raises KubernetesError."""
    from sloth.addon_manager.run_helm_hooks import format_hook_names, list_hook_events
    from sloth.manifests.chart_files import read_objects
    from sloth.manifests.run_helm import dry_run

    words = ["template", chart.release, chart.chart, "--include-crds", "--skip-tests"]
    words += ["--namespace", chart.namespace or (chart.client.namespace if chart.client else "default")]
    if chart.version:
        words += ["--version", chart.version]
    for file in chart.values:
        words += ["--values", file]
    for setting in chart.settings:
        words += ["--set", setting]
    objects = read_objects(f"the output of {chart.chart}", dry_run(words, chart.client))
    if hooks := format_hook_names(filter(list_hook_events, objects)):
        chart.warn(f"warning: hooks run only for a chart in spec.addons, so these are left out: {hooks}")
    return f"helm {chart.chart}", "\n".join(json.dumps(each) for each in objects if not list_hook_events(each)).encode()
