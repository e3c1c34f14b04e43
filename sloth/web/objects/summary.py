"""Builds the top of the object page: the object, its health, the causes of any fault, and the actions that the caller may use."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime

from pydantic import BaseModel, Field

from sloth.fleet.changes.parse_manifests import strip_managed_fields
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.health.applications.verdict import Verdict
from sloth.kube import ApiError
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, is_sick, read_state
from sloth.kube.workloads.status_conventions import judge_condition, list_maps
from sloth.kube.workloads.typed_view_base import part
from sloth.web.objects.diagnosis import Cause, Diagnosis
from sloth.web.objects.events import list_events
from sloth.web.objects.find_owned_pods import has_pods
from sloth.web.objects.resolve_requested_object import Target

MOST_EVENTS = 100
_SCALED = {"Deployment", "StatefulSet", "ReplicaSet", "ReplicationController"}  # built-in kinds need no discovery


class Summary(BaseModel):
    """An object's state."""

    object: Object = Field(description="Without `managedFields` and a Secret's values.")
    resource: str = Field(description="The kind as used in URLs, such as `deployments.apps`.")
    tone: Tone
    state: str = Field(description="A few words, such as `CrashLoopBackOff`. Empty for kinds without a state.")
    code: str = Field(description="The state for programs, such as `rolling-out`; may be empty.")
    condition_tones: list[Tone] = Field(description="The tone of each entry in `status.conditions` that has a type.")
    causes: list[Cause]
    not_checked: list[str] = Field(default=[], description="Checks that were refused or failed.")
    basis: str = Field(default="", description="The evidence for `healthy`, or why the health is unknown.")
    checking: bool = Field(default=False, description="Whether the search for `causes` is still running. Set only in the feed.")
    application: str = Field(default="", description="The entry in the spec to which this site, worker or job belongs.")
    verdict: Verdict | None = Field(default=None, description="The health of the object's application. Requires `get health`.")
    events: list[Object] | None = Field(description=f"The newest {MOST_EVENTS}; null if you may not list events.")


async def summarize_object(target: Target, item: Object, diagnosis: Diagnosis) -> Summary:
    """Join the object's own state with its diagnosis. Raises SlothError."""
    try:
        events = (await list_events(target.client, item))[:MOST_EVENTS]
    except ApiError as error:
        if error.status != 403:
            raise
        events = None
    tone, state, code = read_state(item, datetime.now(UTC))[:3]
    if diagnosis.tone and diagnosis.tone != tone and not is_sick(tone):
        tone, state, code = diagnosis.tone, "", ""  # its own status does not know of the fault
    elif tone == "good" and diagnosis.not_checked:
        tone = "neutral" if diagnosis.is_inconclusive else tone
        state = "Ready" if code == "ok" else state
        code = "partly-checked"
    elif tone == "good" and diagnosis.is_inconclusive:
        tone, state = "neutral", "Ready" if code == "ok" else state
    app_part = identify_app_workload(item)
    return Summary(
        object=mask_secret_values(strip_managed_fields(item)),
        resource=target.resource.full_name,
        tone=tone,
        state=state,
        code=code,
        condition_tones=[judge_condition(each) for each in list_maps(part(item, "status"), "conditions") if each.get("type")],
        causes=diagnosis.causes,
        not_checked=diagnosis.not_checked,
        basis="" if is_sick(tone) else diagnosis.basis,
        checking=diagnosis.is_pending,
        application=app_part.application if app_part else "",
        verdict=diagnosis.verdict,
        events=None if events is None else [strip_managed_fields(each) for each in events],
    )


async def list_permitted_actions(target: Target, item: Object) -> list[str]:
    """List the actions that the object supports and the caller may use: `edit`, `delete`, `scale`, `logs`, `shell`, `ports`."""
    client, resource, name = target.client, target.resource, target.name
    asked = {"edit": ("patch", resource, name, ""), "delete": ("delete", resource, name, "")}
    if "scale" in resource.subresources or (has_pods(item) and resource.kind in _SCALED):
        asked["scale"] = ("patch", resource, name, "scale")
    if has_pods(item):
        pods = await client.resource("pods")
        pod = name if resource.kind == "Pod" else ""
        asked |= {"logs": ("get", pods, pod, "log"), "ports": ("create", pods, pod, "portforward")}
        asked |= {"shell": ("create", pods, pod, "exec")} if pod else {}
    answers = await asyncio.gather(
        *(client.may(verb, kind, target.namespace, name=one, subresource=below) for verb, kind, one, below in asked.values())
    )
    return [action for action, allowed in zip(asked, answers, strict=True) if allowed]
