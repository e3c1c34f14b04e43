"""Reading the audit log from its end finds every call once, with its result, however calls, blocks and files overlap."""

import tempfile
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from hypothesis import example, given, settings
from hypothesis import strategies as st

from sloth.kube.audit import reading
from sloth.kube.audit.journal import Journal

COVERS = ("sloth/kube/audit/reading.py",)

EVENTS = st.lists(st.tuples(st.sampled_from(["begin", "end", "call"]), st.integers(0, 3)), max_size=14)


def write_log(folder, events):
    """Write the events, and return the calls that a reader must find as (line, first line, result), oldest first."""
    calls, running, rounds = [], {}, dict.fromkeys(range(4), 0)
    with closing(Journal(folder, limit=900)) as journal, patch("os.fsync"):
        for line, (event, slot) in enumerate(events, 1):
            call, result = f"{slot}-{rounds[slot]}" if event != "call" else f"single-{line}", {"word": str(line)}
            journal.append({"event": event, "id": call, **({} if event == "begin" else {"result": result})}, durable=False)
            if event == "begin":
                running[call] = line
            elif event == "call":
                calls.append((line, line, result))
            else:
                calls += [(line, running.pop(call), result)] if call in running else []
                rounds[slot] += 1
    return sorted([*calls, *((line, line, None) for line in running.values())], key=lambda call: call[0])


@settings(max_examples=60, deadline=None)
@given(EVENTS, st.sampled_from([1, 150, 1 << 16]))
@example([("begin", 0), ("begin", 0), ("call", 0), ("call", 0), ("end", 0), ("end", 1), ("begin", 2)], 150)
def test_every_call_is_found_once_with_its_result(events, block):
    with tempfile.TemporaryDirectory() as home, patch.object(reading, "_BLOCK_BYTES", block):
        expected = write_log(folder := Path(home, "audit"), events)
        assert [(line, entry["seq"], entry["result"]) for line, entry in reading.read_newest(folder)] == expected[::-1]
        with patch.object(reading, "_MAX_PENDING_CALLS", 1):
            calls = list(reading.read_newest(folder))
    assert [call.line for call in calls] == sorted({call.line for call in calls}, reverse=True)
    assert {call.entry["seq"]: call.entry["result"] for call in calls} == {first: result for _, first, result in expected}
