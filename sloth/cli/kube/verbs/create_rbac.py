"""`sloth kube create role`, `clusterrole`, `rolebinding` and `clusterrolebinding`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, OptionGroup, verb
from sloth.cli.kube.validate_argument_values import parse_pairs, refuse_if, split_commas
from sloth.cli.kube.verbs.create import Name, create_objects
from sloth.cli.kube.write_options import Creating
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

_MANY = list[str] | None
_API = "rbac.authorization.k8s.io"
_HINT = "sloth kube create clusterrole --help"
# Only RBAC knows these resources; no server lists them.
_VIRTUAL = ("users", "groups", "userextras.authentication.k8s.io", "uids.authentication.k8s.io", "signers.certificates.k8s.io")
Verbs = Annotated[_MANY, Option("--verb", metavar="A,B", help="What is allowed: get,list,watch, or *.")]
Resources = Annotated[_MANY, Option("--resource", metavar="A,B", help="On what: pods,deployments.apps,pods/log.")]
Names = Annotated[_MANY, Option("--resource-name", metavar="A,B", help="Only on the objects with these names.")]
Urls = Annotated[_MANY, Option("--non-resource-url", metavar="A,B", help="Paths such as /metrics.")]
Aggregation = Annotated[
    _MANY, Option("--aggregation-rule", metavar="LABELS", help="Collect the rules of ClusterRoles with these labels.")
]
Role = Annotated[str, Option("--role", metavar="NAME", help="Role of the namespace to bind.")]
ClusterRole = Annotated[str, Option("--clusterrole", metavar="NAME", help="ClusterRole to bind.")]


class Subjects(msgspec.Struct, OptionGroup, frozen=True):
    """The options that name the users, groups and service accounts that get a role."""

    users: Annotated[_MANY, Option("--user", metavar="NAME", help="User who gets the role; repeatable.")] = None
    groups: Annotated[_MANY, Option("--group", metavar="NAME", help="Group that gets the role; repeatable.")] = None
    accounts: Annotated[
        _MANY, Option("--serviceaccount", metavar="NAMESPACE:NAME", help="Service account that gets the role; repeatable.")
    ] = None

    def listed(self, namespace: str = "", *, sort: bool = False) -> list[Object]:
        """Return the subjects in a binding's format. `namespace` applies to accounts written as `:NAME`. Raises UsageError."""
        users, groups, accounts = (
            sorted(set(each or ())) if sort else each or () for each in (self.users, self.groups, self.accounts)
        )
        found: list[Object] = [{"kind": "User", "apiGroup": _API, "name": each} for each in users]
        found += [{"kind": "Group", "apiGroup": _API, "name": each} for each in groups]
        for each in accounts:
            space, _, account = each.partition(":")
            if not ((space or namespace) and account):
                raise UsageError("kube/target", f"`{each}` is not NAMESPACE:NAME", hint="sloth kube create rolebinding --help")
            found.append({"kind": "ServiceAccount", "namespace": space or namespace, "name": account})
        return found


@verb("create role", "sloth kube create role reader --verb get,list --resource pods,pods/log", many=True)
def role(
    target: KubeTarget, name: Name, *, verbs: Verbs = None, resources: Resources = None, names: Names = None, writing: Creating
) -> Outcome:
    """Create a Role: what is allowed in the namespace."""
    rules = _build_policy_rules(target, _split_unique(verbs), _split_unique(resources), _split_unique(names))
    return create_objects(
        target, writing, {"apiVersion": f"{_API}/v1", "kind": "Role", "metadata": {"name": name}, "rules": rules}
    )


@verb("create clusterrole", "sloth kube create clusterrole reader --verb get,list --resource nodes", many=True)
def clusterrole(
    target: KubeTarget,
    name: Name,
    *,
    verbs: Verbs = None,
    resources: Resources = None,
    names: Names = None,
    urls: Urls = None,
    aggregation: Aggregation = None,
    writing: Creating,
) -> Outcome:
    """Create a ClusterRole: what is allowed in the whole cluster."""
    item: Object = {"apiVersion": f"{_API}/v1", "kind": "ClusterRole", "metadata": {"name": name}}
    if aggregation:
        refuse_if({"--aggregation-rule does not go with rules of its own": verbs or resources or names or urls}, _HINT)
        labels = parse_pairs(split_commas(aggregation), _HINT)
        return create_objects(
            target, writing, item | {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": labels}]}}, namespaced=False
        )
    rules = _build_policy_rules(target, _split_unique(verbs), _split_unique(resources), _split_unique(names), _split_unique(urls))
    return create_objects(target, writing, item | {"rules": rules}, namespaced=False)


def _split_unique(given: Sequence[str] | None) -> list[str]:
    return list(dict.fromkeys(split_commas(given)))


def _build_policy_rules(
    target: KubeTarget, verbs: list[str], resources: list[str], names: list[str], urls: Sequence[str] = ()
) -> list[Object]:
    """Build a rule for each API group, and one for paths. Raises UsageError, or ApiError when looking up a resource's group."""
    if not verbs or not (resources or urls) or (names and not resources):
        raise UsageError(
            "kube/target", "a role needs --verb, and --resource or --non-resource-url", hint="sloth kube create role --help"
        )
    groups: dict[str, list[str]] = {}
    if resources:
        with target.client() as client:
            for each in ["*"] if "*" in resources else resources:
                word, slash, part = each.partition("/")
                plural, _, group = word.partition(".")
                if plural != "*" and group != "*" and word not in _VIRTUAL:
                    kind = client.resource(word)
                    plural, group = kind.plural, kind.group
                listed = groups.setdefault(group, [])
                listed += [] if f"{plural}{slash}{part}" in listed else [f"{plural}{slash}{part}"]
    verbs = ["*"] if "*" in verbs else verbs
    only: Object = {"resourceNames": names} if names else {}
    rules: list[Object] = [
        {"verbs": verbs, "apiGroups": [group], "resources": each, **only} for group, each in sorted(groups.items())
    ]
    return [*rules, *([{"verbs": verbs, "nonResourceURLs": list(urls)}] if urls else [])]


@verb("create rolebinding", "sloth kube create rolebinding anna --clusterrole edit --user anna", many=True)
def rolebinding(
    target: KubeTarget, name: Name, *, role_name: Role = "", cluster_role: ClusterRole = "", subjects: Subjects, writing: Creating
) -> Outcome:
    """Give a role in the namespace to users, groups or service accounts."""
    if bool(role_name) == bool(cluster_role):
        raise UsageError("kube/target", "name either --role or --clusterrole", hint="sloth kube create rolebinding --help")
    item = _build_role_binding("RoleBinding", name, ("Role", role_name) if role_name else ("ClusterRole", cluster_role), subjects)
    return create_objects(target, writing, item)


@verb("create clusterrolebinding", "sloth kube create clusterrolebinding ops --clusterrole cluster-admin --group ops", many=True)
def clusterrolebinding(
    target: KubeTarget, name: Name, *, cluster_role: ClusterRole, subjects: Subjects, writing: Creating
) -> Outcome:
    """Give a role in the whole cluster to users, groups or service accounts."""
    item = _build_role_binding("ClusterRoleBinding", name, ("ClusterRole", cluster_role), subjects)
    return create_objects(target, writing, item, namespaced=False)


def _build_role_binding(kind: str, name: str, role: tuple[str, str], subjects: Subjects) -> Object:
    item: Object = {"apiVersion": f"{_API}/v1", "kind": kind, "metadata": {"name": name}}
    listed = subjects.listed()
    return item | {"roleRef": {"apiGroup": _API, "kind": role[0], "name": role[1]}, **({"subjects": listed} if listed else {})}
