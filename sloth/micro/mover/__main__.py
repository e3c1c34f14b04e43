"""The event mover's entry point. `carry JSON` runs the mover; `await HOST PORT` delays a new pod until the mover is ready."""

from __future__ import annotations

import asyncio
import logging
import signal
import sys
import time
from http.client import HTTPException

import msgspec

from sloth.micro.mover.event_forwarder import EventForwarder, Move, log
from sloth.micro.mover.track_old_pod_backlogs import fetch_http_page


async def _run_mover(move: Move) -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    await EventForwarder(move).run(stop)


def _await_mover(host: str, port: int) -> None:
    while True:
        try:
            fetch_http_page(host, port, "/")
        except (OSError, HTTPException) as error:
            log.info("waiting for %s: %s", host, error)
            time.sleep(2)
        else:
            return


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    if sys.argv[1] == "carry":
        asyncio.run(_run_mover(msgspec.json.decode(sys.argv[2], type=Move)))
    else:
        _await_mover(sys.argv[2], int(sys.argv[3]))
