"""Which files of a chart's folder Helm does not load (helm/helm, pkg/ignore/rules.go; Go's `filepath.Match`)."""

from __future__ import annotations

import re
from dataclasses import dataclass

_DEFAULT = "templates/.?*"
_TOKEN = re.compile(r"\\.|\[\^?(?:\\.|[^\]\\])+\]|.")
_WILDCARDS = {"*": "[^/]*", "?": "[^/]"}


@dataclass(frozen=True)
class _Rule:
    pattern: re.Pattern[str]
    whole_path: bool
    folders_only: bool
    negated: bool

    def ignores(self, path: str, *, folder: bool) -> bool:
        """Return whether this rule ignores `path`. Unlike in Git, `!` re-includes nothing: it ignores everything else."""
        matches = bool(self.pattern.fullmatch(path if self.whole_path else path.rpartition("/")[2]))
        return (matches and (folder or not self.folders_only)) != self.negated


class IgnoreRules:
    """The rules of a `.helmignore`. An invalid rule is skipped and left to Helm, which refuses the chart."""

    def __init__(self, text: bytes) -> None:
        lines = [line.strip() for line in text.decode("utf-8-sig", errors="surrogateescape").split("\n")]
        self._rules = [rule for line in (*lines, _DEFAULT) if line and line[0] != "#" and (rule := _parse_rule(line))]

    def ignores(self, path: str, *, folder: bool) -> bool:
        """Return whether any rule ignores `path`, which is relative to the chart's directory."""
        return any(rule.ignores(path, folder=folder) for rule in self._rules)


def _parse_rule(line: str) -> _Rule | None:
    glob = line.removeprefix("!").removesuffix("/")
    try:
        pattern = re.compile("".join(map(_glob_token_to_regex, _TOKEN.findall(glob.removeprefix("/")))))
    except re.error:
        return None
    return None if "**" in glob else _Rule(pattern, "/" in glob, line.endswith("/"), line.startswith("!"))


def _glob_token_to_regex(token: str) -> str:
    if token[0] != "[" or token == "[":  # noqa: S105  no password
        return _WILDCARDS.get(token) or re.escape(token[-1])
    members = re.findall(r"\\.|.", token[1:-1].removeprefix("^"))
    return f"[{'^' if token[1] == '^' else ''}{''.join(each if each == '-' else re.escape(each[-1]) for each in members)}]"
