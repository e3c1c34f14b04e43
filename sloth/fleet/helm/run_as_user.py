"""Runs the Helm binary on behalf of a user. Helm gets no credentials, and each write passes through the caller's function."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextvars import copy_context
from pathlib import Path
from typing import Any

from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.kube import AsyncClient, Client
from sloth.kube.wire import Answer, Request
from sloth.manifests.run_helm import run_helm
from sloth.runtime.programs.grant_cluster_access import grant_access

Writer = Callable[[Request], Coroutine[Any, Any, Answer]]
_ACCESS = ("KUBECONFIG", "KUBECACHEDIR", "NO_PROXY", "no_proxy")


async def run_helm_as_user(client: AsyncClient, words: Sequence[str], write: Writer) -> None:
    """Run Helm with the client's identity, route and audit log. Raises KubernetesError, whose detail may quote values."""
    loop = asyncio.get_running_loop()
    context = copy_context()  # Helm's errors quote the release, which a member may have written

    def send_write(request: Request) -> Answer:
        return context.copy().run(lambda: asyncio.run_coroutine_threadsafe(write(request), loop)).result()

    def run() -> None:
        with (
            Client(client.connection, observers=client.transport.observers) as reader,
            grant_access(reader, send_write) as environment,
        ):
            settings = {name: environment[name] for name in _ACCESS}
            settings["HELM_PLUGINS"] = str(Path(environment["KUBECONFIG"]).with_name("no-plugins"))
            run_helm(words, settings)

    # Not in the loop's pool: the writes that it waits for need threads of that pool.
    await run_in_daemon_thread(run, "helm")
