"""Gives the supervisor's containerd the spec's proxy, and keeps the proxy's login out of pods.

RKE2 copies every variable with `proxy` in its name into its static pods (rancher/rke2 pkg/podtemplate/podtemplate.go). So its
variables name a forwarder on the node, which adds the login.
"""

from __future__ import annotations

from base64 import b64encode
from ipaddress import ip_address
from urllib.parse import SplitResult, unquote_to_bytes, urlsplit

from sloth.k3s_family.variant import K3sVariant
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.proxy_and_certificates import render_ca_digest_comment, runtime_settings
from sloth.node_setup.systemd_unit import Unit

FORWARDER_ADDRESS = "127.0.0.1:6447"
FORWARDER_CONFIG = "/etc/sloth/proxy-login.cfg"
_TEXTS = Texts(__package__)
_FORWARDER = Unit(name="sloth-proxy-login", reads=[FORWARDER_CONFIG], binary="/usr/sbin/haproxy", texts=_TEXTS)
# Only containerd follows variables with this prefix (docs.rke2.io "Advanced Options and Configuration").
_ONLY_CONTAINERD = "CONTAINERD_"
_TRUST_STORE = "/etc/ssl/certs/ca-certificates.crt"
_REMOVE_FORWARDER = Do(
    title=f"remove {_FORWARDER.name}",
    unless=f"[ ! -e {FORWARDER_CONFIG} ] && [ ! -e {_FORWARDER.path} ]",
    run=f"{{ [ ! -e {_FORWARDER.path} ] || systemctl disable -q --now {_FORWARDER.name}; }} && "
    f"rm -f {_FORWARDER.path} {FORWARDER_CONFIG} && systemctl daemon-reload",
    hint=f"systemctl status {_FORWARDER.name}",
)


def build_proxy_steps(node: Node, spec: ClusterSpec, variant: K3sVariant, supervisor: Unit) -> list[Step]:
    """List the steps that must precede the start of the supervisor."""
    direct = runtime_settings(node, spec, supervisor, prefix=_ONLY_CONTAINERD)
    if not variant.static_pods:
        return direct
    proxy = urlsplit(spec.network.proxy.url.value.reveal() if spec.network.proxy else "")
    if proxy.username is None:
        return [*direct, _REMOVE_FORWARDER]
    return [
        *runtime_settings(node, spec, supervisor, prefix=_ONLY_CONTAINERD, forwarder=f"http://{FORWARDER_ADDRESS}"),
        Put(path=FORWARDER_CONFIG, content=_render_config(proxy), mode=0o600),
        *_FORWARDER.steps(CONFIG=FORWARDER_CONFIG, AUTHORITIES=render_ca_digest_comment(spec)),
    ]


def _render_config(proxy: SplitResult) -> Secret:
    login = unquote_to_bytes(f"{proxy.username}:{proxy.password or ''}")
    encoded = Secret(b64encode(login).decode())  # so that this form is masked, too
    text = _TEXTS.text("proxy-login.cfg", LISTEN=FORWARDER_ADDRESS, LOGIN=encoded.reveal(), SERVERS=_render_servers(proxy))
    return Secret(text, known=False)


def _render_servers(proxy: SplitResult) -> str:
    host = proxy.hostname or ""
    target = f"{host}:{proxy.port}"
    if proxy.scheme == "https":
        target += f" ssl verify required ca-file {_TRUST_STORE} verifyhost {host}"
    if _is_ip_address(host):
        return f"  server proxy {target}"
    if proxy.scheme == "https":
        target += f" sni str({host})"
    return _TEXTS.text("proxy-login-name.cfg", TARGET=target).rstrip()


def _is_ip_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
