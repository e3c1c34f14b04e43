"""Validates the spec of a managed cluster.

A field that this module does not list is refused unless the field has its default value.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterator, Mapping
from typing import Any

from sloth import registry
from sloth.addon_manager.cloud_addon_facts import get_addon_provider
from sloth.addon_manager.definition import CNI, load_addon_for_spec
from sloth.config.fill_spec_defaults import fill_spec_defaults
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path, format_path
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.model.backup_settings import NEVER
from sloth.model.spec import AddonSpec, PoolSpec

Problem = tuple[Path, str, str]  # place, summary, hint
_SUPPORTED_FIELDS: Mapping[str, Any] = {
    **dict.fromkeys(("protect", "state", "providers", "addons", "git", "assistant", "artifacts", "notify"), True),
    "isolateApplications": True,
    "maintenance": ("window", "duration", "updates"),
    "kubernetes": ("distribution", "version"),
    "access": ("api",),
    "network": ("pods", "services"),
}
_SUPPORTED_POOL_FIELDS = (
    *("name", "role", "provider", "count", "labels", "taints", "autoscale"),
    *("size", "location", "disk", "spot", "public", "price"),
)
# The first of these keys in a path says why it is refused.
_REFUSAL_REASONS = {
    "hosts": "all its nodes are machines of the cloud",
    "host": "the cloud sets up its nodes; use a DaemonSet",
    "volumes": "request disks through PersistentVolumeClaims",
    "image": "the cloud chooses the image of the nodes",
    "kubelet": "the cloud configures the kubelet",
    "args": "the cloud configures the control plane",
    "registries": "its nodes pull images as the cloud configures them",
    "mesh": "its nodes are in the cloud's network",
    "backup": "the cloud keeps etcd, and PVCs get daily snapshots; the addon velero backs up to a bucket",
    "cni": "the cloud installs the pod network",
    "api": "the cloud names the API and issues its certificate",
    "ssh": "its nodes have no SSH login",
    "bastion": "its nodes have no SSH login",
    "upgrade": "the cloud sets the pace of an upgrade",
    "maxUnavailable": "the cloud sets the pace of an upgrade",
    "resources": "the cloud knows its machines",
}
_KUBELET_DOMAINS = ("node.kubernetes.io", "kubelet.kubernetes.io")  # of labels that a kubelet may give its node
_OWN_TASKS = {
    "dns-cache": "DNS",
    CNI: "the pod network",
    "load-balancer": "load balancers",
    "reboots": "reboots",
    "autoscaling": "autoscaling",
}


def check_managed_cluster(context: RuleContext) -> Iterator[Finding]:
    """Report every setting and addon in the spec that the managed service does not support."""
    spec = context.spec
    service = registry.managed(spec.kubernetes.distribution)
    assert service  # noqa: S101  these rules are chosen by it
    found = [
        *_check_cluster_fields(context, service),
        *_check_autoscaler_addon(context, service),
        *_find_unsupported_fields(context, service),
    ]
    for index, pool in enumerate(spec.pools):
        found += [(context.pool_path(index, key), *words) for key, *words in _check_pool(pool, service)]  # type: ignore[misc]
    for index, addon in enumerate(spec.addons):
        if addon.enabled and (why := why_not(addon, service)):
            found.append(
                (("spec", "addons", index), f"{addon.name} cannot run at {service.title}: {why}", f"remove `{addon.name}`")
            )
    for path, summary, hint in found:
        yield context.find("config/managed", path, summary, hint, rule=f"{service.title} runs the control plane and the nodes")


def _check_cluster_fields(context: RuleContext, service: Managed) -> Iterator[Problem]:
    spec = context.spec
    if not re.fullmatch(r"1\.[1-9]\d", spec.kubernetes.version):
        minor = re.search(r"1\.[1-9]\d", spec.kubernetes.version)
        hint = f'write "{minor[0] if minor else next(iter(service.support))}"'
        yield ("spec", "kubernetes", "version"), f"{service.title} takes a minor version, and chooses the patch", hint
    if not spec.access.api:
        summary = "`spec.access.api` is empty: some services take that for everybody, and there is no other way in"
        yield ("spec", "access", "api"), summary, "list networks, or write `api: [auto]`"
    if service.inner_pool and all(pool.name != service.inner_pool for pool in spec.pools):
        summary = f"{service.title} needs a pool `{service.inner_pool}`, which is part of the cluster"
        yield ("spec", "pools"), summary, f"name one pool `{service.inner_pool}`"


def _check_autoscaler_addon(context: RuleContext, service: Managed) -> Iterator[Problem]:
    """Check that autoscaled pools and the service's autoscaler addon appear together, if the service uses such an addon.

    A disabled addon leaves the pools unchanged.
    """
    name = service.autoscaler
    scaled = [index for index, pool in enumerate(context.spec.pools) if pool.autoscale]
    addon = next((addon for addon in context.spec.addons if addon.name == name), None)
    if name and scaled and addon is None:
        yield context.pool_path(scaled[0], "autoscale"), "`autoscale` needs its addon", f"add `{name}` to spec.addons"
    if addon and addon.enabled and not scaled:
        yield ("spec", "addons"), f"{name} has no pool to scale", "add `autoscale: {min: 1, max: 5}` to a pool"


def _check_pool(pool: PoolSpec, service: Managed) -> Iterator[tuple[str, str, str]]:
    if pool.role == "control-plane":
        yield "role", f"pool `{pool.name}` is a control plane, which {service.title} runs itself", "remove the pool"
    elif pool.provider != service.provider:
        summary = f"pool `{pool.name}` is at {pool.provider}, but all nodes of {service.title} are at {service.provider}"
        yield "provider", summary, f"write `provider: {service.provider}`"
    for key in (key for key in pool.labels if not any(f".{each}/" in f".{key}" for each in _KUBELET_DOMAINS)):
        if domain := next((each for each in service.reserved_labels if f".{each}/" in f".{key}"), ""):
            yield "labels", f"{service.title} reserves the labels of {domain}, so a pool cannot have `{key}`", f"remove `{key}`"
    if pool.autoscale and not service.autoscales:
        yield "autoscale", f"{service.title} has no autoscaler of its own", "use `count` in place of `autoscale`"
    elif pool.autoscale and pool.autoscale.min > pool.autoscale.max:
        yield "autoscale", f"`max` of pool `{pool.name}` is below its `min`", f"raise `max` to {pool.autoscale.min} or more"
    elif pool.autoscale and pool.count != pool.autoscale.min:
        yield "count", f"pool `{pool.name}` is autoscaled, so it takes no `count`", f"set `autoscale.min: {pool.count}` instead"


def why_not(addon: AddonSpec, service: Managed | None = None) -> str:
    """Return the reason why an addon cannot run on a managed cluster, or "" if the addon can run."""
    declared = load_addon_for_spec(addon)
    if service and "snapshots" in declared.provides:
        return "" if service.has_snapshots else "it has no snapshot controller"
    if service and service.autoscaler and "autoscaling" in declared.provides:
        return "" if addon.name == service.autoscaler else f"its pools are scaled by {service.autoscaler}"
    if task := next((_OWN_TASKS[each] for each in declared.provides if each in _OWN_TASKS), ""):
        return f"the cloud sees to {task}"
    return "the cloud runs its own" if get_addon_provider(addon) else "it needs packages on the nodes" if declared.host else ""


def _find_unsupported_fields(context: RuleContext, service: Managed) -> Iterator[Problem]:
    """Yield a problem for each field in which the spec differs from a copy that has only the supported fields."""
    given = copy.deepcopy(dict(context.effective["spec"]))
    kept = {
        **_SUPPORTED_FIELDS,
        "kubernetes": (*_SUPPORTED_FIELDS["kubernetes"], *service.options_schema().get("properties", {})),
    }
    usable = {key: value if kept[key] is True else _select_keys(value, kept[key]) for key, value in given.items() if key in kept}
    usable["pools"] = [_keep_supported_pool_fields(pool, service) for pool in given["pools"]]
    usable["backup"] = {"schedule": NEVER} if context.spec.backup.is_off else {}
    if "volumes" in given["backup"]:
        usable["backup"]["volumes"] = _select_keys(given["backup"]["volumes"], ("exclude",))
    for options in usable["providers"].values():
        options.pop("image", None)
        options.pop("bastion", None)
    plain = {**copy.deepcopy(dict(context.effective)), "spec": usable}
    fill_spec_defaults(context.document, plain)
    for path in _find_differing_paths(context.effective["spec"], plain["spec"], ("spec",)):
        why = next((_REFUSAL_REASONS[key] for key in path if key in _REFUSAL_REASONS and isinstance(key, str)), "")
        yield path, f"`{format_path(path)}` has no effect at {service.title}{why and ': '}{why}", f"remove `{path[-1]}`"


def _keep_supported_pool_fields(pool: Mapping[str, Any], service: Managed) -> dict[str, Any]:
    inner = {"disruption": ("drainTimeout",), "autoscale": ("min", "max")}
    plain = _select_keys(pool, (*_SUPPORTED_POOL_FIELDS, *service.pool_fields))
    return {**plain, **{key: _select_keys(pool[key], keys) for key, keys in inner.items() if key in pool}}


def _select_keys(given: Mapping[str, Any], keys: tuple[str, ...]) -> dict[str, Any]:
    return {key: value for key, value in given.items() if key in keys}


def _find_differing_paths(given: Any, plain: Any, path: Path) -> Iterator[Path]:
    if path == ("spec", "pools"):
        given, plain = dict(enumerate(given)), dict(enumerate(plain))
    if isinstance(given, Mapping) and isinstance(plain, Mapping) and plain:
        for key, value in given.items():
            yield from _find_differing_paths(value, plain.get(key), (*path, key))
    elif given != plain:
        yield path


RULES: tuple[Rule, ...] = (check_managed_cluster,)
