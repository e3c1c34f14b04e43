"""`make picture`: the terminal picture of the README, recorded while the real program brings up the demo cluster."""

from __future__ import annotations

import io
import os
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TARGET = ROOT / "docs" / "images" / "up.svg"


def main() -> None:
    """Run `sloth up` and `sloth status` on a cluster of its own, keep what they show, take the cluster down again."""
    from rich.console import Console

    from sloth.cluster.down_action import take_down
    from sloth.cluster.up_action import bring_up
    from sloth.model.event import EventListener
    from sloth.model.options import Options
    from sloth.model.user import User
    from sloth.operations.health.actions import show_status
    from sloth.terminal import console as consoles
    from sloth.terminal.rich_view import RichView

    recorder = Console(record=True, width=100, force_terminal=True, color_system="truecolor", file=io.StringIO())

    class Viewer(User):
        def make_listeners(self) -> list[EventListener]:
            return [RichView(recorder)]

    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        spec = Path("sloth.yaml")
        spec.write_text((ROOT / "templates" / "specs" / "demo.yaml").read_text())
        options = Options(files=(spec,), state_dir=Path(folder) / "data")
        consoles.stdout = lambda options: recorder
        import sloth.terminal.tables as tables

        tables.stdout = lambda options: recorder  # type: ignore[attr-defined]
        try:
            recorder.print("[bold green]$[/] sloth up")
            recorder.print(bring_up(replace(options, user=Viewer()), yes=True).text, highlight=False)
            recorder.print("[bold green]$[/] sloth status")
            outcome = show_status(options)
            assert outcome.show
            outcome.show(options)
        finally:
            take_down(options, yes=True)
    TARGET.parent.mkdir(parents=True, exist_ok=True)
    TARGET.write_text(recorder.export_svg(title="sloth"))
    sys.stdout.write(f"{TARGET.relative_to(ROOT)} written\n")


if __name__ == "__main__":
    main()
