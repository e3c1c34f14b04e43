"""Warns about addons and bundled components in a valid spec that are untested, ineffective, competing or to be deleted."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from difflib import get_close_matches

from sloth import registry
from sloth.addon_manager.definition import APP, load_addon_for_spec
from sloth.addon_manager.distribution_components import (
    enforces_policies,
    is_provided,
    list_bundled_components,
    list_conflicting_components,
    list_running_components,
)
from sloth.addon_manager.locate_ingress_controller import (
    closed_ingress_warning,
    list_ingress_with_balancer,
    short_lived_address_warning,
)
from sloth.addon_manager.longhorn.check_replica_count import list_replica_warnings
from sloth.addon_manager.select_and_order_addons import SelectedAddon, chosen
from sloth.addon_manager.validate_metallb_addresses import describe_taken_addresses
from sloth.addon_manager.warn_of_missing_storage_class import list_pending_pvc_warnings
from sloth.contracts.read_and_check_cloud_settings import CloudSpec
from sloth.contracts.validate_cloud_limits import describe_excess_servers, describe_excess_targets
from sloth.errors import ConfigError
from sloth.model.bundled_components import (
    BUNDLED,
    INGRESS,
    NETWORK_POLICY,
    PROFILE_NAMESPACES,
    PROFILE_POLICY,
    Component,
    is_enabled,
    parse_disable_list,
)
from sloth.model.hardening_levels import CIS
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec

_DISABLE = "spec.kubernetes.disable"


def list_addon_warnings(spec: ClusterSpec, version: str, *, names_untested: bool = True) -> list[str]:
    """Return the warnings for a spec with its default addons. Raises ConfigError for an addon that fails on that version."""
    wanted = chosen(spec, version)
    warnings = [_warn_untested_addons(wanted, version)]
    if unlisted := [each.title for each in wanted if each.release.listed_as]:
        warnings.append(f"untested patches, which this sloth does not list: {', '.join(unlisted)}")
    if not names_untested:
        warnings.clear()
    warnings += [_warn_ineffective_disable(name, spec, version) for name in parse_disable_list(spec)]
    for addon_spec in spec.addons:
        warnings.append(_warn_ignored_settings(addon_spec, spec, version))
        warnings.append(_warn_missing_balancer(addon_spec, spec, version))
        warnings.append(_warn_missing_bucket(addon_spec))
        warnings.append(_warn_mutable_image_tag(addon_spec))
        warnings.append(_warn_unisolated_site(addon_spec))
        warnings += [
            _warn_competing_component(addon_spec, rival, spec) for rival in list_conflicting_components(addon_spec, spec, version)
        ]
    warnings += [
        _warn_unenforced_policies(spec),
        _warn_unenforced_isolation(spec),
        _warn_closed_kubelet_port(spec),
        closed_ingress_warning(spec),
    ]
    warnings += [describe_taken_addresses(spec), short_lived_address_warning(spec)]
    warnings += [*list_replica_warnings(spec), *_list_exceeded_limits(spec), *list_pending_pvc_warnings(spec, version)]
    if {"longhorn", "autoscaler"} <= {each.name for each in wanted}:
        warnings.append("Longhorn's disruption budgets keep the autoscaler from removing idle nodes")
    return [text for text in warnings if text]


def _warn_missing_balancer(addon_spec: AddonSpec, spec: ClusterSpec, version: str) -> str:
    """Warn about a LoadBalancer Service that would stay pending.

    This is not an error, because the cluster may have a load balancer that the spec does not show.
    """
    if addon_spec not in list_ingress_with_balancer(spec):
        return ""
    if registry.managed(spec.kubernetes.distribution) or is_provided("load-balancer", spec, version):
        return ""
    return (
        f"addon {addon_spec.name}: `loadBalancer: true` gets no address unless you run a load balancer of your own: "
        "add `metallb` or your cloud's controller manager to spec.addons"
    )


def _list_exceeded_limits(spec: ClusterSpec) -> list[str]:
    names = dict.fromkeys(pool.provider for pool in spec.pools)
    clouds = [cloud for cloud in map(registry.provider, names) if isinstance(cloud, CloudSpec)]
    rules = [describe_excess_servers, *([describe_excess_targets] if list_ingress_with_balancer(spec) else [])]
    return [describe(cloud.limits_for(spec), spec, cloud.name) for cloud in clouds for describe in rules]


def _warn_mutable_image_tag(addon_spec: AddonSpec) -> str:
    """Warn about an image tag that is meant to move, such as `latest` or `main`. A tag without a digit counts as such."""
    image = addon_spec.values.get("image", "") if addon_spec.use == APP and addon_spec.enabled else ""
    tag = image.rpartition("/")[2].partition(":")[2] or "latest"
    if not image or addon_spec.written_image or "@" in image or any(map(str.isdigit, tag)):
        return ""
    return f"{addon_spec.name}: `sloth up` takes no new build of the tag `{tag}`; `sloth app deploy {addon_spec.name}` does"


def _warn_missing_bucket(addon_spec: AddonSpec) -> str:
    """Warn about a Velero schedule without a bucket.

    This is not an error, because the cluster may have a backup location that the spec does not show.
    """
    if addon_spec.name != "velero" or not addon_spec.enabled:
        return ""
    is_scheduled = addon_spec.values.get("schedule") != ""  # it has a default
    if addon_spec.values.get("bucket") or not is_scheduled:
        return ""
    return (
        "addon velero: every scheduled backup fails unless you have a BackupStorageLocation of your own: "
        "set its values `bucket`, `accessKey` and `secretKey`"
    )


def _warn_closed_kubelet_port(spec: ClusterSpec) -> str:
    """Warn that the bundled kubelet's flag overrides `readOnlyPort` (k3s-io/k3s#12164).

    The port has no authentication, so it stays closed.
    """
    distribution = spec.kubernetes.distribution
    settings = [spec.kubernetes.kubelet, *(pool.kubelet for pool in spec.pools)]
    if distribution not in BUNDLED or not any(fields.get("readOnlyPort") for fields in settings):
        return ""
    return f"the kubelet's `readOnlyPort` has no effect, because {distribution} keeps it closed: use port 10250 with a token"


def _warn_untested_addons(wanted: Sequence[SelectedAddon], version: str) -> str:
    untested = [each for each in wanted if not each.release.supports(version)]
    if len(untested) == 1:
        return untested[0].addon.untested_warning(untested[0].release, version)
    names = ", ".join(f"{each.title} (supports up to {each.release.kubernetes[1]})" for each in untested)
    return (
        f"addons that are untested on Kubernetes {'.'.join(map(str, parse_version_numbers(version)[:2]))}: {names}"
        if untested
        else ""
    )


def _warn_ineffective_disable(name: str, spec: ClusterSpec, version: str) -> str:
    distribution = spec.kubernetes.distribution
    if distribution not in BUNDLED:
        return ""
    start = f"`{name}` in {_DISABLE} has no effect"
    present = list_bundled_components(spec, version)
    named = [component for component in BUNDLED[distribution] if component.name == name]
    if not named:
        names = [component.name for component in present]
        meant = [component.name for component in present if component.addon == name]
        meant += get_close_matches(name.lower(), names, cutoff=0.7)
        advice = f"did you mean `{meant[0]}`?" if meant else f"it has {', '.join(names)}"
        return f"{start} on what {distribution} bundles; {advice}"
    if is_enabled(named[0], spec):
        return f"{start} unless the addon `{named[0].addon}` takes over: add it to spec.addons"
    if not any(component in present or component.addon for component in named):
        return f"{start} before {distribution} 1.{named[0].first}"
    return ""


def _warn_ignored_settings(addon_spec: AddonSpec, spec: ClusterSpec, version: str) -> str:
    declared = load_addon_for_spec(addon_spec)
    if not declared.is_included_in(spec):
        return ""
    distribution = spec.kubernetes.distribution
    candidates = declared.list_bundled_components(distribution)
    component = next((candidate for candidate in candidates if candidate.is_in_version(version)), None)
    given = {
        **{f"values.{name}": True for name in addon_spec.values},
        "version": addon_spec.version and not addon_spec.version_is_kept,
        "patches": addon_spec.patches,
    }
    fields = [f"`{name}`" for name, is_set in given.items() if is_set] if addon_spec.enabled else ["`enabled: false`"]
    is_other_software = component in candidates[1:]  # the table has the addon's own software first
    if not fields and not is_other_software:
        return ""
    own = component.name if component else declared.name
    verb = "have" if len(fields) > 1 else "has"
    subject = ", ".join(fields) or "its entry"
    text = f"addon {declared.name}: {subject} {verb} no effect, because {distribution} runs its own {own}"
    if component is None or (component.switch and not addon_spec.enabled):
        return text
    purpose = "to get sloth's addon in its place" if addon_spec.enabled else "to do without it"
    return f"{text}; {purpose}, {_advise_disabling(component)}"


def _warn_competing_component(addon_spec: AddonSpec, rival: Component, spec: ClusterSpec) -> str:
    start = f"addon {addon_spec.name} competes with {rival.name} of {spec.kubernetes.distribution}"
    if "storage" in rival.provides:
        return f"{start} for the default StorageClass: set its value `default: false`, or {_advise_disabling(rival)}"
    return f"{start}: {_advise_disabling(rival)}"


def _advise_disabling(component: Component) -> str:
    advice = f"add `{component.name}` to {_DISABLE}"
    return f"{advice} (in a running cluster, {component.loss})" if component.loss else advice


def _enforces_policies(spec: ClusterSpec) -> bool:
    enabled = [load_addon_for_spec(addon_spec) for addon_spec in spec.addons if addon_spec.enabled]
    return spec.network.cni != "mesh" or any(NETWORK_POLICY in declared.provides for declared in enabled)


def _has_cis_profile(spec: ClusterSpec) -> bool:
    return spec.kubernetes.distribution in PROFILE_POLICY and spec.kubernetes.options.get("hardening") == CIS


def _warn_unenforced_policies(spec: ClusterSpec) -> str:
    if spec.kubernetes.distribution not in PROFILE_POLICY or _enforces_policies(spec):
        return ""
    if _has_cis_profile(spec):
        return f"nothing enforces NetworkPolicies, not even those of `hardening: cis`: enable `{NETWORK_POLICY}` in spec.addons"
    if any(addon_spec.name == NETWORK_POLICY for addon_spec in spec.addons):
        return ""
    return f"nothing enforces NetworkPolicies: add `{NETWORK_POLICY}` to spec.addons, with `enabled: false` to keep it so"


def _warn_unisolated_site(entry: AddonSpec) -> str:
    if not entry.unknown_controller:
        return ""
    reason = f"sloth cannot locate the ingress controller `{entry.unknown_controller}`"
    return f"{entry.name} is not isolated, because {reason}: list the controller's namespace or network in `allowFrom`"


def _warn_unenforced_isolation(spec: ClusterSpec) -> str:
    enabled = [entry for entry in spec.addons if entry.enabled]
    if not (spec.isolate_applications and any(entry.use for entry in enabled)):
        return ""
    is_enforced = enforces_policies(spec, [entry.name for entry in enabled])
    if is_enforced is None:
        return "applications are isolated only if your own pod network enforces NetworkPolicies"
    advice = f"enable `{NETWORK_POLICY}` in spec.addons"
    return "" if is_enforced else f"applications are not isolated, because nothing enforces NetworkPolicies: {advice}"


def list_component_removal_warnings(before: ClusterSpec, spec: ClusterSpec, version: str) -> Iterator[str]:
    """Warn about the bundled components that the new spec removes from a running cluster.

    Raises ConfigError if a component would be removed although the spec does not explicitly disable the component.
    """
    staying = list_running_components(spec, version)
    for component in list_running_components(before, version):
        if component in staying:
            continue
        if is_enabled(component, spec):
            raise ConfigError(
                "addons/bundled",
                f"an addon of the spec would replace {component.name}, which {spec.name} has; nothing was changed",
                detail=component.loss,
                hint=f"save these objects, then add `{component.name}` to {_DISABLE}",
            )
        # Which of RKE2's two a cluster has depends on its age.
        name = "ingress controller" if component.addon and INGRESS in component.provides else component.name
        text = f"{spec.kubernetes.distribution} will delete its {name}"
        yield f"{text}: {component.loss}" if component.loss else text


def list_network_policy_warnings(spec: ClusterSpec, record: Record) -> Iterator[str]:
    """Warn about the NetworkPolicies that will start to apply to the workloads of a running or restored cluster."""
    if spec.kubernetes.distribution not in PROFILE_POLICY or not _enforces_policies(spec):
        return
    begins = spec.network.cni == "mesh" and NETWORK_POLICY not in {*record.addons, *record.default_addons}
    if begins:
        yield f"the addon {NETWORK_POLICY} will enforce all NetworkPolicies, unless its entry in spec.addons has `enabled: false`"
    had_profile = record.document.get("spec", {}).get("kubernetes", {}).get("hardening") == CIS
    if _has_cis_profile(spec) and (begins or not had_profile):
        yield (
            f"`hardening: cis` closes the namespaces {', '.join(PROFILE_NAMESPACES)} to pods of all others, "
            "also to the ingress controller: first add NetworkPolicies for your workloads there"
        )
