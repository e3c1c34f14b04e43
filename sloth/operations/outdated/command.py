"""`sloth outdated`: compare pinned versions with their projects' releases."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.errors import MachinesError
from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

if TYPE_CHECKING:
    from sloth.operations.outdated.pins import Pin

All = Annotated[bool, typer.Option("--all", help="Check all distributions, addons and installed clouds, not only the spec's.")]
ExitCode = Annotated[bool, typer.Option("--exit-code", help="Exit with 3 if something has a newer release.")]
_COLUMNS = ("kind", "name", "pinned", "patch", "newest")
_CHANGES = 3


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "outdated")
    def outdated(options: Options, *, everything: All = False, exit_code: ExitCode = False) -> Outcome:
        """List pinned tools, images, addons, engine plugins and Python packages that have a newer release."""
        return list_outdated(options, everything=everything, exit_code=exit_code)


def list_outdated(options: Options, *, everything: bool, exit_code: bool) -> Outcome:
    """Run the command. Changes nothing. A server that fails does not hide the answers of the others. Raises SlothError."""
    from sloth.engine.fan_out import fan_out
    from sloth.engine.stop import Stop
    from sloth.runtime.report import report

    jobs = {str(number): partial(_row, pin) for number, pin in enumerate(_pins(options, everything))}
    answers: dict[str, Any] = fan_out(jobs, title="list releases", stop=Stop("outdated"), width=8)
    rows = sorted(answers.values(), key=lambda row: (row["kind"], row["name"], row["pinned"]))
    code = _CHANGES if exit_code and any(row["newest"] for row in rows) else 0
    failure = _unchecked([row for row in rows if row["error"]])

    def show(chosen: Options) -> None:
        typer.echo(_text(rows))
        if failure:
            report(failure, chosen)

    return Outcome("Outdated", data={"pins": rows}, show=show, exit=failure.exit if failure else code, failure=failure)


def _pins(options: Options, everything: bool) -> list[Pin]:
    from sloth.catalogue.choice import with_defaults
    from sloth.operations.outdated.pins import pins
    from sloth.runtime.artifacts import version_of
    from sloth.runtime.spec import DEFAULT_SPEC, known_spec, mirror_spec, state_of

    given = options.files or options.cluster or DEFAULT_SPEC.is_file()
    spec = (known_spec(options) if given else mirror_spec()).spec
    record = state_of(options, spec.name).load() if given else None
    return pins(with_defaults(spec, record), version_of(spec, record), everything=everything)


def _row(pin: Pin) -> dict[str, str]:
    from sloth.artifacts.fetch import Http, Refused
    from sloth.operations.outdated.releases import newer, releases

    patch = newest = problem = ""
    try:
        patch, newest = newer(pin.version, releases(pin.protocol, pin.project, Http(attempts=1, timeout=20.0)))
    except MachinesError as error:
        problem = error.summary
    except (Refused, ValueError) as error:
        problem = f"{pin.protocol} {pin.project}: {error}".strip()
    return {"kind": pin.kind, "name": pin.name, "pinned": pin.version, "patch": patch, "newest": newest, "error": problem}


def _text(rows: Sequence[dict[str, str]]) -> str:
    from sloth.kube.plain_table import aligned

    old = [[row[column] or "-" for column in _COLUMNS] for row in rows if row["newest"]]
    table = [aligned([[column.upper() for column in _COLUMNS], *old])] if old else []
    return "\n".join([*table, f"{sum(not row['error'] for row in rows)} checked, {len(old)} with a newer release"])


def _unchecked(rows: Sequence[dict[str, str]]) -> MachinesError | None:
    if not rows:
        return None
    causes: dict[str, list[str]] = {}
    for row in rows:  # without a network, all have the same; `--output json` has the addresses
        causes.setdefault(re.sub(r"^cannot download \S+: ", "", row["error"]), []).append(row["name"])
    return MachinesError(
        "artifacts/releases-unknown",
        f"cannot list the releases for {len(rows)} of the pins",
        detail="\n".join(f"{', '.join(names)}: {cause}" for cause, names in causes.items()),
        hint="check the connection; if GitHub limits your requests, set GITHUB_TOKEN",
    )
