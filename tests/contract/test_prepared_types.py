"""msgspec crashes if two threads decode a dataclass for the first time, so each such type goes through `prepare`."""

import ast
import subprocess
import sys

from tests.runner.suites import ROOT

COVERS = ("sloth/files/msgspec_thread_safety.py",)

_RACE = """
import dataclasses, sys, threading, msgspec
from sloth.files.msgspec_thread_safety import prepare

def decode(kind, start):
    start.wait()
    for _ in range(5):
        msgspec.json.decode('{"other": 1}', type=prepare(kind))

sys.setswitchinterval(1e-6)
for _ in range(40):
    inner = dataclasses.make_dataclass("Inner", [(f"field{number}", "int", 0) for number in range(30)])
    outer = dataclasses.make_dataclass("Outer", [("inner", inner | None, None)])
    start = threading.Barrier(4)
    threads = [threading.Thread(target=decode, args=(outer, start)) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""
_PLAIN = {"dict", "list", "tuple", "str", "int", "bool", "Any", "Object", "how"}


def list_unprepared(text):
    for call in ast.walk(ast.parse(text)):
        if isinstance(call, ast.Call) and ast.unparse(call.func) in ("msgspec.convert", "msgspec.json.decode"):
            for kind in (*call.args[1:], *(each.value for each in call.keywords if each.arg == "type")):
                names = {node.id for node in ast.walk(kind) if isinstance(node, ast.Name)}
                if "prepare" not in names and not names <= _PLAIN:
                    yield kind


def test_threads_decode_a_new_dataclass_together():
    done = subprocess.run([sys.executable, "-c", _RACE], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_every_decoded_class_is_prepared():
    # Services decode on their event loop.
    texts = {path: path.read_text() for path in (ROOT / "sloth").rglob("*.py") if "micro" not in path.relative_to(ROOT).parts}
    found = [f"{path}:{kind.lineno}" for path, text in texts.items() if "msgspec" in text for kind in list_unprepared(text)]
    assert found == []
