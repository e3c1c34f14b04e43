"""Escape codes in what nodes and clusters say reach no terminal, whichever view shows the text."""

import sys

import typer
from rich.table import Table
from typer.testing import CliRunner

from sloth.model.common_command_options import Options, Outcome
from sloth.model.progress_event_types import Event
from sloth.runtime.cli_command import subcommand
from sloth.runtime.terminal_prompts_and_progress import say
from sloth.terminal.console import make_stderr_console, print_table
from sloth.terminal.plain_json_and_log_output import LogFile, PlainView

COVERS = ("sloth/runtime/cli_command.py",)

TEXT = "broken\x1b[2K\x9b1Awell"
SHOWN = "broken␛[2K�1Awell"


def test_lines_prompts_and_tables(capsys):
    PlainView(sys.stderr).take(Event(kind="warning", title=TEXT, detail=TEXT))
    say(TEXT)
    table = Table("NAME")
    table.add_row(TEXT)
    print_table(make_stderr_console(Options()), table)
    printed = capsys.readouterr().err
    assert printed.count("broken␛") == 4 and "\x1b" not in printed


def test_log_file(tmp_path):
    log = LogFile(tmp_path / "run.log")
    log.take(Event(kind="note", title=TEXT))
    log.close()
    assert SHOWN in log.path.read_text()


def test_result_of_a_command():
    def run(options: Options) -> Outcome:
        return Outcome("Text", text=TEXT)

    app = typer.Typer()
    subcommand(app, "run")(run)
    assert CliRunner().invoke(app, []).stdout == f"{SHOWN}\n"
