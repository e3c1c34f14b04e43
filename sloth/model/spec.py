"""The cluster spec after validation: frozen, with defaults. Only `sloth.config` creates it.

Names and nesting are those of the YAML file in snake_case (docs/reference/spec.md is generated from the schema).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any, Literal

from sloth.model.addon_settings import IgnoreRule, SourceLogin
from sloth.model.backup_settings import BackupHook as BackupHook  # noqa: PLC0414
from sloth.model.backup_settings import BackupVolumesSpec as BackupVolumesSpec  # noqa: PLC0414
from sloth.model.backup_settings import KeepSpec as KeepSpec  # noqa: PLC0414
from sloth.model.host_files_and_commands_spec import HostSetup
from sloth.model.maintenance_settings import MaintenanceSpec, NotifySpec
from sloth.model.network_settings import DnsSpec as DnsSpec  # noqa: PLC0414
from sloth.model.network_settings import NetworkSpec as NetworkSpec  # noqa: PLC0414
from sloth.model.network_settings import ProxySpec as ProxySpec  # noqa: PLC0414
from sloth.model.network_settings import ResolverSpec as ResolverSpec  # noqa: PLC0414
from sloth.model.secret import Reference
from sloth.model.virtual_ip import VirtualIpSpec

EMPTY: Mapping[str, Any] = MappingProxyType({})
Role = Literal["control-plane", "worker"]
LOCAL_USER_PREFIX = "sloth:"  # of the users and groups of `sloth ui users`; no provider may use it
# Of Kubernetes' own users, kubeadm's administrators and local users: neither an OIDC provider nor a login may have them.
RESERVED_PREFIXES = ("system:", "kubeadm:", LOCAL_USER_PREFIX)
OWN_AUTHENTICATION_FLAGS = ("anonymous-auth", "authentication-config", "oidc-")  # they replace sloth's configuration


@dataclass(frozen=True, kw_only=True)
class HostSpec:
    """One existing host of a pool of provider `ssh`."""

    name: str
    address: str = ""  # empty: it joins by an invitation, and is reached through other nodes
    user: str = ""  # empty: the provider's `user`
    port: int = 22
    host_key: str = ""  # expected public key (`ssh-ed25519 AAAA…`) or fingerprint (`SHA256:…`); empty: from known_hosts
    endpoints: tuple[str, ...] = ()  # further `HOST:PORT` at which its WireGuard may be reached
    private_address: str = ""  # its IP address on a private network, which the mesh prefers
    has_port: bool = False  # the spec names the port, even if it is 22
    sudo_password: Mapping[str, Any] | None = field(default=None, hash=False)  # a reference; None: the provider's


@dataclass(frozen=True, kw_only=True)
class AutoscaleSpec:
    """`autoscale` of a pool, whose `count` is then `min`."""

    min: int
    max: int
    resources: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # of one node, over what its cloud reports


@dataclass(frozen=True, kw_only=True)
class PoolSpec:
    """Nodes with the same settings."""

    name: str
    role: Role
    provider: str
    count: int
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    taints: tuple[str, ...] = ()  # `key=value:Effect` or `key:Effect`
    schedulable: bool = False  # control plane: it takes ordinary pods even if there are workers
    kubelet: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # KubeletConfiguration fields, over the cluster's
    drain_timeout: float = 300.0  # seconds that the drain of one node may take
    max_unavailable: str = "100%"  # of its nodes at once, taken out by sloth or away by themselves; or a number of them
    hosts: tuple[HostSpec, ...] = ()
    host: HostSetup = field(default_factory=HostSetup)
    options: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # the provider's own fields of a pool
    autoscale: AutoscaleSpec | None = None
    price: str = ""  # of one machine for a month: `12.50 EUR`

    @property
    def most(self) -> int:
        """The largest number of nodes that the pool can have."""
        return self.autoscale.max if self.autoscale else self.count

    def size(self, present: int) -> int:
        """Return the number of nodes that `up` gives the pool. An autoscaled pool keeps `present` nodes, within its limits."""
        return max(self.count, min(present, self.most))


@dataclass(frozen=True, kw_only=True)
class RegistryLogin:
    """One entry of `spec.kubernetes.registries.logins`."""

    username: str
    password: Reference


@dataclass(frozen=True, kw_only=True)
class KubernetesSpec:
    """`spec.kubernetes`."""

    distribution: str = "kubeadm"
    version: str = "1.37"  # a minor or an exact version; the default of spec files is in the version data
    extra_sans: tuple[str, ...] = ()
    hostname: str = ""  # of the API, becomes a SAN and the kubeconfig's server name
    load_balancer: Literal["none", "provider"] = "none"  # before the API
    virtual_ip: VirtualIpSpec | None = None
    encryption: bool = True  # of Secrets at rest
    kubelet: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    # apiServer, controllerManager, scheduler, etcd -> flag -> value
    args: Mapping[str, Mapping[str, str]] = field(default_factory=lambda: EMPTY)
    # registry -> addresses of its mirrors, tried in this order before the registry itself
    registries: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: EMPTY)
    # host of a registry or mirror -> its login; Docker Hub is `docker.io`
    logins: Mapping[str, RegistryLogin] = field(default_factory=lambda: EMPTY)
    # fields that only the distribution knows (its `options_schema`)
    options: Mapping[str, Any] = field(default_factory=lambda: EMPTY)

    def list_config_secret_refs(self) -> list[Reference]:
        """List the secrets in the option `config`, which go to control-plane nodes only."""
        config = self.options.get("config")
        return [value for value in config.values() if isinstance(value, Reference)] if isinstance(config, Mapping) else []


TAILSCALE_MTU = 1280  # bytes


@dataclass(frozen=True, kw_only=True)
class TailscaleSpec:
    """`spec.mesh.tailscale`."""

    server: str = "https://controlplane.tailscale.com"
    auth_key: Reference | None = None
    tags: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class LinkSpec:
    """One entry of `spec.mesh.links`."""

    cluster: str
    file: str = ""  # `from`: its export, relative to the spec; "" = it is in the same state store
    services_as: str = ""  # "" = its pods and Services are reached at their own addresses
    services: tuple[str, ...] = ()  # `NAMESPACE/NAME`


@dataclass(frozen=True, kw_only=True)
class ClientSpec:
    """One entry of `spec.mesh.clients`."""

    name: str
    public_key: str
    reach: tuple[str, ...] = ("api",)


@dataclass(frozen=True, kw_only=True)
class MeshSpec:
    """`spec.mesh`."""

    kind: Literal["wireguard", "tailscale"] = "wireguard"
    tailscale: TailscaleSpec = field(default_factory=TailscaleSpec)
    cidr: str = "10.90.0.0/16"
    links: tuple[LinkSpec, ...] = ()
    clients: tuple[ClientSpec, ...] = ()
    port: int = 51820
    mtu: int = 0  # bytes; 0 = auto
    relays: tuple[str, ...] | None = None  # names of pools and nodes; None = auto
    trusted: tuple[str, ...] = ()  # networks on which pods talk without the tunnel


@dataclass(frozen=True, kw_only=True)
class OpenPort:
    """One entry of `spec.access.ports`."""

    port: int
    protocol: Literal["tcp", "udp"] = "tcp"
    sources: tuple[str, ...] = ()  # CIDRs; empty = everybody


@dataclass(frozen=True, kw_only=True)
class OidcSpec:
    """`spec.access.oidc`: the OpenID Connect provider that API servers and `sloth ui` trust."""

    issuer: str
    client_id: str
    client_secret: Reference | None = None  # only `sloth ui` reads it
    certificate_authority: Reference | None = None
    username_claim: str = "email"
    username_prefix: str = "oidc:"
    groups_claim: str = "groups"
    groups_prefix: str = "oidc:"
    scopes: tuple[str, ...] = ()

    def choose_scopes(self, offered: Collection[str] | None) -> list[str]:
        """Return the scopes that a login requests. `offered` lists the provider's scopes, or is None if they are unknown."""
        usual = (each for each in ("email", "profile", "groups", "offline_access") if each in (offered or ("email", "profile")))
        return list(dict.fromkeys(["openid", *(self.scopes or usual)]))

    def read_ca_certificate(self) -> str:
        """Return the provider's CA certificate as PEM, or "" to use the system's CAs. Raises CredentialsError."""
        return self.certificate_authority.value.reveal() if self.certificate_authority else ""


@dataclass(frozen=True, kw_only=True)
class AccessSpec:
    """`spec.access`: who may reach machines at clouds. CIDRs, or `auto` = this machine's public address."""

    ssh: tuple[str, ...] = ("auto",)
    api: tuple[str, ...] = ("auto",)
    ports: tuple[OpenPort, ...] = ()
    oidc: OidcSpec | None = None


@dataclass(frozen=True, kw_only=True)
class ModelSpec:
    """`spec.assistant.model`."""

    url: str
    name: str
    key: Reference | None = None
    context: int = 0  # tokens; 0 = not known
    timeout: float = 120  # seconds without a byte


@dataclass(frozen=True, kw_only=True)
class AssistantSpec:
    """`spec.assistant`."""

    model: ModelSpec | None = None
    share: tuple[str, ...] | None = None  # None = all with a model on this machine, nothing with others


@dataclass(frozen=True, kw_only=True)
class ArtifactsSpec:
    """`spec.artifacts`."""

    source: Literal["auto", "upstream", "mirror", "build"] = "auto"
    mirror: str = ""  # URL or directory


@dataclass(frozen=True, kw_only=True)
class UpgradeSpec:
    """`spec.upgrade`: the batches in which nodes are upgraded and updated."""

    batch: str = "25%"  # of all workers, or a number of them
    canary: bool = True
    pause: str = "1m"  # between two turns
    timeout: str = "5m"  # for nodes and workloads to recover after a turn


@dataclass(frozen=True, kw_only=True)
class ScanException:
    """One entry of `spec.scan.exceptions`. In `check` and `subject`, `*` stands for any text."""

    check: str
    subject: str = "*"
    reason: str
    until: str  # its last day: `2027-03-31`


@dataclass(frozen=True, kw_only=True)
class ScanSpec:
    """`spec.scan`."""

    osv: str = ""  # URL of the service, or path of a downloaded copy
    exceptions: tuple[ScanException, ...] = ()


@dataclass(frozen=True, kw_only=True)
class BackupSpec:
    """`spec.backup`."""

    to: str = ""  # address; empty = the control plane for scheduled backups, and this machine for manual ones
    schedule: str = ""  # cron line, which may be the default; empty = none
    is_off: bool = False  # `schedule: never`, which also stops the snapshots of a managed cluster
    keep: KeepSpec = field(default_factory=lambda: KeepSpec(last=4, daily=7, weekly=4))
    access_key: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # references; empty = what the environment has
    secret_key: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    volumes: BackupVolumesSpec = field(default_factory=BackupVolumesSpec)
    node_access_key: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # references; empty = nodes get `access_key`
    node_secret_key: Mapping[str, Any] = field(default_factory=lambda: EMPTY)


@dataclass(frozen=True, kw_only=True)
class GitSpec:
    """`spec.git`. What is empty comes from the checkout that the spec is in."""

    repository: str = ""
    branch: str = ""
    path: str = ""  # of the spec in the repository
    manifests: tuple[str, ...] = ()  # folders, relative to the spec
    forge: str = ""
    forge_url: str = ""
    token: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # a reference


@dataclass(frozen=True, kw_only=True)
class AddonSpec:
    """One entry of `spec.addons`."""

    name: str
    enabled: bool = True
    version: str = ""  # "" = the installed one, else the newest
    is_implied: bool = field(default=False, compare=False)  # a default, or needed by another entry; not in the file
    version_is_kept: bool = False  # `version` is from the record or sloth.lock, not from the file
    values: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # over the addon's defaults
    patches: tuple[Mapping[str, Any], ...] = ()  # `kind`, `name`, `patch`: changes to its objects
    # An entry with a name of its own comes from one of these:
    use: str = ""  # a template of the catalogue
    chart: str = ""  # Helm chart: URL, REPOSITORY/NAME, folder or archive
    path: str = ""  # folder or file below the spec's folder, or in the repository
    git: str = ""  # URL of a repository
    ref: str = ""  # its branch, tag or commit
    oci: str = ""  # artifact with manifests
    namespace: str = ""
    secrets: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # `auth.password` -> reference, for charts
    files: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # a chart of the catalogue: path -> content
    release_name: str = ""  # "" = `name`
    wait: bool | None = None
    timeout: float = 0.0  # seconds; 0 = the defaults
    ignore: tuple[IgnoreRule, ...] = ()
    login: SourceLogin | None = None
    is_isolated: bool = False  # it uses a template, and the spec does not have `isolateApplications: false`
    is_isolated_by_default: bool = False  # the spec lacks that field, so the isolation must not interrupt the entry
    unknown_controller: str = ""  # the class of an ingress controller that the entry's policy would refuse
    default_replicas: int = 1  # of a site whose entry has no `replicas`, unless the site has a volume
    is_selected: bool = field(default=False, compare=False)  # the command applies only some entries, including this one
    written_image: str = ""  # the file's, where `values` has another image from `sloth app`
    pulls_again: bool = False  # a deploy takes the new build of a tag that has moved
    is_deploy: bool = False  # `sloth app deploy` applies the entry, and must undo no change of a secret

    def with_image(self, image: str) -> AddonSpec:
        """Return the application's entry with `image` in place of the image in the spec file."""
        written = self.written_image or self.values["image"]
        return replace(self, values={**self.values, "image": image}, written_image=written)

    @property
    def config_files(self) -> Mapping[str, str]:
        """An application's `files`: maps each path in the container to a file next to the spec."""
        return dict(self.values.get("files", {})) if self.use else {}

    @property
    def external(self) -> bool:
        """Whether the entry has its own source, and therefore its own name and namespace."""
        return bool(self.use or self.chart or self.path or self.git or self.oci)

    @property
    def has_domain(self) -> bool:
        """Whether the entry is an application that serves a site under a domain."""
        return bool(self.use and self.values.get("domain"))

    @property
    def has_local_chart(self) -> bool:
        """Whether `chart` can only be a local path. `a/b` is a path if it exists, and otherwise REPOSITORY/NAME."""
        return bool(self.chart) and "://" not in self.chart and (self.chart.count("/") != 1 or self.chart[0] in "./~")

    @property
    def env_file(self) -> str:
        """The file with an application's secret variables, or ""."""
        return str(self.values.get("envFile", "")) if self.use else ""

    @property
    def values_files(self) -> list[str]:
        """Files with values of its chart: `file` in `values` is one path, or a list of them."""
        given = self.values.get("file") if self.external else None
        paths: list[Any] = given if isinstance(given, list) else [given]
        return paths if all(isinstance(each, str) for each in paths) else []


@dataclass(frozen=True, kw_only=True)
class ClusterSpec:
    """The spec of one cluster."""

    name: str
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    protect: bool = False
    isolate_applications: bool = True
    state: str = ""  # address of shared state
    self_heal: tuple[str, ...] = ()  # the repairs of `sloth recover` that a round or an agent may carry out
    maintenance: MaintenanceSpec | None = None
    notify: NotifySpec = field(default_factory=NotifySpec)
    kubernetes: KubernetesSpec = field(default_factory=KubernetesSpec)
    providers: Mapping[str, Mapping[str, Any]] = field(default_factory=lambda: EMPTY)  # provider name -> its options
    pools: tuple[PoolSpec, ...] = ()
    access: AccessSpec = field(default_factory=AccessSpec)
    assistant: AssistantSpec = field(default_factory=AssistantSpec)
    mesh: MeshSpec = field(default_factory=MeshSpec)
    network: NetworkSpec = field(default_factory=NetworkSpec)
    artifacts: ArtifactsSpec = field(default_factory=ArtifactsSpec)
    backup: BackupSpec = field(default_factory=BackupSpec)
    git: GitSpec = field(default_factory=GitSpec)
    host: HostSetup = field(default_factory=HostSetup)
    scan: ScanSpec = field(default_factory=ScanSpec)
    upgrade: UpgradeSpec = field(default_factory=UpgradeSpec)
    addons: tuple[AddonSpec, ...] = ()

    @property
    def prunes_in_rounds(self) -> bool:
        return self.maintenance is not None and self.maintenance.prune

    @property
    def has_rounds(self) -> bool:
        """Whether the spec asks for scheduled maintenance runs (`sloth maintain`)."""
        return bool(self.maintenance or self.notify.list_references())

    def node_references(self) -> list[Reference]:
        """List the secret references whose values are sent to nodes."""
        proxy = [self.network.proxy.url] if self.network.proxy else []
        oidc = self.access.oidc
        provider = [oidc.certificate_authority] if oidc and oidc.certificate_authority else []
        passwords = [login.password for login in self.kubernetes.logins.values()]
        keys = [self.mesh.tailscale.auth_key] if self.mesh.tailscale.auth_key else []
        return [*proxy, *self.network.certificate_authorities, *provider, *passwords, *keys]

    def host_setup(self, pool_name: str) -> HostSetup:
        """Return the set-up of a pool's hosts; only the cluster's if the pool has left the spec."""
        return next((self.host.merge(pool.host) for pool in self.pools if pool.name == pool_name), self.host)

    def host_references(self) -> list[Reference]:
        """List the references in the set-up of all hosts."""
        return [reference for pool in self.pools for reference in self.host_setup(pool.name).list_references()]

    def pool(self, name: str) -> PoolSpec:
        """Return a pool. Raises KeyError."""
        for pool in self.pools:
            if pool.name == name:
                return pool
        raise KeyError(name)
