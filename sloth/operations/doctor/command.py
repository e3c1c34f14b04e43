"""`sloth doctor`: check this machine and fix what is missing."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

Fix = Annotated[bool, typer.Option("--fix", help="Install and start what is missing; shows the commands and asks first.")]
Providers = Annotated[
    list[str] | None,
    typer.Option(
        "--provider",
        help="Check the requirements of this provider; can be repeated. Default: the spec's providers.",
        show_default=False,
    ),
]
Yes = Annotated[bool, typer.Option("--yes", "-y", help="With --fix: skip the confirmation.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "doctor")
    def doctor(options: Options, fix: Fix = False, yes: Yes = False, provider: Providers = None) -> Outcome:
        """Check this machine's requirements; with --fix, install and start what is missing."""
        return examine(options, fix=fix, yes=yes, providers=provider or ())


def examine(options: Options, *, fix: bool, yes: bool, providers: Sequence[str] = ()) -> Outcome:
    """Run the command. Exit 12 if something is still missing. Raises UsageError for unknown providers."""
    from sloth.operations.doctor.look import apply_fixes, run_checks
    from sloth.runtime.confirmation import ask
    from sloth.runtime.spec import data_root

    root = data_root(options)
    names, lock = _names(options, providers)
    findings = run_checks(root, names, lock)
    if fix and not all(finding.ok for finding in findings):
        apply_fixes(findings, root, say=options.user.notify, ask=lambda question: yes or ask(options.user, question))
        findings = run_checks(root, names, lock)
    ok = all(finding.ok or not finding.required for finding in findings)
    data = {"ok": ok, "checks": [finding.as_dict() for finding in findings]}
    return Outcome("Doctor", data=data, show=lambda chosen: _show(data, chosen), exit=0 if ok else 12)


def _names(options: Options, asked: Sequence[str]) -> tuple[tuple[str, ...], Path | None]:
    """Providers to check (given, else the spec's, else the default), and the path of the spec's pins.

    An invalid spec is ignored unless it was given explicitly.
    """
    from sloth import registry
    from sloth.config.assemble import DEFAULT_PROVIDER
    from sloth.errors import SlothError
    from sloth.runtime.artifacts import lock_path
    from sloth.runtime.spec import load

    for name in asked:
        registry.provider(name)
    try:
        loaded = load(options)
    except SlothError:
        if options.files and not asked:
            raise
        return tuple(dict.fromkeys(asked)) or (DEFAULT_PROVIDER,), None
    return tuple(dict.fromkeys(asked or [pool.provider for pool in loaded.spec.pools])), lock_path(loaded)


def _show(data: dict[str, object], options: Options) -> None:
    from sloth.terminal.tables import doctor

    doctor(data, options)
