"""Implements `sloth app deploy` and `sloth app rollback`, and selects the application that a command refers to."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.applications.application import Application, list_applications
from sloth.config.load import Loaded
from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import apply_spec_addons
from sloth.operations.addons.app_deploy_arguments_and_result import refuse_bare_tag, report_deploy, split_name_and_image
from sloth.operations.addons.deploy_app_image_only import deploy_only_image
from sloth.operations.addons.load_cluster_spec_and_state import load_spec_and_record, load_with_addons, with_entry
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from sloth.runtime.fetch_node_artifacts import with_default_addons
from sloth.runtime.fetch_state import fetch_record
from sloth.ssh.share_connections import sharing_logins


def find_cluster(options: Options) -> tuple[Loaded, Record | None]:
    """Return the cluster's spec and state, also fetching the state from hosts that sloth.lock does not name.

    Raises SlothError.
    """
    loaded, record = load_spec_and_record(options)
    if options.cluster or (record and record.founded) or not list_applications(loaded.spec):
        return loaded, record
    fetch_record(options)
    return load_spec_and_record(options)


def choose_application(entries: Sequence[Application], name: str, verb: str) -> Application:
    """Return the application called `name`, or the only application if `name` is empty. Raises UsageError."""
    fitting = [entry for entry in entries if name in ("", entry.name)]
    if len(fitting) == 1:
        return fitting[0]
    if not entries:
        detail = "An application is an entry of spec.addons with `use: app`: see docs/guide/publish.md."
        raise UsageError("addons/not-in-spec", "the spec has no application", detail=detail, hint="sloth addons show app")
    summary = f"the spec has no application `{name}`" if name else f"`sloth app {verb}` needs a name: the spec has several"
    raise UsageError(
        "addons/not-in-spec", summary, detail=f"in the spec: {', '.join(each.name for each in entries)}", hint="sloth app"
    )


@sharing_logins()
def deploy_app(options: Options, name: str, image: str, *, yes: bool, lose_volumes: bool) -> Outcome:
    """Deploy an application with `image`, or with the newest build of its current image. Raises SlothError."""
    name, image = split_name_and_image(name, image)
    written, record = find_cluster(options)
    name = choose_application(list_applications(written.spec), name, "deploy").name
    loaded = load_with_addons(options, [name])
    entry = replace(_find_entry(with_default_addons(loaded, record), name), is_deploy=True)
    refuse_bare_tag(image, Application.from_entry(entry))
    image, data = deploy_only_image(options, loaded, entry, image, yes=yes, lose_volumes=lose_volumes)
    if data is None:
        entry = replace(entry.with_image(image), pulls_again=True)
        data = apply_spec_addons(
            options, with_entry(loaded, entry), [name], yes=yes, lose_volumes=lose_volumes, is_deploy=True
        ).data
    return report_deploy(name, image, data, changed=any(each["name"] == name and each["objects"] for each in data["changes"]))


def _find_entry(loaded: Loaded, name: str) -> AddonSpec:
    return next(entry for entry in loaded.spec.addons if entry.name == name)


@sharing_logins()
def roll_back_app(options: Options, name: str, *, to: int, yes: bool, lose_volumes: bool, secrets: bool = False) -> Outcome:
    """Go back to an earlier revision, whose image `sloth up` then keeps. Raises SlothError."""
    if name.isdecimal():  # the name of an application begins with a letter
        summary = f"`{name}` is not the name of an application; a revision is given with --to"
        raise UsageError("addons/not-in-spec", summary, hint=f"sloth app rollback --to {name} --dry-run")
    entry = choose_application(list_applications(find_cluster(options)[0].spec), name, "rollback")
    return roll_back(options, entry.name, to=to, yes=yes, lose_volumes=lose_volumes, keeps_image=True, secrets=secrets)
