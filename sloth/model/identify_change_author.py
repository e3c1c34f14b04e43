"""Decides who is the author of a change. The author is a statement by the client, and proves nothing."""

from __future__ import annotations

import os
import socket
from urllib.parse import quote, unquote

from sloth.model.text_formatting import make_printable

AUDIT_USER = "SLOTH_AUDIT_USER"  # names the author; the web UI sets the variable for the commands of its members
NODE_VARIABLE = "SLOTH_NODE"  # names the control-plane node on which this sloth runs
MAINTENANCE = "maintenance"  # stands for the user on such a node
_MAX_LENGTH = 200
_ACTIONS = ("GITHUB_ACTOR", "GITHUB_REPOSITORY", "GITHUB_RUN_ID")
# The variable that identifies each service, and its variables for the actor, the repository and the run.
_PIPELINES = (
    ("Gitea", "GITEA_ACTIONS", _ACTIONS),  # Gitea also sets GITHUB_ACTIONS
    ("GitHub", "GITHUB_ACTIONS", _ACTIONS),
    ("GitLab", "GITLAB_CI", ("GITLAB_USER_LOGIN", "CI_PROJECT_PATH", "CI_PIPELINE_ID")),
)


def find_author() -> str:
    """Return the author of a change: the web UI's member, maintenance on a node, the CI pipeline, or else `user@host`."""
    node = os.environ.get(NODE_VARIABLE)
    author = os.environ.get(AUDIT_USER) or (f"{MAINTENANCE}@{node}" if node else _describe_pipeline()) or person()
    return make_printable(author[:_MAX_LENGTH].encode(errors="replace").decode())


def _describe_pipeline() -> str:
    for service, marker, variables in _PIPELINES:
        if os.environ.get(marker) == "true":
            actor, repository, run = (os.environ.get(name) or "unknown" for name in variables)
            actor = os.environ.get("GITHUB_TRIGGERING_ACTOR") or actor  # GITHUB_ACTOR stays the same when a run is repeated
            return f"{actor} via {service} {repository} run {run}"
    return ""


def person() -> str:
    """Return the user and the computer, as in `jo@laptop`."""
    return f"{find_user()}@{socket.gethostname()}"


def find_user() -> str:
    """Return the name of the local user, or the user ID if it has no name, as in some containers."""
    import getpass  # imported late because the Kubernetes client must load quickly

    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return str(os.getuid())


def format_user_agent(version: str, author: str) -> str:
    """Return the User-Agent header. The author is percent-encoded, because a header may contain only ASCII."""
    return f"sloth/{version} ({quote(author[:_MAX_LENGTH], safe=' @/:[]', errors='replace')})"


def parse_user_agent(agent: str) -> str:
    """Return the author in a User-Agent header, or "" if another program or an earlier release sent the header."""
    return unquote(agent.partition(" (")[2].removesuffix(")")) if agent.startswith("sloth/") else ""
