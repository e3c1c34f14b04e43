"""Rules for the controller managers and CSI drivers of clouds."""

from __future__ import annotations

from collections.abc import Iterator

from sloth import registry
from sloth.addon_manager.cloud_addon_facts import (
    BALANCERS,
    ROLE_POOL,
    derive_values,
    get_addon_provider,
    is_lookup_by_node_name,
    list_default_storage_addons,
    list_node_named_pools,
)
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.distribution_components import list_conflicting_components
from sloth.addon_manager.proxy_protocol import PROXY_PROTOCOL, find_proxy_protocol_cloud
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.spec import AddonSpec, ClusterSpec, PoolSpec


def check_cloud_addons(context: RuleContext) -> Iterator[Finding]:
    rule = "a cloud's addon needs nodes there and credentials of its own, and nothing else may do its task"
    depends = (("spec", "pools"), ("spec", "addons"), ("spec", "kubernetes"))
    for index, addon_spec in enumerate(context.spec.addons):
        for summary, hint in (
            _find_addon_problems(addon_spec, context.spec) if addon_spec.enabled and get_addon_provider(addon_spec) else ()
        ):
            yield context.find("config/cloud-addon", ("spec", "addons", index), summary, hint, rule=rule, depends=depends)


def _find_addon_problems(addon_spec: AddonSpec, spec: ClusterSpec) -> Iterator[tuple[str, str]]:
    cloud, balances = get_addon_provider(addon_spec), get_addon_provider(addon_spec, BALANCERS)
    pools = [pool for pool in spec.pools if pool.provider == cloud and pool.count]
    if not any(_can_receive_traffic(pool) or not balances for pool in pools):
        yield (
            f"{addon_spec.name} needs a {'worker' if balances else 'node'} that stays at {cloud}",
            f"add one{', make the control plane `schedulable`' if pools else ''}, or remove `{addon_spec.name}`",
        )
    elif balances and is_lookup_by_node_name(cloud):
        yield from _check_pool_names(addon_spec, spec, pools)
    yield from _check_required_values(addon_spec)
    if addon_spec.values.get(ROLE_POOL):
        yield from _check_pool_role(addon_spec, pools)
    defaults = list_default_storage_addons(spec)
    if addon_spec in defaults and defaults[1:]:
        yield f"{' and '.join(each.name for each in defaults)} would each have the default StorageClass", "remove `default: true`"
    for rival in list_conflicting_components(addon_spec, spec, spec.kubernetes.version):
        other = "" if balances else ", or set the value `default: false`"
        advice = f"add {rival.name} to spec.kubernetes.disable{other}"
        yield f"{addon_spec.name} competes with the distribution's {rival.name}", advice


def _check_required_values(addon_spec: AddonSpec) -> Iterator[tuple[str, str]]:
    declared = load_addon_for_spec(addon_spec)
    names, is_keyless = declared.values["properties"], addon_spec.values.get(ROLE_POOL)
    optional = {ROLE_POOL, *derive_values(get_addon_provider(addon_spec)), *(declared.secrets() if is_keyless else ())}
    needed = [name for name in names if name not in optional and declared.defaults().get(name, "") == ""]
    if missing := [name for name in needed if not addon_spec.values.get(name)]:
        given = ", ".join(f"{name}: {'{env: NAME}' if name in declared.secrets() else 'ID'}" for name in missing)
        other = ", or name a `pool` whose role replaces the key" if ROLE_POOL in names and not is_keyless else ""
        yield f"{addon_spec.name} has no {', '.join(missing)}", f"add `values: {{{given}}}`{other}"


def _check_pool_role(addon_spec: AddonSpec, pools: list[PoolSpec]) -> Iterator[tuple[str, str]]:
    """Check an addon that uses the role of a pool's nodes."""
    cloud, name = registry.provider(get_addon_provider(addon_spec)), addon_spec.values[ROLE_POOL]
    pool = next((pool for pool in pools if pool.name == name), None)
    if keys := [key for key in load_addon_for_spec(addon_spec).secrets() if addon_spec.values.get(key)]:
        yield f"{addon_spec.name} has both a key and the role of a pool", f"remove {', '.join(keys)}"
    if pool is None:
        yield f"{addon_spec.name} needs a node of pool `{name}` that stays at {cloud.name}", "name another `pool`"
    elif isinstance(cloud, Cloud) and not cloud.node_role(pool):
        yield f"{addon_spec.name} uses the role of pool `{name}`, which has none", f"add `{cloud.role_field}` to the pool"


def _can_receive_traffic(pool: PoolSpec) -> bool:
    return pool.role == "worker" or pool.schedulable


def _check_pool_names(addon_spec: AddonSpec, spec: ClusterSpec, pools: list[PoolSpec]) -> Iterator[tuple[str, str]]:
    targets, prefix = list_node_named_pools(spec), f"{spec.name}-"
    if not any(_can_receive_traffic(pool) and pool in targets for pool in pools):
        yield (
            f"{addon_spec.name} finds only workers whose pool's name begins with `{prefix}`",
            f"add a worker pool `{prefix}web` there",
        )
    others = {
        prefix + pool.name: pool.name
        for pool in spec.pools
        if pool.provider == get_addon_provider(addon_spec) and pool not in targets
    }
    for name in (pool.name for pool in targets if pool.name in others):
        yield f"the machines of the pools `{name}` and `{others[name]}` would have the same names", f"rename `{name}`"


def check_proxy_protocol(context: RuleContext) -> Iterator[Finding]:
    """Refuse the PROXY protocol if no load balancer would send it, or if kube-proxy would hide the load balancer's address."""
    rule = "the ingress controller accepts clients' addresses only from the cloud's load balancer"
    for index, addon_spec in enumerate(context.spec.addons):
        values = addon_spec.values
        if not addon_spec.enabled or addon_spec.external or not values.get(PROXY_PROTOCOL):
            continue
        if not find_proxy_protocol_cloud(context.spec):
            summary = "no addon of this spec creates load balancers that speak the PROXY protocol"
            hint = f"remove `{PROXY_PROTOCOL}`"
        elif not values.get("loadBalancer") or values.get("externalTrafficPolicy") != "Local":
            summary = f"`{PROXY_PROTOCOL}` needs a load balancer that reaches {addon_spec.name} directly"
            hint = "set the values `loadBalancer: true` and `externalTrafficPolicy: Local`"
        else:
            continue
        path = ("spec", "addons", index, "values", PROXY_PROTOCOL)
        yield context.find("config/cloud-addon", path, summary, hint, rule=rule, depends=(("spec", "addons"),))


RULES: tuple[Rule, ...] = (check_cloud_addons, check_proxy_protocol)
