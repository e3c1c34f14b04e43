"""Deploys, rolls back and restarts an application through the Kubernetes API alone.

The commands start from the revision that is stored in the application's namespace.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.data_loss_consent import build_data_loss_error, describe_losses, select_losses_needing_consent
from sloth.addon_manager.definition import parse_image_version
from sloth.applications.application import Application
from sloth.applications.deploy_journal import lock_application
from sloth.applications.deploy_losses import inspect_running_image, list_restart_losses, refuse_lossy_restart
from sloth.applications.image_deploy import ImageChange, begin_image_change
from sloth.applications.pods import list_application_objects
from sloth.applications.revision_marker import read_marker
from sloth.applications.version_switch import Switch
from sloth.cli.app.kubeconfig_access import Access, choose_deployed_app, list_deployed_apps
from sloth.cli.app.logs_and_exec import find_app
from sloth.cli.kube.target import KubeTarget
from sloth.engine.stop import Stop
from sloth.errors import UsageError
from sloth.kube.response_cache import cache_reads, read_ahead
from sloth.kube.retry import retry_through_outages
from sloth.model.flags import ALLOW_DATA_LOSS
from sloth.model.options import Options, Outcome
from sloth.model.waiver import Waiver
from sloth.operations.addons.deploy_arguments import refuse_bare_tag, report_deploy, split_name_and_image
from sloth.runtime.api_transport import CheckBeforeRequest
from sloth.runtime.audit import WriteLog
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_commands import end_dry_run
from sloth.runtime.waivers import ask_waiver

if TYPE_CHECKING:
    from sloth.kube import Client


@contextmanager
def open_interruptible_client(target: KubeTarget, verb: str) -> Iterator[Client]:
    """Open a client whose next request fails after Ctrl-C or SIGTERM, so that a deploy can roll back. Raises SlothError.

    As for an administrator, an audit log that cannot be written stops no request.
    """
    stop = Stop(verb)
    observers, audit = [CheckBeforeRequest(stop.check)], WriteLog(target.options)
    with (
        stop.handle_signals(lambda: target.say("stopping; press Ctrl-C again to leave the application as it is now")),
        target.fleet.open_client(target.selection(), target.say, observers, audit=audit) as client,
    ):
        yield client


def deploy_image(options: Options, target: KubeTarget, name: str, image: str, *, lose_volumes: bool) -> Outcome:
    """Deploy an image, or the newest build of the present tag. Raises SlothError."""
    started = time.monotonic()
    name, image = split_name_and_image(name, image)
    app = choose_deployed_app(list_deployed_apps(target, name), name)
    refuse_bare_tag(image, app)
    _refuse_losing_pod_files(options, target, app, allowed=lose_volumes)
    end_dry_run(options, f"{app.name}: deploy {image or app.image}")
    with open_interruptible_client(target, "app-deploy") as client, begin_image_change(app, client, target.say) as change:
        switched = change.deploy(image)
        data = switched.describe(client.connection.name, app.name, time.monotonic() - started)
    return report_deploy(app.name, switched.image, data, changed=switched.changed)


def roll_back_image(
    options: Options, target: KubeTarget, name: str, *, yes: bool, lose_volumes: bool, needs_history: bool
) -> Outcome:
    """Go back to the previous image, or to the last good image after an unfinished deploy. Raises SlothError."""
    if needs_history:
        summary = "--to and --secrets need the cluster's state, which a kubeconfig does not give"
        raise UsageError("usage/command-line", summary, detail="You can deploy an earlier image.", hint="sloth app deploy --help")
    app = choose_deployed_app(list_deployed_apps(target, name), name)
    with target.client(warns=False) as client, retry_through_outages(target.say, app.namespace):
        image, build = ImageChange(app, client, target.say).find_previous_build()
    _refuse_losing_pod_files(options, target, app, allowed=lose_volumes)
    if not yes:
        confirm(options.user, f"Go back to {image}?")
    end_dry_run(options)
    with open_interruptible_client(target, "app-rollback") as client, begin_image_change(app, client, target.say) as change:
        change.roll_back(image, build)
        data = {
            "cluster": client.connection.name,
            "addon": app.name,
            "to": parse_image_version(image),
            "revision": 0,
            "image": image,
        }
    return Outcome("AddonRolledBack", data=data, text=f"{app.name} runs {image}")


def _refuse_losing_pod_files(options: Options, target: KubeTarget, app: Application, *, allowed: bool) -> None:
    """Refuse to delete files that only the present pods have, unless that is `allowed`. Raises KubernetesError."""
    with (
        target.client(warns=False, audit=WriteLog(options)) as client,
        retry_through_outages(target.say, app.namespace),
        cache_reads(),
    ):
        read_ahead(partial(read_marker, app, client), partial(list_application_objects, app, client, "deployments"))
        if options.dry_run is None:
            inspect_running_image(app.name, app.namespace, client)
        losses = list_restart_losses(app, client, inspects_later=options.dry_run is not None)
    refused = select_losses_needing_consent({app.name: losses})
    if refused and not (allowed or ask_waiver(options, Waiver(ALLOW_DATA_LOSS, "\n".join(describe_losses(refused)), app.name))):
        raise build_data_loss_error(refused)
    for loss in losses:
        options.user.warn(loss.text)


def restart_app(options: Options, name: str, access: Access) -> Outcome:
    """Replace the pods of an application's site and workers. Raises SlothError."""
    app, _, target = find_app(options, [name], (), "restart", access)
    with open_interruptible_client(target, "app-restart") as client, lock_application(app, client, target.say):
        refuse_lossy_restart(app, client)
        Switch(app, client, target.say).restart()
    return Outcome("AppRestarted", data={"app": app.name}, text=f"{app.name} was restarted")
