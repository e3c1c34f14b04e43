"""Asks the API server what a ServiceAccount may do."""

from __future__ import annotations

from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.rbac import Permission, review_permission
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube.plain_table import format_cell


async def check_account_permission(scope: Scope, account: str, verb: str, kind: str, namespace: str) -> Answer:
    """Ask the API server whether a ServiceAccount may use `verb` on `kind`. `kind` may have a subresource, as in `pods/exec`.

    The namespace defaults to the account's own. Raises SlothError.
    """
    *before, name = account.removeprefix("system:serviceaccount:").replace(":", "/").split("/")
    home = before[0] if before else namespace or scope.namespace
    if not home:
        raise UsageError("assistant/bad-call", "who_can: the account has no namespace", hint="write it as NAMESPACE/NAME")
    await scope.client.get("serviceaccounts", name, home)  # a review would answer for a misspelled one, too
    plural, _, subresource = kind.partition("/")
    resource = await scope.client.resource(plural)
    review_namespace = (namespace or home).strip("*") if resource.namespaced else ""
    status = await review_permission(
        scope.client, home, name, Permission(verb, resource.group, f"{resource.plural}/{subresource}", review_namespace)
    )
    may = "may" if status.get("allowed") else "may not"
    verdict = f"{home}/{name} {may} {verb} {kind} in {review_namespace or 'the whole cluster'}."
    lines = [verdict, status.get("reason"), status.get("evaluationError")]
    return Answer(
        kind="access", text="\n".join(map(format_cell, filter(None, lines))), data={"allowed": bool(status.get("allowed"))}
    )
