"""Gives phases access to the Kubernetes API with sloth's own client, through SSH to a control-plane node or directly."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth import tracing
from sloth.contracts.kubernetes_api_protocol import ApiEndpoint, ApiSession, expires_within
from sloth.errors import Interrupted
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.model.write_after_interrupt import IS_LAST_WRITE
from sloth.runtime.write_audit_log import WriteLog
from sloth.ssh.share_connections import get_shared_logins

if TYPE_CHECKING:
    from sloth.kube import Client, Connection
    from sloth.kube.telemetry.observer import About
    from sloth.ssh.api_tunnel import SshRoute

ATTEMPTS = 10  # half a minute on average: an API server may be restarting, or its node be gone for a moment


class KubeSession:
    """A client whose connections are channels of one SSH connection. Thread-safe."""

    def __init__(self, client: Client, route: SshRoute | None) -> None:
        self.client, self._route = client, route

    def close(self) -> None:
        self.client.close()
        if self._route:
            self._route.close()


class CheckBeforeRequest:
    """An observer that calls a check before each request. If the check raises an error, the request is not sent."""

    def __init__(self, check: Callable[[], None]) -> None:
        self._check = check

    def waits(self, about: About) -> bool:
        return False

    def begin(self, about: About) -> None:
        if not IS_LAST_WRITE.get():
            self._check()

    def before_pause(self) -> None:
        try:
            self._check()
        except Interrupted as error:
            if error.is_insisted or not IS_LAST_WRITE.get():
                raise

    def flush(self) -> None:
        return


class KubeTransport:
    """Creates `KubeSession`s. Without endpoints they connect directly, and `direct` completes their credentials."""

    def __init__(
        self,
        direct: Callable[[Connection], Connection] = lambda connection: connection,
        attempts: int = 0,
        logs_for: Options | None = None,
        renew: Callable[[Secret], Secret] = lambda kubeconfig: kubeconfig,
    ) -> None:
        """Configure the sessions. With `logs_for`, writes go to the audit log in the data directory of these options.

        `renew` replaces a kubeconfig that has expired.
        """
        self._direct, self._attempts, self._logs_for, self._renew = direct, attempts, logs_for, renew
        self._shared = get_shared_logins()

    def open(
        self,
        kubeconfig: Secret,
        endpoints: Sequence[ApiEndpoint],
        *,
        dry_run: bool = False,
        check: Callable[[], None] = lambda: None,
    ) -> ApiSession:
        """Return a session that connects on its first request. Raises KubernetesError if the kubeconfig is unusable."""
        from sloth.kube import Client
        from sloth.kube.http_sync import READ
        from sloth.kube.kubeconfig import merge, read
        from sloth.kube.retry import Policy
        from sloth.ssh.api_tunnel import SshRoute

        document = read(self._renew(kubeconfig).reveal().encode(), "of the state")
        route = SshRoute(lambda: endpoints, shared=self._shared) if endpoints else None
        connection = replace(merge([(document, Path())]).connection(), route=route, patience=stretched(READ))
        made = Client(
            connection if route else self._direct(connection),
            policy=Policy(attempts=round(stretched(self._attempts or ATTEMPTS))),
            observers=(
                CheckBeforeRequest(check),
                *tracing.list_observers(),
                *([WriteLog(self._logs_for)] if self._logs_for else []),
            ),
            dry_run=dry_run,
            on_warning=None,  # the engine gives each order a client that shows them
        )
        return KubeSession(made, route)


def renew_if_expired(kubeconfig: Secret, open_run: Callable[..., AbstractContextManager[Any]]) -> Secret:
    """Return the state's kubeconfig or, if it has expired, a new one from a control-plane node.

    Only `sloth up` saves a new kubeconfig. Raises SlothError.

    `open_run` is `run_context` with its options and spec.
    """
    if not expires_within(kubeconfig, 1):
        return kubeconfig
    from sloth.phases.find_control_plane_node import FindServer
    from sloth.phases.find_machines import Survey
    from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig
    from sloth.phases.log_in_and_rotate_host_keys import Connect

    found = [kubeconfig]
    with open_run(LOOKUP, lock=False, quiet=True) as context:
        tools = context.tools
        phases = [Survey(), Connect(tools.login_for, rotate=False), FindServer(tools.distribution)]
        context.run([*phases, ReadKubeconfig(tools.distribution, report=found.append)], context.cluster(as_recorded=True))
    return found[-1]
