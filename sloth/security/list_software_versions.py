"""Lists the software that runs in a cluster, with its versions and the Go modules under which advisories are published."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

Object = Mapping[str, Any]
_UPGRADE = "`sloth upgrade plan` shows what sloth has; elsewhere, upgrade at the cluster's provider"
_ADDON = "`sloth outdated` shows newer releases"
# End of an image's name -> its module, without the suffix of major versions. Those with a dot are not on GitHub.
_MODULES = {
    "argoproj/argocd": "argoproj/argo-cd", "dexidp/dex": "dexidp/dex", "calico/node": "projectcalico/calico",
    "cert-manager-controller": "cert-manager/cert-manager", "cilium/cilium": "cilium/cilium", "coredns": "coredns/coredns",
    "mirrored-coredns-coredns": "coredns/coredns", "hardened-coredns": "coredns/coredns", "etcd": "go.etcd.io/etcd",
    "hardened-etcd": "go.etcd.io/etcd", "crossplane/crossplane": "crossplane/crossplane",
    "envoyproxy/gateway": "envoyproxy/gateway", "external-dns": "sigs.k8s.io/external-dns",
    "external-secrets": "external-secrets/external-secrets", "fluxcd/source-controller": "fluxcd/source-controller",
    "fluxcd/kustomize-controller": "fluxcd/kustomize-controller", "gatekeeper": "open-policy-agent/gatekeeper",
    "headscale": "juanfont/headscale", "ingress-nginx/controller": "k8s.io/ingress-nginx", "kube-vip": "kube-vip/kube-vip",
    "kube-router": "cloudnativelabs/kube-router", "kyverno/kyverno": "kyverno/kyverno",
    "local-path-provisioner": "rancher/local-path-provisioner", "longhorn-manager": "longhorn/longhorn-manager",
    "metallb/controller": "go.universe.tf/metallb", "metrics-server": "sigs.k8s.io/metrics-server",
    "prometheus/prometheus": "prometheus/prometheus", "prometheus/alertmanager": "prometheus/alertmanager",
    "distribution/distribution": "distribution/distribution", "sealed-secrets-controller": "bitnami-labs/sealed-secrets",
    "traefik": "traefik/traefik", "mirrored-library-traefik": "traefik/traefik", "velero/velero": "vmware-tanzu/velero",
    # rancher/rke2 scripts/build-images, k3s-io/k3s scripts/airgap/image-list.txt
    "hardened-traefik": "traefik/traefik", "rancher/nginx-ingress-controller": "k8s.io/ingress-nginx",
    "hardened-k8s-metrics-server": "sigs.k8s.io/metrics-server", "mirrored-metrics-server": "sigs.k8s.io/metrics-server",
}  # fmt: skip
_BUNDLES = {"k3s": "github.com/k3s-io/k3s", "rke2": "github.com/rancher/rke2"}


class Component(NamedTuple):
    """A piece of software in the cluster. `version` has no `v` and no vendor suffix. `how` says how to get a newer version."""

    name: str
    version: str
    modules: tuple[str, ...] = ()
    how: str = _UPGRADE


def list_components(server: str, nodes: Iterable[Object], images: Iterable[str]) -> list[Component]:
    """List the software of the API server, the nodes and the images. `server` is the API server's `gitVersion`."""
    systems = [(node.get("status") or {}).get("nodeInfo") or {} for node in nodes]
    found: list[Component] = []
    for text in (server, *(each.get("kubeletVersion", "") for each in systems)):
        found += _parse_component("kubernetes", text, "k8s.io/kubernetes")
        found += [
            each for name, module in _BUNDLES.items() if f"+{name}" in text for each in _parse_component(name, text, module)
        ]
    for system in systems:
        runtime, _, version = system.get("containerRuntimeVersion", "").partition("://")
        if runtime in ("containerd", "cri-o"):
            found += _parse_component(runtime, version, f"github.com/{runtime}/{runtime}")
        if name := re.match(r"(Debian|Ubuntu)\D*(\d+(?:\.\d\d)?)", system.get("osImage", "")):
            found.append(Component(name[1].lower(), name[2], how="choose a newer image and replace the nodes"))
    for image in images:
        found += identify_image(image)
    return list(dict.fromkeys(found))


def identify_image(image: str) -> Iterator[Component]:
    """Yield the component that an image contains. Yield nothing for an unknown image, or if the tag has no version."""
    repository, _, tag = image.partition("@")[0].rpartition(":")
    for end, module in _MODULES.items():
        if f"/{repository}".endswith(f"/{end}"):
            path = module if "." in module else f"github.com/{module}"
            yield from _parse_component(module.rpartition("/")[2], tag, path, _UPGRADE if "etcd" in end else _ADDON)


def identify_runc(version: str) -> list[Component]:
    """Return the runc component, or nothing for a Linux distribution's build, which gets fixes without a new version number."""
    return list(_parse_component("runc", version, "github.com/opencontainers/runc")) if re.fullmatch(r"[\d.]+", version) else []


def _parse_component(name: str, text: str, module: str, how: str = _UPGRADE) -> Iterator[Component]:
    if found := re.match(r"v?((\d+)\.\d+\.\d+(?:-(?:alpha|beta|rc)\.?\d+)?)", text):
        path = module if int(found[2]) < 2 or name == "prometheus" else f"{module}/v{found[2]}"
        yield Component(name, found[1], (path, f"{module}/server/v3") if name == "etcd" else (path,), how)


def to_module_version(component: Component) -> str:
    """Return the Go module version. Prometheus tags release 3.5.1 as v0.305.1, and 2.53.1 as v0.53.1 (see its README)."""
    if component.name != "prometheus":
        return component.version
    major, minor, patch = component.version.split(".", 2)
    return f"0.{minor}.{patch}" if major == "2" else f"0.{major}{int(minor):02}.{patch}"


def release_version(component: Component, version: str) -> str:
    """Convert a Go module version to the release number that users know."""
    found = re.fullmatch(r"0\.([3-9]?)(\d\d)\.(.+)", version)
    return f"{found[1] or 2}.{int(found[2])}.{found[3]}" if found and component.name == "prometheus" else version
