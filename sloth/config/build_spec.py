"""Converts a validated spec with its defaults to the frozen `ClusterSpec`, and translates the camelCase field names."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.addon_manager.definition import with_template_defaults
from sloth.config.default_backup_schedule import choose_schedule
from sloth.config.parse_host_settings import build_host_setup
from sloth.config.read_urls_and_ca_certificates import read_certificates, read_proxy_url, read_webhook_url
from sloth.config.schema_assembly import Schema, provider_pool_fields, read_kubernetes_fields
from sloth.config.schema_formats import extract_host_key
from sloth.contracts.resolve_secret_references import resolve
from sloth.model.addon_settings import IgnoreRule, SourceLogin
from sloth.model.backup_settings import NEVER
from sloth.model.durations import parse_duration
from sloth.model.kube_proxy_settings import KubeProxySpec
from sloth.model.maintenance_settings import MaintenanceSpec, NotifySpec
from sloth.model.secret import Reference
from sloth.model.spec import (
    TAILSCALE_MTU,
    AccessSpec,
    AddonSpec,
    ArtifactsSpec,
    AssistantSpec,
    AutoscaleSpec,
    BackupHook,
    BackupSpec,
    BackupVolumesSpec,
    ClientSpec,
    ClusterSpec,
    DnsSpec,
    GitSpec,
    HostSpec,
    KeepSpec,
    KubernetesSpec,
    LinkSpec,
    MeshSpec,
    ModelSpec,
    NetworkSpec,
    OidcSpec,
    OpenPort,
    PoolSpec,
    ProxySpec,
    RegistryLogin,
    ResolverSpec,
    ScanException,
    ScanSpec,
    TailscaleSpec,
    UpgradeSpec,
)
from sloth.model.virtual_ip import VirtualIpSpec

COMPONENTS = ("apiServer", "controllerManager", "scheduler", "etcd")
_DOCKER_HUB = ("index.docker.io", "registry-1.docker.io")  # other names of docker.io


def build_cluster_spec(document: Schema, given: Mapping[str, Any]) -> ClusterSpec:
    """Build the ClusterSpec from `given`, a valid spec with its defaults filled in. `document` is the spec's schema."""
    spec = given["spec"]
    isolates = spec.get("isolateApplications", True)
    isolation = {"is_isolated": isolates, "is_isolated_by_default": "isolateApplications" not in spec}
    return ClusterSpec(
        name=given["metadata"]["name"],
        labels=dict(given["metadata"]["labels"]),
        protect=spec["protect"],
        isolate_applications=isolates,
        state=spec.get("state", ""),
        self_heal=tuple(spec.get("selfHeal", ())),
        maintenance=_build_maintenance(spec.get("maintenance", {})),
        notify=NotifySpec(**{name: Reference(source, read_webhook_url) for name, source in spec.get("notify", {}).items()}),
        kubernetes=_build_kubernetes(spec["kubernetes"]),
        providers=copy.deepcopy(spec["providers"]),
        pools=tuple(_build_pool(document, pool) for pool in spec["pools"]),
        access=_build_access(spec["access"]),
        assistant=_build_assistant(spec.get("assistant", {})),
        mesh=_build_mesh(spec["mesh"]),
        network=_build_network(spec["network"]),
        artifacts=ArtifactsSpec(source=spec["artifacts"]["source"], mirror=spec["artifacts"].get("mirror", "")),
        backup=replace(
            _build_backup(spec["backup"]), schedule=choose_schedule(spec), is_off=spec["backup"].get("schedule") == NEVER
        ),
        git=_build_git(spec.get("git", {})),
        host=build_host_setup(spec.get("host", {})),
        scan=_build_scan(spec.get("scan", {})),
        upgrade=UpgradeSpec(**spec["upgrade"]),
        addons=tuple(replace(entry, **isolation) if entry.use else entry for entry in map(_build_addon, spec["addons"])),
    )


def _build_kubernetes(given: Mapping[str, Any]) -> KubernetesSpec:
    common = read_kubernetes_fields()
    return KubernetesSpec(
        distribution=given["distribution"],
        version=given["version"].removeprefix("v"),
        extra_sans=tuple(given["api"]["extraSANs"]),
        hostname=given["api"].get("hostname", ""),
        load_balancer=given["api"]["loadBalancer"],
        virtual_ip=VirtualIpSpec(**given["api"]["virtualIP"]) if "virtualIP" in given["api"] else None,
        encryption=given["encryption"]["enabled"],
        kubelet=copy.deepcopy(given["kubelet"]["config"]),
        registries={_normalize_registry(name): tuple(urls) for name, urls in given["registries"]["mirrors"].items()},
        logins=_build_registry_logins(given["registries"].get("logins", {})),
        args={name: {flag: _format_flag_value(value) for flag, value in given[name]["args"].items()} for name in COMPONENTS},
        options={name: _copy_distribution_option(name, value) for name, value in given.items() if name not in common},
    )


def _copy_distribution_option(name: str, given: Any) -> Any:
    """Copy an option of the distribution. The maps in `config` are references to secrets."""
    if name != "config" or not isinstance(given, Mapping):
        return copy.deepcopy(given)
    return {key: Reference(value, resolve) if isinstance(value, Mapping) else copy.copy(value) for key, value in given.items()}


def _build_maintenance(given: Mapping[str, Any]) -> MaintenanceSpec | None:
    if "window" not in given:
        return None
    return MaintenanceSpec(
        window=given["window"], duration=parse_duration(given["duration"]), updates=tuple(given["updates"]), prune=given["prune"]
    )


def _build_scan(given: Mapping[str, Any]) -> ScanSpec:
    return ScanSpec(osv=given.get("osv", ""), exceptions=tuple(ScanException(**each) for each in given.get("exceptions", ())))


def _build_git(given: Mapping[str, Any]) -> GitSpec:
    return GitSpec(
        repository=given.get("repository", ""),
        branch=given.get("branch", ""),
        path=given.get("path", ""),
        manifests=tuple(given.get("manifests", ())),
        forge=given.get("forge", ""),
        forge_url=given.get("forgeUrl", ""),
        token=dict(given.get("token", {})),
    )


def _normalize_registry(name: str) -> str:
    return "docker.io" if name in _DOCKER_HUB else name


def _build_registry_logins(given: Mapping[str, Any]) -> dict[str, RegistryLogin]:
    return {
        _normalize_registry(host): RegistryLogin(username=login["username"], password=Reference(login["password"], resolve))
        for host, login in given.items()
    }


def _format_flag_value(value: str | int | bool) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _build_pool(document: Schema, given: Mapping[str, Any]) -> PoolSpec:
    own = provider_pool_fields(document, given["provider"])
    return PoolSpec(
        name=given["name"],
        role=given["role"],
        provider=given["provider"],
        count=given["count"],
        labels=dict(given["labels"]),
        taints=tuple(given["taints"]),
        schedulable=given.get("schedulable", False),
        kubelet=copy.deepcopy(given["kubelet"]),
        drain_timeout=parse_duration(given["disruption"]["drainTimeout"]),
        max_unavailable=given["disruption"]["maxUnavailable"],
        hosts=tuple(_build_host(host) for host in given.get("hosts", ())),
        options={name: copy.deepcopy(value) for name, value in given.items() if name in own},
        autoscale=_build_autoscale(given["autoscale"]) if "autoscale" in given else None,
        host=build_host_setup(given.get("host", {})),
        price=given.get("price", ""),
    )


def _build_autoscale(given: Mapping[str, Any]) -> AutoscaleSpec:
    resources = {name: str(amount) for name, amount in given.get("resources", {}).items()}
    return AutoscaleSpec(min=given["min"], max=given["max"], resources=resources)


def _build_host(given: Mapping[str, Any]) -> HostSpec:
    return HostSpec(
        name=given["name"],
        address=given.get("address", ""),
        user=given.get("user", ""),
        port=given.get("port", 22),
        has_port="port" in given,
        sudo_password=given.get("sudoPassword"),
        host_key=extract_host_key(given.get("hostKey", "")),
        endpoints=tuple(given.get("endpoints", ())),
        private_address=given.get("privateAddress", ""),
    )


def _build_addon(given: str | Mapping[str, Any]) -> AddonSpec:
    if isinstance(given, str):
        return with_template_defaults(AddonSpec(name=given))
    own = copy.deepcopy(dict(given))
    own["release_name"] = own.pop("releaseName", "")
    own["timeout"] = parse_duration(own.get("timeout", "0"))
    own["ignore"] = tuple(IgnoreRule(**{**rule, "fields": tuple(rule["fields"])}) for rule in own.get("ignore", ()))
    own["login"] = SourceLogin(**own["login"]) if "login" in own else None
    return with_template_defaults(AddonSpec(**{**own, "patches": tuple(own.get("patches", ()))}))


def _build_mesh(given: Mapping[str, Any]) -> MeshSpec:
    auto_mtu = TAILSCALE_MTU if given["kind"] == "tailscale" else 0
    return MeshSpec(
        links=tuple(map(_build_mesh_link, given.get("links", ()))),
        clients=tuple(map(_build_mesh_client, given.get("clients", ()))),
        kind=given["kind"],
        tailscale=_build_tailscale(given.get("tailscale", {})),
        cidr=given["cidr"],
        port=given["port"],
        mtu=auto_mtu if given["mtu"] == "auto" else given["mtu"],
        relays=_parse_relays(given["relays"]),
        trusted=tuple(given.get("trusted", ())),
    )


def _build_mesh_link(given: Mapping[str, Any]) -> LinkSpec:
    services = tuple(given.get("services", ()))
    return LinkSpec(
        cluster=given["cluster"], file=given.get("from", ""), services_as=given.get("servicesAs", ""), services=services
    )


def _build_mesh_client(given: Mapping[str, Any]) -> ClientSpec:
    return ClientSpec(name=given["name"], public_key=given["publicKey"], reach=tuple(given["reach"]))


def _parse_relays(given: str | list[str]) -> tuple[str, ...] | None:
    return None if given == "auto" else () if given == "none" else tuple(given)


def _build_tailscale(given: Mapping[str, Any]) -> TailscaleSpec:
    key = Reference(given["authKey"], resolve) if "authKey" in given else None
    return TailscaleSpec(server=given.get("server", TailscaleSpec.server), auth_key=key, tags=tuple(given.get("tags", ())))


def _build_network(given: Mapping[str, Any]) -> NetworkSpec:
    return NetworkSpec(
        pods=given["pods"],
        services=given["services"],
        cni=given["cni"],
        dns_domain=given["dnsDomain"],
        dns=_build_dns(given),
        kube_proxy=_build_kube_proxy(given["kubeProxy"]) if "kubeProxy" in given else KubeProxySpec(),
        proxy=_build_proxy(given["proxy"]) if "proxy" in given else None,
        resolver=_build_resolver(given.get("resolver", {})),
        certificate_authorities=tuple(Reference(each, read_certificates) for each in given.get("certificateAuthorities", ())),
    )


def _build_kube_proxy(given: Mapping[str, Any]) -> KubeProxySpec:
    return KubeProxySpec(enabled=given["enabled"], mode=given["mode"], node_port_addresses=tuple(given["nodePortAddresses"]))


def _build_resolver(given: Mapping[str, Any]) -> ResolverSpec:
    return ResolverSpec(
        servers=tuple(given.get("servers", ())),
        zones={zone: tuple(servers) for zone, servers in given.get("zones", {}).items()},
        search=tuple(given["search"]) if "search" in given else None,
    )


def _build_proxy(given: Mapping[str, Any]) -> ProxySpec:
    return ProxySpec(url=Reference(given["url"], read_proxy_url), no_proxy=tuple(given.get("noProxy", ())))


def _build_dns(network: Mapping[str, Any]) -> DnsSpec:
    return DnsSpec(**copy.deepcopy(network.get("dns", {})))


def _build_backup(given: Mapping[str, Any]) -> BackupSpec:
    return BackupSpec(
        to=given.get("to", ""),
        keep=KeepSpec(**given["keep"]),
        access_key=copy.deepcopy(given.get("accessKey", {})),
        secret_key=copy.deepcopy(given.get("secretKey", {})),
        node_access_key=copy.deepcopy(given.get("nodeAccessKey", {})),
        node_secret_key=copy.deepcopy(given.get("nodeSecretKey", {})),
        volumes=_build_backup_volumes(given["volumes"]) if "volumes" in given else BackupVolumesSpec(),
    )


def _build_backup_volumes(given: Mapping[str, Any]) -> BackupVolumesSpec:
    return BackupVolumesSpec(
        scheduled=given["scheduled"],
        include=tuple(given["include"]),
        exclude=tuple(given["exclude"]),
        hooks=tuple(_build_backup_hook(hook) for hook in given["hooks"]),
        mounted=given.get("mounted"),
    )


def _build_backup_hook(given: Mapping[str, Any]) -> BackupHook:
    return BackupHook(
        claims=tuple(given["claims"]),
        before=tuple(given.get("before", ())),
        after=tuple(given.get("after", ())),
        container=given.get("container", ""),
        stop=given["stop"],
        timeout=given["timeout"],
        max_hold=given["maxHold"],
    )


def _build_access(given: Mapping[str, Any]) -> AccessSpec:
    entries = [each if isinstance(each, dict) else {"port": each, "protocol": "tcp"} for each in given.get("ports", ())]
    ports = [OpenPort(port=each["port"], protocol=each["protocol"], sources=tuple(each.get("from", ()))) for each in entries]
    oidc = _build_oidc(given["oidc"]) if "oidc" in given else None
    return AccessSpec(ssh=tuple(given["ssh"]), api=tuple(given["api"]), ports=tuple(ports), oidc=oidc)


def _build_assistant(given: Mapping[str, Any]) -> AssistantSpec:
    model = _build_assistant_model(given["model"]) if "model" in given else None
    return AssistantSpec(model=model, share=tuple(given["share"]) if "share" in given else None)


def _build_assistant_model(given: Mapping[str, Any]) -> ModelSpec:
    key = Reference(given["key"], resolve) if "key" in given else None
    return ModelSpec(url=given["url"], name=given["name"], key=key, context=given.get("context", 0), timeout=given["timeout"])


def _build_oidc(given: Mapping[str, Any]) -> OidcSpec:
    read_authority = partial(read_certificates, field="spec.access.oidc.certificateAuthority")
    authority, secret = given.get("certificateAuthority"), given.get("clientSecret")
    return OidcSpec(
        issuer=given["issuer"],
        client_id=given["clientId"],
        client_secret=Reference(secret, resolve) if secret else None,
        certificate_authority=Reference(authority, read_authority) if authority else None,
        username_claim=given["usernameClaim"],
        username_prefix=given["usernamePrefix"],
        groups_claim=given["groupsClaim"],
        groups_prefix=given["groupsPrefix"],
        scopes=tuple(given.get("scopes", ())),
    )
