"""Builds the steps with which a node downloads a pinned file, one step for each server that may have the file."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from shlex import join
from urllib.parse import urlsplit

from sloth.artifacts.http_download import Http
from sloth.artifacts.read_docker_credentials import normalize_registry_name
from sloth.artifacts.registry_mirrors_and_auth import Endpoint, Registries, build_origin_endpoint
from sloth.artifacts.registry_pull import parse_image_reference
from sloth.contracts.artifact_install_steps import FOLDER
from sloth.engine.shell import build_upload_check
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.node_step_types import Do, Upload
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.proxy_and_certificates import list_no_proxy_entries

# Exit statuses of download.sh
WRONG_CONTENT = 65
FILE_REFUSED = 68
SERVER_UNUSABLE = 69
WORK_FOLDER = f"{FOLDER}/downloads"


@dataclass(frozen=True, kw_only=True)
class Source:
    """A server that may have a file."""

    server: str  # a URL that it answers without sending the file
    step: Do  # downloads the file from there, unless the node has it


def list_sources(upload: Upload, artifact: Artifact, spec: ClusterSpec) -> list[Source]:
    """List the servers in the order to try them: a registry's mirrors come before the registry. Raises CredentialsError."""
    if not artifact.ref:
        return [_build_file_source(upload, artifact, spec)]
    host, http = parse_image_reference(artifact.ref).host, Http()
    mirrors = Registries(mirrors=spec.kubernetes.registries).list_mirrors(host, http)
    return [_build_image_source(upload, artifact, spec, endpoint) for endpoint in (*mirrors, build_origin_endpoint(host, http))]


def build_probe_step(upload: Upload, servers: Iterable[str], spec: ClusterSpec) -> Do:
    """Return a step that, if the node lacks the file, prints which servers respond and stops the batch."""
    return _build_download_step(upload, f"{join(['probe_servers', *servers])}; exit {SERVER_UNUSABLE}", _proxy_variables(spec))


def build_stop_if_absent_step(upload: Upload) -> Do:
    """Return a step that stops the batch if the node lacks the file."""
    return Do(title=upload.title, unless=build_upload_check(upload).run, run=f"exit {FILE_REFUSED}", timeout=upload.timeout)


def build_archive_cleanup_step() -> Do:
    return Do(title="remove downloaded archives", run=f"rm -rf {WORK_FOLDER}")


def _build_file_source(upload: Upload, artifact: Artifact, spec: ClusterSpec) -> Source:
    words = [upload.path, f"{upload.mode:o}", artifact.sha256, artifact.url]
    call = ["download_member", *words, artifact.member, str(artifact.size)] if artifact.member else ["download_file", *words]
    return Source(
        server=f"https://{urlsplit(artifact.url).netloc}/", step=_build_download_step(upload, join(call), _proxy_variables(spec))
    )


def _build_image_source(upload: Upload, artifact: Artifact, spec: ClusterSpec, endpoint: Endpoint) -> Source:
    repository = f"{endpoint.root}/{parse_image_reference(artifact.ref).repository}"
    query = f"?ns={endpoint.namespace}" if endpoint.namespace else ""
    sha256 = artifact.digest.removeprefix("sha256:")
    call = join(["download_image", upload.path, f"{upload.mode:o}", sha256, repository, query, artifact.ref])
    variables = {**_proxy_variables(spec), **_login_variables(spec, endpoint)}
    return Source(
        server=f"{endpoint.root}/", step=_build_download_step(upload, call, variables, ",".join(sorted(endpoint.http.schemes)))
    )


def _build_download_step(upload: Upload, call: str, variables: Mapping[str, Secret], schemes: str = "https") -> Do:
    run = f"work={WORK_FOLDER} schemes={schemes}\n{_read_download_script()}\n{call}"
    return Do(
        title=upload.title, unless=build_upload_check(upload).run, run=run, env=variables, timeout=upload.timeout, downloads=True
    )


@cache
def _read_download_script() -> str:
    """Return download.sh without comments, because it is sent for every file."""
    lines = Texts(__package__).text("download.sh").splitlines()
    return "\n".join(line for line in lines if not line.lstrip().startswith("#"))


def _proxy_variables(spec: ClusterSpec) -> dict[str, Secret]:
    if not spec.network.proxy:
        return {}
    url = spec.network.proxy.url.value
    return {"https_proxy": url, "http_proxy": url, "no_proxy": Secret(",".join(list_no_proxy_entries(spec)), known=False)}


def _login_variables(spec: ClusterSpec, endpoint: Endpoint) -> dict[str, Secret]:
    """Return the variable with the registry's login, if the spec has one. Every node has the spec's logins anyway.

    Logins from `docker login` stay on this machine.
    """
    for host, login in spec.kubernetes.logins.items():
        if normalize_registry_name(host) == endpoint.name:
            pair = f"{login.username}:{login.password.value.reveal()}"
            return {"REGISTRY_LOGIN": Secret(base64.b64encode(pair.encode()).decode())}
    return {}
