"""Determines what happens to the data of PVCs and volumes. Source: kubernetes.io, "Persistent Volumes", Reclaiming."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.object_properties import get_built_in_kind, namespace_of, owners_of, spec_of, uid_of
from sloth.kube.losses.write_and_loss_types import Loss, make_loss
from sloth.kube.wire import Object
from sloth.model.local_volume_types import get_reclaim_policy


def _get_reclaim_policy(volume: Object) -> str:
    return get_reclaim_policy(spec_of(volume))


def describe_claim_deletion(reader: Reader, claim: Object, deleted: str, results: Mapping[str, Object]) -> Call[Loss]:
    """Describe what happens to a deleted PVC's data. `deleted` starts the message; `results` holds the run's changes by uid."""
    if "spec" not in claim:
        return make_loss("volume", claim, f"{deleted}, and its data may be lost")
    name = spec_of(claim).get("volumeName")
    if not name:
        return make_loss("volume", claim, f"{deleted}, with any data that it gets until then: it has no volume yet")
    volume = yield from reader.read_one(BY_NAME["pv"], name)
    if volume is None:
        return make_loss("volume", claim, f"{deleted}, and its data may be lost: the reclaim policy of {name} is unknown")
    policy = _get_reclaim_policy(volume)
    if policy == "Retain":  # a change to Retain does not count: the claim can go before it is made
        policy = _get_reclaim_policy(results.get(uid_of(volume), volume))
    if policy == "Retain":
        outcome = f"its volume {name} is released with the data (reclaim policy Retain), and no new claim gets it by itself"
    else:
        outcome = f"all data on its volume {name} is lost (reclaim policy {policy})"
    return make_loss("volume", claim, f"{deleted}: {outcome}")


def is_ephemeral(reader: Reader, claim: Object) -> Call[bool]:
    """Tell whether a pod declares this claim as an ephemeral volume."""
    for owner in owners_of(claim):
        if owner.get("kind") != "Pod":
            continue
        pod = yield from reader.read_one(BY_NAME["pods"], owner["name"], namespace_of(claim))
        for volume in spec_of(pod or {}).get("volumes") or ():
            if "ephemeral" in volume and claim["metadata"]["name"] == f"{owner['name']}-{volume['name']}":
                return True
    return False


def describe_volume_deletion(volume: Object, deleted: str) -> Loss:
    """Say what becomes of the data of a PersistentVolume."""
    policy = _get_reclaim_policy(volume)
    if "spec" not in volume:
        outcome = "its data may be lost"
    elif policy == "Retain":
        outcome = "the cluster forgets where its data is (reclaim policy Retain)"
    else:
        outcome = f"all data on it is lost (reclaim policy {policy})"
    claim = spec_of(volume).get("claimRef")
    if claim:
        outcome += f"; it is the volume of the claim {claim.get('namespace')}/{claim.get('name')}"
    return make_loss("volume", volume, f"{deleted}: {outcome}")


def find_reclaim_policy_losses(live: Object, result: Object) -> list[Loss]:
    """Report a change that causes a volume to be deleted, either at once or together with its PVC."""
    policy = _get_reclaim_policy(result)
    if get_built_in_kind(live) != "PersistentVolume" or policy == "Retain":
        return []
    old_claim = (spec_of(live).get("claimRef") or {}).get("uid")
    new_claim = (spec_of(result).get("claimRef") or {}).get("uid")
    if new_claim and new_claim != old_claim:
        return [make_loss("volume", live, f"loses all its data unless its new claim exists (reclaim policy {policy})")]
    if _get_reclaim_policy(live) == policy:
        return []
    if (live.get("status") or {}).get("phase") in ("Released", "Failed"):
        return [make_loss("volume", live, f"has no claim, so all data on it is lost at once (reclaim policy {policy})")]
    return [make_loss("exposure", live, f"loses its data from now on when its claim is deleted (reclaim policy {policy})")]
