"""Somebody who meets an error, reads its entry on the troubleshooting page, and types what it tells."""

import json
import os
import re
import shlex
import signal
import threading
from contextlib import contextmanager
from pathlib import Path
from types import MappingProxyType

from typer.testing import CliRunner

from tests.answers import answer_questions
from tests.e2e.pages import DOCS, commands

PAGE = "reference/errors.md"
# What these print is the state of things, and the exit code says how it is.
LOOKS = re.compile(r"sloth (status|health|upgrade plan|certs check|audit verify)\b")
# Typed on real nodes by tests/e2e/long/test_playbooks.py, and on a machine that never saw sloth by tests/runner/first_run.py.
ELSEWHERE = re.compile(r"sloth (ssh|doctor)\b")


def entries():
    """Every code whose entry names a command."""
    _, *parts = re.split(r"^### `([^`]+)`\n", (DOCS / PAGE).read_text(), flags=re.M)
    bodies = (re.split(r"^#+ ", body, flags=re.M)[0] for body in parts[1::2])
    return [code for code, body in zip(parts[::2], bodies, strict=True) if "`sloth " in body]


@contextmanager
def interrupted(seconds):
    """Ctrl-C, after a while."""
    timer = threading.Timer(seconds, os.kill, (os.getpid(), signal.SIGINT))
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


class Somebody:
    """Types in the current folder, and answers yes."""

    def __init__(self, patch):
        answer_questions(patch)
        self.met, self.read = set(), set()

    def type(self, line, *more, stdin=None):
        """Exit code and what was printed; a file behind `>` gets it."""
        from sloth.cli.main import app

        line, _, file = line.partition(" > ")
        done = CliRunner().invoke(app, [*shlex.split(line)[1:], *more], input=stdin, prog_name="sloth")
        assert done.exit_code != 1, done.output
        if file:
            Path(file).write_text(done.stdout)
        return done.exit_code, done.stdout or done.stderr

    def document(self, line, stdin=None):
        """Exit code and answer, with `data` and `errors`. `sloth kube` answers in kubectl's forms."""
        if not line.startswith("sloth kube "):
            ended, text = self.type(line, "--output", "json")
            return ended, json.loads(text)
        ended, text = self.type(line, stdin=stdin)
        return ended, {"data": text, "errors": [{"code": code, "hint": ""} for code in re.findall(r"^error (\S+)", text, re.M)]}

    def fails(self, line, code):
        """It ends with this error; the hint."""
        ended, document = self.document(line)
        assert ended and code in [error["code"] for error in document["errors"]], document
        self.met.add(code)
        return next(error["hint"] for error in document["errors"] if error["code"] == code)

    def works(self, line, stdin=None):
        """It does; the data."""
        ended, document = self.document(line, stdin)
        assert ended == 0, f"{line}: {document['errors']}"
        return document["data"]

    def serves(self, line):
        """It does, until Ctrl-C. A busy machine gets more time to begin."""
        for seconds in (1.0, 10.0, 60.0):
            with interrupted(seconds):
                ended, document = self.document(line)
            if "run/interrupted" not in [error["code"] for error in document["errors"]]:
                break
        assert ended == 0, f"{line}: {document['errors']}"

    def told(self, code, about=""):
        """What the entry tells to type, each line once."""
        self.read.add(code)
        return list(dict.fromkeys(commands(PAGE, code, about)))

    def follow(self, code, about="", *, leave=(), more=MappingProxyType({}), **given):
        """Type all that the entry tells, with what people put in for its words in capitals.

        `leave`: commands that it only mentions. `more`: what its words say to add to a command.
        """
        told = self.told(code, about)
        assert {*leave, *more} <= set(told), told
        for line in told:
            if line in leave or ELSEWHERE.match(line):
                continue
            whole = re.sub(r"\b[A-Z]+\b", lambda word: given.get(word[0], word[0]), f"{line} {more.get(line, '')}".strip())
            ended, said = self.type(whole)
            assert ended == 0 or LOOKS.match(whole), f"{whole}: {said}"
