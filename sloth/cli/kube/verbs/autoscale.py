"""`sloth kube autoscale`: a HorizontalPodAutoscaler for a workload."""

from __future__ import annotations

import re
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, parse_non_negative_int, verb
from sloth.cli.kube.manifest_sources import require_objects
from sloth.cli.kube.select_objects import Filenames, Selected, Selection
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import Creating
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
_HINT = "sloth kube autoscale --help"
_DEFAULT_UNITS = {"cpu": "m", "memory": "Mi"}
_QUANTITY = r"\d+(\.\d+)?([numkMGTPE]|[KMGTPE]i|[eE]\d+)?"


@verb("autoscale", "sloth kube autoscale deploy/web --min 2 --max 10 --cpu 70%", many=True)
def autoscale(
    target: KubeTarget,
    what: What = None,
    *,
    most: Annotated[int, Option("--max", read=parse_non_negative_int, metavar="NUMBER", help="Most replicas.")],
    least: Annotated[int, Option("--min", help="Fewest replicas. Default: 1.")] = -1,
    cpu: Annotated[str, Option("--cpu", metavar="N%|AMOUNT", help="Target CPU use of a pod: 70% of its request, or 500m.")] = "",
    memory: Annotated[str, Option("--memory", metavar="N%|AMOUNT", help="Target memory use of a pod: 60%, or 200Mi.")] = "",
    percent: Annotated[int, Option("--cpu-percent", hidden=True)] = -1,
    name: Annotated[str, Option("--name", metavar="NAME", help="Name of the autoscaler. Default: that of the object.")] = "",
    files: Filenames,
    writing: Creating,
) -> Outcome:
    """Create a HorizontalPodAutoscaler for a Deployment, StatefulSet or another kind with replicas."""
    problems = {
        "--max must be at least 1, and at least --min": most < max(least, 1),
        "use --cpu or --cpu-percent, not both": cpu and percent > 0,
    }
    refuse_if(problems, _HINT)
    targets = {"cpu": f"{percent}%" if percent > 0 else cpu, "memory": memory}
    metrics = [_build_metric_target(resource, text.strip()) for resource, text in targets.items() if text]
    limits = {"maxReplicas": most, **({"minReplicas": least} if least > 0 else {}), **({"metrics": metrics} if metrics else {})}
    results = writing.results(target)
    with writing.client(target) as client:

        def autoscale_one(each: Selected) -> None:
            kind = each.resource
            if not each.manifest:
                each.get(client)
            known = (other for other in client.resources(fresh=False) if other.full_name == kind.full_name)
            scalable = any("scale" in other.subresources for other in known)
            refuse_if({f"cannot autoscale a {kind.kind}: it has no replicas": not scalable}, _HINT)
            explicit = target.namespace or each.namespace != client.namespace
            item = {
                "apiVersion": "autoscaling/v2",
                "kind": "HorizontalPodAutoscaler",
                "metadata": {"name": name or each.name, **({"namespace": each.namespace} if explicit else {})},
                "spec": {"scaleTargetRef": {"apiVersion": kind.api_version, "kind": kind.kind, "name": each.name}, **limits},
            }
            results.add(writing.create(target, client, item), "autoscaled")

        found = Selection.of(files).resolve(target, client, what or (), results, _HINT)
        results.for_each(found if results.errors else require_objects(found, "autoscale"), autoscale_one)
    return results.outcome()


def _build_metric_target(resource: str, text: str) -> Object:
    """Build an autoscaler metric from a percentage of the request or from an amount. A bare number means millicores or mebibytes.

    Raises UsageError.
    """
    if re.fullmatch(r"[0-9]+%", text):
        wanted = {"type": "Utilization", "averageUtilization": int(text[:-1])}
    else:
        refuse_if({f"--{resource} {text} is neither a percentage nor an amount": not re.fullmatch(_QUANTITY, text)}, _HINT)
        unit = _DEFAULT_UNITS[resource] if re.fullmatch(r"[0-9.]+", text) else ""
        wanted = {"type": "AverageValue", "averageValue": text + unit}
    return {"type": "Resource", "resource": {"name": resource, "target": wanted}}
