"""`sloth kube certificate`: approve or deny certificate signing requests."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.cli.kube.report_changed_objects import Printing, Results, name_of
from sloth.cli.kube.select_objects import Filenames, Selection
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.errors import KubernetesError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Names = Annotated[list[str] | None, Argument("NAME", "Names of certificate signing requests.")]
Force = Annotated[bool, Option("--force", help="Send the decision even if the request has it already.")]
_HINT = "sloth kube get csr"
_OPPOSITE = {"Approved": "Denied", "Denied": "Approved"}

GROUPS["certificate"] = "Approve or deny certificate signing requests."


@verb("certificate approve", "sloth kube certificate approve csr-8b2kx", many=True)
def approve(target: KubeTarget, names: Names = None, *, force: Force = False, files: Filenames, printing: Printing) -> Outcome:
    """Approve requests. Whoever made one gets a certificate with the identity that it names."""
    return _approve_or_deny(target, names, files, printing, "Approved", force=force)


@verb("certificate deny", "sloth kube certificate deny csr-8b2kx", many=True)
def deny(target: KubeTarget, names: Names = None, *, force: Force = False, files: Filenames, printing: Printing) -> Outcome:
    """Deny requests."""
    return _approve_or_deny(target, names, files, printing, "Denied", force=force)


def _approve_or_deny(
    target: KubeTarget, names: list[str] | None, files: Filenames, printing: Printing, decision: str, *, force: bool
) -> Outcome:
    what = [name if "/" in name else f"certificatesigningrequests/{name}" for name in names or ()]
    results = Results(target, printing)
    with target.client() as client:
        items = Selection.of(files).objects(target, client, what, results, _HINT)
        results.for_each(items, lambda item: results.add(_add_condition(client, item, decision, force=force), decision.lower()))
    return results.outcome()


def _add_condition(client: Client, item: Object, decision: str, *, force: bool) -> Object:
    """Send the approval or denial for exactly this version of the signing request. Raises UsageError, KubernetesError."""
    refuse_if({f"{name_of(item)} is not a certificate signing request": item["kind"] != "CertificateSigningRequest"}, _HINT)
    conditions = [*((item.get("status") or {}).get("conditions") or ())]
    types = {each["type"] for each in conditions}
    if _OPPOSITE[decision] in types:
        summary = f"{name_of(item)} is already {_OPPOSITE[decision].lower()}"
        raise KubernetesError("kube/invalid", summary, detail="a decision is final: make a new request", hint=_HINT)
    if decision in types and not force:
        return item
    if decision not in types:
        action = "approve" if decision == "Approved" else "deny"
        conditions.append(
            {
                "type": decision,
                "status": "True",
                "reason": f"Kubectl{action.title()}",  # what tools that audit decisions look for
                "message": f"This CSR was {decision.lower()} by sloth kube certificate {action}.",
                "lastUpdateTime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
            }
        )
    return client.replace({**item, "status": {**(item.get("status") or {}), "conditions": conditions}}, subresource="approval")
