"""Rules for autoscaled pools, and for the addon that scales them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.autoscaler_server_placement import (
    find_autoscaler_spec,
    is_autoscaler_served_on_nodes,
    list_server_placement_keys,
)
from sloth.model.spec import AutoscaleSpec, ClusterSpec, PoolSpec

Problem = tuple[Path, str, str]  # place, summary, hint
_ADDONS: Path = ("spec", "addons")


def check_autoscaling(context: RuleContext) -> Iterator[Finding]:
    """Check that only workers that sloth creates are autoscaled, and that the autoscaler works without the user's machine."""
    spec = context.spec
    for index, pool in enumerate(spec.pools):
        here = context.pool_path(index)
        for path, summary, hint in _check_autoscaled_pool(pool, pool.autoscale) if pool.autoscale else ():
            rule = "workers that sloth creates, from `min` to `max` of them"
            yield context.find("config/autoscale", (*here, *path), summary, hint, rule=rule, depends=(here,))
    for path, summary, hint in _check_autoscaler(spec):
        rule = "the addon `autoscaler` scales pools with `autoscale`, from another machine than yours"
        yield context.find("config/autoscaler", path, summary, hint, rule=rule, depends=(("spec", "pools"), _ADDONS))


def _check_autoscaled_pool(pool: PoolSpec, limits: AutoscaleSpec) -> Iterator[Problem]:
    name = f"pool `{pool.name}`"
    if pool.role == "control-plane" or pool.hosts:
        what = "existing hosts" if pool.hosts else "control-plane nodes"
        yield ("autoscale",), f"{name} has {what}, which cannot be autoscaled", "remove `autoscale`"
        return
    if limits.min > limits.max:
        yield ("autoscale", "max"), f"`max` of {name} is below its `min`", f"raise `max` to {limits.min} or more"
    if pool.count != limits.min:
        yield ("count",), f"{name} is autoscaled, so it takes no `count`", f"set `autoscale.min: {pool.count}` instead"
    cloud = find_cloud(pool.provider)
    unknown = cloud.kubernetes.get("unknownResources", "").split() if cloud else ["cpu", "memory"]
    if limits.min == 0 and (missing := " and ".join(each for each in unknown if each not in limits.resources)):
        summary = f"{name} cannot grow from zero: {pool.provider} does not report {missing} of its machines"
        yield ("autoscale",), summary, "add what one node offers, such as `resources: {cpu: 2, memory: 7Gi}`"


def _check_autoscaler(spec: ClusterSpec) -> Iterator[Problem]:
    yield from _check_managed_autoscalers(spec)
    addon_spec = find_autoscaler_spec(spec)
    scaled = [index for index, pool in enumerate(spec.pools) if pool.autoscale]
    if is_autoscaler_served_on_nodes(spec):
        yield from _check_scaling_from_nodes(spec)
        return
    if addon_spec and not addon_spec.enabled and not list_server_placement_keys(addon_spec):  # paused
        return
    if scaled and any(find_cloud(pool.provider) for pool in spec.pools) and "auto" in (*spec.access.ssh, *spec.access.api):
        summary = "with `auto` in spec.access, the autoscaler would replace your address in the firewalls with its own"
        yield ("spec", "access"), summary, "list networks in spec.access.ssh and spec.access.api"
    if addon_spec is None or not addon_spec.enabled:
        return
    here = (*_ADDONS, spec.addons.index(addon_spec))
    if not scaled:
        yield here, "autoscaler has no pool to scale", "add `autoscale: {min: 1, max: 5}` to a pool of workers"
    given = list_server_placement_keys(addon_spec)
    if given not in (set(), {"address"}, {"image", "environment"}):
        yield here, "autoscaler needs to know where sloth runs", "set no values, `image` and `environment`, or only `address`"
    elif "image" in given:
        yield from _check_scaling_from_pod(spec, here)


def _check_managed_autoscalers(spec: ClusterSpec) -> Iterator[Problem]:
    """Refuse the autoscaler of a managed service."""
    for index, addon_spec in enumerate(spec.addons):
        prefix, _, kind = addon_spec.name.rpartition("-")
        service = registry.managed(prefix) if kind == "autoscaler" and prefix in registry.names("distributions") else None
        if service and addon_spec.enabled and not addon_spec.external:
            yield (*_ADDONS, index), f"{addon_spec.name} scales only pools of {service.title}", "use the addon `autoscaler`"


def _check_scaling_from_nodes(spec: ClusterSpec) -> Iterator[Problem]:
    for index, pool in enumerate(spec.pools):
        if pool.autoscale and not pool.hosts and not find_cloud(pool.provider):
            summary = f"the control plane cannot create machines of provider {pool.provider}"
            yield ("spec", "pools", index, "autoscale"), summary, "give the addon `autoscaler` the value `address`"
    for name in dict.fromkeys(pool.provider for pool in spec.pools if pool.autoscale):
        bastion = spec.providers.get(name, {}).get("bastion")
        if find_cloud(name) and bastion and not (bastion.get("hostKey") and bastion.get("key")):
            summary = "the control plane has no SSH agent or known_hosts for the bastion"
            yield ("spec", "providers", name, "bastion"), summary, "set its `hostKey` and `key`"


def _check_scaling_from_pod(spec: ClusterSpec, here: Path) -> Iterator[Problem]:
    for name in dict.fromkeys(pool.provider for pool in spec.pools):
        cloud = find_cloud(name)
        if cloud is None:
            yield here, f"sloth cannot reach machines of provider {name} from a pod", "use the value `address` instead"
        bastion = spec.providers.get(name, {}).get("bastion")
        if cloud and bastion and not (bastion.get("hostKey") and bastion.get("key", {}).keys() & {"env", "vault"}):
            summary = "the autoscaler's pod has no SSH agent, key file or known_hosts for the bastion"
            yield ("spec", "providers", name, "bastion"), summary, "set its `hostKey`, and `key: {env: BASTION_KEY}`"
        for each in cloud.credentials if cloud else ():
            ref = spec.providers.get(name, {}).get(each.option)
            if isinstance(ref, Mapping) and not ref.keys() & {"env", "vault"}:
                summary = f"the autoscaler's pod cannot follow the reference in spec.providers.{name}.{each.option}"
                yield ("spec", "providers", name, each.option), summary, f"use {{env: {each.variable}}}"


def find_cloud(name: str) -> Cloud | None:
    plugin = registry.provider(name) if name in registry.names("providers") else None
    return plugin if isinstance(plugin, Cloud) else None


RULES: tuple[Rule, ...] = (check_autoscaling,)
