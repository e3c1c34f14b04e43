"""Configures a node's outbound proxy and additional CAs: `spec.network.proxy` and `spec.network.certificateAuthorities`.

Only apt, containerd, downloads and backups get the proxy, never Kubernetes. Sources: apt-transport-http(1),
update-ca-certificates(8), and golang.org/x/net/http/httpproxy for the meaning of NO_PROXY.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import IPv4Network

from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.systemd_unit import Unit

APT_PROXY = "/etc/apt/apt.conf.d/99sloth-proxy"  # written before any download, so sloth/engine/steps.sh reads it too
_APT_EXCEPTIONS = "/usr/local/lib/sloth/apt-no-proxy"
_ENVIRONMENT = "/etc/sloth/proxy.env"
_CA_FILE = "/usr/local/share/ca-certificates/sloth.crt"
_TRUSTED = "/etc/ssl/certs/sloth.pem"  # the link that update-ca-certificates makes
OUTBOUND_FILES = (APT_PROXY, _APT_EXCEPTIONS, _ENVIRONMENT, _CA_FILE)
# It leaves the links of removed certificates behind.
_UPDATE_TRUST = (
    "command -v update-ca-certificates >/dev/null || { echo 'the package ca-certificates is not installed' >&2; exit 1; }; "
    f"find /etc/ssl/certs -maxdepth 1 -lname sloth.pem -delete; rm -f {_TRUSTED}; update-ca-certificates >/dev/null"
)
_REMOVE_PROXY = Do(
    title="remove the proxy's settings",
    unless=f"! ls {APT_PROXY} {_APT_EXCEPTIONS} {_ENVIRONMENT} 2>/dev/null | grep -q .",
    run=f"rm -f {APT_PROXY} {_APT_EXCEPTIONS} {_ENVIRONMENT}",
)
_REMOVE_CAS = Do(
    title="remove the spec's certificate authorities",
    unless=f"[ ! -e {_CA_FILE} ] && [ ! -L {_TRUSTED} ]",
    run=f"rm -f {_CA_FILE}; ! command -v update-ca-certificates >/dev/null || {{ {_UPDATE_TRUST}; }}",
    hint="update-ca-certificates",
)


def apt_proxy_and_ca_steps(spec: ClusterSpec) -> list[Step]:
    """Return the proxy and CA steps that must precede the first call of apt. If the spec sets only one, the other is removed."""
    proxy, authorities = _apt_proxy_steps(spec), _install_ca_steps(spec)
    if not proxy and not authorities:
        return []
    return [*(proxy or [_REMOVE_PROXY]), *(authorities or [_REMOVE_CAS])]


def remove_proxy_and_ca_steps() -> list[Do]:
    """Return the steps that remove the proxy settings and the spec's CAs from a node."""
    return [_REMOVE_PROXY, _REMOVE_CAS]


def runtime_settings(node: Node, spec: ClusterSpec, unit: Unit, *, prefix: str = "", forwarder: str = "") -> list[Step]:
    """Return the steps that write the proxy and CA files that containerd reads at its start.

    They must precede `unit`, whose text has the lines from `runtime_unit_lines`.

    `forwarder`: a URL that takes the place of the proxy's.
    """
    if not spec.network.proxy:
        return _install_ca_steps(spec)
    url = forwarder or spec.network.proxy.url.value.reveal()
    # Not the other nodes' names: every new node would restart all runtimes. Kubernetes knows them by their mesh addresses.
    # Nor a host's `privateAddress`, which is for the mesh: adding it must not restart the runtime.
    private = "" if node.machine.existing else node.machine.private_address
    direct = list_no_proxy_entries(spec, [node.name, node.machine.address, private])
    values = {"HTTP_PROXY": url, "HTTPS_PROXY": url, "NO_PROXY": ",".join(direct)}
    text = "".join(f"{prefix}{name}={value}\n" for name, value in values.items())
    # Not one of the unit's `reads`, with which it could not start between the file's removal and its own new text.
    environment = Put(path=_ENVIRONMENT, content=Secret(text, known=False), mode=0o600, then=f"rm -f {unit.loaded}")
    return [*_install_ca_steps(spec), environment]


def runtime_unit_lines(spec: ClusterSpec) -> str:
    """Return the runtime unit's `[Service]` lines.

    The proxy is in a file, as `systemctl show` prints `Environment=` to every user.
    """
    lines = f"EnvironmentFile=-{_ENVIRONMENT}\n" if spec.network.proxy else ""
    return lines + render_ca_digest_comment(spec)


def render_ca_digest_comment(spec: ClusterSpec) -> str:
    """Return a comment with the digest of the spec's CAs, for a systemd unit.

    The comment makes the unit change when the CAs change, because the unit's program reads the CAs only once.
    """
    authorities = spec.network.authorities_pem()
    return f"# Certificate authorities: {hashlib.sha256(authorities.encode()).hexdigest()}\n" if authorities else ""


def list_no_proxy_entries(spec: ClusterSpec, own: Sequence[str] = ()) -> list[str]:
    """Names and networks that are reached directly: the cluster's, the node's `own`, and those of the spec."""
    network = spec.network
    private = [str(options.get("network", "")) for options in spec.providers.values()]
    ranges = [spec.mesh.cidr, network.pods, network.services, *filter(_parse_ipv4_network, private)]
    names = [".svc", f".{network.dns_domain}", spec.kubernetes.hostname]
    given = spec.network.proxy.no_proxy if spec.network.proxy else ()
    found = ["localhost", "127.0.0.0/8", "::1", *ranges, *names, *own, *given]
    return list(dict.fromkeys(each.removeprefix("*").lower() for each in found if each))


def _apt_proxy_steps(spec: ClusterSpec) -> list[Step]:
    if not spec.network.proxy:
        return []
    url = spec.network.proxy.url.value.reveal()
    text = f"// Written by sloth.\n// no_proxy={','.join(list_no_proxy_entries(spec))}\n" + "".join(
        f'Acquire::{scheme}::Proxy "{url}";\nAcquire::{scheme}::Proxy-Auto-Detect "{_APT_EXCEPTIONS}";\n'
        for scheme in ("http", "https")
    )
    settings = (
        Put(path=APT_PROXY, content=Secret(text, known=False), mode=0o600) if "@" in url else Put(path=APT_PROXY, content=text)
    )
    return [Put(path=_APT_EXCEPTIONS, content=_render_apt_no_proxy_script(list_no_proxy_entries(spec)), mode=0o755), settings]


def _render_apt_no_proxy_script(entries: Sequence[str]) -> str:
    """Render the script that apt asks whether a server bypasses the proxy.

    apt's settings support neither domains nor networks.
    """
    networks = [network for entry in entries if (network := _parse_ipv4_network(entry))]
    names = [entry for entry in entries if "/" not in entry and not _parse_ipv4_network(entry)]
    return HOSTING.text(
        "apt-no-proxy.sh",
        NAMES="|".join(f"*{name}" if name.startswith(".") else f"{name}|*.{name}" for name in names),
        RANGES=" ".join(f"{int(network[0])}-{int(network[-1])}" for network in networks),
    )


def _install_ca_steps(spec: ClusterSpec) -> list[Step]:
    text = spec.network.authorities_pem()
    return [Put(path=_CA_FILE, content=text, then=_UPDATE_TRUST)] if text else []


def _parse_ipv4_network(text: str) -> IPv4Network | None:
    with suppress(ValueError):
        return IPv4Network(text, strict=False)
    return None
