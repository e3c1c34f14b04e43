"""Where manifests come from: the options that `apply`, `diff` and `validate` share."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.arguments import Option, OptionGroup

if TYPE_CHECKING:
    from sloth.cli.kube.target import KubeTarget
    from sloth.kube import Client
    from sloth.kube.applying.manifests import Manifest
    from sloth.kube.resource import Resource
    from sloth.manifests.sources import Sources

_MANY = list[str] | None


class ManifestOptions(msgspec.Struct, OptionGroup, frozen=True):
    """Manifests from files, the web, Kustomize and Helm."""

    files: Annotated[
        _MANY, Option("--filename", "-f", metavar="FILE", help="File, folder, https:// URL, or - for stdin; repeatable.")
    ] = None
    kustomize: Annotated[
        _MANY, Option("--kustomize", "-k", metavar="FOLDER", help="Kustomize folder; needs kustomize or kubectl.")
    ] = None
    chart: Annotated[str, Option("--helm", metavar="CHART", help="Folder, archive, oci:// URL or REPO/NAME.")] = ""
    release: Annotated[str, Option("--helm-name", metavar="NAME", help="Release name. Default: the name of the set.")] = ""
    version: Annotated[str, Option("--helm-version", metavar="VERSION", help="Chart version.")] = ""
    values: Annotated[_MANY, Option("--helm-values", metavar="FILE", help="Values file for the chart; repeatable.")] = None
    settings: Annotated[_MANY, Option("--helm-set", metavar="KEY=VALUE", help="Value for the chart; not for secrets.")] = None
    digests: Annotated[_MANY, Option("--sha256", metavar="SUM", help="Checksum of each URL, in the same order.")] = None
    below: Annotated[bool, Option("--recursive/--no-recursive", "-R", help="Read subfolders too (default).")] = True
    plain_http: Annotated[bool, Option("--allow-http", help="Allow http:// URLs without a checksum.")] = False

    def sources(self, target: KubeTarget, set_name: str = "") -> Sources:
        """The sources, made once for all clusters. Raises UsageError."""
        return target.shared("sources", lambda: self._sources(target.namespace, set_name))

    def _sources(self, namespace: str, set_name: str) -> Sources:
        from sloth.manifests.rendered import Chart
        from sloth.manifests.sources import Sources

        name = self.release or set_name or "release"
        lists = (tuple(self.values or ()), tuple(self.settings or ()))
        charts = [Chart(self.chart, name, namespace, self.version, *lists)] if self.chart else []
        files, folders, digests = (tuple(each or ()) for each in (self.files, self.kustomize, self.digests))
        return Sources(files, folders, charts, digests, self.plain_http, self.below)


def manifests(target: KubeTarget, sources: Sources) -> list[Manifest]:
    """All objects of the sources, which are read once for all clusters. Raises UsageError, KubernetesError.

    Charts are rendered for each cluster: they depend on its version, kinds and objects.
    """
    from sloth.kube.applying.manifests import read

    if not sources.charts:
        return read(target.shared("texts", sources.read))
    from dataclasses import replace

    with target.client() as client:
        return read(replace(sources, charts=[replace(chart, client=client) for chart in sources.charts]).read())


def named_in(
    target: KubeTarget, client: Client, files: Sequence[str], kustomize: Sequence[str] = ()
) -> list[tuple[Resource, str, str]]:
    """Kind, namespace and name of each object in files, folders, stdin and addresses. Raises UsageError, KubernetesError."""
    from sloth.manifests.sources import Sources

    found = []
    for each in manifests(target, Sources(files, kustomize)):
        resource = client.resource(each.kind)
        found.append((resource, client.place(resource, each.namespace or None), each.name))
    return found
