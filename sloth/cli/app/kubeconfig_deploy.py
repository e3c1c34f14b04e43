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
from sloth.applications.deploy_lock_and_history_store import lock_application
from sloth.applications.deployed_revision_configmap import read_marker
from sloth.applications.find_workloads_and_pods import list_application_objects
from sloth.applications.image_deploy import ImageChange, begin_image_change
from sloth.applications.predict_downtime_and_data_loss import inspect_running_image, list_restart_losses, refuse_lossy_restart
from sloth.applications.version_switch import Switch
from sloth.cli.app.find_app_from_kubeconfig import Access, choose_deployed_app, list_deployed_apps
from sloth.cli.app.logs_and_exec import find_app
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import UsageError
from sloth.kube.response_cache import cache_reads, read_ahead
from sloth.kube.retry import retry_through_outages
from sloth.model.common_command_options import Options, Outcome
from sloth.model.overridable_refusal import Waiver
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.operations.addons.app_deploy_arguments_and_result import refuse_bare_tag, report_deploy, split_name_and_image
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.kube_transport_for_phases import CheckBeforeRequest
from sloth.runtime.prompt_for_override_flags import ask_waiver
from sloth.runtime.write_audit_log import WriteLog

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
