"""Earlier states of an addon in a cluster, kept by `client.manifests`, and the way back to one of them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sloth.catalogue.live import INSISTING, SPACE, Say, await_ready, set_name
from sloth.errors import UsageError

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.redact_secrets import Seal


def previous(name: str, installed: str, client: Client, _say: Say) -> dict[str, Any]:
    """Number, version and time of the last complete state with another version, else of the one before the latest.

    Raises UsageError if there is none, ApiError.
    """
    kept = client.manifests.history(set_name(name), SPACE)
    others = [each for each in kept if each.note.why not in ("", installed)]  # the latest too, if nothing was applied
    found = next((each for each in (*others, *kept[1:]) if each.note.done), None)
    if found is None:
        raise UsageError("addons/no-previous", f"{name} has no earlier state", hint=f"sloth addons show {name}")
    return {"number": found.number, "version": found.note.why or installed, "when": found.note.when}


def go_back(name: str, version: str, number: int, seal: Seal, client: Client, _say: Say) -> bool:
    """Apply that state again and wait until it is ready. Definitions of custom kinds stay: their objects need them.

    Raises KubernetesError, ApiError.
    """
    from dataclasses import replace

    from sloth.kube.applying.history import chosen_one, objects
    from sloth.kube.applying.plan import ApplySet

    chosen = ApplySet(set_name(name), SPACE)
    kept = chosen_one(client.manifests.history(chosen.name, SPACE), chosen, number)
    wanted = [each for each in objects(kept, chosen, seal) if each.object["kind"] != "CustomResourceDefinition"]
    plan = client.manifests.plan(*wanted, set_name=chosen.name, namespace=SPACE, prune=True, force=True)
    await_ready(client.manifests.apply(replace(plan, why=version), seal=seal), INSISTING, client)
    return True
