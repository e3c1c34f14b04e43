"""Previews the addon changes for a plan.

If there is no API to compare with, as in a new cluster, the addons' objects are predicted from their sources.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from sloth.addon_manager.desired_installation_types import has_inline_secrets
from sloth.addon_manager.manifest_source_protocols import Fetcher, Object
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.addon_manager.select_and_order_addons import SelectedAddon, chosen
from sloth.errors import ConfigError, CredentialsError, KubernetesError, MachinesError
from sloth.model.addon_plan import AddonPlan, ObjectChange
from sloth.model.cluster_run_snapshot import Cluster


def preview_addons(cluster: Cluster, before: Cluster, fetcher: Fetcher, warn: Callable[[str], None]) -> list[AddonPlan]:
    """List the addons that a dry run would install, change or uninstall. Raises SlothError.

    `before` and `cluster` describe the cluster before and after the dry run.
    """
    found = []
    for addon in chosen(cluster.spec, cluster.version):
        plan = cluster.addon_plans.get(addon.name)
        if plan and plan.predicted:
            action = "change" if addon.name in before.record.addons else "create"
            predict = partial(_predict_external, warn=warn) if addon.spec.external else _predict_bundled
            plan = predict(plan, addon, cluster, fetcher, action)
        found += [replace(plan, tested=addon.addon.tested)] if plan else []
    return [*found, *(plan for name, plan in cluster.addon_plans.items() if name not in cluster.record.addons)]


def _predict_bundled(plan: AddonPlan, addon: SelectedAddon, cluster: Cluster, fetcher: Fetcher, action: str) -> AddonPlan:
    """Predict the Kubernetes objects of an addon that is bundled with sloth.

    The objects depend only on the spec, the lock file and the sloth version, and a saved plan already records those inputs.
    """
    with suppress(ConfigError):  # the addon's images are unknown until the hosts have been queried
        plan = replace(plan, objects=_list_object_changes(addon.objects(cluster.delivery), action))
    with suppress(CredentialsError):
        references = filter(None, map(addon.spec.values.get, sorted(addon.addon.secrets())))
        secrets = [fetcher.secret(addon.spec, reference) for reference in references]
        plan = replace(plan, secrets_digest=_hash_secrets(secrets, cluster))
    return plan


def _predict_external(
    plan: AddonPlan, addon: SelectedAddon, cluster: Cluster, fetcher: Fetcher, action: str, *, warn: Callable[[str], None]
) -> AddonPlan:
    """Predict an external addon's objects. An unavailable server or secret causes a warning instead of failing the plan."""
    try:
        source = fetcher.fetch(addon.spec)
        entry = addon.spec
        is_public = entry.use and not (entry.secrets or entry.env_file or entry.config_files or has_inline_secrets(entry))
        plan = replace(plan, digest=source.digest if is_public else _hash_secrets([source.digest], cluster))
        plan = replace(plan, secrets_digest=_hash_secrets(source.secrets(), cluster))
        plan = replace(
            plan, objects=_list_object_changes(source.chart.template(None) if source.chart else source.objects, action)
        )
    except (CredentialsError, KubernetesError, MachinesError) as error:
        warn(f"the plan cannot name the objects of {addon.name}: {error.summary}")
    return plan


def _list_object_changes(objects: Sequence[Object], action: str) -> tuple[ObjectChange, ...]:
    found = []
    for item in objects:
        namespace = item["metadata"].get("namespace") or ""
        change = ObjectChange(action=action, kind=item["kind"], namespace=namespace, name=name_of(item))
        events = [each for each in list_hook_events(item) if each.endswith("-install" if action == "create" else "-upgrade")]
        found += [replace(change, action="run", hook=each) for each in events] if list_hook_events(item) else [change]
    return tuple(found)


def _hash_secrets(texts: Sequence[str], cluster: Cluster) -> str:
    """Hash secrets for a plan, using scrypt so that guessing a secret from its digest is expensive.

    A keyed hash is not possible, because a new cluster has no key yet.
    """
    if not texts:
        return ""
    salt = cluster.spec.name.encode()
    return hashlib.scrypt(json.dumps(texts).encode(), salt=salt, n=1 << 16, r=8, p=1, maxmem=1 << 27, dklen=16).hex()
