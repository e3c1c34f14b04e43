"""Diagnoses why a ServiceAccount lacks a permission.

The API server's access review is the proof; the bindings give the reason.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause, build_suspicion
from sloth.assistant.object_lookup import find_builtin_resource, find_similar_name
from sloth.errors import SlothError
from sloth.kube import AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_VERBS = {
    **{verb: verb for verb in ("get", "list", "watch", "create", "update", "patch", "delete")},
    "read": "get", "reading": "get", "access": "get", "see": "list", "view": "list", "listing": "list", "lists": "list",
    "creating": "create", "deleting": "delete", "edit": "update", "watching": "watch",
}  # fmt: skip
_UNKNOWN_NEED = "which right it needs is not known"


@dataclass(frozen=True)
class Permission:
    """An RBAC permission. `resource` may have a subresource, as in `pods/log`. An empty `namespace` means the whole cluster."""

    verb: str
    group: str
    resource: str
    namespace: str
    name: str = ""


async def review_permission(client: AsyncClient, home: str, account: str, right: Permission) -> Map:
    """Return the status of an access review for a ServiceAccount. Raises SlothError."""
    resource, _, subresource = right.resource.partition("/")
    spec = {
        "user": f"system:serviceaccount:{home}:{account}",
        "groups": ["system:serviceaccounts", f"system:serviceaccounts:{home}", "system:authenticated"],
        "resourceAttributes": {**vars(right), "resource": resource, "subresource": subresource},
    }
    # The administrator of a namespace may create only the first.
    kind = "LocalSubjectAccessReview" if right.namespace else "SubjectAccessReview"
    created = await client.create({"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec}, right.namespace or None)
    return part(created, "status")


async def is_allowed(reader: Reader, home: str, account: str, right: Permission) -> bool | None:
    """Return whether the ServiceAccount has the permission, or None if the user may not review the access of others."""
    what = f"the permissions of ServiceAccount {home}/{account}"
    try:
        status = await reader.once((what, right), lambda: review_permission(reader.client, home, account, right))
    except SlothError:  # its text may name a namespace that came from a log
        reader.gaps.append(f"{what}: the access review failed, or you may not make one")
        return None
    reader.checked.append(what)
    return status.get("allowed") is True


async def describe_bindings(reader: Reader, home: str, account: str) -> tuple[Evidence, ...]:
    """Describe the permissions that the account's roles grant, and the faulty bindings that seem meant for the account."""
    grants, flaws = await _read_bindings(reader, home, account)
    return create_evidence("spec", *[*flaws, *grants][:5]) or create_evidence(
        "spec", f"no binding that you may read names {account}"
    )


async def examine_account(reader: Reader, account: Object) -> list[Cause]:
    home, name = account["metadata"]["namespace"], account["metadata"]["name"]
    if causes := await check_account_permissions(reader, account, name):
        return causes
    evidence = await describe_bindings(reader, home, name)
    return [build_cause(account, "rights", each.text, weight="passing") for each in evidence]


async def examine_binding(reader: Reader, binding: Object) -> list[Cause]:
    causes = []
    if await _lacks_role(reader, binding):
        role = binding["roleRef"]
        causes.append(build_cause(binding, "rbac-binding", f"its {role['kind']} {role['name']} is not found"))
    for home, name in _list_accounts(binding):
        existing = await reader.list_names("serviceaccounts", home)
        if existing is not None and name not in existing:
            causes.append(build_cause(binding, "rbac-binding", f"its ServiceAccount {home}/{name} is not found"))
    return [replace(each, weight="suspicion", doubt="nothing may need it") for each in causes] if reader.surveyed else causes


async def check_account_permissions(reader: Reader, item: Object, account: str) -> list[Cause]:
    """Review the permission that the question names, or else look for broken bindings. `item` is the account or its workload."""
    home = item["metadata"]["namespace"]
    for right in await _find_asked_permissions(reader, home):
        if await is_allowed(reader, home, account, right) is False:
            where = f"in {right.namespace}" if right.namespace else "in the whole cluster"
            summary = f"the ServiceAccount {account} may not {right.verb} {right.resource} {where}"
            evidence = await describe_bindings(reader, home, account)
            advice = "If it should have this right, add it to its role, or bind a role that has it."
            if item["kind"] == "ServiceAccount":
                return [build_cause(item, "rbac-denied", summary, evidence, advice=advice)]
            return [
                build_suspicion(
                    item, "rbac-denied", summary, "the question names this right, but no log does", evidence, advice=advice
                )
            ]
    if account == "default":
        return []
    _, flaws = await _read_bindings(reader, home, account)
    return [build_suspicion(item, "rbac-binding", flaw, _UNKNOWN_NEED) for flaw in flaws]


async def _find_asked_permissions(reader: Reader, home: str) -> list[Permission]:
    words = [each for each in reader.complaint.words if each not in ("the", "a", "any", "its", "all")]
    rights = []
    for at, word in enumerate(words[:-1]) if reader.complaint.is_about_permissions else ():
        kind = find_builtin_resource(words[at + 1]) if word in _VERBS and len(words[at + 1]) > 2 else None
        if kind is None or words[at + 1] == "service":  # "cannot access the service" is about the network
            continue
        namespaces = await reader.list_names("namespaces") or []
        namespace = next((each for each in words[at + 2 : at + 6] if each in namespaces), home)
        everywhere = not kind.namespaced or {"namespaces", "cluster-wide"} & set(words[at + 2 :])
        resource = "pods/log" if words[at + 1 : at + 3] == ["pod", "logs"] else kind.plural
        rights.append(Permission(_VERBS[word], kind.group, resource, "" if everywhere else namespace))
    return rights[:3]


async def _read_bindings(reader: Reader, home: str, account: str) -> tuple[list[str], list[str]]:
    """Return descriptions of the account's permissions, and of the flaws in bindings that seem meant for the account."""
    grants, flaws = [], []
    for binding in (*await reader.list("rolebindings", home), *await reader.list("clusterrolebindings")):
        label, reference = f"{binding['kind']} {binding['metadata']['name']}", binding["roleRef"]
        role_label, accounts = f"{reference['kind']} {reference['name']}", _list_accounts(binding)
        if (home, account) not in accounts:
            for namespace, name in accounts:
                alike = name == account or (namespace == home and find_similar_name(account, [name]))
                existing = await reader.list_names("serviceaccounts", namespace) if alike else None
                if existing is not None and name not in existing:
                    flaws.append(f"{label} names the ServiceAccount {namespace}/{name}, not {home}/{account}")
                elif namespace == home and account == "default":
                    grants.append(f"{label} is for the ServiceAccount {name}, not for default")
        elif await _lacks_role(reader, binding):
            flaws.append(f"{label} names the {role_label}, which is not found")
        elif role := await reader.get(reference["kind"].lower(), text(binding["metadata"], "namespace"), reference["name"]):
            grants.append(f"{role_label} allows {'; '.join(map(_describe_rule, parts(role, 'rules'))) or 'nothing'}")
            flaws += [f"{role_label} {flaw}" for rule in parts(role, "rules") for flaw in _find_misnamed_resources(rule)]
    return grants, flaws


def _list_accounts(binding: Object) -> list[tuple[str, str]]:
    subjects = [each for each in parts(binding, "subjects") if each["kind"] == "ServiceAccount"]
    return [(each.get("namespace") or text(binding["metadata"], "namespace"), each["name"]) for each in subjects]


async def _lacks_role(reader: Reader, binding: Object) -> bool:
    names = await reader.list_names(f"{binding['roleRef']['kind'].lower()}s", text(binding["metadata"], "namespace"))
    return names is not None and binding["roleRef"]["name"] not in names


def _find_misnamed_resources(rule: Map) -> list[str]:
    """Find built-in kinds that a rule puts into the core group by mistake, or names in the singular."""
    flaws = []
    for name in rule.get("resources") or () if rule.get("apiGroups") == [""] else ():
        kind = find_builtin_resource(name) if name.isalpha() else None
        if kind and (kind.group or kind.plural != name):
            flaws.append(f"names {name} in the core API group, but the resource is {kind.plural} in {kind.group or 'core'}")
    return flaws


def _describe_rule(rule: Map) -> str:
    things = ", ".join(rule.get("resources") or rule.get("nonResourceURLs") or ())
    groups = ", ".join(each or "core" for each in rule.get("apiGroups") or ())
    names = f" named {', '.join(rule['resourceNames'])}" if rule.get("resourceNames") else ""
    return f"{', '.join(rule['verbs'])} on {things}{names}{f' (API group {groups})' if groups else ''}"
