"""Substitutes `$NAME`, `${NAME}` and `${NAME:-default}`, as k0sctl does and as `envsubst` does for the other tools."""

from __future__ import annotations

import re
from collections.abc import Mapping

from sloth.model.redaction import is_secret_name, looks_random
from sloth.operations.importing.setting_with_file_and_line import UNKNOWN

_VARIABLE = re.compile(r"\$\$|\$(?P<bare>[A-Za-z_]\w*)|\$\{(?P<name>[A-Za-z_]\w*)(?P<rest>[^{}\n]*)\}")
_DEFAULT = re.compile(r"(:?)[-=]([^$]*)")
_PLACEHOLDER = re.compile("\ue000([0-9]+)\ue001")


def may_be_secret(name: str, value: str) -> bool:
    """Return whether an environment variable may hold a secret, and therefore must not be substituted."""
    return is_secret_name(name) or ("/" not in value and "-" not in value and looks_random(value))


class Variables:
    """The environment variables in one imported file.

    Variables are substituted after parsing, so a missing variable affects only the setting that uses the variable.
    """

    def __init__(self, environment: Mapping[str, str]) -> None:
        self._environment = environment
        self._found: dict[str, re.Match[str]] = {}
        self.used: set[str] = set()  # the values that came from the environment

    def hide(self, text: str) -> str:
        """Replace each variable with a placeholder that is valid anywhere in YAML, unlike `${`."""

        def remember(found: re.Match[str]) -> str:
            number = str(len(self._found))
            self._found[number] = found
            return f"\ue000{number}\ue001"

        return _VARIABLE.sub(remember, text)

    def fill(self, text: str) -> tuple[str, str]:
        """Return the text with its variables substituted, and the reason why a value is missing, or ""."""
        problems = []

        def replace(stand_in: re.Match[str]) -> str:
            found = self._found.get(stand_in[1])
            value, problem = self._resolve_variable(found) if found else (stand_in[0], "")
            problems.append(problem)
            return value

        return _PLACEHOLDER.sub(replace, text), next(filter(None, problems), "")

    def _resolve_variable(self, found: re.Match[str]) -> tuple[str, str]:
        name = found["bare"] or found["name"]
        if not name:
            return "$", ""
        value = self._environment.get(name)
        if may_be_secret(name, value or ""):
            return UNKNOWN, "it has a variable that may hold a secret"
        default = _DEFAULT.fullmatch(found["rest"] or "")
        if found["rest"] and not default:
            return UNKNOWN, "it has a variable with an operator other than a default"
        if default and (value is None or (default[1] and not value)):
            return default[2], ""
        if value:
            self.used.add(value)
        # The name is not repeated: after a `$` it may be the rest of a password.
        return (UNKNOWN, "it has a variable that is not set") if value is None else (value, "")
