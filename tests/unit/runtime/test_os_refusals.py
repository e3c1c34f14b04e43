"""Full disks, read-only file systems and missing rights are named, with the place; a defect stays a defect."""

import errno
import os
import shlex
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from sloth.files.convert_os_errors import convert_os_error
from sloth.runtime.show_errors import as_failure
from sloth.terminal.plain_json_and_log_output import LogFile

COVERS = ("sloth/files/convert_os_errors.py", "sloth/runtime/show_errors.py")


def refused(number, path=None):
    return OSError(number, os.strerror(number), path)


@pytest.mark.parametrize(
    ("number", "code"),
    [
        (errno.ENOSPC, "host/disk-full"),
        (errno.EDQUOT, "host/disk-full"),
        (errno.EROFS, "host/read-only"),
        (errno.EACCES, "host/no-permission"),
        (errno.EPERM, "host/no-permission"),
        (errno.EIO, "host/disk-error"),
        (errno.EMFILE, "host/open-files"),
    ],
)
def test_the_place_is_named_and_the_next_command_works(tmp_path, number, code):
    place = tmp_path / "a b" / "not there"
    (tmp_path / "a b").mkdir()
    failure = as_failure(refused(number, str(place)))
    assert failure.code == code
    assert number == errno.EMFILE or str(place) in failure.summary
    if failure.hint.startswith(("df", "ls")):
        assert subprocess.run(shlex.split(failure.hint), capture_output=True, check=False).returncode == 0


def test_what_is_not_the_machines_doing_stays_a_defect():
    for error in (
        ssl.SSLError(1, "handshake failed"),
        socket.gaierror(-2, "unknown"),
        FileNotFoundError(2, "No such file or directory", "x"),
    ):
        assert convert_os_error(error) is None
        assert as_failure(error).code == "internal/defect"


def test_a_log_that_cannot_be_begun_or_continued_ends_nothing(tmp_path):
    (tmp_path / "file").touch()
    log = LogFile(tmp_path / "file" / "run.log")
    assert str(tmp_path / "file") in log.trouble
    log._write("text\n")
    log.close()
    full = LogFile(Path("/dev/full"))
    full._write("text\n")
    full.close()
    assert full.trouble == "the log /dev/full is incomplete: No space left on device"
