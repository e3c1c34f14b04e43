"""Defines `sloth ui users` and `sloth ui tokens`. They use the server's data directory, even while the server runs."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.cli.check_ui_libraries import require_web_extra
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import Group, subcommand
from sloth.runtime.duration_option import DurationOption

Name = Annotated[str, typer.Argument(help="The user's name, without the prefix `sloth:`.", show_default=False)]
Groups = Annotated[list[str] | None, typer.Option("--group", help="A group of the user; repeatable.", show_default=False)]
Label = Annotated[str, typer.Argument(help="What the token is for.", show_default=False)]
TokenId = Annotated[str, typer.Argument(metavar="ID", help="From `sloth ui tokens list`.", show_default=False)]
Holder = Annotated[str, typer.Option("--user", help="Act as this local user, in team mode. Default: as you, on the loopback.")]
Expires = Annotated[float, DurationOption("--expires", code="web/token", help="Lifetime, such as 12h; at most 366d.")]


def build_command_groups() -> typer.Typer:
    """Return a Typer app with the command groups `users` and `tokens`."""
    both, users, tokens = (
        typer.Typer(),
        typer.Typer(no_args_is_help=True, cls=Group),
        typer.Typer(no_args_is_help=True, cls=Group),
    )
    both.add_typer(users, name="users", help="Manage the local users of team mode.")
    both.add_typer(tokens, name="tokens", help="Manage tokens for programs that use the HTTP API.")
    _register_users(users)
    _register_tokens(tokens)
    return both


def _register_users(group: typer.Typer) -> None:
    @subcommand(group, "add")
    def add(options: Options, name: Name, groups: Groups = None) -> Outcome:
        """Add a user. The password is asked for, or read from stdin."""
        require_web_extra()
        from sloth.cli.ui_accounts import add_user

        return add_user(options, name, groups or [])

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the users."""
        require_web_extra()
        from sloth.cli.ui_accounts import list_users

        return list_users(options)

    @subcommand(group, "passwd")
    def passwd(options: Options, name: Name) -> Outcome:
        """Set a new password, and end the user's sessions and tokens."""
        require_web_extra()
        from sloth.cli.ui_accounts import set_password

        return set_password(options, name)

    @subcommand(group, "set-groups")
    def set_groups(options: Options, name: Name, groups: Groups = None) -> Outcome:
        """Replace the user's groups."""
        require_web_extra()
        from sloth.cli import ui_accounts

        return ui_accounts.set_groups(options, name, groups or [])

    @subcommand(group, "remove")
    def remove(options: Options, name: Name) -> Outcome:
        """Remove a user, with all sessions and tokens."""
        require_web_extra()
        from sloth.cli.ui_accounts import remove_user

        return remove_user(options, name)


def _register_tokens(group: typer.Typer) -> None:
    @subcommand(group, "create")
    def create(options: Options, label: Label, user: Holder = "", expires: Expires = 30 * 86400) -> Outcome:
        """Print a new token."""
        require_web_extra()
        from sloth.cli.ui_accounts import create_token

        return create_token(options, label, user, expires)

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the tokens of all users."""
        require_web_extra()
        from sloth.cli.ui_accounts import list_tokens

        return list_tokens(options)

    @subcommand(group, "revoke")
    def revoke(options: Options, token: TokenId) -> Outcome:
        """End a token."""
        require_web_extra()
        from sloth.cli.ui_accounts import revoke_token

        return revoke_token(options, token)
