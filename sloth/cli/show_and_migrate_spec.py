"""`sloth config`: the effective spec, its schema, and migration to the current format."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import secrets_flag

Check = Annotated[bool, typer.Option("--check", help="Write nothing; exit 3 if a file would change.")]
ShowSecrets = Annotated[bool, secrets_flag("Print passwords that are written in the spec, too.")]


def register(group: typer.Typer) -> None:
    """Register the group's subcommands."""

    @subcommand(group, "show")
    def show(options: Options, *, show_secrets: ShowSecrets = False) -> Outcome:
        """Print the effective spec with defaults marked, and with overlays the origin of each value."""
        return show_spec(options, show_secrets=show_secrets)

    @subcommand(group, "schema")
    def schema(options: Options) -> Outcome:
        """Print the JSON Schema of the spec, bundled plugins included."""
        from sloth.config.validate_spec import build_published_schema as published

        document = published()
        return Outcome("Schema", data=document, text=json.dumps(document, indent=2))

    @subcommand(group, "migrate")
    def migrate(options: Options, check: Check = False) -> Outcome:
        """Rewrite the spec in the current format. Comments and order stay."""
        return migrate_files(options, check=check)


def show_spec(options: Options, *, show_secrets: bool) -> Outcome:
    """Run `sloth config show`. Raises UsageError, ConfigError."""
    from sloth.config.render_effective_spec import render_effective_spec
    from sloth.model.redaction import hide_secrets
    from sloth.runtime.load_spec_and_state import load_for_display

    loaded = load_for_display(options)
    shown = loaded if show_secrets else replace(loaded, raw=hide_secrets(loaded.raw))
    notes = () if shown.raw == loaded.raw else ("secrets are shown as `***`; --show-secrets prints them",)
    text = "".join(f"# {note}\n" for note in notes) + render_effective_spec(shown)
    return Outcome("EffectiveSpec", data=dict(shown.raw), text=text, warnings=notes)


def migrate_files(options: Options, *, check: bool) -> Outcome:
    """Run `sloth config migrate`. Raises UsageError, ConfigError."""
    from sloth.cluster.plan_action import EXIT_CODE_CHANGES
    from sloth.cluster.write_spec_and_read_drafts import write_spec_files
    from sloth.config.load import STDIN, list_spec_files
    from sloth.config.migrate import migrate
    from sloth.runtime.load_spec_and_state import require_spec_files

    names = list_spec_files(require_spec_files(options), options.env or None)
    if STDIN in names and not check:
        summary = "cannot edit a spec that is read from standard input"
        raise UsageError("usage/spec-from-stdin", summary, hint="pass the spec file with `-f`")
    change = migrate(names)
    if not check:
        write_spec_files(change.texts, change.before)
    result = "already in the current format" if not change.texts else "needs migration" if check else "migrated"
    return Outcome(
        "Migration",
        data={"files": list(change.texts), "changes": list(change.notes), "written": bool(change.texts) and not check},
        text="\n".join([*change.notes, f"{', '.join(change.texts or names)}: {result}"]),
        exit=EXIT_CODE_CHANGES if check and change.texts else 0,
    )
