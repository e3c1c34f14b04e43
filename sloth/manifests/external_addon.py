"""Objects of addons that are not in the catalogue: from a chart, a folder, a Git repository or an OCI artifact.

They are always rendered here, for the version and the kinds of the cluster, and applied by sloth. So a chart's hooks do not run.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Any

from sloth.contracts.secret_ref import resolve
from sloth.errors import KubernetesError, UsageError
from sloth.manifests.rendered import Chart, capabilities, helm, kustomize, pull_chart
from sloth.manifests.source_pins import SourcePins
from sloth.manifests.sources import Sources
from sloth.model.limits import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.model.spec import AddonSpec

_KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_HOOK = "helm.sh/hook"  # annotation of objects that only Helm itself would run
_SECONDS = 300.0  # for a repository


@dataclass(frozen=True)
class ExternalAddons:
    """`below`: the spec's folder, where relative paths begin; None if the spec comes from the record."""

    below: Path | None
    pins: SourcePins = field(default_factory=SourcePins)

    def __call__(self, addon_spec: AddonSpec, client: Client) -> Sequence[dict[str, Any]]:
        """Its objects for that cluster. Raises UsageError, KubernetesError, MachinesError, CredentialsError."""
        from sloth.kube.applying.manifests import read

        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sloth-addon-")))
            found = [each.object for each in read(self._texts(addon_spec, client, folder))]
        found = [each for each in found if not (each["metadata"].get("annotations") or {}).get(_HOOK)]
        return [*_space(addon_spec), *(_placed(each, addon_spec, client) for each in found)]

    def _texts(self, addon_spec: AddonSpec, client: Client, folder: Path) -> Iterable[tuple[str, bytes]]:
        if addon_spec.files:
            return [self._chart(addon_spec, str(_written(addon_spec.files, folder / "chart")), client, folder)]
        if addon_spec.chart:
            local = (
                not addon_spec.chart.startswith(("oci://", "https://", "http://"))
                and self._at(addon_spec, addon_spec.chart).exists()
            )
            place = (
                self._at(addon_spec, addon_spec.chart)
                if local
                else pull_chart(addon_spec.chart, addon_spec.version, folder / "chart")
            )
            if not local:
                self.pins.check(addon_spec.chart, addon_spec.version, place)
            return [self._chart(addon_spec, str(place), client, folder)]
        if addon_spec.git:
            _clone(addon_spec, folder / "repository")
            self.pins.check(addon_spec.git, addon_spec.ref, folder / "repository")
            place = folder / "repository" / addon_spec.path
        elif addon_spec.oci:
            _pull(addon_spec, folder / "artifact")
            address, _, tag = addon_spec.oci.rpartition(":")
            self.pins.check(address, tag, folder / "artifact")
            place = folder / "artifact" / addon_spec.path
        else:
            place = self._at(addon_spec, addon_spec.path)
        if (place / "Chart.yaml").is_file():
            return [self._chart(addon_spec, str(place), client, folder)]
        if any((place / name).is_file() for name in _KUSTOMIZATIONS):
            return [kustomize(str(place))]
        return Sources(files=[str(place)]).read()

    def _at(self, addon_spec: AddonSpec, path: str) -> Path:
        if self.below is None and not Path(path).expanduser().is_absolute():
            raise UsageError(
                "addons/no-folder",
                f"{addon_spec.name} comes from {path}, which is next to the spec file",
                hint="use --file with the spec instead of --cluster",
            )
        return (self.below or Path()) / Path(path).expanduser()

    def _chart(self, addon_spec: AddonSpec, chart: str, client: Client, folder: Path) -> tuple[str, bytes]:
        made = Chart(
            chart, addon_spec.name, addon_spec.namespace, addon_spec.version, values=self._values(addon_spec, folder), hooks=True
        )
        return helm(replace(made, cluster=capabilities(client)))

    def _values(self, addon_spec: AddonSpec, folder: Path) -> Sequence[str]:
        """Files with values: the user's own, then those of the spec with their secrets."""
        file = addon_spec.values.get("file") if len(addon_spec.values) == 1 else None
        own = {} if isinstance(file, str) else dict(addon_spec.values)
        for path, ref in addon_spec.secrets.items():
            _put(own, path.split("."), resolve(ref).reveal())
        names = [str(self._at(addon_spec, file))] if isinstance(file, str) else []
        if own:
            import json

            target = folder / "values.json"
            target.touch(mode=0o600)
            target.write_text(json.dumps(own), encoding="utf-8")
            names.append(str(target))
        return names


def _written(files: Mapping[str, str], folder: Path) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8", errors="surrogateescape")
    return folder


def _put(values: dict[str, Any], path: Sequence[str], value: str) -> None:
    for name in path[:-1]:
        values[name] = dict(values.get(name) or {})
        values = values[name]
    values[path[-1]] = value


def _space(addon_spec: AddonSpec) -> list[dict[str, Any]]:
    return [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": addon_spec.namespace}}] if addon_spec.namespace else []


def _placed(item: dict[str, Any], addon_spec: AddonSpec, client: Client) -> dict[str, Any]:
    """The object in the addon's namespace, unless it names one or has none."""
    meta = item["metadata"]
    if meta.get("namespace"):
        return item
    try:
        namespaced = client.resource(f"{item['apiVersion']}/{item['kind']}").namespaced
    except UsageError:  # its kind comes with the addon
        namespaced = bool(addon_spec.namespace)
    return {**item, "metadata": {**meta, "namespace": addon_spec.namespace or "default"}} if namespaced else item


def _clone(addon_spec: AddonSpec, folder: Path) -> None:
    """Fetch one commit. Raises KubernetesError."""
    env = {**os.environ, "GIT_TERMINAL_PROMPT": "0", "GIT_ALLOW_PROTOCOL": "https:ssh:file"}
    for command in (
        ["git", "init", "--quiet", str(folder)],
        ["git", "-C", str(folder), "fetch", "--quiet", "--depth", "1", "--", addon_spec.git, addon_spec.ref],
        ["git", "-C", str(folder), "-c", "core.autocrlf=false", "checkout", "--quiet", "FETCH_HEAD"],
    ):
        try:
            done = subprocess.run(
                command,
                env=env,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=stretched(_SECONDS),
                check=False,
                text=True,
            )
            why = "" if done.returncode == 0 else done.stderr.strip()[-2000:] or f"exit code {done.returncode}"
        except (OSError, subprocess.TimeoutExpired) as error:
            why = str(error)
        if why:
            raise KubernetesError(
                "addons/no-repository",
                f"{addon_spec.name}: cannot fetch {addon_spec.ref} of {addon_spec.git}",
                detail=why,
                hint=f"git ls-remote {quote(addon_spec.git)}",
            )


def _pull(addon_spec: AddonSpec, folder: Path) -> None:
    from sloth.artifacts.fetch import Http
    from sloth.artifacts.registry_pull import pull_folder

    pull_folder(addon_spec.oci.removeprefix("oci://"), folder, http=Http())
