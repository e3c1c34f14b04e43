"""The differences between K3s and RKE2: names, ports and paths.

Sources: docs.k3s.io "k3s server", "k3s agent", "Cluster Access"; docs.rke2.io "Server Configuration Reference", "CLI Tools".
"""

from __future__ import annotations

from dataclasses import dataclass

from sloth.etcd.connection_settings import POD_WORDS, EtcdAccess
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.node_setup.admin_kubectl_commands import Admin
from sloth.node_setup.finalize_cluster import Settling
from sloth.node_setup.hardening import EXEMPT_NAMESPACES
from sloth.node_setup.local_api_load_balancer import Front

CONTAINERD = "/run/k3s/containerd/containerd.sock"  # of both
# Local ports of sloth's balancer. 6444 is not free: behind a K3s server it is the API server's own, and agents balance there.
_API = Front(name="api", listen=6446)
_SUPERVISOR = Front(name="supervisor", listen=9346, port=9345)


@dataclass(frozen=True, kw_only=True)
class K3sVariant:
    """The differences between K3s and RKE2."""

    name: str  # `k3s`: of the binary, of its folders below /etc/rancher and /var/lib/rancher, and of its kubeconfig
    server_unit: str
    agent_unit: str
    kubectl: str  # where its kubectl is (or what stands for one)
    coredns: str  # the deployment of kube-system
    metrics: str  # the deployment of kube-system that serves resource metrics
    scale_dns: bool  # sloth sets the number of DNS servers; false = an autoscaler of the distribution does
    supervisor_port: int  # of servers, where others join
    ctr: str = "ctr"  # the client of its containerd
    static_pods: bool  # control-plane components run as static pods, not inside the supervisor
    exempt_namespaces: tuple[str, ...] = EXEMPT_NAMESPACES  # from Pod Security, with `hardening: cis`

    @property
    def containerd(self) -> str:
        """The `ctr` command for the variant's containerd, in the namespace of Kubernetes' images."""
        return f"{self.ctr} --address {CONTAINERD} --namespace k8s.io"

    @property
    def binary(self) -> str:
        return f"/usr/local/bin/{self.name}"

    @property
    def etc(self) -> str:
        return f"/etc/rancher/{self.name}"

    @property
    def data(self) -> str:
        """The data directory (`data-dir`)."""
        return f"/var/lib/rancher/{self.name}"

    @property
    def config(self) -> str:
        """The configuration, written by `prepare`."""
        return f"{self.etc}/config.yaml"

    @property
    def membership(self) -> str:
        """The path of the configuration drop-in that creates or joins a cluster. The unit does not start without this file."""
        return f"{self.etc}/config.yaml.d/50-sloth-membership.yaml"

    @property
    def server_token(self) -> str:
        """The token file (mode 0600) that lets control-plane nodes join, and encrypts the cluster's secrets in etcd."""
        return f"{self.etc}/server-token"

    @property
    def agent_token(self) -> str:
        """The token file (mode 0600) that lets only workers join."""
        return f"{self.etc}/agent-token"

    @property
    def kubeconfig(self) -> str:
        return f"{self.etc}/{self.name}.yaml"

    @property
    def kubelet_kubeconfig(self) -> str:
        return f"{self.data}/agent/kubelet.kubeconfig"

    @property
    def note(self) -> str:
        """The file that marks a node as a member. It is written last when the node has created or joined a cluster."""
        return f"/etc/sloth/{self.name}/member"

    @property
    def tombstone(self) -> str:
        """The file that the embedded etcd writes after its member was removed (k3s-io/k3s: pkg/daemons/executor/etcd.go).

        "" if etcd is a pod: RKE2 writes none (rancher/rke2: pkg/executor/staticpod/staticpod.go), and does not rejoin by itself.
        """
        return "" if self.static_pods else f"{self.data}/server/db/etcd/tombstone"

    @property
    def version_note(self) -> str:
        """The file that caches the binary's size, time and version, as asking the binary costs a third of a second of CPU."""
        return f"/etc/sloth/{self.name}/version"

    @property
    def fronts(self) -> tuple[Front, ...]:
        """Ports of a server's load balancer. A K3s server is joined through its API port."""
        return (_API,) if self.supervisor_port == _API.port else (_API, _SUPERVISOR)

    @property
    def join_url(self) -> str:
        """URL at which a server joins: any working server, through the node's own load balancer."""
        return f"https://127.0.0.1:{self.fronts[-1].listen}"

    @property
    def itself(self) -> str:
        """Flags that direct commands to this node's supervisor instead of the configured `server`."""
        return f"--server=https://127.0.0.1:{self.supervisor_port}"

    @property
    def admin(self) -> Admin:
        """The administrator's access through the load balancer."""
        certificate = f"{self.data}/server/tls/client-admin"
        return Admin(kubeconfig=self.kubeconfig, port=_API.listen, server=True, certificate=certificate)

    @property
    def etcd(self) -> EtcdAccess:
        """The embedded etcd (docs.k3s.io "Advanced Options", using etcdctl; the same below RKE2's data-dir)."""
        tls = f"{self.data}/server/tls/etcd"
        return EtcdAccess(
            cacert=f"{tls}/server-ca.crt",
            cert=f"{tls}/client.crt",
            key=f"{tls}/client.key",
            data_dir=f"{self.data}/server/db/etcd",
            unit=self.server_unit,
            words=POD_WORDS if self.static_pods else "",
            stops_with_node=self.static_pods,  # the supervisor deletes the pods' manifests (rancher/rke2: pkg/rke2/spc.go)
        )

    @property
    def cis_layout(self) -> CisLayout:
        """Paths and exemptions for the CIS benchmark, from the "CIS Self-Assessment Guide" of docs.k3s.io and docs.rke2.io."""
        exempt = dict.fromkeys(("4.1.1", "4.1.2"), "the kubelet has no unit of its own")
        exempt["4.2.7"] = f"{self.name} always names the node"
        if not self.static_pods:
            exempt |= {f"1.1.{number}": f"the control plane runs inside {self.name}" for number in (*range(1, 9), 12)}
        return CisLayout(
            pki=f"{self.data}/server/tls",
            admin=(f"{self.data}/server/cred/admin.kubeconfig", self.kubeconfig),
            manifests=f"{self.data}/agent/pod-manifests" if self.static_pods else "",
            cni=("/etc/cni/net.d", f"{self.data}/agent/etc/cni/net.d", "/var/lib/cni/networks"),
            etcd_pki=f"{self.data}/server/tls/etcd" if self.static_pods else "",
            embedded_etcd_config="" if self.static_pods else f"{self.data}/server/db/etcd/config",
            exempt=exempt,
        )

    def settling(self, disabled: tuple[str, ...]) -> Settling:
        """Return the settings for the last part of `up`, which updates labels and services. A variant labels its own servers."""
        off = {"coredns", f"{self.name}-coredns"} & set(disabled)
        rollouts = () if off else (f"deployment/{self.coredns}",)
        dns = self.coredns if self.scale_dns and not off else ""
        return Settling(admin=self.admin, rollouts=rollouts, dns=dns, role=False, static_pods=self.static_pods)

    def unit(self, *, server: bool) -> str:
        """The systemd unit of a node."""
        return self.server_unit if server else self.agent_unit
