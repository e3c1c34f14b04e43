"""Runs `sloth app` with only a kubeconfig, from the revision that is stored in the application's namespace."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.applications.application import Application, list_applications
from sloth.applications.images import ImageChange, change_image, find_applications
from sloth.applications.losses import inspect_running, list_live_losses
from sloth.applications.marker import read_marker
from sloth.applications.pods import list_own
from sloth.catalogue.consent import describe_losses, refuse_addons, select_consenting
from sloth.catalogue.folder import name_image_version
from sloth.cli.kube.target import KubeTarget
from sloth.engine.stop import Stop
from sloth.errors import UsageError
from sloth.kube import ApiError
from sloth.kube.kubeconfig import load
from sloth.kube.retry import patiently
from sloth.kube.snapshot import read_ahead, remembering_reads
from sloth.model.flags import ALLOW_DATA_LOSS
from sloth.model.options import Options, Outcome
from sloth.model.waiver import Waiver
from sloth.operations.addons.app_actions import refuse_bare_tag, report_deploy, split_name_and_image
from sloth.runtime.api_transport import CheckBeforeRequest
from sloth.runtime.audit import WriteLog
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive import end_dry_run
from sloth.runtime.spec import known_spec, peek_record
from sloth.runtime.spec_search import names_cluster
from sloth.runtime.waivers import ask_waiver

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class Access:
    """The options that select a kubeconfig in place of the spec and the state."""

    kubeconfig: Path | None = None
    context: str = ""
    namespace: str = ""


NO_ACCESS = Access()


def find_kube_target(options: Options, access: Access) -> KubeTarget | None:
    """Return the kubeconfig's target, or None if the command works with the spec and the state. Raises SlothError."""
    if access.kubeconfig or access.context:
        return KubeTarget(options, namespace=access.namespace, context=access.context, kubeconfig=access.kubeconfig)
    if not (options.cluster or options.env or options.files) and (context := _find_implied_context(options)):
        options.user.notify(f"using the context {context} of the kubeconfig")
        return KubeTarget(options, namespace=access.namespace, context=context)
    if access.namespace:
        summary = "--namespace needs --kubeconfig or --context, because the spec already names the namespace"
        raise UsageError("usage/command-line", summary, hint="sloth app deploy --help")
    return None


def _find_implied_context(options: Options) -> str:
    """Return the current context if there is no spec, or if this computer lacks the state and has an application's login."""
    if not names_cluster(options):
        return load().current
    spec = known_spec(options).spec
    if (record := peek_record(options, spec.name)) and record.founded:
        return ""
    config = load()
    context = config.contexts.get(config.current, {})
    is_member = any(app.namespace == context.get("namespace") for app in list_applications(spec))
    return config.current if is_member and context.get("cluster") == spec.name else ""


def list_deployed(target: KubeTarget, name: str) -> list[Application]:
    """List the applications in the target's namespace. A name is also looked for in its own namespace. Raises SlothError."""
    with target.client(warns=False) as client, patiently(target.say):
        for namespace in dict.fromkeys(filter(None, [client.namespace, "" if target.namespace else name])):
            try:
                apps = find_applications(client, namespace)
            except ApiError as error:
                if error.status != 403:
                    raise
                continue
            if apps and (not name or namespace == client.namespace or any(app.name == name for app in apps)):
                return apps
        raise UsageError(
            "addons/not-installed",
            f"this kubeconfig has access to no application in the namespace {client.namespace}",
            detail="The credential may have been revoked, or may need --namespace. "
            "An application that sloth 0.4.0 deployed needs one `sloth up` first.",
            hint="sloth app deploy --help",
        )


def choose_deployed(apps: list[Application], name: str) -> Application:
    """Return the application with this name, or the only one. Raises UsageError."""
    fitting = [app for app in apps if name in ("", app.name)]
    if len(fitting) == 1:
        return fitting[0]
    summary = f"the namespace {apps[0].namespace} has " + (
        f"no application `{name}`" if name else "several applications: name one"
    )
    raise UsageError("addons/not-installed", summary, detail=", ".join(app.name for app in apps), hint="sloth app deploy --help")


@contextmanager
def open_interruptible(target: KubeTarget, verb: str) -> Iterator[Client]:
    """Open a client whose next request fails after Ctrl-C or SIGTERM, so that a deploy can go back. Raises SlothError.

    As for an administrator, an audit log that cannot be written stops no request.
    """
    stop = Stop(verb)
    observers, audit = [CheckBeforeRequest(stop.check)], WriteLog(target.options)
    with (
        stop.on_signals(lambda: target.say("stopping; press Ctrl-C again to leave the application as it is now")),
        target.fleet.open_client(target.selection(), target.say, observers, audit=audit) as client,
    ):
        yield client


def deploy_image(options: Options, target: KubeTarget, name: str, image: str, *, lose_volumes: bool) -> Outcome:
    """Deploy an image, or the newest build of the present tag. Raises SlothError."""
    started = time.monotonic()
    name, image = split_name_and_image(name, image)
    app = choose_deployed(list_deployed(target, name), name)
    refuse_bare_tag(image, app)
    _guard_unkept_files(options, target, app, allowed=lose_volumes)
    end_dry_run(options, f"{app.name}: deploy {image or app.image}")
    with open_interruptible(target, "app-deploy") as client, change_image(app, client, target.say) as change:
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
    app = choose_deployed(list_deployed(target, name), name)
    with target.client(warns=False) as client, patiently(target.say, app.namespace):
        image, build = ImageChange(app, client, target.say).find_previous()
    _guard_unkept_files(options, target, app, allowed=lose_volumes)
    if not yes:
        confirm(options.user, f"Go back to {image}?")
    end_dry_run(options)
    with open_interruptible(target, "app-rollback") as client, change_image(app, client, target.say) as change:
        change.roll_back(image, build)
        data = {
            "cluster": client.connection.name,
            "addon": app.name,
            "to": name_image_version(image),
            "revision": 0,
            "image": image,
        }
    return Outcome("AddonRolledBack", data=data, text=f"{app.name} runs {image}")


def _guard_unkept_files(options: Options, target: KubeTarget, app: Application, *, allowed: bool) -> None:
    """Refuse to delete files that only the present pods have, unless that is `allowed`. Raises KubernetesError."""
    with target.client(warns=False, audit=WriteLog(options)) as client, patiently(target.say, app.namespace), remembering_reads():
        read_ahead(partial(read_marker, app, client), partial(list_own, app, client, "deployments"))
        if options.dry_run is None:
            inspect_running(app.name, app.namespace, client)
        losses = list_live_losses(app, client, inspects_later=options.dry_run is not None)
    refused = select_consenting({app.name: losses})
    if refused and not (allowed or ask_waiver(options, Waiver(ALLOW_DATA_LOSS, "\n".join(describe_losses(refused)), app.name))):
        raise refuse_addons(refused)
    for loss in losses:
        options.user.warn(loss.text)
