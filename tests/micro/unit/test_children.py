"""The processes of `sloth micro run`."""

import asyncio
import os
import signal
import time
from contextlib import suppress

import pytest

from sloth.operations.micro.running.child_process import ChildProcess


@pytest.mark.parametrize("turns", range(1, 5))
def test_a_stop_in_the_middle_of_a_start_ends_the_program(tmp_path, turns):
    file = tmp_path / "group"

    async def interrupt():
        starting = asyncio.create_task(ChildProcess.start(["sh", "-c", "echo $PPID >group; exec sleep 600"], print, tmp_path))
        for _ in range(turns):
            await asyncio.sleep(0)
        time.sleep(0.1)  # as on a busy machine, the program runs before asyncio has connected its pipes
        starting.cancel()
        await asyncio.wait([starting], timeout=20)
        has_ended = starting.cancelled()
        if not has_ended:
            with suppress(OSError):
                os.killpg(int(file.read_text()), signal.SIGKILL)
        return has_ended

    assert asyncio.run(interrupt())
