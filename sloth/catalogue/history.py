"""Earlier states of an addon in a cluster, kept by `client.manifests`, and the way back to one of them."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sloth.catalogue import live
from sloth.catalogue.apply_set import SPACE, set_name
from sloth.catalogue.folder import in_catalogue
from sloth.catalogue.hooks import run_hooks
from sloth.catalogue.readiness import await_ready
from sloth.catalogue.releases import Releases
from sloth.catalogue.source import Say
from sloth.errors import UsageError
from sloth.kube.applying.history import chosen_one, objects
from sloth.kube.applying.inventory import Entry
from sloth.kube.applying.plan import ApplySet
from sloth.model.limits import stretched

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


def go_back(name: str, version: str, number: int, client: Client, say: Say, *, seal: Seal, key: str) -> bool:
    """Apply that state again and wait until it is ready. Definitions of custom kinds stay: their objects need them.

    A chart gets a new revision that repeats the one of that time, with its rollback hooks. Raises KubernetesError, ApiError.
    """
    chosen = ApplySet(set_name(name), SPACE)
    history = client.manifests.history(chosen.name, SPACE)
    kept = chosen_one(history, chosen, number)
    wanted = [each for each in objects(kept, chosen, seal) if each.object["kind"] != "CustomResourceDefinition"]

    def apply() -> list[Entry]:
        plan = client.manifests.plan(*wanted, set_name=chosen.name, namespace=SPACE, prune=True, force=True)
        return client.manifests.apply(replace(plan, why=version), seal=seal)

    releases = Releases(name, key, client)
    stored = [] if in_catalogue(name) else releases.read()
    then = next((x for x in reversed(stored) if x.succeeded and x.state and x.state.first_apply <= number), None)
    if then is None or then.state is None or then is stored[-1]:
        entries = apply()
    else:
        release = replace(then, revision=stored[-1].revision + 1, state=replace(then.state, first_apply=history[0].number + 1))
        with releases.deploying(release, "rollback"):
            run_hooks(name, "pre-rollback", release.hooks, client, say)
            entries = apply()
            run_hooks(name, "post-rollback", release.hooks, client, say)
        releases.complete(release, stored)
    await_ready(entries, stretched(live.INSISTING), client)
    return True
