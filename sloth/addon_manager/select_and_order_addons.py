"""Determines which addons a spec asks for, their versions, and the order in which they are installed."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

from sloth import registry
from sloth.addon_manager.apply_set import SET_NAMESPACE
from sloth.addon_manager.autoscaler_connection_settings import allow_eviction, build_connection_facts, build_pool_facts
from sloth.addon_manager.cilium_and_dns_cache_settings import (
    build_dns_cache_facts,
    build_new_cilium_defaults,
    derive_cilium_values,
    has_older_cilium,
    list_older_cilium_warnings,
    without_unknown_redirect_policy,
)
from sloth.addon_manager.cloud_addon_facts import (
    build_cloud_facts,
    ingress_annotations,
    managed_region,
    with_single_default_class,
)
from sloth.addon_manager.configure_external_dns import build_dns_facts, with_dns_values
from sloth.addon_manager.critical_pod_quotas import with_critical_quotas
from sloth.addon_manager.definition import (
    APP,
    CNI,
    STAGES,
    UNVERSIONED,
    Addon,
    Release,
    catalogue,
    load_addon_for_spec,
    read_template,
)
from sloth.addon_manager.desired_installation_types import ExternalInstallation, Installation, has_inline_secrets
from sloth.addon_manager.distribution_components import build_isolation_facts, find_isolated_namespaces
from sloth.addon_manager.find_user_specified_images import find_user_images
from sloth.addon_manager.locate_ingress_controller import (
    build_ingress_facts,
    build_tcp_port_facts,
    list_dns_targets,
    needs_host_ports,
    with_surge_rollout,
)
from sloth.addon_manager.manifest_source_protocols import Fetcher
from sloth.addon_manager.proxy_protocol import NO_PROXY_FACTS, build_proxy_facts, with_proxy_off
from sloth.addon_manager.render_manifest_templates import (
    Scope,
    build_reference_scope,
    render_addon_manifests,
    substitute_references,
    with_addon_labels,
    with_config_digests,
    with_default_namespace,
    with_images,
)
from sloth.addon_manager.volume_snapshot_settings import build_snapshot_facts
from sloth.addon_manager.web_ui_addon_settings import NAME as UI
from sloth.addon_manager.web_ui_addon_settings import build_ui_facts
from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import ConfigError
from sloth.mesh.render_wireguard_config import DEFAULT_MTU
from sloth.model.addon_plan import AddonLoss
from sloth.model.bundled_components import INGRESS, PROFILE_POLICY
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_node_local_dns import DNS_CACHE
from sloth.model.hardening_levels import verifies_kubelets
from sloth.model.node_binary_and_image_types import Delivery, Need
from sloth.model.secret import MASK
from sloth.model.spec import AddonSpec, ClusterSpec, DnsSpec, OidcSpec

if TYPE_CHECKING:
    from sloth.kube import Client

Chart: TypeAlias = Callable[[AddonSpec], Sequence[dict[str, Any]]]
Reveal: TypeAlias = Callable[[Mapping[str, Any]], str]
BUILT_IN = frozenset({"network", "dns"})  # capabilities of every cluster


def _reveal_secret(reference: Mapping[str, Any]) -> str:
    return resolve(reference).reveal()


@dataclass(frozen=True, kw_only=True)
class SelectedAddon:
    """An addon with the release and the settings that are selected for one cluster."""

    addon: Addon
    release: Release
    spec: AddonSpec
    cluster: Mapping[str, Any] = field(default_factory=dict)  # `${cluster.NAME}` in manifests
    oidc: OidcSpec | None = None
    dns: DnsSpec = field(default_factory=DnsSpec)
    implied: Mapping[str, Any] = field(default_factory=dict)  # values of its chart that follow from the rest of the spec
    implied_if_new: Mapping[str, Any] = field(default_factory=dict)  # further ones, which an older Cilium does not get
    profile_policy: str = ""  # the NetworkPolicy with which the distribution may have closed namespaces
    neighbours: Sequence[AddonSpec] = ()  # of an application: the applications and databases of its namespace, including itself
    wait_image: str = ""  # with which its pods wait for their Services
    dns_targets: Sequence[str] = ()  # of a site, for external-dns
    entries: Sequence[AddonSpec] = ()  # all enabled entries of the spec, if this entry is isolated

    @property
    def name(self) -> str:
        return self.addon.name

    @property
    def title(self) -> str:
        """Name and version. An application has only its name, because a deploy may change its version after a plan."""
        return self.name if self.release.version == UNVERSIONED or self.spec.use == APP else f"{self.name} {self.release.version}"

    def needs(self) -> list[Need]:
        return self.addon.needs(self.release)

    def may_tolerate_taints(self, image: str) -> bool:
        """Whether a pod with that image of the addon may run on a tainted node. Patches and chart values can add tolerations."""
        is_customized = bool(self.spec.patches or self.spec.values.get("chart"))
        return is_customized or not {"*", image} & set(self.addon.untainted)

    def at(self, cluster: Cluster) -> SelectedAddon:
        """Return a copy with the settings that depend on the cluster's machines and on its other addons."""
        known = {**self.cluster, **build_cloud_facts(self.spec, cluster), **build_ingress_facts(self.spec, cluster)}
        known |= build_proxy_facts(self.spec, cluster)
        if known["proxy.network"]:
            known |= build_tcp_port_facts(cluster.spec, known["proxy.network"])
        known |= build_dns_cache_facts(cluster.spec, cluster.record.addons)
        own = cluster.record.founded and not cluster.record.managed  # the services sign the certificates of their kubelets
        known["insecureKubelets"] = own and not verifies_kubelets(cluster.spec, cluster.record)
        policy = PROFILE_POLICY.get(cluster.spec.kubernetes.distribution, "")
        implied = derive_cilium_values(cluster) if CNI in self.addon.provides else {}
        if_new = build_new_cilium_defaults(cluster) if CNI in self.addon.provides else {}
        spec = with_single_default_class(self.spec, cluster.spec)
        found = replace(self, spec=spec, cluster=known, implied=implied, implied_if_new=if_new, profile_policy=policy)
        if spec.is_isolated:
            found = replace(found, entries=tuple(entry for entry in cluster.spec.addons if entry.enabled))
        if spec.use != APP:
            return found
        neighbours = [each for each in cluster.spec.addons if each.use and each.enabled and each.namespace == spec.namespace]
        return replace(
            found, neighbours=neighbours, wait_image=_find_wait_image(cluster), dns_targets=list_dns_targets(spec, cluster)
        )

    def _with_closed_namespaces(self, client: Client) -> SelectedAddon:
        if not self.profile_policy:
            return self
        closed = find_isolated_namespaces(self.profile_policy, client)
        return replace(self, cluster={**self.cluster, **build_isolation_facts(closed)})

    def objects(
        self,
        delivery: Delivery,
        *,
        key: str = "",
        secrets: bool = False,
        chart: Chart | None = None,
        reveal: Reveal = _reveal_secret,
    ) -> list[dict[str, Any]]:
        """Render the addon's Kubernetes objects. Raises ConfigError, CredentialsError.

        `delivery` provides the upstream files and the image references that the nodes use. If `secrets` is true, `reveal`
        resolves secret references; otherwise secrets appear as `***`. `key` is the key for digests of secrets. `chart` renders
        the upstream chart; without `chart`, the chart's objects are omitted.
        """
        from sloth.addon_manager.patches import apply_addon_patches  # loads sloth.kube, which `sloth validate` does without

        images = {each.name: each.ref for each in delivery.artifacts if each.kind == "image"}
        read: Reveal = reveal if secrets else lambda _: MASK
        hidden = {name: self._reveal_secret_value(name, read) for name in self.addon.secrets()}
        example = build_cloud_facts(self.spec, cluster_name=self.cluster.get("name", ""))
        cluster = {**example, **self.cluster, **build_connection_facts(self.spec, key if secrets else "")}
        cluster |= build_ui_facts(self.spec, self.oidc, read) | build_dns_facts(self.spec, self.dns, hidden.get("token", ""))
        scope = build_reference_scope(self.addon, self.release, {**self.spec.values, **hidden}, images, cluster)
        upstream = _deduplicate_objects(
            item for file in self._read_upstream_files(delivery) for item in self._render_upstream_file(file, scope, chart)
        )
        theirs = find_user_images(self.spec.values, upstream)
        strict = not self.spec.values.get("chart")  # these values can switch on sub-charts, whose images nodes then pull
        found = with_images([*upstream, *render_addon_manifests(self.addon, scope)], images, self.name, theirs, strict=strict)
        found = [allow_eviction(each) for each in found] if cluster.get("autoscaled") else found
        found = with_critical_quotas(found, self.name) if cluster.get("criticalQuota") else found
        patches = (*substitute_references(list(self.addon.patches), scope), *self.spec.patches)
        whole = bool(upstream and chart) or not self.addon.files
        found = apply_addon_patches(found, replace(self.spec, patches=patches), whole=whole)
        found = [with_surge_rollout(each) for each in found] if INGRESS in self.addon.provides else found
        return with_config_digests(found, key)

    def build_installation(self, delivery: Delivery, key: str, fetcher: Fetcher) -> Installation | ExternalInstallation:
        """Build the addon's installation for a cluster.

        Secrets, charts and repositories are read only when the addon is installed or compared.
        """
        version = self.release.version
        if self.spec.external:
            wanted = ExternalInstallation(spec=self.spec, version=version, fetcher=fetcher, key=key, entries=self.entries)
            return replace(wanted, neighbours=self.neighbours, wait_image=self.wait_image, dns_targets=self.dns_targets)
        customized = bool(self.spec.values.get("chart"))
        notes: list[str] = []
        warnings: list[str] = []
        losses: list[AddonLoss] = []

        @cache
        def objects(client: Client, *, again: bool = False) -> Sequence[dict[str, Any]]:
            def chart(spec: AddonSpec) -> Sequence[dict[str, Any]]:
                from sloth.addon_manager.render_upstream_chart import render_upstream_chart  # no default addon has a chart

                say = notes.append
                return render_upstream_chart(spec, fetcher=fetcher, client=client, customized=customized, again=again, say=say)

            live = self._with_closed_namespaces(client)
            live = replace(live, cluster=with_proxy_off(live.cluster, self.addon.namespace, self.name, client))
            if self.implied_if_new and not has_older_cilium(client):
                live = replace(live, implied=_merge_values(self.implied, self.implied_if_new))
            elif self.implied_if_new:
                warnings[:] = list_older_cilium_warnings(self.implied_if_new, self.spec.values.get("chart", {}))
            if self.name == DNS_CACHE:
                live = replace(live, cluster=without_unknown_redirect_policy(live.cluster, client, notes))
            if fetcher.replaced and (self.addon.secrets() or self.name == UI):
                live._offer_present_secrets(delivery, key, fetcher, client)
            reveal = partial(fetcher.secret, self.spec)
            found = live.objects(delivery, key=key, secrets=True, chart=chart, reveal=reveal)
            if self.name == "garage":
                from sloth.addon_manager.garage_rpc_secret import with_rpc_secret

                return with_rpc_secret(found, key, client)
            if self.name != "velero":
                return found
            from sloth.addon_manager.velero_password import with_repository_password

            secret_key = self._reveal_secret_value("secretKey", reveal)
            return with_repository_password(found, secret_key, key, client, warn=warnings.append, losses=losses)

        return Installation(
            name=self.name,
            objects=objects,
            again=partial(objects, again=True) if customized else None,
            values=self.spec.values.get("chart"),
            notes=notes,
            warnings=warnings,
            losses=losses,
            seal=fetcher.seal,
            spec=self.spec,
            version=version,
            probes=[*map(self.addon.probe, self.addon.ready)],
            key="" if customized else key,
            confidential=self._is_confidential(),
        )

    def _offer_present_secrets(self, delivery: Delivery, key: str, fetcher: Fetcher, client: Client) -> None:
        """Give `fetcher` the values that the addon's secrets already have in the cluster."""
        from sloth.addon_manager.read_live_environment_secrets import read_rendered_secrets  # only an environment loads it

        render_with = partial(self.objects, delivery, key=key, secrets=True)
        present = read_rendered_secrets(self.name, lambda reveal: render_with(reveal=reveal), fetcher.replaced, client)
        fetcher.offer_present(self.spec, present)

    def _is_confidential(self) -> bool:
        has_secret_values = any(map(self.spec.values.get, self.addon.secrets()))
        return self.name in (UI, "garage") or has_secret_values or has_inline_secrets(self.spec)

    def has_files(self, delivery: Delivery) -> bool:
        """Return whether this machine has upstream's files. Without them, a comparison would treat their objects as deleted."""
        return {file["name"] for file in self.addon.files} <= {each.name for each in delivery.files if each.file}

    def _reveal_secret_value(self, name: str, reveal: Reveal) -> str:
        reference = self.spec.values.get(name)
        return reveal(reference) if reference else ""

    def _read_upstream_files(self, delivery: Delivery) -> list[Any]:
        """Return the parsed contents of upstream's files. Files that this machine does not have are left out."""
        names = {file["name"] for file in self.addon.files}
        found = [Path(delivery.local_path(each)) for each in delivery.files if each.name in names and each.file]
        return [json.loads(path.read_text(encoding="utf-8")) for path in found]

    def _render_upstream_file(self, file: Any, scope: Scope, chart: Chart | None) -> list[dict[str, Any]]:
        """Return the objects of one upstream file, which is either a list of objects, or a chart as a map of its files."""
        if isinstance(file, dict):
            ours = _merge_values(substitute_references(self.addon.chart, scope), self.implied)
            values = _merge_values(ours, self.spec.values.get("chart", {}))
            addon_spec = AddonSpec(name=self.name, files=file, values=values, namespace=self.addon.namespace)
            file = chart(addon_spec) if chart else []
        own = [item for item in file if (item["kind"], item["metadata"]["name"]) != ("Namespace", SET_NAMESPACE)]
        return [with_addon_labels(with_default_namespace(item, self.addon.namespace), self.name) for item in own]


def _find_wait_image(cluster: Cluster) -> str:
    """Return the nodes' BusyBox, which every application brings."""
    (image,) = read_template(APP).images
    artifacts, pinned = cluster.delivery.artifacts, cluster.record.find_pinned_version(image["name"])
    delivered = next((each for each in artifacts if each.name == image["name"]), None)
    if delivered and not (delivered.is_placeholder and pinned):
        return delivered.ref
    # `sloth app deploy` loads no artifacts, and a plan may have only placeholders.
    return str(image["ref"]).format(version=pinned or image["version"])


def _merge_values(base: Any, over: Any) -> Any:
    """Merge two sets of values as Helm merges values files. A `null` is kept, because it removes a default of the chart."""
    if not (isinstance(base, Mapping) and isinstance(over, Mapping)):
        return over
    return {**base, **{name: _merge_values(base.get(name), value) for name, value in over.items()}}


def _deduplicate_objects(objects: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Remove duplicate objects, keeping the last of each. A chart may repeat the definitions of another file."""
    found = {(each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"]): each for each in objects}
    return list(found.values())


def list_untainted_images(addons: Sequence[SelectedAddon]) -> frozenset[str]:
    """Return the names of the images that none of these addons runs on a tainted node."""
    uses = [(addon, image["name"]) for addon in addons for image in addon.addon.images]
    return frozenset(name for _, name in uses) - {name for addon, name in uses if addon.may_tolerate_taints(name)}


def chosen(spec: ClusterSpec, version: str, *, strict: bool = True) -> list[SelectedAddon]:
    """Return the addons to install for a Kubernetes version (`v1.36.3` or `1.36`), in installation order.

    Each addon gets the version in the spec (`with_defaults` fills in the installed version), or else the newest version. Addons
    that the distribution includes are omitted.

    Raises ConfigError for an addon that is known to fail on this Kubernetes version. Callers that install nothing can turn off
    `strict` to omit such an addon instead.
    """
    found = []
    known = cache(partial(build_cluster_facts, spec))
    for addon_spec in spec.addons:
        declared = load_addon_for_spec(addon_spec)
        if not addon_spec.enabled or declared.is_included_in(spec):
            continue
        release = declared.choose_release_for_spec(addon_spec, version)
        if release is None and not strict:
            continue
        if release is None:
            raise ConfigError(
                "config/addon-version",
                f"{declared.name} has no release for Kubernetes {version} that the spec allows",
                detail=declared.refusals(version),
                hint=f"sloth addons show {declared.name}",
            )
        own, dns = with_dns_values(addon_spec, spec.network.dns), spec.network.dns
        found.append(SelectedAddon(addon=declared, release=release, spec=own, cluster=known(), oidc=spec.access.oidc, dns=dns))
    return sort_for_install(found)


def build_cluster_facts(spec: ClusterSpec) -> Mapping[str, Any]:
    """Return the values of `${cluster.NAME}` in manifests."""
    network, service = spec.network, registry.managed(spec.kubernetes.distribution)
    return {
        "name": spec.name,
        "mtu": spec.mesh.mtu or DEFAULT_MTU,
        "pods": network.pods,
        "services": network.services,
        "domain": network.dns_domain,
        "mesh": spec.mesh.cidr,
        **build_dns_cache_facts(spec),
        "insecureKubelets": False,  # known only with the record
        **build_isolation_facts(()),  # known only with the API
        "criticalQuota": bool(service and service.critical_quota),
        "region": managed_region(spec),
        "autoscaled": any(pool.autoscale for pool in spec.pools),
        **build_pool_facts(spec),
        **dict.fromkeys(("ingress.ip", "ingress.hostname", "ingress.service"), ""),  # known only with the nodes
        "ingress.hostPorts": needs_host_ports(spec),
        "ingress.annotations": ingress_annotations(spec),
        **NO_PROXY_FACTS,
        **build_tcp_port_facts(spec),
        **build_snapshot_facts(spec),
    }


def list_default_addons(distribution: str) -> tuple[str, ...]:
    """Addons that new clusters of that distribution get."""
    return tuple(each.name for each in catalogue() if distribution in each.default)


def sort_for_install(found: Sequence[SelectedAddon]) -> list[SelectedAddon]:
    """Sort the addons by stage. Within a stage, dependencies come first, and external software comes last in the spec's order."""
    left = sorted(found, key=_get_install_sort_key)
    ordered: list[SelectedAddon] = []
    while left:
        coming = {capability for each in left for capability in each.addon.provides}
        ready = next((each for each in left if not coming.intersection(each.addon.requires)), left[0])
        ordered.append(ready)
        left.remove(ready)
    return ordered


def _get_install_sort_key(each: SelectedAddon) -> tuple[int, bool, str]:
    last = each.spec.external and each.name != CNI
    return STAGES.index(each.addon.stage), last, "" if last else each.name


def group_into_install_waves(ordered: Iterable[SelectedAddon]) -> list[list[SelectedAddon]]:
    """Split the addons into groups that are installed in sequence. An addon waits only for the addons that it depends on."""
    found: list[list[SelectedAddon]] = [[]]
    for each in ordered:
        if any(set(each.addon.requires) & set(other.addon.provides) for other in found[-1]):
            found.append([])
        found[-1].append(each)
    return found


def list_missing_capabilities(each: Addon, others: Collection[Addon]) -> list[str]:
    """Return the capabilities that the addon `each` requires, and that neither `others` nor the cluster provides."""
    there = BUILT_IN.union(*(other.provides for other in others))
    return [capability for capability in each.requires if capability not in there]


def uses_helm(wanted: Iterable[SelectedAddon]) -> bool:
    """Return whether the spec alone shows that an addon in `wanted` is a Helm chart."""
    return any(each.addon.chart or each.spec.chart for each in wanted)
