"""Finds the faults of an application's objects that no pod shows: a waiting deletion, a lost password, a wrong Service."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime

from sloth.applications.postgres import is_database_object, is_replicated
from sloth.health.applications.list_all_app_objects import Namespace
from sloth.health.applications.site_and_deploy_checks import AREA, SERVICE_ASTRAY, build_missing_finding, suggest_diagnosis
from sloth.health.finding_constructors import critical
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import part, parts
from sloth.kube.workloads.unhealthy_state_to_finding import find_problem
from sloth.model.finding import Finding


def check_objects(name: str, namespace: Namespace, now: datetime) -> Iterator[Finding]:
    """Yield the findings about the objects of the entry `name`."""
    objects = namespace.select(name)
    kinds = ("StatefulSet", "PersistentVolumeClaim")
    databases = {about.name for about, item in objects.items() if about.kind in kinds and is_database_object(item)}
    for database in sorted(databases - namespace.passwords):
        yield build_missing_finding(name, f"Secret {database} does not exist")
    for about, item in objects.items():
        if "deletionTimestamp" in item["metadata"] and find_problem(item, now):  # a PVC stays only as long as its pod
            summary = f"{about.kind} {about.name} is being deleted"
            finding = critical(AREA, name, summary, suggest_diagnosis(about), code="part-deleting")
            yield replace(finding, about=about, brief="A part is being deleted")
        elif about.kind == "PersistentVolumeClaim" and part(item, "status").get("phase") == "Lost":
            summary = f"the volume of PersistentVolumeClaim {about.name} was deleted"
            yield replace(build_missing_finding(name, summary), hint=suggest_diagnosis(about))
        elif about.kind == "Service":
            workload = objects.get(replace(about, kind="Deployment")) or objects.get(replace(about, kind="StatefulSet"))
            why = (
                _explain_service_mismatch(item, workload["spec"]["template"]) if workload and not is_replicated(workload) else ""
            )
            if why := why or _explain_ingress_mismatch(item, objects.get(replace(about, kind="Ingress"), {})):
                finding = critical(AREA, name, f"Service {about.name} {why}", suggest_diagnosis(about), code=SERVICE_ASTRAY)
                yield replace(finding, about=about, brief="A Service leads to no pod")


def _explain_service_mismatch(service: Object, template: Object) -> str:
    """Say why the Service does not lead to the pods of this template, or return ""."""
    selector = part(service["spec"], "selector")
    if not selector or not selector.items() <= part(template["metadata"], "labels").items():
        return "selects none of its pods"
    ports = [port for container in template["spec"]["containers"] for port in parts(container, "ports")]
    declared = {port.get(key) for port in ports for key in ("name", "containerPort")}
    targets = [port.get("targetPort", port["port"]) for port in parts(service["spec"], "ports")]
    # A patch may add a further port, which the pods need not declare.
    unknown = [target for target in targets if target not in declared and (isinstance(target, str) or len(targets) == 1)]
    return f"sends to the port {unknown[0]}, which its pods do not have" if unknown else ""


def _explain_ingress_mismatch(service: Object, ingress: Object) -> str:
    """Describe a port to which the Ingress sends but which the Service lacks, or return ""."""
    offered = {port.get(key) for port in parts(service["spec"], "ports") for key in ("name", "port")}
    paths = [path for rule in parts(part(ingress, "spec"), "rules") for path in parts(part(rule, "http"), "paths")]
    backends = [part(part(path, "backend"), "service") for path in paths]
    wanted = [
        port for each in backends if each.get("name") == service["metadata"]["name"] for port in part(each, "port").values()
    ]
    unknown = [port for port in wanted if port not in offered]
    return f"lacks the port {unknown[0]}, to which its Ingress sends" if unknown else ""
