"""`sloth kube scale`: sets the number of replicas of a workload."""

from __future__ import annotations

from functools import partial
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, parse_non_negative_int, verb
from sloth.cli.kube.durations import build_wait_option, parse_seconds
from sloth.cli.kube.manifest_sources import require_objects
from sloth.cli.kube.select_objects import Selected, Selection
from sloth.cli.kube.verbs.label import Version
from sloth.cli.kube.write_options import WriteOptions
from sloth.errors import SlothError
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.threads import outcomes
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
Replicas = Annotated[int, Option("--replicas", read=parse_non_negative_int, metavar="NUMBER", help="The new number of replicas.")]
Current = Annotated[int, Option("--current-replicas", help="Only if this is the current number.")]
Wait = Annotated[float, build_wait_option("all are ready")]
Timeout = Annotated[float, Option("--timeout", read=parse_seconds, metavar="TIME", help="The same as --wait.")]
_HINT = "sloth kube scale deploy/web --replicas 3"


@verb("scale", _HINT, many=True)
def scale(
    target: KubeTarget,
    what: What = None,
    *,
    replicas: Replicas,
    current: Current = -1,
    version: Version = "",
    wait: Wait = 0.0,
    timeout: Timeout = 0.0,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Set the number of replicas of a Deployment, StatefulSet, ReplicaSet or scalable custom resource."""
    results, dry_run = writing.results(target), writing.dry_run != "none"
    with writing.client(target) as client:

        def scale_one(each: Selected) -> Object:
            resource, namespace, name = each.place
            only = None if current < 0 else current
            client.scale(resource, name, replicas, namespace or None, current=only, version=version, dry_run=dry_run)
            item = client.get(resource, name, namespace or None) if writing.form else each.stub
            if dry_run and "replicas" in item.get("spec", {}):
                item = apply_merge_patch(item, {"spec": {"replicas": replicas}})
            return writing.record_change(target, client, item)

        found = selection.resolve(target, client, what or (), results, _HINT, only_one=bool(version))
        found = found if results.errors else require_objects(found, "scale")
        scaled = []
        for each, result in zip(found, outcomes([partial(scale_one, each) for each in found], SlothError), strict=True):
            if isinstance(result, SlothError):
                results.errors.append(result)
            else:
                results.add(result, "scaled")
                scaled.append(each.place)
        if (timeout or wait) and not dry_run:
            results.for_each([scaled], lambda places: client.wait_many(places, seconds=timeout or wait))
    return results.outcome()
