"""The node's side of sloth/engine/shell.py and sloth/ssh/frame.py: a program back to steps, and results to output."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.engine.shell import LIMIT
from sloth.model.step import Ask, Do, Put, Result, Step, Wait

_WORD = re.compile(r"""(?:'[^']*'|"'"|[^\s'"]+)++""")  # as shlex.quote writes it
_CALL = re.compile(rf"^_s_(ask|do|wait|put) \d+ \d+((?: {_WORD.pattern})+)$", re.MULTILINE)


def read_steps(program: str) -> list[Step]:
    """Return the steps. Titles are not sent, and guards are left out."""
    steps: list[Step] = []
    for kind, arguments in _CALL.findall(program):
        words = [_unquote(word) for word in _WORD.findall(arguments)]
        if kind == "ask":
            steps.append(Ask(title="", run=words[2], check=words[0] == "ask", timeout=float(words[1])))
        elif kind == "do":
            steps.append(Do(title="", run=f"{words[4]}\n{words[2]}".strip(), timeout=float(words[1])))
        elif kind == "wait":
            steps.append(Wait(title="", until=words[2], timeout=float(words[0])))
        else:
            steps.append(Put(path=words[3], content=words[7]))
    return steps


def write_answer(program: str, results: Sequence[Result]) -> str:
    """Return what the program prints. As on a node, only the end of a long output is kept."""
    frame = re.findall(r"<<'(\w{32})'", program)[0]
    mark = re.findall(r"sloth-batch (\w{32})", program)[0]
    outcomes = "".join(f"{mark} r {number} {each.exit} {each.changed:d}\n" for number, each in enumerate(results, 1))
    streams = "".join(f"{text[-LIMIT:]}\n{mark}\n" for each in results for text in (each.out, each.err))
    batch = f"sloth-batch {mark} {len(results)}\n{outcomes}{mark} d\n{streams}{mark} end\n"
    return f"{frame} begin\n{batch}{frame} end\n\n{frame} exit 0\n{frame} over\n"


def _unquote(word: str) -> str:
    return word[1:-1].replace("'\"'\"'", "'") if word.startswith("'") else word
