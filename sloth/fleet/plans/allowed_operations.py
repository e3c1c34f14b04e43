"""Defines the only operations that the web UI and the assistant can plan, with their values, limits, permissions and commands.

A value is checked by its type, and stands in `--option=VALUE` or after `--`, so it cannot become an option.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any

import msgspec
from msgspec import Meta

from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.authorize_sloth_operations import Subject
from sloth.fleet.plans.planned_change import refuse_change
from sloth.model.change import RunOperation
from sloth.model.mask_guessable_secrets import note_member_words
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS

if TYPE_CHECKING:
    from sloth.fleet.spec_source import Need

MAX_NAMES = 100  # in a list
MAX_COUNT = 1000  # of nodes
LOSS_CODES = ("volumes/would-be-lost", "addons/data-loss")  # of the refusals that --allow-data-loss lifts
Name = Annotated[str, Meta(pattern=r"^[A-Za-z0-9][-A-Za-z0-9_.]*\Z", max_length=253)]
Version = Annotated[str, Meta(pattern=r"^v?[0-9][-A-Za-z0-9.+]*\Z", max_length=64)]
Budget = Annotated[str, Meta(pattern=r"^[a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9.]*\Z", max_length=320)]
Image = Annotated[str, Meta(pattern=r"^[a-z0-9][A-Za-z0-9._:/@-]*\Z", max_length=384)]
Replicas = Annotated[str, Meta(pattern=r"^(workers\.[a-z][-a-z0-9]*\.)?replicas=[0-9]+\Z", max_length=128)]
Claim = Budget
Moment = Annotated[str, Meta(pattern=r"^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z\Z")]
# Only these values of an entry, and a variable only as a quoted string: other values can name files and secrets of the server.
_WORKER, _RESOURCE = r"^(workers\.[a-z][-a-z0-9]*\.)?", "(cpu|memory|memoryLimit)"
_VARIABLE = r"env\.[A-Za-z_]([-A-Za-z0-9_]|\\\.)*"
_QUOTED = r'"([^"\\\x00-\x1f]|\\["\\bfnrt]|\\u[0-9a-f]{4})*"'
Setting = Annotated[str, Meta(pattern=rf"{_WORKER}({_VARIABLE}={_QUOTED}|{_RESOURCE}=[0-9][0-9.]*[A-Za-z]*)\Z", max_length=16384)]
SettingKey = Annotated[str, Meta(pattern=rf"{_WORKER}({_VARIABLE}|{_RESOURCE})\Z", max_length=512)]


@dataclass(frozen=True)
class Parameter:
    """One value of an operation. Without an `option`, it is an argument of the command."""

    name: str
    type: object
    option: str = ""
    required: bool = False
    default: int | None = None
    is_passed: bool = True  # False if only the plan needs the value


@dataclass(frozen=True, kw_only=True)
class Operation:
    """The definition of one operation: its parameters, required permission and commands."""

    verb: str
    about: str
    parameters: tuple[Parameter, ...] = ()
    right: Subject | None = None  # RBAC must allow `create` on it; without one, the user's own client does the work
    title: str = ""  # of a run, with values in braces
    plain_title: str = ""  # if no value is given
    command: str = ""  # after `sloth`; empty if only an approved plan can carry it out
    plan_command: str = ""  # what shows its plan
    plan_takes: tuple[str, ...] = ()  # the parameters that `plan_command` gets
    saves_plan: bool = False  # `plan_command` writes a file, and `command` takes it
    asks: bool = False  # `command` stops at a question before it changes anything: that is its plan
    loses_volumes: bool = False  # `command` takes --allow-data-loss
    continued_by_up: bool = False  # it stores a goal, which `up` finishes
    spec: Need = "optional"
    on_application: bool = False  # only a plan starts it, which also checks the user's right to the application's workloads
    needs_typed_name: bool = False  # only a button plans it, and its approval must repeat the application's name

    @property
    def has_preview(self) -> bool:
        """Whether a command can show what the operation would do."""
        return bool(self.plan_command) or self.asks


_NODES = Parameter("nodes", Annotated[list[Name], Meta(min_length=1, max_length=MAX_NAMES)], required=True)
_REPLACE = Parameter("replace", Annotated[list[Name], Meta(max_length=MAX_NAMES)], "--replace")
_BUDGETS = Parameter("force_budgets", Annotated[list[Budget], Meta(max_length=MAX_NAMES)], "--force-budget")
_POOL = Parameter("pool", Name)
_COUNT = Parameter("count", Annotated[int, Meta(ge=1, le=MAX_COUNT)], "--count", default=1)
_TOTAL = Parameter("count", Annotated[int, Meta(ge=0, le=MAX_COUNT)], required=True)
_NAME = Parameter("name", Name, required=True)
_VERSION = Parameter("to", Version, "--to")
_REVISION = Parameter("to", Annotated[int, Meta(ge=0)])
_NAMESPACE = Parameter("namespace", str)
_WORKLOAD = (Parameter("kind", Name, required=True), _NAME, _NAMESPACE)
_SETTINGS = Parameter("settings", Annotated[list[Setting], Meta(max_length=MAX_NAMES)], "--set")
_REMOVALS = Parameter("removals", Annotated[list[SettingKey], Meta(max_length=MAX_NAMES)], "--unset")
_CLAIMS = Parameter("claims", Annotated[list[Claim], Meta(max_length=MAX_NAMES)], required=True)

_TABLE = (
    Operation(verb="up", about="Apply the spec's file.", title="Apply the spec", right="clusters",
              command="up", plan_command="plan", saves_plan=True, loses_volumes=True, spec="needed"),
    # Its only question names the two versions of the plan.
    Operation(verb="upgrade", about="Upgrade Kubernetes. Without `to`: the unfinished upgrade, or the proposed version.",
              title="Upgrade to {to}", plain_title="Upgrade", parameters=(_VERSION,), right="upgrades",
              command="upgrade apply --yes", plan_command="upgrade plan", plan_takes=("to",)),
    Operation(verb="backup", about="Create an encrypted backup of the control plane and the PVCs.",
              title="Create a backup", right="backups", command="backup create"),
    Operation(verb="backup-volumes", about="Create a backup with the PVCs, as `backup` does.",
              title="Create a backup with volumes", right="backups", command="backup create --volumes"),
    Operation(verb="backup-verify", about="Verify a backup. Without `name`: the newest.", title="Verify {name}",
              plain_title="Verify the newest backup", parameters=(Parameter("name", Name),), right="backups",
              command="backup verify"),
    Operation(verb="recover", about="Repair nodes and etcd members. The nodes in `replace` may be deleted and recreated.",
              title="Recover", parameters=(_REPLACE,), right="recoveries",
              command="recover", asks=True, loses_volumes=True),
    Operation(verb="certs-rotate", about="Renew all certificates except CAs.", title="Renew the certificates",
              right="clusters", command="certs rotate", asks=True),
    Operation(verb="nodes-add", about="Raise a pool's count, and create the nodes. Without `pool`: the only one of workers.",
              title="Add {count} to {pool}", parameters=(_POOL, _COUNT), right="nodes",
              command="nodes add", plan_command="plan", loses_volumes=True, continued_by_up=True, spec="applied"),
    Operation(verb="nodes-reduce", about="Lower a pool's count.", parameters=(_POOL, _COUNT), right="nodes", spec="applied"),
    Operation(verb="nodes-resize", about="Set a pool's count.", parameters=(_POOL, _TOTAL), right="nodes", spec="applied"),
    Operation(verb="nodes-remove", about="Delete nodes, and lower the counts of their pools.",
              title="Remove {nodes}", parameters=(_NODES,), right="nodes",
              command="nodes remove", asks=True, loses_volumes=True, continued_by_up=True, spec="applied"),
    Operation(verb="nodes-replace", about="Delete the machines of nodes, and recreate them.",
              title="Replace {nodes}", parameters=(_NODES,), right="nodes",
              command="nodes replace", asks=True, loses_volumes=True, continued_by_up=True, spec="applied"),
    Operation(verb="nodes-cordon", about="Mark nodes as unschedulable.",
              title="Cordon {nodes}", parameters=(_NODES,), right="nodes", command="nodes cordon"),
    Operation(verb="nodes-uncordon", about="Mark nodes as schedulable.",
              title="Uncordon {nodes}", parameters=(_NODES,), right="nodes", command="nodes uncordon"),
    Operation(verb="nodes-drain", about="Cordon nodes and evict their pods, also against `force_budgets` (NAMESPACE/NAME).",
              title="Drain {nodes}", parameters=(_NODES, _BUDGETS), right="nodes", command="nodes drain"),
    Operation(verb="nodes-reboot", about="Drain, reboot and uncordon nodes.",
              title="Reboot {nodes}", parameters=(_NODES, _BUDGETS), right="nodes", command="nodes reboot"),
    Operation(verb="addons-install", about="Install an addon. One of the catalogue that the spec lacks is added to its file.",
              title="Install {name}", parameters=(_NAME,), right="addons",
              command="addons add", plan_command="addons plan", plan_takes=("name",), loses_volumes=True, spec="needed"),
    Operation(verb="addons-upgrade", about="Upgrade an addon.",
              title="Upgrade {name}", parameters=(_NAME, replace(_VERSION, required=True)), right="addons",
              command="addons upgrade", plan_command="addons plan", plan_takes=("name",), loses_volumes=True, spec="needed"),
    Operation(verb="addons-remove", about="Take an addon out of the spec's file, and delete it.",
              title="Remove {name}", parameters=(_NAME,), right="addons",
              command="addons remove", asks=True, loses_volumes=True, spec="needed"),
    Operation(verb="addons-rollback", about="Go back to an addon's previous version.",
              title="Roll back {name}", parameters=(_NAME,), right="addons",
              command="addons rollback", asks=True, loses_volumes=True, spec="needed"),
    Operation(verb="app-deploy", about="Deploy an image to an application's site, workers and jobs, after its migration.",
              title="Deploy {image} to {name}", parameters=(_NAME, Parameter("image", Image, required=True)), right="addons",
              command="app deploy", plan_command="app deploy --dry-run", plan_takes=("name", "image"),
              loses_volumes=True, spec="needed", on_application=True),
    Operation(verb="app-rollback", about="Take an application's site, workers and jobs back. Without `to`: by one version.",
              title="Roll back {name}", parameters=(_NAME, Parameter("to", Annotated[int, Meta(ge=1)], "--to")), right="addons",
              command="app rollback", asks=True, loses_volumes=True, spec="needed", on_application=True),
    Operation(verb="app-scale", about="Set the replicas of an application's site or worker in the spec's file, and apply them.",
              title="Scale {name}: {setting}", parameters=(_NAME, Parameter("setting", Replicas, "--set", required=True)),
              right="addons", command="addons add", plan_command="addons add --dry-run", plan_takes=("name", "setting"),
              loses_volumes=True, spec="needed", on_application=True),
    Operation(verb="app-configure", about="Set or remove an application's variables and resources in the spec's file, and apply.",
              title="Change the settings of {name}", parameters=(_NAME, _SETTINGS, _REMOVALS), right="addons",
              command="addons add", plan_command="addons add --dry-run", plan_takes=("name", "settings", "removals"),
              loses_volumes=True, spec="needed", on_application=True),
    Operation(verb="app-restore", about="Give an application's volume or database the data of a backup, or of a point in time.",
              title="Restore the data of {name}", right="recoveries",
              parameters=(replace(_NAME, is_passed=False), _CLAIMS, Parameter("backup", Name, "--backup"),
                          Parameter("at", Moment, "--at")),
              command="volumes restore --yes", plan_command="volumes restore --dry-run", plan_takes=("claims", "backup", "at"),
              spec="needed", on_application=True, needs_typed_name=True),
    Operation(verb="reconcile", about="Apply what `sloth reconcile` holds back.", right="clusters"),
    Operation(verb="rollout-restart", about="Replace the pods of a workload.", parameters=_WORKLOAD),
    Operation(verb="rollout-undo", about="Roll a workload back. Without `to`: by one revision.",
              parameters=(*_WORKLOAD, _REVISION)),
    Operation(verb="undo", about="Undo the last apply, edit or approved plan.",
              parameters=(Parameter("change", Name), Parameter("name", Name), _NAMESPACE, _REVISION)),
)  # fmt: skip
OPERATIONS = {operation.verb: operation for operation in _TABLE}


class Values(msgspec.Struct, frozen=True):
    """The values of a request as attributes. Values that the request omits are empty."""

    nodes: Sequence[str] = ()
    replace: Sequence[str] = ()
    force_budgets: Sequence[str] = ()
    pool: str = ""
    count: int = 0
    kind: str = ""
    namespace: str = ""
    name: str = ""
    to: int | str = 0  # a revision or a version
    change: str = ""
    settings: Sequence[str] = ()
    removals: Sequence[str] = ()
    claims: Sequence[str] = ()
    backup: str = ""
    at: str = ""


@dataclass(frozen=True)
class Request:
    """An operation with checked values."""

    operation: Operation
    given: Mapping[str, Any]

    def __post_init__(self) -> None:
        note_member_words(self.given.values())

    @property
    def verb(self) -> str:
        return self.operation.verb

    @property
    def values(self) -> Values:
        return msgspec.convert(_drop_empty(self.given), prepare(Values))

    @property
    def title(self) -> str:
        if self.operation.plain_title and not _drop_empty(self.given):
            return self.operation.plain_title
        values = self.values
        count = "a node" if values.count == 1 else f"{values.count} nodes"
        return self.operation.title.format_map({**self.given, "nodes": ", ".join(values.nodes), "count": count})

    @property
    def command_line(self) -> str:
        """The operation's command line as a person types it."""
        return shlex.join(["sloth", *(word for word in self.build_command() if word != "--")])

    def with_values(self, **values: object) -> Request:
        return replace(self, given={**self.given, **values})

    def as_dict(self) -> dict[str, Any]:
        return {"verb": self.verb, **self.given}

    def build_command(self, plan_file: str = "", *, lose_volumes: bool = False) -> list[str]:
        """Return the arguments after `sloth` that run the operation."""
        words = self.operation.command.split()
        if lose_volumes and self.operation.loses_volumes:
            words.append(ALLOW_DATA_LOSS)
        if self.operation.saves_plan:
            return [*words, "--", plan_file]
        return [*words, *self._format_arguments(self.operation.parameters)]

    def build_plan_command(self, plan_file: str = "") -> list[str]:
        """Return the arguments that show the operation's plan, or none if the operation has no plan command."""
        words = self.operation.plan_command.split()
        if self.operation.saves_plan:
            words.append(f"--out={plan_file}")
        taken = [parameter for parameter in self.operation.parameters if parameter.name in self.operation.plan_takes]
        return [*words, *self._format_arguments(taken)]

    def _format_arguments(self, parameters: Sequence[Parameter]) -> list[str]:
        given = _drop_empty(self.given)
        options: list[str] = []
        arguments: list[str] = []
        for parameter in parameters:
            value = given.get(parameter.name, [])
            items = value if isinstance(value, list) else [value]
            if parameter.option:
                options += [f"{parameter.option}={item}" for item in items]
            elif parameter.is_passed:
                arguments += items
        return [*options, "--", *arguments] if arguments else options


def read_request(change: RunOperation) -> Request:
    """Validate an operation and its values against `OPERATIONS`, and return the request. Raises UsageError."""
    operation = OPERATIONS.get(change.verb)
    if operation is None:
        raise refuse_change(f"operation {change.verb[:60]!r} not found", f"known: {', '.join(OPERATIONS)}")
    given = _drop_empty(change.values)
    required = [parameter.name for parameter in operation.parameters if parameter.required]
    optional = [parameter.name for parameter in operation.parameters if not parameter.required]
    if not set(required) <= set(given) <= {*required, *optional}:
        detail = f"needs: {', '.join(required) or 'nothing'}; may have: {', '.join(optional) or 'nothing'}"
        raise refuse_change(f"{change.verb} got the wrong values", detail)
    checked = {parameter.name: parameter.default for parameter in operation.parameters}
    for parameter in operation.parameters:
        if parameter.name in given:
            try:
                checked[parameter.name] = msgspec.convert(given[parameter.name], prepare(parameter.type))
            except msgspec.ValidationError:
                raise refuse_change(f"{change.verb} got an invalid value for `{parameter.name}`") from None
    return Request(operation, checked)


def _drop_empty(values: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in values.items() if value not in ("", [], (), None)}
