"""The node's side of sloth/engine/shell.py and sloth/ssh/script_framing.py: a program back to steps, and results to output."""

from __future__ import annotations

import re
from collections.abc import Sequence

from sloth.engine.shell import MAX_OUTPUT_BYTES
from sloth.model.node_step_types import Ask, Do, Put, Result, Step, Wait

_WORD = re.compile(r"""(?:'[^']*'|"'"|[^\s'"]+)++""")  # as shlex.quote writes it
_CALL = re.compile(rf"^_s_(ask|do|wait|put) \d+ \d+((?: {_WORD.pattern})+)$", re.MULTILINE)
_FRAME = re.compile(r"<<'(\w{32})'\n\{\n")
_FRAME_END = re.compile(rb'"\$_trailer" \w{32}\nexit\n\}\n$')


def is_complete(program: bytes) -> bool:
    """Return whether the whole frame has arrived. sloth sends a step's input only after the frame has begun to run."""
    return bool(_FRAME_END.search(program[-100:]))


def read_script(program: str) -> str:
    """Return the script in the frame."""
    return _FRAME.split(program, maxsplit=1)[2].rpartition("\n} <&3")[0]


def write_beginning(program: str) -> str:
    """Return what the frame prints before its script runs."""
    return f"{_FRAME.findall(program)[0]} begin\n"


def write_ending(program: str, result: Result) -> str:
    """Return the script's output, and what the frame prints after the script."""
    frame = _FRAME.findall(program)[0]
    return f"{result.out}{frame} end\n{result.err}\n{frame} exit {result.exit}\n{frame} over\n"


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


def write_batch(program: str, results: Sequence[Result]) -> str:
    """Return what a batch of steps prints. As on a node, only the end of a long output is kept."""
    mark = re.findall(r"sloth-batch (\w{32})", program)[0]
    outcomes = "".join(f"{mark} r {number} {each.exit} {each.changed:d}\n" for number, each in enumerate(results, 1))
    streams = "".join(f"{text[-MAX_OUTPUT_BYTES:]}\n{mark}\n" for each in results for text in (each.out, each.err))
    return f"sloth-batch {mark} {len(results)}\n{outcomes}{mark} d\n{streams}{mark} end\n"


def _unquote(word: str) -> str:
    return word[1:-1].replace("'\"'\"'", "'") if word.startswith("'") else word
