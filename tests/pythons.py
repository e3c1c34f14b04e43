"""The versions of Python that `make` accepts, read from the script that decides it."""

import re

from tests.runner.suites import ROOT

_OLDEST, _NEWEST = map(int, re.findall(r"^(?:OLDEST|NEWEST)=(\d+)$", (ROOT / "tools/venv.sh").read_text(), re.MULTILINE))
SUPPORTED = tuple(f"3.{minor}" for minor in range(_OLDEST, _NEWEST + 1))
TOO_OLD, TOO_NEW = f"3.{_OLDEST - 1}", f"3.{_NEWEST + 1}"
