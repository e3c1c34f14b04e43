"""Where manifests come from: the options that `apply`, `diff` and `validate` share."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, TypeVar

import msgspec

from sloth.cli.kube.declare_subcommands import Option, OptionGroup
from sloth.errors import KubernetesError, UsageError

if TYPE_CHECKING:
    from sloth.cli.kube.cluster_and_user_options import KubeTarget
    from sloth.kube.applying.parse_manifests import Manifest
    from sloth.manifests.read_apply_sources import Sources

T = TypeVar("T")
_MANY = list[str] | None


class ManifestOptions(msgspec.Struct, OptionGroup, frozen=True):
    """Manifests from files, the web, Kustomize and Helm."""

    files: Annotated[
        _MANY, Option("--filename", "-f", metavar="FILE", help="File, directory, https:// URL, or - for stdin; repeatable.")
    ] = None
    kustomize: Annotated[
        _MANY, Option("--kustomize", "-k", metavar="FOLDER", help="Kustomize directory; needs kustomize or kubectl.")
    ] = None
    chart: Annotated[str, Option("--helm", metavar="CHART", help="Directory, archive, oci:// URL or REPO/NAME.")] = ""
    release: Annotated[str, Option("--helm-name", metavar="NAME", help="Release name. Default: the name of the set.")] = ""
    version: Annotated[str, Option("--helm-version", metavar="VERSION", help="Chart version.")] = ""
    values: Annotated[_MANY, Option("--helm-values", metavar="FILE", help="Values file for the chart; repeatable.")] = None
    settings: Annotated[_MANY, Option("--helm-set", metavar="KEY=VALUE", help="Value for the chart; not for secrets.")] = None
    digests: Annotated[_MANY, Option("--sha256", metavar="SUM", help="Checksum of each URL, in the same order.")] = None
    below: Annotated[bool | None, Option("--recursive/--no-recursive", "-R", help="Read subfolders too (default).")] = None
    plain_http: Annotated[bool, Option("--allow-http", help="Allow http:// URLs without a checksum.")] = False

    def sources(self, target: KubeTarget, set_name: str = "") -> Sources:
        """Return the manifest sources, which are built once for all clusters. Raises UsageError."""
        return target.shared("sources", lambda: self._sources(target.namespace, set_name))

    def _sources(self, namespace: str, set_name: str) -> Sources:
        from sloth.manifests.read_apply_sources import Sources
        from sloth.manifests.render_kustomize_and_helm import Chart

        if not self.chart and (self.release or self.version or self.values or self.settings):
            raise UsageError("kube/target", "the options --helm-... need a chart", hint="add --helm CHART")
        name = self.release or set_name or "release"
        lists = (tuple(self.values or ()), tuple(self.settings or ()))
        charts = [Chart(self.chart, name, namespace, self.version, *lists)] if self.chart else []
        files, folders, digests = (tuple(each or ()) for each in (self.files, self.kustomize, self.digests))
        return Sources(files, folders, charts, digests, self.plain_http, self.below is not False)


def read_manifests(
    target: KubeTarget, sources: Sources, *, check_namespace: bool = True, need_names: bool = True
) -> list[Manifest]:
    """Return all objects of the sources. Files are read once for all clusters. Raises UsageError or KubernetesError.

    Charts are rendered for each cluster, because a chart depends on the cluster's version, kinds and objects. Charts may use
    other namespaces.
    """
    from sloth.kube.applying.parse_manifests import parse_manifests

    if not all((*sources.files, *sources.kustomize)):  # an unset variable in a script must not mean the current folder
        raise UsageError("kube/no-file", "the name of a file or directory is empty", hint="--filename FILE")
    files = replace(sources, charts=())
    texts = target.shared("texts", files.read) if files.named or not sources.charts else []
    found = parse_manifests(texts, need_names=need_names)
    if check_namespace:
        _check_namespace(target, found)
    if not sources.charts:
        return found
    from sloth.manifests.read_apply_sources import Sources

    with target.client() as client:
        rendered = Sources(charts=[replace(chart, client=client, warn=target.say) for chart in sources.charts]).read()
    return parse_manifests([*texts, *rendered], need_names=need_names)


def _check_namespace(target: KubeTarget, found: Sequence[Manifest]) -> None:
    """Refuse manifests that name another namespace than --namespace. Raises UsageError."""
    others = [each for each in found if target.namespace and each.namespace not in ("", target.namespace)]
    if not others:
        return
    with target.client() as client:
        for each in others:
            with suppress(UsageError):  # its CRD may be among the manifests
                if not client.resource(each.kind).namespaced:
                    continue
            raise UsageError(
                "kube/other-namespace",
                f"{each.object['kind']} {each.name} is in namespace {each.namespace}, but --namespace is {target.namespace}",
                detail="nothing was changed",
                where=each.where,
                hint=f"use --namespace {each.namespace}, or leave it out",
            )


def filter_by_labels(found: Sequence[Manifest], selector: str) -> list[Manifest]:
    from sloth.kube.label_selectors import matches_selector

    return [each for each in found if matches_selector(each.object["metadata"].get("labels") or {}, selector)]


def require_objects(found: list[T], action: str) -> list[T]:
    """Return `found`. Raises KubernetesError if it is empty, because the program that writes to the pipe has probably failed."""
    if not found:
        raise KubernetesError(
            "kube/nothing-there",
            f"no objects passed to {action}",
            detail="the input is empty, or the selector matches nothing",
            hint="check --filename and --selector",
        )
    return found


def warn_of_subfolders(target: KubeTarget, sources: Sources, found: Sequence[Manifest]) -> None:
    """Warn about the subdirectories that were read, because kubectl skips subdirectories without --recursive."""
    named = {Path(name) for each in sources.files for name in each.split(",")}
    files = {Path(each.where.rpartition(":")[0]) for each in found} - named
    folders = sorted({str(file.parent) for file in files if file.parent not in named and named & set(file.parents)})
    if folders:
        target.say(f"Warning: also reading subfolders ({', '.join(folders)}); --no-recursive leaves them out")
