"""Intents that propose a change of a workload. All raise SlothError."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.assistant.answer_type import Answer
from sloth.assistant.english.match_sentence_to_rules import restore_spaces
from sloth.assistant.intents.question_context import WORKLOADS, NotUnderstoodError, Question
from sloth.assistant.object_lookup import Target, find_target
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.fleet.plans.planned_change import refuse_change
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.change import ApplyManifests, DeleteObject, PatchObject, RunOperation

_TAG = re.compile(r"v?\d[\w.-]*|latest")
_SERVICE_TYPES = {"nodeport": "NodePort", "loadbalancer": "LoadBalancer", "clusterip": "ClusterIP"}
_DEFAULT_CPU_PERCENT = 80  # as of `kubectl autoscale`


async def find_workload(question: Question, target: Target | None = None) -> tuple[Target, Object]:
    """Return the workload that the question names. A pod resolves to its owner, and a Service to the workload of that name."""
    target = named = target or await question.find(WORKLOADS)
    if target.kind == "services":
        target = await find_target(question.scope, f"{target.name} in {target.namespace}", WORKLOADS)
    item = await question.read(target)
    while item["kind"] in ("Pod", "ReplicaSet") and (owner := controller(item)):
        resource = await question.scope.client.resource(f"{owner['apiVersion']}/{owner['kind']}")
        target = Target(resource.full_name, target.namespace, owner["name"])
        item = await question.read(target)
    if target != named:
        question.notes += (f"{named} stands for {target}.",)
        question.remember(target)
    return target, item


def build_patch(target: Target, patch: Mapping[str, Any]) -> PatchObject:
    return PatchObject(kind=target.kind, name=target.name, namespace=target.namespace, patch=patch)


async def propose_scaling(question: Question) -> Answer:
    target, item = await find_workload(question)
    now, intent = (item.get("spec") or {}).get("replicas"), question.request.intent
    if now is None:
        raise refuse_change(f"{target} has no replicas to scale")
    if int(question.get("present", str(now))) != now:
        raise refuse_change(f"{target} has {now} replicas, not {question.get('present')}")
    count, up, down = int(question.get("count", "1")), question.get("up"), question.get("down")
    wanted = {"scale": count, "scale-by": now + (count if up else -count), "scale-double": 2 * now, "stop": 0}[intent]
    if wanted < 0 or (up and wanted < now) or (down and wanted > now):
        raise refuse_change(f"{target} has {now} replicas, so it cannot be scaled {'up' if up else 'down'} to {wanted}")
    return await question.propose(f"Scale {target} to {wanted}", build_patch(target, {"spec": {"replicas": wanted}}))


async def propose_restart(question: Question) -> Answer:
    target = await question.find((*WORKLOADS, "nodes", "pods"))
    if target.kind == "nodes":
        return await question.propose(f"Reboot {target.name}", RunOperation(verb="nodes-reboot", values={"nodes": [target.name]}))
    if target.kind == "pods":
        if not controller(await question.read(target)):
            raise refuse_change(f"nothing manages {target}, so it would not come back")
        change = DeleteObject(kind="pods", name=target.name, namespace=target.namespace)
        return await question.propose(f"Restart {target}", change)
    target, item = await find_workload(question, target)
    workers = await _list_application_workers(question, item)
    title = f"Restart {target} and its workers" if workers else f"Restart {target}"
    return await question.propose(title, *(_build_rollout_operation("rollout-restart", each) for each in (target, *workers)))


async def _list_application_workers(question: Question, item: Object) -> list[Target]:
    """List the workers of an application's site, which has the application's name. Other workloads have no workers."""
    site, namespace = identify_app_workload(item), item["metadata"]["namespace"]
    if not site or site.role != "web":
        return []
    found = await question.scope.client.list("deployments.apps", namespace, labels=f"{LABEL}={site.application}")
    workers = [each for each in found if (member := identify_app_workload(each)) and member.role == "worker"]
    return [Target("deployments.apps", namespace, each["metadata"]["name"]) for each in workers]


async def propose_rollback(question: Question) -> Answer:
    target, _ = await find_workload(question)
    revision = int(question.get("revision", "0"))
    title = f"Roll {target} back to {f'revision {revision}' if revision else 'its previous revision'}"
    return await question.propose(title, _build_rollout_operation("rollout-undo", target, to=revision))


def _build_rollout_operation(verb: str, target: Target, **more: int) -> RunOperation:
    return RunOperation(verb=verb, values={"kind": target.kind, "name": target.name, "namespace": target.namespace, **more})


async def propose_pause_or_resume(question: Question) -> Answer:
    target, item = await find_workload(question)
    field = {"Deployment": "paused", "CronJob": "suspend", "Job": "suspend"}.get(item["kind"])
    if not field:
        raise refuse_change(f"{target} cannot be paused or resumed: only Deployments, CronJobs and Jobs can")
    patch = {"spec": {field: question.request.intent == "pause"}}
    return await question.propose(f"{question.request.intent.title()} {target}", build_patch(target, patch))


async def propose_image_change(question: Question) -> Answer:
    target, item = await find_workload(question)
    image = question.get("image")
    same = [each["name"] for each in list_containers(target, item) if _strip_tag(each["image"]) == _strip_tag(image)]
    container = _choose_container(target, item, question.get("container") or (same[0] if len(same) == 1 else ""))
    if _TAG.fullmatch(image) or (question.get("tag") and not re.search("[:/]", image)):
        image = f"{_strip_tag(container['image'])}:{image}"
    return await question.propose(f"Set the image of {target} to {image}", _build_container_patch(target, container, image=image))


def _strip_tag(image: str) -> str:
    return re.sub(r"(:[\w.-]+)?(@.*)?$", "", image, count=1)


async def propose_env_change(question: Question) -> Answer:
    target, item = await find_workload(question)
    container = _choose_container(target, item, question.get("container"))
    pairs = parse_key_value_pairs(question)
    if question.request.intent == "unset-env":
        env: list[Object] = [{"name": name, "$patch": "delete"} for name in pairs if container.get("env")]
    else:
        env = [{"name": name, "value": value, "valueFrom": None} for name, value in pairs.items()]
    title = f"{'Unset' if question.request.intent == 'unset-env' else 'Set'} {', '.join(pairs)} of {target}"
    # Without the order, a new variable would come first, before those that it may refer to.
    names = [each["name"] for each in container.get("env") or ()]
    order = [{"name": name} for name in dict.fromkeys([*names, *pairs]) if question.request.intent == "env" or name not in pairs]
    return await question.propose(title, _build_container_patch(target, container, env=env, **{"$setElementOrder/env": order}))


def parse_key_value_pairs(question: Question) -> dict[str, str]:
    if question.get("key"):
        return {question.get("key"): restore_spaces(question.get("value"))}
    *others, last = [each for each in question.get("pairs").split() if "=" in each]
    pairs = (each.partition("=") for each in (*(word.removesuffix(",") for word in others), last))
    return {key: restore_spaces(value) for key, _, value in pairs}


async def propose_resource_change(question: Question) -> Answer:
    resource = "memory" if question.get("resource").lower() in ("memory", "mem", "ram") else "cpu"
    amount = parse_resource_amount(resource, question.get("amount"), question.get("unit"))
    target, item = await find_workload(question)
    container = _choose_container(target, item, question.get("container"))
    word = question.get("bound", "limit" if resource == "memory" else "request").lower()
    bound, now = "requests" if word.startswith("request") else "limits", container.get("resources") or {}
    if present := (now.get(bound) or {}).get(resource):
        growth = parse_quantity(amount) - parse_quantity(present)
        if (question.get("up") and growth < 0) or (question.get("down") and growth > 0):
            raise refuse_change(
                f"the {resource} {bound[:-1]} of {target} is {present}: {amount} is {'less' if growth < 0 else 'more'}"
            )
    wanted = {bound: {resource: amount}}
    other = "limits" if bound == "requests" else "requests"
    sign = 1 if bound == "requests" else -1
    if (old := (now.get(other) or {}).get(resource)) and sign * (parse_quantity(amount) - parse_quantity(old)) > 0:
        wanted[other] = {resource: amount}  # the server refuses a request above the limit
    title = f"Set the {resource} {bound[:-1]} of {target} to {amount}"
    return await question.propose(title, _build_container_patch(target, container, resources=wanted))


def parse_resource_amount(resource: str, number: str, unit: str) -> str:
    """Convert a typed amount to a Kubernetes quantity. For memory, `512m` and `512 MB` mean mebibytes. Raises UsageError."""
    if not re.fullmatch(r"\d+(\.\d+)?", number) or not Decimal(number):
        raise refuse_change(f"{number} is not an amount of {resource}")
    if resource == "cpu" and unit.lower() in ("", "m", "millicore", "millicores"):
        return f"{number}{unit[:1].lower()}"
    if resource == "cpu" or not unit or unit.lower().startswith("milli"):
        raise refuse_change(f"{number}{unit} is not an amount of {resource}", "examples: 512Mi of memory, 250m of CPU")
    return f"{number}{unit}" if unit in ("M", "G") else f"{number}{unit[0].upper()}i"


async def propose_autoscaler(question: Question) -> Answer:
    target, item = await find_workload(question)
    if "replicas" not in item["spec"]:
        raise refuse_change(f"{target} has no replicas to scale")
    least, most, percent = int(question.get("least", "0")), int(question.get("most")), int(question.get("percent", "0"))
    usage = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": percent or _DEFAULT_CPU_PERCENT}}
    spec: Object = {"maxReplicas": most, **({"minReplicas": least} if question.get("least") else {})}
    metrics, reference = {"metrics": [{"type": "Resource", "resource": usage}]}, {"kind": item["kind"], "name": target.name}
    title, kind = f"Autoscale {target} up to {most} replicas", "horizontalpodautoscalers.autoscaling"
    if not all("cpu" in (each.get("resources") or {}).get("requests", ()) for each in list_containers(target, item)):
        question.notes += (
            f"The autoscaler needs a CPU request in every container: set the cpu request of {target.name} to 100m",
        )
    for each in await question.scope.client.list(kind, target.namespace):
        if reference.items() <= each["spec"]["scaleTargetRef"].items():
            existing = Target(kind, target.namespace, each["metadata"]["name"])
            return await question.propose(title, build_patch(existing, {"spec": {**spec, **(metrics if percent else {})}}))
    spec = {"scaleTargetRef": {"apiVersion": item["apiVersion"], **reference}, "minReplicas": 1, **spec, **metrics}
    return await question.propose(
        title, await _build_create_change(question, "autoscaling/v2", "HorizontalPodAutoscaler", target, spec)
    )


async def propose_service(question: Question) -> Answer:
    target, item = await find_workload(question)
    known = [port for each in list_containers(target, item) for port in each.get("ports") or ()]
    selector = (item["spec"].get("selector") or {}).get("matchLabels")
    if not selector or not (known or question.get("port")):
        raise refuse_change(
            f"{target} has no {'port: name one, as in `on port 80`' if selector else 'labels that select its pods'}"
        )
    ports = [{"port": each["containerPort"], "protocol": each.get("protocol", "TCP")} for each in known]
    if port := int(question.get("port", "0")):
        inner = {"targetPort": ports[0]["port"], "protocol": ports[0]["protocol"]} if len(ports) == 1 else {"targetPort": port}
        ports = [{"port": port, **inner}]
    elif len(ports) > 1:
        ports = [{"name": f"{each['protocol'].lower()}-{each['port']}", **each} for each in ports]
    spec = {
        "type": _SERVICE_TYPES[question.get("type", "clusterip").lower().replace(" ", "")],
        "selector": selector,
        "ports": ports,
    }
    return await question.propose(f"Expose {target}", await _build_create_change(question, "v1", "Service", target, spec))


async def _build_create_change(question: Question, version: str, kind: str, target: Target, spec: Object) -> ApplyManifests:
    client = question.scope.client
    if any(await client.look_up([(await client.resource(f"{version}/{kind}"), target.namespace, target.name)])):
        raise refuse_change(f"{kind} {target.namespace}/{target.name} exists already")
    item = {"apiVersion": version, "kind": kind, "metadata": {"name": target.name, "namespace": target.namespace}, "spec": spec}
    return ApplyManifests(text=json.dumps(item))


def list_containers(target: Target, item: Object) -> list[Object]:
    spec = item.get("spec") or {}
    spec = (spec.get("jobTemplate") or {}).get("spec") or spec
    containers: list[Object] = ((spec.get("template") or {}).get("spec") or spec).get("containers") or []
    if not containers:
        raise NotUnderstoodError(target)
    return containers


def _choose_container(target: Target, item: Object, name: str) -> Object:
    containers = list_containers(target, item)
    if target.kind not in WORKLOADS:
        raise refuse_change(f"the containers of {target} cannot be changed in place")
    found = [each for each in containers if name in ("", each["name"])]
    if len(found) != 1:
        summary = f"container {name} not found" if name else f"{target} has several containers: add `container NAME`"
        raise refuse_change(summary, f"containers: {', '.join(each['name'] for each in containers)}")
    return found[0]


def _build_container_patch(target: Target, container: Object, **fields: Any) -> PatchObject:
    patch: Object = {"spec": {"template": {"spec": {"containers": [{"name": container["name"], **fields}]}}}}
    return build_patch(target, {"spec": {"jobTemplate": patch}} if target.kind == "cronjobs.batch" else patch)
