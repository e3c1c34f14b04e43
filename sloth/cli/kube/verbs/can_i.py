"""Implements `sloth kube can-i` and `whoami`, which show the user's permissions and identity in the cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.report_changed_objects import Printing
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.errors import UsageError
from sloth.kube.resource import Resource
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.model.secret import Secret

Action = Annotated[str, Argument("VERB", "get, list, create, delete ...")]
Kind = Annotated[str, Argument("KIND", "Kind, KIND/SUBRESOURCE, KIND/NAME, or a path: /metrics.")]
Name = Annotated[str, Argument("NAME", "Name of an object.")]
Part = Annotated[str, Option("--subresource", help="Subresource: log, exec, status.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
List = Annotated[bool, Option("--list", help="List everything you may do in the namespace.")]
Quiet = Annotated[bool, Option("--quiet", "-q", help="Print nothing; answer by exit code.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
TokenFile = Annotated[str, Option("--token-file", help="Show which user the token in this file belongs to; - for stdin.")]
Audience = Annotated[list[str] | None, Option("--audience", help="Audience that the token must be valid for; repeatable.")]
# Servers do not list all that RBAC knows.
_SUBRESOURCES = ("status", "scale", "log", "exec", "attach", "portforward", "proxy", "finalizers", "metrics", "stats", "*")


@verb("can-i", "sloth kube can-i create deployments -n shop", many=True)
def can_i(
    target: KubeTarget,
    action: Action = "",
    kind: Kind = "",
    name: Name = "",
    *,
    part: Part = "",
    everywhere: Everywhere = False,
    list_all: List = False,
    quiet: Quiet = False,
    no_headers: NoHead = False,
) -> Outcome:
    """Check whether you may do something. Exit code 1 means no."""
    if list_all == bool(action) or bool(action) != bool(kind):
        raise UsageError("kube/can-what", "name a verb and a kind, or use --list", hint="sloth kube can-i create pods")
    problems = {
        "--list does not go with --quiet, --all-namespaces or --subresource": list_all and (quiet or everywhere or part),
        "a path has neither names nor subresources": kind.startswith("/") and (name or part),
    }
    refuse_if(problems, "sloth kube can-i --help")
    if list_all:
        return list_permissions(target, head=not no_headers)
    return check_permission(target, action, (kind, name, part), "*" if everywhere else "", quiet=quiet)


@verb("whoami", "sloth kube whoami", many=True)
def whoami(target: KubeTarget, *, token_file: TokenFile = "", audiences: Audience = None, printing: Printing) -> Outcome:
    """Show who you are to the cluster, or whose token a file holds."""
    from sloth.kube.plain_table import align_columns, format_cell
    from sloth.kube.workloads.user_info import format_user_rows

    refuse_if({"--audience needs --token-file": audiences and not token_file}, "sloth kube whoami --help")
    token = target.shared("token", lambda: _read_token_file(token_file)) if token_file else None
    with target.client() as client:
        user = client.token_review(token, audiences or ()) if token else client.who_am_i()
    if printing.form:
        info = {
            "username": user.name,
            "uid": user.uid,
            "groups": list(user.groups),
            "extra": {key: list(values) for key, values in user.extra},
        }
        status = {"userInfo": {key: value for key, value in info.items() if value}}
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview", "metadata": {}, "status": status}
        return printing.render([review])
    return Outcome("KubeWhoami", text=align_columns([[format_cell(word) for word in row] for row in format_user_rows(user)]))


def _resolve_kind_argument(target: KubeTarget, client: Client, word: str, name: str, part: str) -> tuple[Resource, str, str]:
    """Return the kind, name and subresource.

    The word after a slash is a subresource if the kind has one of that name, and otherwise an object name.
    """
    kind, _, behind = word.partition("/")
    plural, _, group = kind.lower().partition(".")
    try:
        resource = Resource(group, "v1", "*", "*") if plural == "*" else client.resource(kind)
    except UsageError:  # RBAC can allow what no server lists, such as `users`
        resource = Resource(group, "v1", plural, plural)
        if plural not in ("users", "groups"):
            target.say(f"Warning: the cluster has no kind `{kind}`")
    if not behind or part:
        return resource, name or behind, part
    known = (each for each in client.resources(fresh=False) if each.full_name == resource.full_name)
    if name or behind in _SUBRESOURCES or any(behind in each.subresources for each in known):
        return resource, name, behind
    return resource, behind, ""


def check_permission(
    target: KubeTarget, action: str, about: tuple[str, str, str], namespace: str, *, quiet: bool = False
) -> Outcome:
    """Check whether the user may perform `action`. `about` is the kind or path, the name and the subresource.

    Raises SlothError.
    """
    from sloth.cli.kube.multi_cluster import build_table_outcome

    kind, name, part = about
    with target.client() as client:
        resource, name, part = (
            (kind, "", "") if kind.startswith("/") else _resolve_kind_argument(target, client, kind, name, part)
        )
        yes = client.can_i(action, resource, namespace or None, name=name, subresource=part)
    word = "yes" if yes else "no"
    outcome = build_table_outcome("KubeCanI", [["ANSWER"], [word]]) if target.label else Outcome("KubeCanI", text=word)
    return Outcome("" if quiet else "KubeCanI", text=outcome.text, data=outcome.data, exit=0 if yes else 1)


def list_permissions(target: KubeTarget, *, head: bool = True) -> Outcome:
    """List all of the user's permissions in the namespace. Raises SlothError."""
    from sloth.cli.kube.multi_cluster import build_table_outcome
    from sloth.kube.plain_table import format_cell
    from sloth.kube.workloads.parse_user_permissions import build_permission_rows

    with target.client() as client:
        found = client.rights()
    if found.incomplete:
        target.say(f"the list may be incomplete: {found.incomplete}")
    return build_table_outcome(
        "KubeRights", [[format_cell(word) for word in row] for row in build_permission_rows(found.rights)], head=head
    )


def _read_token_file(name: str) -> Secret:
    import sys
    from pathlib import Path

    from sloth.model.secret import Secret

    try:
        text = (sys.stdin.read() if name == "-" else Path(name).read_text(encoding="utf-8")).strip()
    except (OSError, UnicodeDecodeError) as error:
        raise UsageError("kube/no-file", f"cannot read {name}", detail=type(error).__name__, hint=f"ls {name}") from error
    if not text:
        raise UsageError("kube/no-file", f"no token in {name}", hint=f"ls -l {name}")
    return Secret(text)
