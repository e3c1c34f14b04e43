"""Finds the faults of an application's objects that no pod shows: a waiting deletion, a lost password, a wrong Service."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime

from sloth.applications.postgres import is_database_object, is_replicated
from sloth.health.applications.reading import Namespace
from sloth.health.applications.rule import AREA, SERVICE_ASTRAY, report_missing, suggest_diagnosis
from sloth.health.finding import critical
from sloth.kube.wire import Object
from sloth.kube.workloads.problems import find_problem
from sloth.kube.workloads.view import part, parts
from sloth.model.finding import Finding


def check_objects(name: str, namespace: Namespace, now: datetime) -> Iterator[Finding]:
    """Yield the findings about the objects of the entry `name`."""
    objects = namespace.select(name)
    for about, item in objects.items():
        if "deletionTimestamp" in item["metadata"] and find_problem(item, now):  # a PVC stays only as long as its pod
            summary = f"{about.kind} {about.name} is being deleted"
            finding = critical(AREA, name, summary, suggest_diagnosis(about), code="part-deleting")
            yield replace(finding, about=about, brief="A part is being deleted")
        elif about.kind == "StatefulSet" and is_database_object(item) and about.name not in namespace.passwords:
            yield report_missing(name, f"Secret {about.name} does not exist")
        elif about.kind == "Service":
            workload = objects.get(replace(about, kind="Deployment")) or objects.get(replace(about, kind="StatefulSet"))
            if workload and not is_replicated(workload) and (why := _compare(item, workload["spec"]["template"])):
                finding = critical(AREA, name, f"Service {about.name} {why}", suggest_diagnosis(about), code=SERVICE_ASTRAY)
                yield replace(finding, about=about, brief="A Service leads to no pod")


def _compare(service: Object, template: Object) -> str:
    """Say why the Service does not lead to the pods of this template, or return ""."""
    selector = part(service["spec"], "selector")
    if not selector or not selector.items() <= part(template["metadata"], "labels").items():
        return "selects none of its pods"
    named = {port.get("name") for container in template["spec"]["containers"] for port in parts(container, "ports")}
    targets = [port.get("targetPort") for port in parts(service["spec"], "ports")]
    unknown = [target for target in targets if isinstance(target, str) and target not in named]
    return f"sends to the port {unknown[0]}, which its pods do not have" if unknown else ""
