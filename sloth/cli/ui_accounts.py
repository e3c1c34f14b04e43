"""Implements `sloth ui users` and `sloth ui tokens`, which manage the local users and API tokens of the web UI."""

from __future__ import annotations

import getpass
import sys
from collections.abc import Sequence
from functools import partial

from rich.table import Table
from rich.text import Text

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.state.passphrase import normalize_passphrase
from sloth.terminal.console import print_table, stdout
from sloth.web.caller_and_session_types import Session
from sloth.web.login.api_tokens import Tokens
from sloth.web.login.signing_and_encryption_keys import Keys
from sloth.web.login.user_session_database import Store, get_ui_directory
from sloth.web.login.users import User, Users


def add_user(options: Options, name: str, groups: Sequence[str]) -> Outcome:
    users, user = Users(_open_store(options)), User(name, tuple(groups))
    users.validate_new_user(user)
    users.add(user, _read_password(options))
    subject = f"--group {user.identity.groups[0]}" if groups else f"--user {user.identity.user}"
    advice = (
        f"Grant permissions with RBAC, as in:\n  sloth kube create clusterrolebinding {name}-view --clusterrole view {subject}"
    )
    return Outcome("WebUser", _describe_user(user), f"Added {name}; clusters see {user.identity.user}. {advice}")


def list_users(options: Options) -> Outcome:
    users = Users(_open_store(options)).list()
    rows = [(each.name, each.identity.user, ", ".join(each.identity.groups)) for each in users]
    show = partial(_print_rows, ("name", "acts as", "groups"), rows) if rows else None
    return Outcome("WebUserList", [_describe_user(each) for each in users], "No users.\nnext: sloth ui users add NAME", show)


def set_password(options: Options, name: str) -> Outcome:
    users = Users(_open_store(options))
    user = users.get(name)
    users.set_password(name, _read_password(options))
    return Outcome("WebUser", _describe_user(user), f"Changed the password of {name}, and ended all sessions and tokens.")


def set_groups(options: Options, name: str, groups: Sequence[str]) -> Outcome:
    users = Users(_open_store(options))
    users.set_groups(name, groups)
    user = users.get(name)
    return Outcome("WebUser", _describe_user(user), f"Groups of {name}: {', '.join(user.identity.groups) or 'none'}")


def remove_user(options: Options, name: str) -> Outcome:
    users = Users(_open_store(options))
    user = users.get(name)
    users.remove(name)
    return Outcome("WebUser", _describe_user(user), f"Removed {name}, with all sessions and tokens.")


def create_token(options: Options, label: str, user: str, lifetime: float) -> Outcome:
    holder = Session("", "token", 0)
    if user:
        holder = Session("", "token", 0, Users(_open_store(options)).get(user).identity.user, user)
    token = _open_tokens(options).create(holder, label, lifetime)
    scope = f"acts as {token.user} in team mode" if user else "acts as you on the loopback; team mode needs --user"
    options.user.notify(f"Token {token.id} {scope}. It expires on {token.expires:%Y-%m-%d}, and is not shown again.")
    return Outcome("WebToken", token.model_dump(mode="json"), token.token)


def list_tokens(options: Options) -> Outcome:
    tokens = _open_tokens(options).list()
    rows = [(each.id, each.label, each.user or "(owner)", f"{each.expires:%Y-%m-%d %H:%M} UTC") for each in tokens]
    show = partial(_print_rows, ("id", "label", "user", "expires"), rows) if rows else None
    data = [each.model_dump(mode="json") for each in tokens]
    return Outcome("WebTokenList", data, "No tokens.\nnext: sloth ui tokens create LABEL", show)


def revoke_token(options: Options, token_id: str) -> Outcome:
    if not _open_tokens(options).revoke(token_id):
        raise UsageError("web/token-not-found", "no token has this id", hint="sloth ui tokens list")  # it may be the token itself
    return Outcome("WebToken", {"id": token_id}, f"Revoked {token_id}.")


def _open_store(options: Options) -> Store:
    if options.cluster or options.files or options.env:
        hint = "run it without --cluster, --file and --env"
        raise UsageError("web/options", "users and tokens belong to the server, not to one cluster", hint=hint)
    return Store(get_ui_directory(options))


def _open_tokens(options: Options) -> Tokens:
    return Tokens(_open_store(options), Keys(get_ui_directory(options)))


def _read_password(options: Options) -> str:
    if not options.user.can_answer:
        password = normalize_passphrase(sys.stdin.buffer.read(1 << 16)) if sys.stdin else ""
        if "\n" in password:
            raise UsageError("web/password", "the password on stdin has several lines", hint="send only one line")
        return password
    try:
        password, again = getpass.getpass("Password: "), getpass.getpass("Again: ")
    except EOFError:
        return ""
    if password != again:
        raise UsageError("web/password", "the two passwords differ", hint="run the command again")
    return password


def _describe_user(user: User) -> dict[str, object]:
    return {"name": user.name, "groups": list(user.groups), "actsAs": user.identity.user}


def _print_rows(columns: Sequence[str], rows: Sequence[Sequence[str]], options: Options) -> None:
    table = Table(*(each.upper() for each in columns), box=None, pad_edge=False, header_style="bold")
    for row in rows:
        table.add_row(*map(Text, row))
    print_table(stdout(options), table)
