"""Decides which project a login cookie belongs to. envoy/cookies.lua enforces the decision.

A browser sends a cookie to every project on the cookie's host, and lets each project set the cookie, even from a subdomain.
Therefore only one project owns a cookie name. Another project's cookie of that name is stored with the project's name as a
suffix.
"""

from __future__ import annotations

from collections import defaultdict

from msgspec import Struct

MAX_COOKIES = 8  # of one project: each of its routes lists them


class Jar(Struct, frozen=True):
    """The cookies of a project that are stored under a different name in the browser."""

    project: str
    renamed: tuple[str, ...]


class CookieClaims:
    """Collects the login cookies of services, the oldest first."""

    def __init__(self) -> None:
        self._projects: dict[str, str] = {}  # by service
        self._names: dict[str, set[str]] = defaultdict(set)  # by project
        self._keepers: dict[str, str] = {}  # by name

    def add(self, service: str, project: str, names: set[str], *, may_keep: bool) -> bool:
        """Register a service's login cookies. Return False if the project would have too many cookies."""
        if len(self._names[project] | names) > MAX_COOKIES:
            return False
        self._projects[service] = project
        self._names[project] |= names
        if may_keep:
            self._keepers = dict.fromkeys(names, project) | self._keepers
        return True

    def list_jars(self) -> dict[str, Jar]:
        """Return the renamed cookies by service, or an empty dict if no cookies must be kept apart."""
        jars = {
            project: Jar(project, tuple(sorted(name for name in {*own, *self._keepers} if self._keepers.get(name) != project)))
            for project, own in self._names.items()
        }
        needed = any(jar.renamed for jar in jars.values())
        return {service: jars[project] for service, project in self._projects.items()} if needed else {}
