"""Mirrors and logins of image registries (`spec.kubernetes.registries`) in the formats of the container runtimes.

Sources: containerd docs/hosts.md (hosts.toml below config_path) and docs/cri/registry.md (logins); docs.k3s.io and docs.rke2.io
"Private Registry Configuration".
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from shlex import quote
from urllib.parse import urlsplit

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

_LIST = "/etc/sloth/registries"  # those that sloth wrote, so that it can take them back
_FOLDER = "/etc/containerd/certs.d"
# Where a registry is reached that is not called after its server.
_SERVERS = {"docker.io": "registry-1.docker.io"}


def render_registries_yaml(spec: ClusterSpec, *, shared: bool = False) -> str:
    """Render registries.yaml for K3s and RKE2. The text may contain passwords, so write it with `file_with_logins`.

    `shared`: the embedded registry is on. It serves only listed registries (docs.k3s.io "Embedded Registry Mirror").
    """
    mirrors = {name: {"endpoint": _strip_trailing_slashes(urls)} for name, urls in spec.kubernetes.registries.items()}
    if shared:
        mirrors.setdefault("*", {})
    configs = {host: {"auth": login} for host, login in _get_logins_by_host(spec).items()}
    return yaml_text({"mirrors": mirrors, **({"configs": configs} if configs else {})})


def logins_toml(spec: ClusterSpec) -> str:
    """Render the login tables for containerd's config.toml, as hosts.toml cannot hold a login.

    Write them with `file_with_logins`.
    """
    return "".join(
        f"\n[plugins.'io.containerd.cri.v1.images'.registry.configs.{_quote_toml_string(host)}.auth]\n"
        + "".join(f"  {key} = {_quote_toml_string(value)}\n" for key, value in login.items())
        for host, login in _get_logins_by_host(spec).items()
    )


def file_with_logins(path: str, text: str, spec: ClusterSpec, *, mode: int = 0o600) -> Put:
    """Return the step that writes `text` to `path`: as a secret if the spec has registry logins, or else with `mode`."""
    if spec.kubernetes.logins:
        return Put(path=path, content=Secret(text, known=False), mode=0o600)
    return Put(path=path, content=text, mode=mode)


def _get_logins_by_host(spec: ClusterSpec) -> dict[str, dict[str, str]]:
    """Return the registry logins by the host that containerd connects to. It looks them up by that name, not by the image's."""
    return {
        _SERVERS.get(host, host): {"username": login.username, "password": login.password.value.reveal()}
        for host, login in sorted(spec.kubernetes.logins.items())
    }


def _quote_toml_string(text: str) -> str:
    """Quote `text` as a TOML string, which is like a JSON string except that DEL must be escaped too."""
    return json.dumps(text, ensure_ascii=False).replace("\x7f", "\\u007f")


def registries_steps(spec: ClusterSpec) -> list[Step]:
    """Write a hosts.toml per registry, which containerd reads for every pull, and delete old ones."""
    mirrors = spec.kubernetes.registries
    wanted = " ".join(sorted(mirrors))
    keep = (
        f'case " {wanted} " in *" $name "*) ;; *) rm -f "{_FOLDER}/$name/hosts.toml"; rmdir "{_FOLDER}/$name" 2>/dev/null ;; esac'
    )
    drop = f"for name in $(cat {_LIST} 2>/dev/null); do {keep}; done"
    forget = Do(
        title="remove old registry mirrors",
        unless=f'[ "$(cat {_LIST} 2>/dev/null)" = {quote(wanted)} ]',
        run=f"{drop}; mkdir -p {_LIST.rpartition('/')[0]} && echo {quote(wanted)} >{_LIST}",
        hint=f"ls {_FOLDER}",
    )
    files = [
        Put(path=f"{_FOLDER}/{name}/hosts.toml", content=_render_hosts_toml(name, mirrors[name])) for name in sorted(mirrors)
    ]
    return [*files, forget]


def _render_hosts_toml(name: str, urls: Sequence[str]) -> str:
    hosts = "".join(
        f'\n[host."{url}"]\n  capabilities = ["pull", "resolve"]\n{_render_override_path(url)}'
        for url in _strip_trailing_slashes(urls)
    )
    return f'# Written by sloth.\nserver = "https://{_SERVERS.get(name, name)}"\n{hosts}'


def _strip_trailing_slashes(urls: Sequence[str]) -> list[str]:
    """Remove a trailing slash, which containerd would keep (core/remotes/docker/config/hosts.go, parseHostConfig)."""
    return [url.rstrip("/") for url in urls]


def _render_override_path(url: str) -> str:
    """Return the `override_path` line that makes a URL's path the root of the registry's API, as in K3s.

    Otherwise containerd would add `/v2`.
    """
    return "" if urlsplit(url).path in ("", "/v2") else "  override_path = true\n"
