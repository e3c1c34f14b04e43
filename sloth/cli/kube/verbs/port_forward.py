"""`sloth kube port-forward`: forwards local ports to a pod."""

from __future__ import annotations

import sys
import threading
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.verbs.logs import PodTimeout, wait_for_pods
from sloth.errors import SlothError
from sloth.model.common_command_options import Outcome


@verb("port-forward", "sloth kube port-forward svc/web 8080:80")
def port_forward(
    target: KubeTarget,
    pod: Annotated[str, Argument("POD", "Name of a pod, or of its owner: deploy/NAME, svc/NAME.")],
    ports: Annotated[list[str], Argument("PORT", "PORT, LOCAL:PORT, or :PORT for any free local port. PORT may be a name.")],
    *,
    address: Annotated[str, Option("--address", help="Local address to listen on.")] = "127.0.0.1",
    timeout: PodTimeout = 0.0,
) -> Outcome:
    """Forward local ports to a pod until Ctrl-C."""
    wait_for_pods(target, pod, timeout)
    return forward_ports(target, pod, ports, address)


def forward_ports(target: KubeTarget, pod: str, ports: list[str], address: str, stop: threading.Event | None = None) -> Outcome:
    """Forward local ports to a pod until Ctrl-C or until `stop` is set. Raises SlothError."""
    bare = parse_listen_address(address)
    stop = stop or threading.Event()
    with target.client() as client, client.forward(pod, *ports, address=bare, failed=_print_connection_error) as forwarder:
        try:
            _print_forwarded_ports(forwarder.ports, forwarder.pod, forwarder.targets, f"[{bare}]" if ":" in bare else bare)
            stop.wait()
        except KeyboardInterrupt:
            sys.stderr.write("\n")
    return Outcome("")


def parse_listen_address(text: str) -> str:
    """Return `text` as a single IP address to listen on. Raises UsageError for a wildcard or an invalid address."""
    from ipaddress import ip_address

    from sloth.errors import UsageError

    bare = "127.0.0.1" if text == "localhost" else text
    try:
        everywhere = ip_address(bare).is_unspecified
    except ValueError:
        everywhere = True
    if everywhere:
        raise UsageError(
            "kube/bind-all",
            f"{text} is not a single local address",
            hint="give one address, for example 127.0.0.1: anyone who reaches the port acts with your permissions",
        )
    return bare


def _print_forwarded_ports(local: list[int], pod: str, targets: list[int], address: str) -> None:
    """One line per forwarded port: local address -> pod:port."""
    for here, there in zip(local, targets, strict=True):
        sys.stdout.write(f"{address}:{here} -> {pod}:{there}\n")
    sys.stdout.flush()


def _print_connection_error(error: SlothError) -> None:
    """Print the error of a failed connection. The other connections continue."""
    from sloth.model.text_formatting import make_printable

    sys.stderr.write(f"{error.summary}: {make_printable(error.detail)} ({error.code})\n")
