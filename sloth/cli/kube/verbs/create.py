"""`sloth kube create`: objects of manifests, and the simple kinds by their options.

Other kinds are in create_workloads, create_config, create_network and create_rbac. All create what kubectl
creates with the same words (tests/kube/changes/test_create.py).
"""

from __future__ import annotations

from typing import Annotated

from sloth.cli.kube.arguments import GROUPS, Argument, Option, verb
from sloth.cli.kube.sources import ManifestOptions, manifests
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.writing import Object, Writing
from sloth.errors import UsageError
from sloth.model.options import Outcome

Name = Annotated[str, Argument("NAME", "Name of the new object.")]
Hard = Annotated[str, Option("--hard", metavar="cpu=4,pods=20", help="The limits.")]
Scopes = Annotated[str, Option("--scopes", metavar="A,B", help="Only count objects of these scopes: BestEffort.")]
Account = Annotated[str, Argument("SERVICEACCOUNT", "Name of the service account.")]
Audience = Annotated[list[str] | None, Option("--audience", metavar="NAME", help="Audience of the token; repeatable.")]
Duration = Annotated[str, Option("--duration", metavar="TIME", help="How long the token is valid: 10m, 8h.")]
BoundKind = Annotated[str, Option("--bound-object-kind", metavar="KIND", help="Bind the token to a Pod, Secret or Node.")]
BoundName = Annotated[str, Option("--bound-object-name", metavar="NAME", help="Name of that object.")]
BoundUid = Annotated[str, Option("--bound-object-uid", metavar="UID", help="UID of that object.")]

GROUPS["create"] = "Create objects of manifests, or by options: namespace, secret, deployment ..."


@verb("create", "sloth kube create -f job.yaml", many=True)
def create(target: KubeTarget, *, given: ManifestOptions, writing: Writing) -> Outcome:
    """Create the objects of manifests. It fails if one exists; `apply` changes it instead."""
    if given == ManifestOptions():
        raise UsageError("kube/target", "name a manifest with --filename, or what to create", hint="sloth kube create --help")
    done = []
    with writing.client(target) as client:
        for each in manifests(target, given.sources(target)):
            new = each.object if writing.dry_run == "client" else client.create(each.object, dry_run=writing.on_server)
            done.append((new, "created"))
    return writing.outcome(done)


def made(target: KubeTarget, writing: Writing, item: Object, *, namespaced: bool = True) -> Outcome:
    """Create one object, or print it. Raises SlothError."""
    if namespaced and target.namespace:
        item = {**item, "metadata": {**item["metadata"], "namespace": target.namespace}}
    if writing.dry_run == "client":
        return writing.outcome([(item, "created")])
    with writing.client(target) as client:
        return writing.outcome([(client.create(item, dry_run=writing.on_server), "created")])


@verb("create namespace", "sloth kube create namespace shop", many=True)
def namespace(target: KubeTarget, name: Name, *, writing: Writing) -> Outcome:
    """Create a namespace."""
    return made(target, writing, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}, namespaced=False)


@verb("create serviceaccount", "sloth kube create serviceaccount robot", many=True)
def serviceaccount(target: KubeTarget, name: Name, *, writing: Writing) -> Outcome:
    """Create a service account."""
    return made(target, writing, {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}})


@verb("create quota", "sloth kube create quota team --hard cpu=4,memory=8Gi,pods=20", many=True)
def quota(target: KubeTarget, name: Name, *, hard: Hard = "", scopes: Scopes = "", writing: Writing) -> Outcome:
    """Create a ResourceQuota for the namespace."""
    limits = dict(each.partition("=")[::2] for each in hard.split(",") if each)
    if not all(limits.values()):
        raise UsageError("kube/target", f"`{hard}` is not like cpu=4,pods=20", hint="sloth kube create quota --help")
    spec: Object = {"hard": limits} if limits else {}
    if scopes:
        spec["scopes"] = scopes.split(",")
    return made(target, writing, {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": name}, "spec": spec})


@verb("create token", "sloth kube create token robot --duration 1h")
def token(
    target: KubeTarget,
    account: Account,
    *,
    audiences: Audience = None,
    duration: Duration = "",
    kind: BoundKind = "",
    name: BoundName = "",
    uid: BoundUid = "",
) -> Outcome:
    """Print a new token of a service account."""
    import json

    from sloth.cli.kube.durations import seconds
    from sloth.kube.wire import JSON, Request

    if bool(kind) != bool(name):
        raise UsageError(
            "kube/target", "--bound-object-kind and --bound-object-name go together", hint="sloth kube create token --help"
        )
    spec: Object = {"audiences": audiences or []}
    if duration:
        spec["expirationSeconds"] = int(seconds(duration))
    if kind:
        spec["boundObjectRef"] = {"apiVersion": "v1", "kind": kind, "name": name, **({"uid": uid} if uid else {})}
    body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
    with target.client() as client:
        path = f"/api/v1/namespaces/{client.namespace}/serviceaccounts/{account}/token"
        request = Request("POST", path, (), {"Content-Type": JSON}, json.dumps(body).encode(), f"create token of {account}")
        with client.open(request) as chunks:
            found = json.loads(b"".join(chunks))
    return Outcome("KubeToken", text=found["status"]["token"])
