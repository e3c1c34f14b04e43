"""Implements `sloth app run`, which runs a command in its own Job, created from the site's running pod template."""

from __future__ import annotations

import copy
import os
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application
from sloth.applications.await_and_diagnose_rollout import STUCK_SECONDS, diagnose_pod
from sloth.applications.deployed_revision_configmap import read_configuration, read_marker
from sloth.applications.find_workloads_and_pods import CONTAINER, get_container, pin_to_volume_node
from sloth.applications.make_jobs_wait_for_services import add_wait_container
from sloth.applications.render import COMPONENT
from sloth.applications.variable_resolution import escape_for_pod_spec
from sloth.cli.app.find_app_from_kubeconfig import NO_ACCESS, Access
from sloth.cli.app.logs_and_exec import find_app, is_interactive
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.verbs.exec import forward_stdin, run_process
from sloth.cli.kube.verbs.logs import LogSelection, print_logs
from sloth.errors import KubernetesError, SlothError
from sloth.kube.wire import SILENCE
from sloth.kube.workloads.log_lines import LogOptions
from sloth.model.autoscaler_server_placement import forbid_eviction
from sloth.model.common_command_options import Options, Outcome
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.streams.process import Process

_START_SECONDS = 600
_STATUS_SECONDS = 20
_MAX_RUN_SECONDS = 86400  # as for scheduled jobs; it ends a console whose terminal is gone
_LEFTOVER_SECONDS = 600  # after which Kubernetes deletes an ended Job that a killed sloth has left
_NOT_STARTED = 127  # as in a shell


def run_in_new_pod(options: Options, before: Sequence[str], after: Sequence[str], access: Access = NO_ACCESS) -> Outcome:
    """Run a command in a new pod of the application, and return its exit code as the outcome. Raises SlothError."""
    app, command, target = find_app(options, before, after, "run", access)
    tty = is_interactive()
    if os.path.isfile("/dev/stdout"):
        target.say(
            f"this output is a log, with stderr and without carriage returns; for exact bytes: sloth app exec {app.name} -- …"
        )
    with target.client(warns=False) as client:
        job = client.create(_render_job(app, command, client, tty=tty))
        try:
            pod = _await_pod_start(job, client)
            (_attach_with_terminal if tty else _attach_with_pipes)(target, client, pod)
            [ended] = client.wait("pods", pod, until=_has_ended, seconds=_MAX_RUN_SECONDS)
        finally:
            with suppress(SlothError):
                client.delete("jobs", name_of(job))
    state = _read_container_state(ended)["terminated"]
    if state.get("reason") in ("StartError", "OOMKilled"):
        target.say(f"{command[0]}: {state.get('message') or state['reason']}")
    return Outcome("", exit=_NOT_STARTED if state.get("reason") == "StartError" else state["exitCode"])


def _render_job(app: Application, command: Sequence[str], client: Client, *, tty: bool) -> Object:
    web = copy.deepcopy(client.get("deployments", app.name))
    placement = pin_to_volume_node(web, client)
    container, template = get_container(web), web["spec"]["template"]
    configuration = read_configuration(read_marker(app, client))
    entrypoint = (configuration.application if configuration else app).entrypoint
    words = [
        *container.get("command", ())[: len(entrypoint or ())],
        *map(escape_for_pod_spec, command),
    ]  # the site's are resolved
    for key in ("ports", "readinessProbe", "livenessProbe", "startupProbe", "lifecycle", "command", "args"):
        container.pop(key, None)
    container |= {"args" if entrypoint is None else "command": words, "stdin": True, "stdinOnce": True, "tty": tty}
    template["metadata"]["labels"][COMPONENT] = "run"  # which no Service selects
    template["spec"] |= placement | {"restartPolicy": "Never", "topologySpreadConstraints": []}
    if configuration:
        is_down = not web.get("status", {}).get("readyReplicas")  # the command may be meant to repair the site
        add_wait_container(template["spec"], configuration.wait, other_than=app.name if is_down else "")
    meta = {"generateName": f"{app.name}-run-", "namespace": app.namespace, "labels": template["metadata"]["labels"]}
    limits = {"backoffLimit": 0, "activeDeadlineSeconds": _MAX_RUN_SECONDS, "ttlSecondsAfterFinished": _LEFTOVER_SECONDS}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": {**limits, "template": forbid_eviction(template)}}


def _read_container_state(pod: Object) -> Object:
    states = (each["state"] for each in pod["status"].get("containerStatuses", ()) if each["name"] == CONTAINER)
    return next(states, {})


def _has_ended(pod: Object) -> bool:
    return "terminated" in _read_container_state(pod)


def _await_pod_start(job: Object, client: Client) -> str:
    """Return the name of the Job's pod once the command runs or has ended. Raises KubernetesError."""
    start = time.monotonic()
    while True:
        pod = next(iter(client.list("pods", labels=f"batch.kubernetes.io/controller-uid={job['metadata']['uid']}")), None)
        if pod and _read_container_state(pod).keys() - {"waiting"}:
            return name_of(pod)
        problem = diagnose_pod("", pod) if pod else None
        is_stuck = not (pod and problem and pod["spec"].get("nodeName")) or problem.stuck
        has_failed = pod and pod["status"].get("phase") == "Failed"
        if has_failed or time.monotonic() - start > stretched(STUCK_SECONDS if is_stuck else _START_SECONDS):
            detail = (pod["status"].get("message") or problem.text) if pod and problem else "its Job has got no pod"
            hint = f"sloth kube events --namespace {job['metadata']['namespace']}"
            raise KubernetesError("addons/not-ready", "the command's pod cannot start", detail=detail, hint=hint)
        time.sleep(0.3)


def _attach_with_pipes(target: KubeTarget, client: Client, pod: str) -> None:
    """Forward stdin to the pod and print the pod's log. The log has all output, whereas attaching would miss earlier output."""

    def feed() -> None:
        with suppress(SlothError), client.attach(pod, container=CONTAINER, stdin=True) as process:
            threading.Thread(target=forward_stdin, args=(process, []), daemon=True).start()
            process.wait()

    threading.Thread(target=feed, daemon=True).start()
    print_logs(target, LogSelection(pod), LogOptions(CONTAINER, follow=True))


def _attach_with_terminal(target: KubeTarget, client: Client, pod: str) -> None:
    attached: list[Process] = []
    try:
        run_process(target, partial(_attach_and_replay_log, pod, attached), True, True)
    except KubernetesError as error:
        try:  # a short command has ended already, which the pod's status says a moment later
            client.wait("pods", pod, until=_has_ended, seconds=stretched(_STATUS_SECONDS))
        except KubernetesError:
            raise error from None
        if not attached:
            print_logs(target, LogSelection(pod), LogOptions(CONTAINER))


def _attach_and_replay_log(pod: str, attached: list[Process], client: Client) -> Process:
    """Attach to the pod, and print the earlier output from the log. Output that is in both streams is printed once."""
    process = client.attach(pod, container=CONTAINER, stdin=True, tty=True)
    [source] = client.log_sources(pod, LogOptions(CONTAINER))
    with client.open(source.request, SILENCE) as chunks:
        past = b"".join(chunks)
    recent, end = b"", time.monotonic() + 0.3
    while time.monotonic() < end and (piece := process.take(0.1)):
        recent += piece.data
    shared = next(size for size in range(min(len(past), len(recent)), -1, -1) if past.endswith(recent[:size]))
    sys.stdout.buffer.write(past + recent[shared:])
    if not (recent or process.over):
        sys.stdout.buffer.write(b"press Enter if there is no prompt\n")
    sys.stdout.buffer.flush()
    attached.append(process)
    return process
