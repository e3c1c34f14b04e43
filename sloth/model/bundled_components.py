"""Lists the components that distributions install themselves.

`sloth.addon_manager.distribution_components` compares them with a spec.

Sources: k3s-io/k3s, folder manifests and #14557; rancher/rke2, charts/chart_versions.yaml, pkg/cli/types.go, pkg/rke2/np.go, its
decision "Standalone Gateway API CRD Management" and the release notes of 1.36.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from sloth.model.spec import ClusterSpec

INGRESS = "ingress"
INGRESS_PORTS = (80, 443)  # at which ingress controllers listen on their nodes
NETWORK_POLICY = "network-policy"


@dataclass(frozen=True)
class Component:
    """Something that a distribution installs itself."""

    name: str  # in `spec.kubernetes.disable`
    addon: str = ""  # the addon that is not installed beside it
    provides: tuple[str, ...] = ()  # capabilities, as in addon.yaml: an addon with one of them competes with it
    first: int = 0  # minor of Kubernetes 1
    last: int = 999
    loss: str = ""  # what disabling it costs a running cluster
    switch: str = ""  # key of config.yaml, for a part of the supervisor, which `disable` does not reach
    sysctls: tuple[str, ...] = ()  # unsafe ones that its pods set
    yields: bool = False  # it is left out for a competing addon, once the bundled ingress controller is disabled

    def is_in_version(self, version: str) -> bool:
        """Return whether that Kubernetes version (`1.36`, `v1.36.3+k3s1`) includes the component."""
        return self.first <= int(version.split(".")[1]) <= self.last


_DNS = "pods cannot resolve names"
_METRICS = "autoscaling of pods stops until another metrics server runs"
_ROUTES = "Ingresses are not served until another controller runs"
_TRAEFIK_KINDS = "all IngressRoutes and Middlewares, and with older releases Gateways and routes, may be deleted with their kinds"
_GATEWAY_KINDS = "all Gateways and routes may be deleted with their kinds"
_RUNTIMES = "pods that name one of its RuntimeClasses cannot be created"
_FORWARDING = ("net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding")  # k3s-io/k3s pkg/daemons/agent/agent_linux.go

BUNDLED: Mapping[str, tuple[Component, ...]] = {
    "k3s": (
        Component("coredns", loss=_DNS),
        Component(
            "servicelb",
            provides=("load-balancer",),
            loss="Services of type LoadBalancer lose their addresses",
            sysctls=_FORWARDING,
        ),
        Component("traefik", "traefik", (INGRESS, "gateway"), loss=f"{_ROUTES}, and {_TRAEFIK_KINDS}"),
        Component("gateway-api-crd", provides=("gateway",), first=37, loss=_GATEWAY_KINDS, yields=True),
        Component("local-storage", "local-path", ("storage",), loss="its StorageClass is deleted; volumes stay where they are"),
        Component("metrics-server", "metrics-server", ("metrics",), loss=_METRICS),
        Component("runtimes", loss=_RUNTIMES),
        Component("kube-router", NETWORK_POLICY, (NETWORK_POLICY,), switch="disable-network-policy"),
    ),
    "rke2": (
        Component("rke2-coredns", loss=_DNS),
        Component("rke2-traefik", "traefik", (INGRESS, "gateway"), first=36, loss=_ROUTES),
        Component("rke2-traefik-crd", provides=("gateway",), first=36, last=36, loss=_TRAEFIK_KINDS),
        Component("rke2-traefik-crd", provides=(INGRESS,), first=37, loss=_TRAEFIK_KINDS),  # now without the Gateway API
        # A cluster that was created with it keeps it in 1.36, in place of Traefik.
        Component("rke2-ingress-nginx", "traefik", (INGRESS,), last=35, loss=_ROUTES),
        Component("rke2-gateway-api-crd", provides=("gateway",), first=37, loss=_GATEWAY_KINDS, yields=True),
        Component("rke2-metrics-server", "metrics-server", ("metrics",), loss=_METRICS),
        Component("rke2-runtimeclasses", loss=_RUNTIMES),
        Component("rke2-security-responder", first=37),
        Component("rke2-snapshot-controller", loss="VolumeSnapshots are no longer taken"),
        Component("rke2-snapshot-controller-crd", loss="all VolumeSnapshots may be deleted with their kinds"),
        Component("rke2-snapshot-validation-webhook"),
    ),
}

# The NetworkPolicy with which a distribution's CIS profile closes these namespaces to all others.
PROFILE_POLICY: Mapping[str, str] = {"rke2": "default-network-policy"}
PROFILE_NAMESPACES = ("default", "kube-public", "kube-system")


def parse_disable_list(spec: ClusterSpec) -> list[str]:
    """Return `spec.kubernetes.disable` as K3s reads it: split at commas, and trimmed (k3s-io/k3s pkg/cli/server/server.go)."""
    return [name.strip() for entry in spec.kubernetes.options.get("disable", ()) for name in entry.split(",")]


def list_disabled_components(spec: ClusterSpec) -> list[str]:
    """Return the names in `spec.kubernetes.disable`, plus the components that would take their place.

    Where one of RKE2's ingress controllers is disabled, the other would come (rancher/rke2 pkg/bootstrap, updateManifests).
    """
    names = parse_disable_list(spec)
    components = BUNDLED.get(spec.kubernetes.distribution, ())
    addons = {component.addon for component in components if component.addon and component.name in names}
    alternatives = {component.name for component in components if component.addon in addons}
    return names + sorted(alternatives.difference(names))


def is_enabled(component: Component, spec: ClusterSpec) -> bool:
    """Return whether the spec leaves a bundled component enabled, in the versions that include the component."""
    if NETWORK_POLICY in component.provides and spec.network.cni != "mesh":  # the task of the other pod network
        return False
    replaced = any(addon.name == component.addon and addon.enabled for addon in spec.addons)
    if component.switch and not replaced:  # its firewall rules would stay, with nobody to update them
        return True
    return component.name not in list_disabled_components(spec)


def has_bundled_ingress(spec: ClusterSpec) -> bool:
    """Return whether the distribution runs an ingress controller of its own."""
    components = BUNDLED.get(spec.kubernetes.distribution, ())
    controllers = [component for component in components if component.addon and INGRESS in component.provides]
    return any(is_enabled(controller, spec) for controller in controllers)


def format_entry_point_name(port: int) -> str:
    """Return the name of Traefik's entry point for a further TCP port."""
    return f"tcp-{port}"
