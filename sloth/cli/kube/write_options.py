"""The options and requests shared by all `sloth kube` subcommands that change objects."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from copy import deepcopy
from typing import TYPE_CHECKING, Annotated, Any, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option
from sloth.cli.kube.report_changed_objects import Printing, Results
from sloth.cli.kube.select_objects import Selection
from sloth.errors import UsageError
from sloth.kube.faults import ApiError
from sloth.kube.merge_patch import apply_merge_patch, create_merge_patch
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

DryRun = Annotated[
    Literal["none", "client", "server"],
    Option("--dry-run", metavar="client|server", help="Change nothing: only print the object, or let the server check it."),
]
ServerDryRun = Annotated[
    Literal["none", "client", "server"],
    Option("--dry-run", metavar="client|server", help="Change nothing. The server checks the change in both modes."),
]
Validate = Annotated[
    str,
    Option("--validate", metavar="strict|warn|ignore", help="Refuse unknown fields, or drop them with or without a warning."),
]
Local = Annotated[bool, Option("--local", help="Change the objects of --filename and print them, without a cluster.")]
Edit = Callable[[Object], str]
"""Changes an object in place and returns the word for that: `labeled`."""

_CHANGE_CAUSE = "kubernetes.io/change-cause"
_HELD_BY_OLD = re.compile(r"already allocated|exceeded quota|already marked as default")
_TRIES = 10  # controllers write the status of an object while it is changed


class WriteOptions(Printing, frozen=True):
    """The options of every verb that changes objects."""

    dry_run: DryRun = "none"
    manager: Annotated[str, Option("--field-manager", metavar="NAME", help="Field manager of the change. Default: sloth.")] = ""
    validate: Validate = "strict"
    record: Annotated[bool, Option("--record", help=f"Store this command line in the annotation {_CHANGE_CAUSE}.")] = False

    def __post_init__(self) -> None:
        Printing.__post_init__(self)
        if self.validate not in ("strict", "warn", "ignore", "true", "false"):
            summary = f"--validate is strict, warn or ignore, not `{self.validate}`"
            raise UsageError("kube/which-check", summary, hint="--validate=ignore, or leave it out")

    @property
    def on_server(self) -> bool:
        """Whether the server takes part in a dry run."""
        return self.dry_run == "server"

    def client(self, target: KubeTarget) -> Client:
        """Open a client that uses the chosen field manager and validation mode. Raises SlothError."""
        client = target.client(manager=self.manager) if self.manager else target.client()
        set_validation(client, self.validate)
        return client

    def results(self, target: KubeTarget) -> Results:
        return Results(target, self, self.dry_run)

    def annotate(self, target: KubeTarget, item: Object) -> Object:
        """The object with the annotations that the options ask for."""
        return apply_merge_patch(item, change_cause_patch(target)) if self.record else item

    def record_change(self, target: KubeTarget, client: Client, item: Object) -> Object:
        """With --record, add the change-cause annotation to an object that another request has changed. Raises ApiError."""
        if not self.record or self.dry_run != "none":
            return self.annotate(target, item)
        return patch_object(client, item, change_cause_patch(target))


class Creating(WriteOptions, frozen=True):
    """The options of every verb that sends whole objects."""

    save_config: Annotated[bool, Option("--save-config", help="Store the manifest in an annotation, for `kubectl apply`.")] = (
        False
    )

    def annotate(self, target: KubeTarget, item: Object) -> Object:
        item = WriteOptions.annotate(self, target, item)
        return with_last_applied(item) if self.save_config else item

    def create(self, target: KubeTarget, client: Client, item: Object) -> Object:
        """Create the object, unless this is a dry run of the client. Raises ApiError."""
        item = self.annotate(target, item)
        return item if self.dry_run == "client" else client.create(item, dry_run=self.on_server)


def set_validation(client: Client, mode: str) -> None:
    client.strict, client.warn_of_unknown_fields = mode in ("strict", "true"), mode == "warn"


def change_cause_patch(target: KubeTarget) -> Object:
    """Return the merge patch for --record, which stores the command line in the change-cause annotation."""
    return {"metadata": {"annotations": {_CHANGE_CAUSE: target.once.command_line}}}


def with_last_applied(item: Object) -> Object:
    """The object with the annotation that client-side apply compares with (kubectl: pkg/util/apply.go)."""
    bare = apply_merge_patch(item, {"metadata": {"annotations": {LAST_APPLIED: None}}})
    text = json.dumps(bare, separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return apply_merge_patch(bare, {"metadata": {"annotations": {LAST_APPLIED: f"{text}\n"}}})


def check_creation(client: Client, item: Object) -> None:
    """Raise ApiError if the server would reject the new object. Call this before deleting an object to recreate it."""
    try:
        client.create(item, dry_run=True)
    except ApiError as error:  # the server validates and admits an object before it sees that its name is taken
        if error.reason != "AlreadyExists" and not _HELD_BY_OLD.search(error.detail):
            raise


def patch_object(client: Client, item: Object, patch: Any, **options: Any) -> Object:
    meta = item["metadata"]
    options = {"how": "merge", **options}
    return client.patch(f"{item['apiVersion']}/{item['kind']}", meta["name"], patch, meta.get("namespace"), **options)


def edit_objects(
    target: KubeTarget,
    what: Sequence[str],
    selection: Selection,
    writing: WriteOptions,
    edit: Edit,
    *,
    hint: str,
    local: bool = False,
    version: str = "",
) -> Outcome:
    """Edit the selected objects in the cluster or, with `local`, the objects in the manifests. Raises SlothError.

    With `version`, only one object may be selected, and the edit applies only if that object has this resource version.
    """
    results = writing.results(target)

    def edit_copy(item: Object) -> tuple[Object, str]:
        new = deepcopy(item)
        action = edit(new)
        return writing.annotate(target, new), action

    if local:
        items = selection.read_local_objects(target, what, hint, on_server=writing.on_server, version=version)
        results.for_each(items, lambda item: results.add(*edit_copy(item)))
        return results.outcome()
    with writing.client(target) as client:
        items = selection.objects(target, client, what, results, hint, only_one=bool(version))
        if writing.dry_run == "client":
            results.for_each(items, lambda item: results.add(*edit_copy(item)))
        else:
            results.for_each(items, lambda item: results.add(*_send_edit(client, item, edit_copy, version, writing.on_server)))
    return results.outcome()


def _send_edit(
    client: Client, item: Object, edit: Callable[[Object], tuple[Object, str]], version: str, dry_run: bool
) -> tuple[Object, str]:
    """Send the difference as a merge patch; after a conflict, read the object and edit it again. Raises ApiError."""
    tries = 1 if version else _TRIES
    while True:
        new, action = edit(item)
        patch, meta = create_merge_patch(item, new), item["metadata"]
        if not patch and not version:
            return item, action
        if version or _replaces_list(patch):  # else items that others have added meanwhile would be lost
            patch["metadata"] = {**patch.get("metadata", {}), "resourceVersion": version or meta["resourceVersion"]}
        try:
            return patch_object(client, item, patch, dry_run=dry_run), action
        except ApiError as error:
            tries -= 1
            if error.code != "kube/conflict" or not tries:
                raise
        item = client.get(f"{item['apiVersion']}/{item['kind']}", meta["name"], meta.get("namespace"))


def _replaces_list(patch: Object) -> bool:
    return any(isinstance(value, list) or (isinstance(value, dict) and _replaces_list(value)) for value in patch.values())
