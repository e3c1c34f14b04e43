"""Describes roles, Secrets, PVCs, Namespaces, certificate signing requests, and all kinds without their own description."""

from __future__ import annotations

import base64
from datetime import datetime

from sloth.kube.describing.description_blocks import Link, Text, humanize_field_name, omit_keys
from sloth.kube.describing.related_objects import RelatedObjects
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts


def describe_generic_object(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add every field. Conditions have their own table."""
    fields = omit_keys(item, "apiVersion", "kind", "metadata")
    if list_conditions(item):
        fields["status"] = omit_keys(item["status"], "conditions")
    out.fields((humanize_field_name(key), value) for key, value in fields.items() if not isinstance(value, dict | list))
    for key, value in fields.items():
        if isinstance(value, dict | list):
            out.tree(humanize_field_name(key), value, key)


def list_conditions(item: Object) -> list[Map]:
    """Return the conditions if they have the usual form."""
    listed = part(item, "status").get("conditions")
    return listed if isinstance(listed, list) and all(isinstance(each, dict) and each.get("type") for each in listed) else []


def describe_secret(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add how long each value is, and never a value."""
    out.fields([("Type", item.get("type")), ("Immutable", item.get("immutable"))])
    sizes = [[key, len(base64.b64decode(value or ""))] for key, value in sorted(part(item, "data").items())]
    out.table("Data", [["KEY", "BYTES"], *sizes], "data")


def describe_role(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add each rule with the groups and names to which it is limited."""
    rows: list[list[object]] = [["API GROUPS", "RESOURCES OR URLS", "NAMES", "VERBS"]]
    for rule in parts(item, "rules"):
        groups = [group or "(core)" for group in rule.get("apiGroups") or ()]
        names = rule.get("resourceNames") or ("(all)" if groups else "")
        rows.append([groups, rule.get("resources") or rule.get("nonResourceURLs"), names, rule.get("verbs")])
    out.table("Rules", rows)
    describe_generic_object(omit_keys(item, "rules"), around, out, now)


def describe_binding(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the role, and who gets it."""
    role = item["roleRef"]
    out.fields([(role["kind"], Link(f"{role['kind'].lower()}s.rbac.authorization.k8s.io", role["name"]))])
    subjects = [[each.get(key) for key in ("kind", "name", "namespace")] for each in parts(item, "subjects")]
    out.table("Subjects", [["KIND", "NAME", "NAMESPACE"], *subjects])


def describe_pvc(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the PVC's fields, and the pods that use the PVC."""
    users = [pod["metadata"]["name"] for pod in around.of("pods") if item["metadata"]["name"] in list_claims(pod)]
    out.fields([("Used by", "unknown" if around.unread else users or "no pod")])
    describe_generic_object(item, around, out, now)


def list_claims(pod: Object) -> list[str | None]:
    return [
        f"{pod['metadata']['name']}-{each['name']}"
        if "ephemeral" in each
        else part(each, "persistentVolumeClaim").get("claimName")
        for each in parts(part(pod, "spec"), "volumes")
    ]


def describe_quota(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add what is used of each limit."""
    spec, used = part(item, "spec"), part(part(item, "status"), "used")
    rows = [[name, used.get(name, "unknown"), hard] for name, hard in part(spec, "hard").items()]
    out.table(f"Quota {item['metadata']['name']}", [["RESOURCE", "USED", "HARD"], *rows])
    out.rest(f"Scope of {item['metadata']['name']}", spec, "hard")


def describe_namespace(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the Namespace's fields, quotas and limit ranges."""
    for quota in around.of("resourcequotas"):
        describe_quota(quota, around, out, now)
    for limits in around.of("limitranges"):
        out.tree(f"Limit range {limits['metadata']['name']}", part(limits, "spec").get("limits"))
    describe_generic_object(item, around, out, now)


def describe_signing_request(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the names that the certificate would have."""
    from cryptography import x509  # slow to import

    try:
        request = x509.load_pem_x509_csr(base64.b64decode(item["spec"]["request"]))
        lists = [each.value for each in request.extensions if isinstance(each.value, x509.SubjectAlternativeName)]
        names = [name.value for each in lists for name in each]
        out.fields([("Subject", request.subject.rfc4514_string()), ("Alternative names", names)])
    except (ValueError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
        out.fields([("Subject", "the request cannot be read")])
    describe_generic_object(item, around, out, now)
