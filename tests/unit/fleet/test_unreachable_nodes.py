"""A plan that `sloth plan` has made without a silent node can be proposed; a run that ends without one has failed."""

import asyncio
import json
import sys

import pytest

from sloth.errors import ConnectError
from sloth.fleet.plans import run_sloth_subprocess
from sloth.fleet.plans.planned_change import Command
from sloth.model.common_command_options import Options

ERROR = ConnectError("connect/unreachable", "work-1 does not respond", where="work-1", hint="sloth up")


def run_ending_with(kind, monkeypatch, tmp_path):
    envelope = {"kind": kind, "data": {"silent": [{"node": "work-1", "waiting": []}]}, "errors": [ERROR.as_dict()]}
    monkeypatch.setattr(run_sloth_subprocess, "PROGRAM", (sys.executable, "-c", f"print({json.dumps(envelope)!r})"))
    return asyncio.run(
        run_sloth_subprocess.run_sloth_command(Options(cluster="demo", state_dir=tmp_path), Command(words=[kind.lower()]))
    )


def test_only_a_plan_counts_as_a_result(monkeypatch, tmp_path):
    assert run_ending_with("Plan", monkeypatch, tmp_path)["data"]["silent"]
    with pytest.raises(ConnectError):
        run_ending_with("Up", monkeypatch, tmp_path)
