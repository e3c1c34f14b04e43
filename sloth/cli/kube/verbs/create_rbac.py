"""`sloth kube create role`, `clusterrole`, `rolebinding` and `clusterrolebinding`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

import msgspec

from sloth.cli.kube.arguments import Option, OptionGroup, verb
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.create import Name, made
from sloth.cli.kube.writing import Object, Writing
from sloth.errors import UsageError
from sloth.model.options import Outcome

_MANY = list[str] | None
_API = "rbac.authorization.k8s.io"
Verbs = Annotated[_MANY, Option("--verb", metavar="A,B", help="What is allowed: get,list,watch, or *.")]
Resources = Annotated[_MANY, Option("--resource", metavar="A,B", help="On what: pods,deployments.apps,pods/log.")]
Names = Annotated[_MANY, Option("--resource-name", metavar="A,B", help="Only on the objects with these names.")]
Urls = Annotated[_MANY, Option("--non-resource-url", metavar="A,B", help="Paths such as /metrics.")]
Aggregation = Annotated[
    str, Option("--aggregation-rule", metavar="LABELS", help="Collect the rules of ClusterRoles with these labels.")
]
Role = Annotated[str, Option("--role", metavar="NAME", help="Role of the namespace to bind.")]
ClusterRole = Annotated[str, Option("--clusterrole", metavar="NAME", help="ClusterRole to bind.")]


class Subjects(msgspec.Struct, OptionGroup, frozen=True):
    """Who gets a role."""

    users: Annotated[_MANY, Option("--user", metavar="NAME", help="User who gets the role; repeatable.")] = None
    groups: Annotated[_MANY, Option("--group", metavar="NAME", help="Group that gets the role; repeatable.")] = None
    accounts: Annotated[
        _MANY, Option("--serviceaccount", metavar="NAMESPACE:NAME", help="Service account that gets the role; repeatable.")
    ] = None

    def listed(self) -> list[Object]:
        """As bindings have them. Raises UsageError."""
        found: list[Object] = [{"kind": "User", "apiGroup": _API, "name": each} for each in self.users or ()]
        found += [{"kind": "Group", "apiGroup": _API, "name": each} for each in self.groups or ()]
        for each in self.accounts or ():
            space, _, account = each.partition(":")
            if not (space and account):
                raise UsageError("kube/target", f"`{each}` is not NAMESPACE:NAME", hint="sloth kube create rolebinding --help")
            found.append({"kind": "ServiceAccount", "namespace": space, "name": account})
        return found


@verb("create role", "sloth kube create role reader --verb get,list --resource pods,pods/log", many=True)
def role(
    target: KubeTarget, name: Name, *, verbs: Verbs = None, resources: Resources = None, names: Names = None, writing: Writing
) -> Outcome:
    """Create a Role: what is allowed in the namespace."""
    rules = _rules(target, _words(verbs), _words(resources), _words(names))
    return made(target, writing, {"apiVersion": f"{_API}/v1", "kind": "Role", "metadata": {"name": name}, "rules": rules})


@verb("create clusterrole", "sloth kube create clusterrole reader --verb get,list --resource nodes", many=True)
def clusterrole(
    target: KubeTarget,
    name: Name,
    *,
    verbs: Verbs = None,
    resources: Resources = None,
    names: Names = None,
    urls: Urls = None,
    aggregation: Aggregation = "",
    writing: Writing,
) -> Outcome:
    """Create a ClusterRole: what is allowed in the whole cluster."""
    item: Object = {"apiVersion": f"{_API}/v1", "kind": "ClusterRole", "metadata": {"name": name}}
    if aggregation:
        labels = dict(each.partition("=")[::2] for each in aggregation.split(","))
        return made(
            target, writing, item | {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": labels}]}}, namespaced=False
        )
    rules = _rules(target, _words(verbs), _words(resources), _words(names), _words(urls))
    return made(target, writing, item | {"rules": rules}, namespaced=False)


def _words(given: Sequence[str] | None) -> list[str]:
    return list(dict.fromkeys(word for each in given or () for word in each.split(",") if word))


def _rules(
    target: KubeTarget, verbs: list[str], resources: list[str], names: list[str], urls: Sequence[str] = ()
) -> list[Object]:
    """A rule for each API group, and one for paths. Raises UsageError, ApiError (which group has such a resource?)."""
    if not verbs or not (resources or urls) or (names and not resources):
        raise UsageError(
            "kube/target", "a role needs --verb, and --resource or --non-resource-url", hint="sloth kube create role --help"
        )
    groups: dict[str, list[str]] = {}
    if resources:
        with target.client() as client:
            for each in resources:
                word, slash, part = each.partition("/")
                if word == "*":
                    groups.setdefault("", []).append(each)
                    continue
                kind = client.resource(word)
                groups.setdefault(kind.group, []).append(f"{kind.plural}{slash}{part}")
    verbs = ["*"] if "*" in verbs else verbs
    only: Object = {"resourceNames": names} if names else {}
    rules: list[Object] = [
        {"verbs": verbs, "apiGroups": [group], "resources": each, **only} for group, each in sorted(groups.items())
    ]
    return [*rules, *([{"verbs": verbs, "nonResourceURLs": list(urls)}] if urls else [])]


@verb("create rolebinding", "sloth kube create rolebinding anna --clusterrole edit --user anna", many=True)
def rolebinding(
    target: KubeTarget, name: Name, *, role_name: Role = "", cluster_role: ClusterRole = "", subjects: Subjects, writing: Writing
) -> Outcome:
    """Give a role in the namespace to users, groups or service accounts."""
    if bool(role_name) == bool(cluster_role):
        raise UsageError("kube/target", "name either --role or --clusterrole", hint="sloth kube create rolebinding --help")
    item = _binding("RoleBinding", name, ("Role", role_name) if role_name else ("ClusterRole", cluster_role), subjects)
    return made(target, writing, item)


@verb("create clusterrolebinding", "sloth kube create clusterrolebinding ops --clusterrole cluster-admin --group ops", many=True)
def clusterrolebinding(
    target: KubeTarget, name: Name, *, cluster_role: ClusterRole, subjects: Subjects, writing: Writing
) -> Outcome:
    """Give a role in the whole cluster to users, groups or service accounts."""
    item = _binding("ClusterRoleBinding", name, ("ClusterRole", cluster_role), subjects)
    return made(target, writing, item, namespaced=False)


def _binding(kind: str, name: str, role: tuple[str, str], subjects: Subjects) -> Object:
    item: Object = {"apiVersion": f"{_API}/v1", "kind": kind, "metadata": {"name": name}}
    listed = subjects.listed()
    return item | {"roleRef": {"apiGroup": _API, "kind": role[0], "name": role[1]}, **({"subjects": listed} if listed else {})}
