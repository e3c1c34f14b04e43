"""Generates, from the table of operations, the request bodies with which clients start runs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, Literal

from msgspec.inspect import IntType, ListType, StrType, Type, type_info
from pydantic import BaseModel, ConfigDict, Field, StringConstraints, create_model

from sloth.fleet.authorize_sloth_operations import Subject
from sloth.fleet.plans.allowed_operations import OPERATIONS, Operation, Parameter, Request

# Generated clients know these names from the API's schema. Other verbs give their own: `CertsRotate`.
_SCHEMA_NAMES = {
    "backup-verify": "VerifyBackup", "nodes-add": "AddNodes", "nodes-remove": "DeleteNodes", "nodes-replace": "DeleteNodes",
    "nodes-cordon": "CordonNodes", "nodes-uncordon": "CordonNodes", "nodes-drain": "DrainNodes", "nodes-reboot": "DrainNodes",
    "addons-install": "InstallAddon", "addons-upgrade": "UpgradeAddon", "addons-remove": "UndoAddon",
    "addons-rollback": "UndoAddon",
}  # fmt: skip
# Not in the table, so that no plan and no body can hold it. Only the route that approves a plan starts it.
_APPROVE = Operation(
    verb="approve",
    about="Carry out a waiting plan.",
    title="{about}",
    command="approve",
    parameters=(Parameter("member", str, "--member"), Parameter("digest", str)),
)


def _convert_to_pydantic_type(info: Type) -> Any:
    """Convert a parameter type from the table of operations, with its limits, to a pydantic annotation."""
    if isinstance(info, ListType):
        items = list.__class_getitem__(_convert_to_pydantic_type(info.item_type))
        return Annotated[items, Field(min_length=info.min_length, max_length=info.max_length)]
    if isinstance(info, IntType):
        return Annotated[int, Field(ge=info.ge, le=info.le)]
    assert isinstance(info, StrType) and info.pattern  # noqa: S101  no free text reaches a command line
    pattern = info.pattern.replace(r"\Z", "$")  # pydantic's `$` matches only at the very end
    return Annotated[str, StringConstraints(pattern=pattern, max_length=info.max_length)]


def _build_field(parameter: Parameter) -> tuple[Any, object]:
    info = type_info(parameter.type)
    annotation = _convert_to_pydantic_type(info)
    if parameter.required:
        return annotation, ...
    if isinstance(info, ListType):
        return annotation, []
    if parameter.default is None:
        return annotation | None, None
    return annotation, parameter.default


def _build_model(name: str, operations: Sequence[Operation]) -> type[BaseModel]:
    (parameters,) = {operation.parameters for operation in operations}
    verbs = tuple(operation.verb for operation in operations)
    fields: dict[str, Any] = {"verb": (Literal[verbs], ...)}
    fields |= {parameter.name: _build_field(parameter) for parameter in parameters}
    about = " ".join(f"`sloth {operation.command}`: {operation.about}" for operation in operations)
    return create_model(name, __doc__=about, __config__=ConfigDict(extra="forbid", frozen=True), **fields)


def _build_models() -> list[type[BaseModel]]:
    groups = defaultdict(list)
    for verb, operation in OPERATIONS.items():
        if operation.command and not operation.on_application:
            groups[_SCHEMA_NAMES.get(verb) or verb.title().replace("-", "")].append(operation)
    return [_build_model(name, operations) for name, operations in groups.items()]


if TYPE_CHECKING:
    RunRequest = BaseModel
else:
    RunRequest = Annotated[reduce(or_, _build_models()), Field(discriminator="verb")]


def parse_request(body: Mapping[str, Any]) -> Request:
    """Convert a request body to a `Request`. The body was validated either just now or when its run was stored."""
    given = dict(body)
    verb = given.pop("verb")
    operation = replace(_APPROVE, right=given["needs"]) if verb == _APPROVE.verb else OPERATIONS[verb]
    return Request(operation, given)


def build_approval(digest: str, member: str, title: str, right: str) -> Request:
    """Return the request for `sloth approve`."""
    return parse_request({"verb": _APPROVE.verb, "digest": digest, "member": member, "about": title, "needs": right})


def get_required_permission(request: Request) -> Subject:
    """Return what a user must be allowed to `create` in order to start or stop this run."""
    assert request.operation.right  # noqa: S101  every command has one
    return request.operation.right
