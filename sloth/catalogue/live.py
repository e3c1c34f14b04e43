"""Addons in a cluster: each is a set of `client.manifests`, compared with what runs, and applied with a history to go back to."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.catalogue.probes import answers
from sloth.catalogue.render import LABEL
from sloth.catalogue.strategy import strategy_refused, with_strategy_type
from sloth.errors import KubernetesError, ManyErrors, SlothError, flat, raise_all
from sloth.model.limits import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.inventory import Entry
    from sloth.kube.applying.proposal import Proposal
    from sloth.kube.applying.redact_secrets import Seal

SPACE = "kube-system"  # has the lists of members and the histories
PATIENCE, INSISTING = 45.0, 300.0  # seconds that addons may take to become ready
_EVERY = 1.0  # seconds between two looks at webhooks and probes
_SLOW = ("kube/not-healthy", "kube/not-so", "addons/not-ready")  # of `client.wait`, and of probes
_SETTLING = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CustomResourceDefinition")
_CONDITIONS = {"APIService": "Available"}  # kinds that are ready with a condition of their own
_SHARED = ("Namespace",)  # kinds that others may have created
Say = Callable[[str], None]


@dataclass(frozen=True, kw_only=True)
class Installation:
    """An addon as a cluster is to have it. `objects` may ask the cluster: a chart depends on its version and kinds."""

    name: str
    objects: Callable[[Client], Sequence[dict[str, Any]]]
    version: str = ""
    probes: Sequence[Mapping[str, Any]] = ()


def set_name(addon: str) -> str:
    """Name of the set with its objects."""
    return f"addon-{addon}"


def compare(wanted: Sequence[Installation], client: Client, say: Say) -> dict[str, Proposal]:
    """What installing these would change, all side by side. `say` names who changed fields that go back.

    Raises KubernetesError if someone else has installed an addon, ApiError, ManyErrors.
    """
    from sloth.kube.threads import together

    plans = together([partial(_compared, each, client, say) for each in wanted])
    return {each.name: plan for each, plan in zip(wanted, plans, strict=True)}


def _compared(wanted: Installation, client: Client, say: Say) -> Proposal:
    from sloth.kube.applying.manifests import Manifest

    objects = list(wanted.objects(client))
    items = [Manifest(item, f"{wanted.name}: {item['kind']} {item['metadata']['name']}") for item in objects]
    plan = partial(client.manifests.plan, *items, set_name=set_name(wanted.name), namespace=SPACE, prune=True)
    try:
        found = plan()
    except (SlothError, ManyErrors) as error:
        problems = flat([error])
        _refuse_lost_versions(wanted, problems)
        if strategy_refused(problems) and (typed := [with_strategy_type(each) for each in objects]) != objects:
            return _compared(replace(wanted, objects=lambda _: typed), client, say)
        if any(each.code != "kube/owned" for each in problems):
            raise
        found = plan(force=True)
        _refuse_foreign(wanted.name, found, client)
        for each in problems:
            say(f"{wanted.name}: others changed these fields, which go back:\n{each.detail}")
    _refuse_foreign(wanted.name, found, client)
    return replace(found, why=wanted.version)


def _refuse_lost_versions(wanted: Installation, problems: Sequence[SlothError]) -> None:
    """Explain the API server's refusal. The usual way out, to recreate the definition, would delete its objects."""
    if said := [text for each in problems if "status.storedVersions" in (text := f"{each.summary}\n{each.detail}".strip())]:
        raise KubernetesError(
            "addons/stored-version",
            f"{wanted.name} {wanted.version} drops an API version in which objects may still be stored: migrate them first",
            detail="\n".join(said),
            hint=f"sloth kube get customresourcedefinitions -l {LABEL}={wanted.name} "
            "-o custom-columns=name:.metadata.name,stored:.status.storedVersions",
        )


def _refuse_foreign(name: str, plan: Proposal, client: Client) -> None:
    """Nothing that someone else has installed is taken over. What a removal has kept is still the addon's."""
    if plan.plan.before:
        return
    there = [each.entry for each in plan.changes if each.action != "create" and each.entry.kind not in _SHARED]
    found = client.look_up([(client.resource(each.resource), each.namespace, each.name) for each in there])
    strange = [
        each
        for each, item in zip(there, found, strict=True)
        if item and (item["metadata"].get("labels") or {}).get(LABEL) != name
    ]
    if strange:
        raise KubernetesError(
            "addons/installed-by-others",
            f"{name} is installed already, but not by sloth",
            detail="\n".join(f"{each.kind} {each.name}" for each in strange),
            hint=f"remove `{name}` from spec.addons, or delete these objects and run `sloth up`",
        )


def settled(plan: Proposal | None) -> bool:
    """Whether everything is as it should be; not if nothing was compared."""
    return plan is not None and all(each.settled or each.action == "keep" for each in plan.changes)


def start(wanted: Sequence[Installation], seal: Seal | None, client: Client, say: Say) -> bool:
    """Apply these side by side, without waiting. Raises what `compare` does."""
    return bool(_all_applied(wanted, seal, client, say))


def _all_applied(wanted: Sequence[Installation], seal: Seal | None, client: Client, say: Say) -> list[Entry]:
    from sloth.kube.threads import outcomes

    plans = compare(wanted, client, say)
    works = [partial(_applied, each, plans[each.name], seal, client, say) for each in wanted]
    done = outcomes(works, Exception)
    raise_all("not every addon could be installed", [each for each in done if isinstance(each, Exception)])
    return [entry for each in done if not isinstance(each, Exception) for entry in each]


def install(wanted: Sequence[Installation], seal: Seal | None, insist: bool, client: Client, say: Say) -> bool:
    """Apply these side by side and wait until they are ready.

    Raises what `compare` does; and KubernetesError if they do not become ready, without `insist` only said.
    """
    from sloth.kube.threads import outcomes

    seconds = stretched(INSISTING if insist else PATIENCE)
    entries = _all_applied(wanted, seal, client, say)
    waits = [partial(_ready, entry, seconds, client) for entry in entries]
    waits += [partial(_probed, each.name, probe, seconds, client) for each in wanted for probe in each.probes]
    for error in outcomes(waits, KubernetesError):
        if isinstance(error, KubernetesError):
            if insist or error.code not in _SLOW:
                raise error
            say(f"{error.summary}\n{error.detail}\nthey go on: sloth health")
    return True


def _applied(wanted: Installation, plan: Proposal | None, seal: Seal | None, client: Client, say: Say) -> Sequence[Entry]:
    """Apply. Objects that the addon's own webhooks check have to wait until its pods run."""
    end = time.monotonic() + stretched(INSISTING)
    while True:
        try:
            return client.manifests.apply(plan or _compared(wanted, client, say), seal=seal)
        except (SlothError, ManyErrors) as error:
            if time.monotonic() > end or not all(_calls_webhook(each) for each in flat([error])):
                raise
        plan = None  # what was done so far is no longer new
        time.sleep(_EVERY)


def _calls_webhook(error: SlothError) -> bool:
    """As the API server says it: apiserver/pkg/admission/plugin/webhook/errors, "failed calling webhook"."""
    return "failed calling webhook" in f"{error.summary} {error.detail}"


def await_ready(entries: Sequence[Entry], seconds: float, client: Client) -> None:
    """Wait until all of these are ready. Raises KubernetesError."""
    from sloth.kube.threads import together

    together([partial(_ready, entry, seconds, client) for entry in entries])


def _ready(entry: Entry, seconds: float, client: Client) -> None:
    condition = _CONDITIONS.get(entry.kind, "")
    if condition or entry.kind in _SETTLING:
        client.wait(entry.resource, entry.name, entry.namespace or None, until=condition, seconds=seconds)


def _probed(name: str, probe: Mapping[str, Any], seconds: float, client: Client) -> None:
    end = time.monotonic() + seconds
    while why := answers(probe, client):
        if time.monotonic() > end:
            raise KubernetesError(
                "addons/not-ready", f"{name} does not work after {seconds:g} s", detail=why, hint="sloth health"
            )
        time.sleep(_EVERY)
