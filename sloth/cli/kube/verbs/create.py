"""Implements `sloth kube create` for objects from manifests, and for simple kinds that options describe.

Other kinds are in create_workloads, create_config, create_network and create_rbac. All these subcommands create the same objects
as kubectl does with the same arguments (tests/kube/changes/test_create.py).
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Annotated, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.cli.kube.durations import parse_seconds
from sloth.cli.kube.manifest_sources import ManifestOptions, filter_by_labels, read_manifests, require_objects
from sloth.cli.kube.report_changed_objects import Printing, name_of
from sloth.cli.kube.send_raw_api_request import Raw, send_raw
from sloth.cli.kube.validate_argument_values import parse_pairs, refuse_if, split_commas
from sloth.cli.kube.verbs.edit import Editor, edit_manifest
from sloth.cli.kube.write_options import Creating
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.builtin_kinds import BUILTIN
from sloth.kube.label_selectors import parse_selector
from sloth.kube.resource import match
from sloth.kube.wire import JSON, Object, Request, dumps
from sloth.model.common_command_options import Outcome

Name = Annotated[str, Argument("NAME", "Name of the new object.")]
Hard = Annotated[str, Option("--hard", metavar="cpu=4,pods=20", help="The limits.")]
Scopes = Annotated[str, Option("--scopes", metavar="A,B", help="Only count objects of these scopes: BestEffort.")]
Account = Annotated[str, Argument("SERVICEACCOUNT", "Name of the service account.")]
Audience = Annotated[list[str] | None, Option("--audience", metavar="NAME", help="Audience of the token; repeatable.")]
Duration = Annotated[
    float, Option("--duration", read=parse_seconds, metavar="TIME", help="How long the token is valid: 10m, 8h.")
]
BoundKind = Annotated[str, Option("--bound-object-kind", metavar="KIND", help="Bind the token to a Pod, Secret or Node.")]
BoundName = Annotated[str, Option("--bound-object-name", metavar="NAME", help="Name of that object.")]
BoundUid = Annotated[str, Option("--bound-object-uid", metavar="UID", help="UID of that object.")]
Labels = Annotated[str, Option("--selector", "-l", metavar="LABELS", help="Only the manifests with these labels.")]

GROUPS["create"] = "Create objects of manifests, or by options: namespace, secret, deployment ..."


@verb("create", "sloth kube create -f job.yaml", many=True)
def create(
    target: KubeTarget,
    *,
    labels: Labels = "",
    raw: Raw = "",
    edit: Annotated[bool, Option("--edit", help="Open each manifest in an editor first; an unchanged one is left out.")] = False,
    editor: Editor,
    given: ManifestOptions,
    writing: Creating,
) -> Outcome:
    """Create the objects of manifests. It fails if one exists; `apply` changes it instead."""
    if raw:
        others = labels or edit or writing != Creating() or given != ManifestOptions(given.files)
        return send_raw(target, "POST", raw, given.files, other_options=others)
    refuse_if({"name a manifest with --filename, or what to create": given == ManifestOptions()}, "sloth kube create --help")
    found = require_objects(filter_by_labels(read_manifests(target, given.sources(target), need_names=False), labels), "create")
    results = writing.results(target)
    with writing.client(target) as client:

        def create_one(manifest: Manifest) -> None:
            item = strip_stored_metadata(manifest.object)
            # A dry run of the client asks the server about a kind only if --namespace depends on the answer.
            ask = target.namespace or writing.dry_run != "client"
            resource = client.resource(manifest.kind) if ask else match(BUILTIN, manifest.kind)
            if resource and resource.namespaced:
                item["metadata"]["namespace"] = manifest.namespace or client.namespace
            results.add(writing.create(target, client, item), "created")

        def create_edited(manifest: Manifest) -> None:
            with target.once.lock, edit_manifest(manifest.object, editor, target.say) as item:
                if item is None:
                    target.say(f"{name_of(manifest.object)}: edit cancelled, no changes made")
                else:
                    create_one(replace(manifest, object=item))

        results.for_each(found, create_edited if edit else create_one)
    return results.outcome()


def create_objects(target: KubeTarget, writing: Creating, *items: Object, namespaced: bool = True) -> Outcome:
    """Create objects that options describe. A client-side dry run prints them, and needs no cluster. Raises SlothError."""
    if namespaced and target.namespace:
        items = tuple({**item, "metadata": {**item["metadata"], "namespace": target.namespace}} for item in items)
    results = writing.results(target)
    if writing.dry_run == "client":
        results.for_each(items, lambda item: results.add(writing.annotate(target, item), "created"))
    else:
        with writing.client(target) as client:
            results.for_each(items, lambda item: results.add(writing.create(target, client, item), "created"))
    return results.outcome()


@verb("create namespace", "sloth kube create namespace shop", many=True)
def namespace(target: KubeTarget, name: Name, *, writing: Creating) -> Outcome:
    """Create a namespace."""
    return create_objects(
        target, writing, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}, namespaced=False
    )


@verb("create serviceaccount", "sloth kube create serviceaccount robot", many=True)
def serviceaccount(target: KubeTarget, name: Name, *, writing: Creating) -> Outcome:
    """Create a service account."""
    return create_objects(target, writing, {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}})


@verb("create quota", "sloth kube create quota team --hard cpu=4,memory=8Gi,pods=20", many=True)
def quota(target: KubeTarget, name: Name, *, hard: Hard = "", scopes: Scopes = "", writing: Creating) -> Outcome:
    """Create a ResourceQuota for the namespace."""
    limits = parse_pairs(split_commas([hard]), "sloth kube create quota --help")
    refuse_if({f"`{hard}` is not like cpu=4,pods=20": not all(limits.values())}, "sloth kube create quota --help")
    spec: Object = {"hard": limits} if limits else {}
    if scopes:
        spec["scopes"] = scopes.split(",")
    return create_objects(
        target, writing, {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": name}, "spec": spec}
    )


@verb("create poddisruptionbudget", "sloth kube create pdb web --selector app=web --min-available 2", many=True)
def poddisruptionbudget(
    target: KubeTarget,
    name: Name,
    *,
    selector: Annotated[str, Option("--selector", metavar="LABELS", help="The pods that it protects: app=web.")],
    available: Annotated[str, Option("--min-available", metavar="N|N%", help="Pods that must stay available.")] = "",
    unavailable: Annotated[str, Option("--max-unavailable", metavar="N|N%", help="Pods that may be unavailable.")] = "",
    writing: Creating,
) -> Outcome:
    """Create a PodDisruptionBudget."""
    amount = available or unavailable
    problems = {
        "--selector is empty": not selector.strip(),
        "name either --min-available or --max-unavailable": bool(available) == bool(unavailable),
        f"`{amount}` is neither a number nor a percentage": not re.fullmatch(r"[0-9]+%?", amount),
    }
    refuse_if(problems, "sloth kube create poddisruptionbudget --help")
    field = "minAvailable" if available else "maxUnavailable"
    spec = {field: int(amount) if amount.isdecimal() else amount, "selector": parse_selector(selector)}
    item = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}, "spec": spec}
    return create_objects(target, writing, item)


@verb("create priorityclass", "sloth kube create priorityclass urgent --value 1000", many=True)
def priorityclass(
    target: KubeTarget,
    name: Name,
    *,
    value: Annotated[int, Option("--value", help="The priority: pods with a higher one go first.")] = 0,
    default: Annotated[bool, Option("--global-default", help="Use it for pods that name no class.")] = False,
    description: Annotated[str, Option("--description", help="When to use this class.")] = "",
    policy: Annotated[
        Literal["PreemptLowerPriority", "Never"], Option("--preemption-policy", help="Whether its pods evict others.")
    ] = "PreemptLowerPriority",
    writing: Creating,
) -> Outcome:
    """Create a PriorityClass."""
    item: Object = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}
    optional = {"globalDefault": default, "description": description, "preemptionPolicy": policy}
    return create_objects(target, writing, item | {key: each for key, each in optional.items() if each}, namespaced=False)


@verb("create token", "sloth kube create token robot --duration 1h")
def token(
    target: KubeTarget,
    account: Account,
    *,
    audiences: Audience = None,
    duration: Duration = 0.0,
    kind: BoundKind = "",
    name: BoundName = "",
    uid: BoundUid = "",
    printing: Printing,
) -> Outcome:
    """Print a new token of a service account."""
    problems = {
        "--bound-object-kind and --bound-object-name go together": bool(kind) != bool(name),
        "--bound-object-uid needs --bound-object-kind": uid and not kind,
        "the name of the service account is empty": not account,
    }
    refuse_if(problems, "sloth kube create token --help")
    spec: Object = {"audiences": audiences or []}
    if duration:
        spec["expirationSeconds"] = int(duration)
    if kind:
        spec["boundObjectRef"] = {"apiVersion": "v1", "kind": kind, "name": name, **({"uid": uid} if uid else {})}
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
    with target.client() as client:
        path = client.resource("serviceaccounts").path(client.namespace, account, "token")
        found = client.ask(Request("POST", path, (), {"Content-Type": JSON}, dumps(body), f"create token of {account}"))
    return printing.render([found]) if printing.form else Outcome("KubeToken", text=found["status"]["token"])
