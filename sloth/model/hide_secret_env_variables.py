"""Hides the environment variables that hold sloth's own secrets from the programs that sloth starts.

The variables are removed from `os.environ`, so a child process gets them only if the caller passes them explicitly.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager

VARIABLES = (
    "SLOTH_PASSPHRASE",
    "SLOTH_NEW_PASSPHRASE",
    "SLOTH_EXPORT_PASSPHRASE",
    "SLOTH_SUPPORT_PASSPHRASE",
    "SLOTH_SUDO_PASSWORD",
    "SLOTH_MODEL_KEY",
)
_withheld: dict[str, str] = {}


def hide_secret_variables() -> None:
    """Remove sloth's secrets from `os.environ`.

    Only the command line calls this, because a library does not own the environment.
    """
    for name in VARIABLES:
        if name in os.environ:
            _withheld[name] = os.environ.pop(name)


def get_environment_with_secrets() -> dict[str, str]:
    """Return the environment including the hidden secrets, to read a secret or to start a child that is sloth itself."""
    return {**_withheld, **os.environ}


@contextmanager
def override_variables(names: Collection[str], values: Mapping[str, str]) -> Iterator[None]:
    """Unset the variables in `names` and set the variables in `values`, until the block ends."""
    public = {name: os.environ.pop(name) for name in names if name in os.environ}
    withheld = {name: _withheld.pop(name) for name in names if name in _withheld}
    for name, value in values.items():
        (_withheld if name in VARIABLES else os.environ)[name] = value
    try:
        yield
    finally:
        for name in values:
            _withheld.pop(name, None)
            os.environ.pop(name, None)
        os.environ.update(public)
        _withheld.update(withheld)
