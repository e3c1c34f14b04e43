"""Finds the application that a kubeconfig reaches. Every `sloth app` command loads this module, so its imports stay few."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from sloth.applications.application import Application, list_applications
from sloth.applications.deployed_revision_configmap import find_applications
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.errors import UsageError
from sloth.kube import ApiError
from sloth.kube.kubeconfig import load
from sloth.kube.retry import retry_through_outages
from sloth.model.common_command_options import Options
from sloth.runtime.find_spec_files import is_cluster_selected
from sloth.runtime.load_spec_and_state import load_selected_spec, peek_record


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
    if not is_cluster_selected(options):
        return load().current
    spec = load_selected_spec(options).spec
    if (record := peek_record(options, spec.name)) and record.founded:
        return ""
    config = load()
    context = config.contexts.get(config.current, {})
    is_member = any(app.namespace == context.get("namespace") for app in list_applications(spec))
    return config.current if is_member and context.get("cluster") == spec.name else ""


def list_deployed_apps(target: KubeTarget, name: str) -> list[Application]:
    """List the applications in the target's namespace, or else in the namespace called `name`. Raises SlothError."""
    with target.client(warns=False) as client, retry_through_outages(target.say):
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


def choose_deployed_app(apps: list[Application], name: str) -> Application:
    """Return the application with this name, or the only one. Raises UsageError."""
    fitting = [app for app in apps if name in ("", app.name)]
    if len(fitting) == 1:
        return fitting[0]
    summary = f"the namespace {apps[0].namespace} has " + (
        f"no application `{name}`" if name else "several applications: name one"
    )
    raise UsageError("addons/not-installed", summary, detail=", ".join(app.name for app in apps), hint="sloth app deploy --help")
