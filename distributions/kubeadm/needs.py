"""Lists the artifacts that each Kubernetes version needs, and all sources of each artifact."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.api import Components, Need, cni_needs, version_data, version_numbers

from . import releases


@dataclass(frozen=True, kw_only=True)
class Set:
    """Component versions for one exact Kubernetes version.

    `*_source` are the versions of the module folders below source/. The images' tags show which of the two is used.
    """

    etcd: str  # tag of the image
    etcd_source: str
    etcd_folder: str  # "" = it cannot be built
    coredns: str
    coredns_source: str
    pause: str
    containerd: str
    runc: str
    folder: str  # the module folder of Kubernetes itself; "" = it cannot be built


_KUBERNETES_URL = "https://dl.k8s.io/release/{version}/bin/linux/{arch}/"
_CONTAINERD_URL = (
    "https://github.com/containerd/containerd/releases/download/{version}/containerd-static-{number}-linux-{arch}.tar.gz"
)
_ETCD_URL = "https://github.com/etcd-io/etcd/releases/download/{version}/"
_CONTROL_PLANE = ("control-plane",)
_RUNC_URL = "https://github.com/opencontainers/runc/releases/download/{version}/"


def _build_component_versions(version: str, chosen: Components) -> Set:
    data = version_data()
    return Set(
        etcd=chosen["etcd"],
        etcd_source=chosen["etcd-source"],
        etcd_folder=data.source["etcd"].get(chosen["etcd-source"], ""),
        coredns=chosen["coredns"],
        coredns_source=data.find_newest_buildable("coredns"),
        pause=chosen["pause"],
        containerd=chosen["containerd"],
        runc=chosen["runc"],
        folder=data.source["kubernetes"].get(version, ""),
    )


def components(version: str) -> dict[str, tuple[str, ...]]:
    """Map each kube-system component of `version` to its upstream and source versions. Empty if the minor version is unknown."""
    if not any(known.rpartition(".")[0] == version.rpartition(".")[0] for known in releases.versions()):
        return {}
    own = _build_component_versions(version, releases.default_components(version))
    return {"coredns": (own.coredns, own.coredns_source), "kube-proxy": (version,)}


def needs(version: str, chosen: Components | None = None) -> tuple[Need, ...]:
    """List the artifacts for an exact version, binaries before images.

    Raises KeyError for an unknown version without `chosen`.
    """
    if not chosen and (not version or releases.release(version) != version):
        raise KeyError(version)
    own = _build_component_versions(version, chosen or releases.default_components(version))
    return (
        *(_kubernetes_binary(name, version, own) for name in ("kubeadm", "kubelet", "kubectl")),
        *(_containerd_binary(name, own) for name in ("containerd", "containerd-shim-runc-v2", "ctr")),
        _runc_binary(own),
        *cni_needs("cni-plugins"),
        *(_etcd_tool_binary(name, own) for name in ("etcdctl", "etcdutl")),
        *(_kubernetes_image(name, version, own, _CONTROL_PLANE) for name in _SERVERS),
        _kube_proxy_image(version, own),
        _coredns_image(own),
        _etcd_image(own),
        _pause_image(own),
    )


_SERVERS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")


def _build_version_ldflags(version: str) -> str:
    """Linker flags that set the binaries' version; without them they report v0.0.0 and refuse version skew."""
    major, minor, _ = version.removeprefix("v").split(".")
    values = {
        "gitVersion": version,
        "gitMajor": major,
        "gitMinor": minor,
        "gitCommit": "source",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
    }
    return " ".join(["-s -w", *(f"-X k8s.io/component-base/version.{key}={value}" for key, value in values.items())])


def _kubernetes_binary(name: str, version: str, own: Set) -> Need:
    return Need(
        name=name,
        version=version,
        kind="binary",
        path=f"/usr/local/bin/{name}",
        url=f"{_KUBERNETES_URL}{name}",
        checksum_url=f"{_KUBERNETES_URL}{name}.sha256",
        source=own.folder,
        package=f"k8s.io/kubernetes/cmd/{name}",
        ldflags=_build_version_ldflags(version),
    )


def _kubernetes_image(
    name: str, version: str, own: Set, roles: tuple[str, ...] = ("control-plane", "worker"), packages: tuple[str, ...] = ()
) -> Need:
    return Need(
        name=name,
        version=version,
        kind="image",
        path=f"/usr/local/bin/{name}",
        ref=f"registry.k8s.io/{name}:{{version}}",
        source=own.folder,
        package=f"k8s.io/kubernetes/cmd/{name}",
        ldflags=_build_version_ldflags(version),
        packages=packages,
        roles=roles,
    )


def _kube_proxy_image(version: str, own: Set) -> Need:
    return _kubernetes_image("kube-proxy", version, own, packages=("nftables", "iptables", "conntrack"))


def _runc_binary(own: Set) -> Need:
    # Optional: a build needs a C compiler, so nodes from source use their distribution's package. Not in PATH, where it would
    # replace or hide the runc of a host's own containers.
    return Need(
        name="runc",
        version=own.runc,
        kind="binary",
        path="/usr/local/lib/sloth/runc",
        url=f"{_RUNC_URL}runc.{{arch}}",
        checksum_url=f"{_RUNC_URL}runc.sha256sum",
        optional=True,
    )


def _containerd_binary(name: str, own: Set) -> Need:
    folders = version_data().source["containerd"]
    # No newer one than the cluster has chosen, because a new recipe must not replace the containerd of running nodes.
    reached = [version for version in folders if version_numbers(version) <= version_numbers(own.containerd)]
    built = max(reached, key=version_numbers, default=min(folders, key=version_numbers))
    return Need(
        name=name,
        version=own.containerd,
        kind="binary",
        path=f"/usr/local/bin/{name}",
        url=_CONTAINERD_URL,
        checksum_url=f"{_CONTAINERD_URL}.sha256sum",
        member=f"bin/{name}",
        source=folders[built],
        source_version="" if built == own.containerd else built,
        package=f"github.com/containerd/containerd/v2/cmd/{name}",
        tags="no_btrfs",
    )


def _etcd_tool_binary(name: str, own: Set) -> Need:
    return Need(
        name=name,
        version=releases.etcd_release(own.etcd),
        kind="binary",
        path=f"/usr/local/bin/{name}",
        url=f"{_ETCD_URL}etcd-{{version}}-linux-{{arch}}.tar.gz",
        checksum_url=f"{_ETCD_URL}SHA256SUMS",
        member=f"etcd-{{version}}-linux-{{arch}}/{name}",
        source=own.etcd_folder,
        package=f"go.etcd.io/etcd/{name}/v3",
        source_version=own.etcd_source,
        roles=_CONTROL_PLANE,
    )


def _etcd_image(own: Set) -> Need:
    return Need(
        name="etcd",
        version=own.etcd,
        kind="image",
        path="/usr/local/bin/etcd",
        ref="registry.k8s.io/etcd:{version}",
        source=own.etcd_folder,
        package="go.etcd.io/etcd/server/v3",
        source_version=own.etcd_source,
        roles=_CONTROL_PLANE,
    )


def _coredns_image(own: Set) -> Need:
    return Need(
        name="coredns",
        version=own.coredns,
        kind="image",
        path="/coredns",
        ref="registry.k8s.io/coredns/coredns:{version}",
        source="coredns",
        package="sloth.dev/source/coredns",
        source_version=own.coredns_source,
    )


def _pause_image(own: Set) -> Need:
    return Need(
        name="pause",
        version=own.pause,
        kind="image",
        path="/pause",
        ref="registry.k8s.io/pause:{version}",
        source="pause",
        package="sloth.dev/source/pause",
    )
