"""Finds the ports on which a pod really listens, from a probe in the pod or else from the pod's log."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from sloth.assistant.diagnosis.cause import Evidence, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.find_listening_ports import find_logged_listen_ports
from sloth.assistant.probing.in_container_network_probes import Socket
from sloth.assistant.probing.outcome import ProbeTimeout
from sloth.errors import ConnectError, SlothError
from sloth.kube.workloads.typed_view_base import Map

_LOOPBACK = re.compile(r"127\.0\.0\.1|localhost|::1\b")


@dataclass(frozen=True)
class ListeningPorts:
    """The ports on which a pod listens. `loopback` maps the ports that only the pod itself can reach to their addresses.

    `probed` is true if the kernel listed the ports.
    """

    ports: list[int]
    loopback: dict[int, str]
    evidence: tuple[Evidence, ...]
    probed: bool = False


async def find_listening_ports(
    reader: Reader, pod: Map, log: Sequence[str], *, may_probe: bool = True, optional: bool = False
) -> ListeningPorts:
    """Return the pod's listening ports, from a probe or else from `log`.

    A survey never runs a probe, because that would start a program in pods that the user has not asked about.
    """
    sockets = None
    if may_probe and not reader.surveyed and not pod["spec"].get("hostNetwork"):
        sockets = await _probe_ports(reader, pod, optional=optional)
    if sockets:
        outside = {each.port for each in sockets if not each.address.is_loopback}
        loopback = {each.port: str(each.address) for each in sockets if each.port not in outside}
        evidence = create_evidence("probe", f"it listens on {', '.join(map(str, sockets))}")
        return ListeningPorts(sorted({each.port for each in sockets}), loopback, evidence, probed=True)
    said = find_logged_listen_ports(log)
    # Flask names each of its addresses in a line of its own.
    outside = set(find_logged_listen_ports([line for line in log if not _LOOPBACK.search(line)]))
    loopback = {port: found[0] for port, line in said.items() if port not in outside and (found := _LOOPBACK.search(line))}
    return ListeningPorts(list(said), loopback, create_evidence("log", *list(said.values())[:5]))


async def _probe_ports(reader: Reader, pod: Map, *, optional: bool) -> list[Socket]:
    """List the pod's sockets with a probe, and record whether the check succeeded.

    If an `optional` probe fails, a healthy verdict is ruled out only if there was no response.
    """
    what = f"the listening ports of pod {pod['metadata']['name']}"
    try:
        sockets = await reader.once((what, pod["metadata"]["namespace"]), lambda: reader.list_sockets(pod))
    except SlothError as error:
        is_silent = isinstance(error, ProbeTimeout | ConnectError) and error.code != "kube/no-websocket"  # a proxy's answer
        unchecked = reader.trusted_ports if optional and not is_silent else reader.gaps
        unchecked.append(f"{what} ({error.summary})")
        return []
    reader.checked.append(what)
    return sockets
