"""Runs probes in a container, with the user's `pods/exec` permission. All functions raise SlothError.

A container decides what its programs print, so output is parsed and never passed on.
"""

from __future__ import annotations

import asyncio
import re
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address

from sloth.assistant.probing.outcome import Outcome, ProbeTimeout, build_probe_error
from sloth.errors import KubernetesError
from sloth.kube import ApiError, AsyncClient
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.exclude_from_audit_log import mark_as_probes

_TIMEOUT, _MOST_BYTES, _MOST_SOCKETS = 15, 256 << 10, 200
_TIMED_OUT, _NOT_EXECUTABLE, _NOT_FOUND, _TERMINATED = 124, 126, 127, 143
# The kernel's Documentation/networking/proc_net_tcp.rst. State 0A is LISTEN; those sockets come first.
_LISTENING = re.compile(r"^ *\d+: ([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4}) \S+ 0A ", re.MULTILINE)
# The final dot keeps the resolver from trying other domains.
_RESOLVE = """
domain=svc.cluster.local
while read -r key rest; do
  [ "$key" != search ] || for each in $rest; do case $each in svc.*) domain=${each%.}; break;; esac; done
done </etc/resolv.conf
if command -v getent >/dev/null; then exec getent hosts "$1.$domain."; fi
exec nslookup "$1.$domain."
"""
_CONNECT = """
if command -v bash >/dev/null && command -v timeout >/dev/null; then
  exec timeout 4 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2"
fi
exec nc -w 4 "$1" "$2" </dev/null >/dev/null
"""


@dataclass(frozen=True)
class Socket:
    """A listening TCP socket."""

    address: IPv4Address | IPv6Address
    port: int

    def __str__(self) -> str:
        return f"[{self.address}]:{self.port}" if self.address.version == 6 else f"{self.address}:{self.port}"


async def list_listening_sockets(client: AsyncClient, pod: Map) -> list[Socket]:
    """Return the TCP sockets on which the pod's containers listen."""
    _, four = await _exec_in_pod(client, pod, "sh", "-c", "cat /proc/net/tcp")
    if "local_address" not in four:
        raise build_probe_error(f"pod {pod['metadata']['name']} does not show its sockets")
    _, six = await _exec_in_pod(client, pod, "sh", "-c", "cat /proc/net/tcp6")  # not found without IPv6
    sockets = {Socket(_decode_proc_net_address(address), int(port, 16)) for address, port in _LISTENING.findall(f"{four}\n{six}")}
    if len(sockets) > _MOST_SOCKETS:
        raise build_probe_error(f"pod {pod['metadata']['name']} listens on more than {_MOST_SOCKETS} sockets")
    return sorted(sockets, key=lambda each: (each.port, str(each)))


async def probe_service_dns(client: AsyncClient, pod: Map, service: Map) -> Outcome:
    """Look up the name of a Service from inside the pod."""
    name = _get_probeable_service_name(service)
    code, output = await _exec_in_pod(client, pod, "sh", "-c", _RESOLVE, "sh", name)
    addresses = [each for each in service["spec"].get("clusterIPs") or () if each != "None"]
    if found := [each for each in addresses if each in output.split("Name:", 1)[-1].split()]:
        return Outcome(True, f"{name} resolves to {found[0]}")
    if code:
        return Outcome(False, f"{name} is not resolved")
    if addresses:
        return Outcome(False, f"{name} does not resolve to the Service's address")
    return Outcome(True, f"{name} is resolved")


async def probe_service_connection(client: AsyncClient, pod: Map, service: Map, port: int = 0) -> Outcome:
    """Open a TCP connection from the pod to a port of a Service, by default its first. Nothing is sent."""
    name = _get_probeable_service_name(service)
    ports = [each["port"] for each in parts(service["spec"], "ports") if each.get("protocol", "TCP") == "TCP"]
    if not ports or port not in (0, *ports):
        raise build_probe_error(f"only the TCP ports of {name} can be probed: {', '.join(map(str, ports)) or 'it has none'}")
    address = text(service["spec"], "clusterIP")
    if address in ("", "None"):
        raise build_probe_error(f"{name} is headless, so it has no address to connect to; probe the ports of its pods")
    port = port or ports[0]
    code, output = await _exec_in_pod(client, pod, "sh", "-c", _CONNECT, "sh", str(ip_address(address)), str(port))
    if not code:
        return Outcome(True, f"{name}:{port} accepts a connection")
    if code in (_TIMED_OUT, _TERMINATED) or "timed out" in output:
        return Outcome(False, f"a connection to {name}:{port} timed out")
    return Outcome(False, f"a connection to {name}:{port} {'is refused' if 'refused' in output else 'fails'}")


def _get_probeable_service_name(service: Map) -> str:
    """Return the Service's NAME.NAMESPACE.

    An ExternalName Service or a Service with manual endpoints is refused, because such a Service may lead to any host.
    """
    name = f"{service['metadata']['name']}.{service['metadata']['namespace']}"
    if service["spec"].get("type") == "ExternalName" or not service["spec"].get("selector"):
        raise build_probe_error(f"{name} selects no pods, and probes stay inside the cluster")
    return name


def _decode_proc_net_address(digits: str) -> IPv4Address | IPv6Address:
    """Decode an address from /proc/net/tcp, which consists of 32-bit words in the byte order of amd64 and arm64."""
    address = ip_address(b"".join(bytes.fromhex(digits[at : at + 8])[::-1] for at in range(0, len(digits), 8)))
    return address.ipv4_mapped or address if isinstance(address, IPv6Address) else address


async def _exec_in_pod(client: AsyncClient, pod: Map, *command: str) -> tuple[int, str]:
    """Run `command` in the first container that has the program, and return the exit code and output.

    All containers of a pod share one network.
    """
    name = pod["metadata"]["name"]
    running = [each["name"] for each in parts(part(pod, "status"), "containerStatuses") if "running" in part(each, "state")]
    for container in running[:3]:
        try:
            async with asyncio.timeout(_TIMEOUT):
                with mark_as_probes():
                    code, output = await _exec_in_container(client, pod, container, command)
        except TimeoutError:
            raise ProbeTimeout(f"the probe in pod {name} timed out after {_TIMEOUT} s") from None
        except ApiError:
            raise
        except KubernetesError:  # the program did not start
            continue
        if code not in (_NOT_EXECUTABLE, _NOT_FOUND):
            return code, output
    raise build_probe_error(f"the probe could not start in any container of pod {name}")


async def _exec_in_container(client: AsyncClient, pod: Map, container: str, command: tuple[str, ...]) -> tuple[int, str]:
    meta, output = pod["metadata"], bytearray()
    async with await client.with_timeout(_TIMEOUT).start(
        meta["name"], command, meta["namespace"], container=container
    ) as process:
        async for piece in process:
            output += piece.data[: _MOST_BYTES - len(output)]
        return await process.wait(), output.decode(errors="replace")
