"""Runs a command and records its exit, even without the server: `python -m sloth.web.runs.supervisor FOLDER LOCK COMMAND…`.

LOCK is an inherited file descriptor with the run's flock. The process that the server started ends as soon as the command runs.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

from sloth.files.data_and_cache_directories import data_dir
from sloth.web.runs.audit import log_run_end
from sloth.web.runs.run_files import RunFolder


def supervise(folder: RunFolder, lock: int, command: list[str]) -> None:
    # Signals to the group are for the command. SIG_IGN would be inherited by it; a handler is not.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)
    started, starting = os.pipe()
    if os.fork():
        os.close(starting)
        os.read(started, 1)
        os._exit(0)
    with subprocess.Popen(command, pass_fds=[lock]) as process:
        os.write(lock, str(os.getpgrp()).encode())
        os.close(starting)
        code = process.wait()
    folder.draft.unlink(missing_ok=True)
    folder.write_end(code)
    log_run_end(data_dir() / "audit", folder, code)


if __name__ == "__main__":
    supervise(RunFolder(Path(sys.argv[1])), int(sys.argv[2]), sys.argv[3:])
