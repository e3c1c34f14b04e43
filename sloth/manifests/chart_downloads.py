"""Downloads charts, their dependencies and OCI artifacts, with the spec's registry logins, mirrors and CAs."""

from __future__ import annotations

import json
import os
import re
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any

from sloth.artifacts.download_addon_manifests import CHART_LAYER
from sloth.artifacts.http_download import Http, Refused, tls_context
from sloth.artifacts.read_docker_credentials import Login, normalize_registry_name
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_pull import parse_image_reference, pull_layer, pull_to_directory, unpack_archive
from sloth.errors import CredentialsError, KubernetesError, MachinesError
from sloth.manifests.chart_files import read_documents
from sloth.manifests.run_helm import run_helm
from sloth.manifests.source_pins import strip_url_credentials
from sloth.model.secret import Reference, Secret
from sloth.model.spec import AddonSpec, ClusterSpec, RegistryLogin
from sloth.net.tls_trust import find_ca_bundle

OCI = "oci://"
_WEB = ("https://", "http://")
_DECLARING = ("Chart.yaml", "requirements.yaml")  # charts of apiVersion v1 have their dependencies in the second
_LOCKS = ("Chart.lock", "requirements.lock")
_MAX_CHART_BYTES = 100 << 20  # bytes of a chart, as in Helm
_EXACT_VERSION = re.compile(r"v?\d+\.\d+\.\d+\S*")


@dataclass(frozen=True)
class Downloads:
    """Downloads the chart or OCI artifact of one addon into `folder`, which is private and empty."""

    spec: AddonSpec
    cluster: ClusterSpec
    folder: Path
    reveal: Callable[[Mapping[str, Any]], str]

    @property
    def _logins(self) -> dict[str, RegistryLogin]:
        """The registry logins by host. The addon's own login applies only to the server that the addon's entry names."""
        found = dict(self.cluster.kubernetes.logins)
        if self.spec.login:
            password = Reference(self.spec.login.password, lambda reference: Secret(self.reveal(reference)))
            found[normalize_registry_name(self.spec.chart or self.spec.oci)] = RegistryLogin(
                username=self.spec.login.username, password=password
            )
        return found

    def _find_web_login(self, address: str) -> Login | None:
        """Return the login for a chart repository. A login is never sent unencrypted."""
        login = self._logins.get(normalize_registry_name(address)) if address.startswith("https://") else None
        return Login(username=login.username, secret=login.password.value) if login else None

    def artifact(self) -> Path:
        """Download and unpack `oci`, and return its directory. Raises KubernetesError, CredentialsError or MachinesError."""
        reference = self.spec.oci.removeprefix(OCI)
        with self._explain_refusal(reference):
            pull_to_directory(reference, self.folder / "artifact", http=self._http(), registries=self._build_registry_config())
        return self.folder / "artifact"

    def chart(self) -> Path:
        """Download `chart`, and return its directory. Raises KubernetesError, CredentialsError or MachinesError."""
        chart, version, target = self.spec.chart, self.spec.version, self.folder / "chart"
        options = ["--untar", "--untardir", str(target), *(["--version", version] if version else [])]
        if self._has_mirror(chart) and ("@" in chart or not version or _EXACT_VERSION.fullmatch(version)):
            self._pull_through_mirror(chart, version, self.folder / "chart.tgz")
            unpack_archive(self.folder / "chart.tgz", target, chart.removeprefix(OCI))
        elif self.spec.login and chart.startswith(_WEB):
            self._pull_with_login(chart, options, target)
        else:
            self._pull_or_log_in(chart, options, target)
        found = next(target.glob("*/Chart.yaml"), None)
        if found is None:
            raise self._download_error(chart, "it has no Chart.yaml")
        return found.parent

    def _has_mirror(self, address: str) -> bool:
        return address.startswith(OCI) and normalize_registry_name(address) in self.cluster.kubernetes.registries

    def _pull_through_mirror(self, chart: str, version: str, archive: Path) -> None:
        """Pull a chart through a registry mirror, which Helm cannot do.

        The version must be exact, because only Helm resolves ranges.
        """
        reference = chart.removeprefix(OCI)
        reference += "" if re.search(r"[:@][^/]*$", reference) else f":{version.replace('+', '_')}"
        with self._explain_refusal(reference):
            pull_layer(reference, CHART_LAYER, archive, http=self._http(), registries=self._build_registry_config())

    def _run_helm(self, words: list[str], settings: Mapping[str, str] | None = None) -> bytes:
        return run_helm(words, settings, self.cluster.artifacts.mirror, self.cluster.network.authorities_pem())

    def _read_helm_env_path(self, variable: str) -> Path:
        return Path(self._run_helm(["env", variable]).decode().strip())

    def _pull_or_log_in(self, chart: str, options: list[str], target: Path) -> None:
        """Pull the chart, and use the host's login only if Helm fails without it.

        The login may be meant only for the images on that host.
        """
        try:
            self._pull_with_helm(chart, options)
        except KubernetesError as error:
            if error.code != "addons/not-downloaded" or not self._find_web_login(chart):
                raise
            self._pull_with_login(chart, options, target)

    def _pull_with_login(self, chart: str, options: list[str], target: Path) -> None:
        """Pull a chart from a repository that requires a login.

        Helm accepts a password only from its repository list or as a command-line argument, and other users can read arguments.
        """
        login = self._find_web_login(chart)
        if login is None:
            raise self._download_error(chart, "a login is sent only over HTTPS")
        if _is_archive_url(chart):
            archive = self.folder / "chart.tgz"
            try:
                headers = {"Authorization": f"Basic {login.basic().reveal()}"}
                archive.write_bytes(self._http().read(chart, headers=headers, limit=_MAX_CHART_BYTES))
            except (Refused, MachinesError) as error:
                raise self._download_error(chart, str(error)) from None
            unpack_archive(archive, target, strip_url_credentials(chart))
            return
        repository, _, name = chart.rpartition("/")
        entry = _with_login({"name": "sloth", "url": repository}, login)
        settings = {**self._helm_settings([chart]), **self._write_repositories([entry])}
        try:
            self._run_helm(["repo", "update"], settings)
            self._run_helm(["pull", *options, f"sloth/{name}"], settings)
        except KubernetesError as error:
            if error.code != "kube/render":
                raise
            raise self._download_error(chart, error.detail) from None

    def _pull_with_helm(self, chart: str, options: list[str]) -> None:
        """Pull `https://HOST/PATH/NAME` as an archive, or else as a chart in the repository at `https://HOST/PATH`."""
        attempts = [[chart]]
        if chart.startswith(_WEB) and not _is_archive_url(chart):
            repository, _, name = chart.rpartition("/")
            attempts.append([name, "--repo", repository])
        reasons = []
        for words in attempts:
            try:
                self._run_helm(["pull", *options, *words], self._helm_settings([chart]))
                return
            except KubernetesError as error:
                if error.code != "kube/render":
                    raise
                reasons.append(error.detail)
        raise self._download_error(chart, "\n".join(reasons))

    def with_dependencies(self, chart: Path) -> Path:
        """Return the chart, or a copy with the missing subcharts added. The user's directory is never changed."""
        if not _lacks_dependencies(chart):
            return chart
        copy = self._copy_chart(Path(os.path.abspath(chart)))
        self._build_dependencies(copy)
        return copy

    def _copy_chart(self, chart: Path) -> Path:
        """Copy a chart and its `file://` dependencies, keeping their relative paths."""
        copy = self.folder / "copy" / chart.relative_to(chart.anchor)
        if not copy.exists() and chart.is_dir():
            shutil.copytree(chart, copy, ignore=shutil.ignore_patterns(".git", ".venv"), ignore_dangling_symlinks=True)
            for other in _local_dependencies(chart):
                self._copy_chart(other)
        return copy

    def _build_dependencies(self, chart: Path, above: tuple[Path, ...] = ()) -> None:
        for other in _local_dependencies(chart):
            if other.is_relative_to(self.folder) and other not in (*above, chart) and _lacks_dependencies(other):
                self._build_dependencies(other, (*above, chart))
        locked = _locked_dependencies(chart)
        mirrored = [
            x for x in locked if self._has_mirror(str(x.get("repository"))) and _EXACT_VERSION.fullmatch(str(x.get("version")))
        ]
        if not mirrored:
            self._build_with_helm(chart)
            return
        with _override_dependencies(chart, [each for each in locked if each not in mirrored]):
            self._build_with_helm(chart)
        (chart / "charts").mkdir(exist_ok=True)
        for each in mirrored:
            name, version = str(each.get("name")), each["version"]
            archive = chart / "charts" / f"{name}-{version}.tgz".replace("/", "-")
            for stale in (chart / "charts").glob("*.tgz"):
                if _is_archive_of(name, stale.name) and not any(stale.name == f"{name}-{x.get('version')}.tgz" for x in locked):
                    stale.unlink()
            self._pull_through_mirror(f"{each['repository'].rstrip('/')}/{name}", version, archive)

    def _build_with_helm(self, chart: Path) -> None:
        addresses = [str(each.get("repository") or "") for each in _read_dependencies(chart)]
        try:
            settings = {**self._helm_settings(addresses), **self._configure_repositories(addresses)}
            self._run_helm(["dependency", "build", str(chart)], settings)
        except KubernetesError as error:
            if error.code != "kube/render":
                raise
            raise self._download_error("the dependencies of its chart", error.detail) from None

    def _configure_repositories(self, addresses: Iterable[str]) -> dict[str, str]:
        """Return the settings that register `addresses`, as Helm needs `helm repo add` for each repository in Chart.lock.

        Repositories that the user has added keep their logins.
        """
        known: list[dict[str, Any]] = []
        with suppress(OSError):
            for document in read_documents(
                "Helm's repositories", self._read_helm_env_path("HELM_REPOSITORY_CONFIG").read_bytes()
            ):
                known += (document.get("repositories") or []) if isinstance(document, dict) else []
        wanted = {}
        for number, address in enumerate(addresses):
            names = (address.rstrip("/"), address.removeprefix("@").removeprefix("alias:"))
            entry = next((each for each in known if each["url"].rstrip("/") == names[0] or each["name"] == names[1]), None)
            if entry or address.startswith(_WEB):
                entry = entry or {"name": f"sloth-{number}", "url": address}
                wanted[names[0]] = entry if entry.get("username") else _with_login(entry, self._find_web_login(entry["url"]))
        return self._write_repositories(list(wanted.values()))

    def _write_repositories(self, entries: list[dict[str, Any]]) -> dict[str, str]:
        """Write a repository list, and return the settings with which Helm knows only these repositories."""
        file = self._write_private_file("repositories.yaml", json.dumps({"repositories": entries}, ensure_ascii=False))
        return {"HELM_REPOSITORY_CONFIG": file, "HELM_REPOSITORY_CACHE": str(self.folder / "indexes")}

    def _helm_settings(self, addresses: Iterable[str]) -> dict[str, str]:
        """Return Helm's environment variables for the spec's registry logins and CAs.

        Without a login in the spec, Helm uses the login of `helm registry login` or `docker login`.
        """
        found = {}
        hosts = {normalize_registry_name(each) for each in addresses if each.startswith(OCI)}
        logins = {host: login for host, login in self._logins.items() if normalize_registry_name(host) in hosts}
        if logins:
            auths: dict[str, Any] = {}
            with suppress(OSError, ValueError, AttributeError):
                auths |= json.loads(self._read_helm_env_path("HELM_REGISTRY_CONFIG").read_bytes()).get("auths") or {}
            for host, login in logins.items():
                name = "https://index.docker.io/v1/" if normalize_registry_name(host) == "docker.io" else host
                auths[name] = {"auth": Login(username=login.username, secret=login.password.value).basic().reveal()}
            found["HELM_REGISTRY_CONFIG"] = self._write_private_file("registry.json", json.dumps({"auths": auths}))
        if authorities := self.cluster.network.authorities_pem():
            # Go reads this file in place of the system's (crypto/x509, root_unix.go).
            system = find_ca_bundle()
            trusted = Path(system).read_text(encoding="utf-8") if system else ""
            found["SSL_CERT_FILE"] = self._write_private_file("authorities.pem", f"{trusted}\n{authorities}")
        return found

    def _write_private_file(self, name: str, text: str) -> str:
        path = self.folder / name
        path.touch(mode=0o600)
        path.write_text(text, encoding="utf-8")
        return str(path)

    def _http(self) -> Http:
        return Http(context=tls_context(self.cluster.network.authorities_pem()))

    def _build_registry_config(self) -> Registries:
        return Registries(mirrors=self.cluster.kubernetes.registries, logins=self._logins)

    @contextmanager
    def _explain_refusal(self, reference: str) -> Iterator[None]:
        try:
            host = parse_image_reference(reference).host
        except ValueError as error:
            raise self._download_error(reference, str(error)) from None
        try:
            yield
        except Refused as error:
            if error.status not in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
                raise self._download_error(reference, str(error)) from None
            raise CredentialsError(
                "addons/no-login",
                f"{self.spec.name}: {host} wants a login for {reference}, or has rejected it",
                detail=f"{error}\nlogins come from its `login`, else from spec.kubernetes.registries.logins, else from Docker",
                hint=f"docker login {host}",
            ) from None

    def _download_error(self, what: str, why: str) -> KubernetesError:
        return KubernetesError(
            "addons/not-downloaded",
            f"{self.spec.name}: cannot download {strip_url_credentials(what)}",
            detail=strip_url_credentials(why),
            hint=f"check the address, `version` and `login` of `{self.spec.name}` in spec.addons",
        )


def _is_archive_url(url: str) -> bool:
    return url.endswith((".tgz", ".tar.gz")) or "?" in url


def _with_login(repository: dict[str, Any], login: Login | None) -> dict[str, Any]:
    return {**repository, "username": login.username, "password": login.secret.reveal()} if login else repository


def _read_dependencies(chart: Path, names: Iterable[str] = _DECLARING) -> list[Mapping[str, Any]]:
    files = [path for name in names if (path := chart / name).is_file()]
    documents = [each for path in files for each in read_documents(str(path), path.read_bytes()) if isinstance(each, dict)]
    return [each for document in documents for each in document.get("dependencies") or () if isinstance(each, dict)]


def _locked_dependencies(chart: Path) -> list[Mapping[str, Any]]:
    """Return the dependencies with the lock file's versions instead of ranges.

    Helm writes the lock file in the order of the dependencies.
    """
    declared, locked = _read_dependencies(chart), _read_dependencies(chart, _LOCKS)
    if [each.get("name") for each in declared] != [each.get("name") for each in locked]:
        return declared
    return [
        each if _EXACT_VERSION.fullmatch(str(each.get("version"))) else {**each, "version": pin.get("version")}
        for each, pin in zip(declared, locked, strict=True)
    ]


@contextmanager
def _override_dependencies(chart: Path, dependencies: list[Mapping[str, Any]]) -> Iterator[None]:
    """Make the copy of a chart declare only `dependencies` for the duration of the block."""
    originals = {path: path.read_bytes() for name in (*_DECLARING, *_LOCKS) if (path := chart / name).is_file()}
    for path in originals:
        path.unlink()
    metadata = {"apiVersion": "v2", "name": "dependencies", "version": "0.0.0", "dependencies": dependencies}
    (chart / "Chart.yaml").write_text(json.dumps(metadata), encoding="utf-8")
    yield
    (chart / "Chart.lock").unlink(missing_ok=True)
    for path, content in originals.items():
        path.write_bytes(content)


def _is_archive_of(chart: str, name: str) -> bool:
    return re.fullmatch(rf"{re.escape(chart)}-v?\d+\.\d+.*", name) is not None


def _local_dependencies(chart: Path) -> list[Path]:
    addresses = [str(each.get("repository")) for each in _read_dependencies(chart)]
    return [Path(os.path.normpath(chart / each.removeprefix("file://"))) for each in addresses if each.startswith("file://")]


def _lacks_dependencies(chart: Path) -> bool:
    """Return whether a dependency that has a repository is missing from `charts/`."""
    names = [path.name for path in (chart / "charts").glob("*")]
    return any(
        each.get("repository") and not any(x == each.get("name") or _is_archive_of(str(each.get("name")), x) for x in names)
        for each in _read_dependencies(chart)
    )
