"""Opens an address with a secret in a graphical browser, without putting the secret into arguments, which all users can read.

As in Jupyter, the browser gets a private file that redirects.
"""

from __future__ import annotations

import html
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

_TEXT_BROWSERS = {"www-browser", "links", "links2", "elinks", "lynx", "w3m", "browsh"}
_PAGE = '<!doctype html><meta charset="utf-8"><title>sloth</title><meta http-equiv="refresh" content="0;url={0}">'
_PAGE += '<a href="{0}">Open sloth</a>'
_READING_TIME = 5  # seconds


def find_browser_command() -> list[str]:
    """Return the command that opens a page in a graphical browser, or an empty list if there is none, as over SSH."""
    for entry in os.environ.get("BROWSER", "").split(os.pathsep):
        with suppress(ValueError):
            words = [word for word in shlex.split(entry) if word != "%s"]
            if words and Path(words[0]).name not in _TEXT_BROWSERS and shutil.which(words[0]):
                return words
    if sys.platform == "darwin":
        return [] if "SSH_CONNECTION" in os.environ else ["open"]
    # Without a display, xdg-open starts a text browser.
    has_display = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    return next(([name] for name in ("wslview", *(["xdg-open"] if has_display else [])) if shutil.which(name)), [])


@contextmanager
def open_browser(address: str, *, wait: bool) -> Iterator[None]:
    """Open `address` in a browser through a temporary redirect file.

    The file lasts as long as the block, and with `wait` a little longer. If no browser opens, the user still has the printed
    address.
    """
    with ExitStack() as stack:
        if opener := find_browser_command():
            with suppress(OSError):
                page = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sloth-ui-", dir=_find_snap_directory())))
                (page := page / "open.html").write_text(_PAGE.format(html.escape(address)), "utf-8")
                _start_detached([*opener, page.as_uri()])
                stack.callback(time.sleep, _READING_TIME if wait else 0)
        yield


def _find_snap_directory() -> Path | None:
    """Return a directory that a snap browser can read, or None.

    Ubuntu's browsers are snaps, which see neither /tmp nor hidden directories, but each sees its own directory.
    """
    own = [folder for name in ("firefox", "chromium") if (folder := Path.home() / "snap" / name / "common").is_dir()]
    return own[0] if len(own) == 1 else Path.home() if own else None


def _start_detached(command: list[str]) -> None:
    """Start `command` in the background, in its own session, so that the browser need not be waited for and survives Ctrl-C."""
    nowhere = subprocess.DEVNULL
    shell = ["/bin/sh", "-c", '"$@" &', "sh", *command]
    subprocess.run(shell, stdin=nowhere, stdout=nowhere, stderr=nowhere, start_new_session=True, check=False)
