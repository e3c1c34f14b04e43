"""Rules for `spec.mesh.kind: tailscale`."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network
from urllib.parse import urlsplit

from sloth.addon_manager.definition import load_addon_for_spec
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.cidr_checks import MESH, PODS, SERVICES
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.spec import TAILSCALE_MTU, ClusterSpec, TailscaleSpec

_MESH: Path = ("spec", "mesh")
_OWN_RANGE = IPv4Network("100.64.0.0/10")


def check_tailscale(context: RuleContext) -> Iterator[Finding]:
    """Refuse settings that do not work with Tailscale, and refuse `spec.mesh.tailscale` for another kind of mesh."""
    spec, rule = context.spec, "see docs/reference/tailscale.md"
    if spec.mesh.kind == "tailscale":
        depends = (("spec", "addons"), ("spec", "pools"), (*_MESH, "tailscale"))
        for path, summary, hint in _find_tailscale_problems(spec):
            yield context.find("config/tailscale", path, summary, hint, rule=rule, depends=depends)
    elif spec.mesh.tailscale != TailscaleSpec():
        summary, hint = f"`tailscale` has no effect for the kind {spec.mesh.kind}", "add `kind: tailscale`, or delete it"
        yield context.find("config/tailscale", (*_MESH, "tailscale"), summary, hint, rule=rule, key=True)


def _find_tailscale_problems(spec: ClusterSpec) -> Iterator[tuple[Path, str, str]]:
    """Yield the path, summary and hint of each setting that does not work with Tailscale."""
    for path, text in ((MESH, spec.mesh.cidr), (PODS, spec.network.pods), (SERVICES, spec.network.services)):
        if IPv4Network(text, strict=False).overlaps(_OWN_RANGE):
            yield path, f"{text} lies in {_OWN_RANGE}, which Tailscale uses", "use a network in 10.0.0.0/8"
    if spec.mesh.mtu != TAILSCALE_MTU:
        yield (*_MESH, "mtu"), f"Tailscale's MTU is {TAILSCALE_MTU}", "delete `mtu`"
    for name in (name for name in ("relays", "links", "clients") if getattr(spec.mesh, name)):
        yield (*_MESH, name), f"`{name}` is for the kind wireguard", f"delete `{name}`: on a tailnet, its policy does that"
    if spec.network.cni != "mesh":
        yield ("spec", "network", "cni"), f"the pod network {spec.network.cni} is not supported on Tailscale", "delete `cni`"
    if not spec.mesh.tailscale.auth_key and not all(pool.hosts for pool in spec.pools):
        yield (
            (*_MESH, "kind"),
            "new machines need a key to log in to the tailnet",
            "add `tailscale: {authKey: {env: TS_AUTHKEY}}`",
        )
    server = urlsplit(spec.mesh.tailscale.server).hostname
    for addon_spec in spec.addons:
        declared = load_addon_for_spec(addon_spec)
        if (
            addon_spec.enabled
            and "tailnet" in declared.provides
            and server == (declared.defaults() | {**addon_spec.values})["host"]
        ):
            summary = (
                f"{server} is the cluster's own addon {addon_spec.name}: after a restart, neither could start without the other"
            )
            yield (*_MESH, "tailscale", "server"), summary, "use a server outside this cluster"


RULES: tuple[Rule, ...] = (check_tailscale,)
