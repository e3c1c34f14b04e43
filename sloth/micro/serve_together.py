"""`python -m sloth.micro.serve_together NAME module:Name=PORT ...` serves a project's services for `sloth micro run`.

The services share one event loop, and therefore the `memory` broker, so events need no server on a laptop. Calls still use HTTP.
"""

from __future__ import annotations

import argparse
import asyncio
import signal
import sys
import time

import uvloop

from sloth.errors import SlothError
from sloth.micro.app_loader import Target
from sloth.micro.json_log_formatter import start_logging
from sloth.micro.probes_and_metrics_wrapper import Host
from sloth.micro.serve import serve
from sloth.micro.tracing import start_tracing

_GRACE_SECONDS = 20
_LAST_REQUEST_SECONDS = 0.25  # for those that the gateway sent just before it switched


async def _serve_all(ports: dict[Target, int]) -> None:
    """Serve each target on its port. No service stops while another may still call it."""
    loop, stopping, idle = asyncio.get_running_loop(), asyncio.Event(), asyncio.Event()
    hosts: list[Host] = []

    async def until_idle(host: Host) -> None:
        hosts.append(host)
        if len(hosts) == len(ports):
            signal.signal(signal.SIGTERM, lambda *_: loop.call_soon_threadsafe(stopping.set))
            await stopping.wait()
            await asyncio.sleep(_LAST_REQUEST_SECONDS)
            deadline = time.monotonic() + _GRACE_SECONDS
            while any(each.is_busy for each in hosts) and time.monotonic() < deadline:
                await asyncio.sleep(0.02)
            idle.set()
        await idle.wait()

    options = {"host": "127.0.0.1", "probe_port": None, "drain": 0, "grace": 2}
    await asyncio.gather(*(serve(target, argparse.Namespace(port=port, **options), until_idle) for target, port in ports.items()))


def main(project: str, *words: str) -> int:
    """Serve the project's services, given as `module:Name=PORT`, and return the exit code."""
    try:
        ports = {Target(text): int(port) for text, port in (word.split("=") for word in words)}
        start_logging(project)
        start_tracing(project)
        uvloop.run(_serve_all(ports))
    except SlothError as error:
        sys.stderr.write(f"{error.summary} ({error.code})\n{error.detail}\n")
        return error.exit
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
