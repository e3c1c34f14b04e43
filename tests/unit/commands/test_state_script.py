"""state-copy.sh in a real shell. Its Lease meets a real API server in tests/kube."""

import random
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from types import SimpleNamespace

from sloth.model.node_step_types import Result
from sloth.node_setup.state_copy import Caller, Head, parse_report
from sloth.phases.completion_marker import FOLDER as STAMPS
from tests.unit.commands import toy_state

COVERS = ("sloth/node_setup/state_copy.py", "sloth/node_setup/files/state-copy.sh")


def caller(name, **more):
    return Caller(computer=name, description=f"{name} on \"ho\\st' $(id) (`sloth up`)", expiry=60, **more)


def make_node(root):
    for folder in ("stamps", "inventory"):
        (root / folder).mkdir(parents=True)
    (root / "inventory/list").touch()
    return root


def run_on(root, step):
    text = step.run.replace("/var/lib/sloth/", f"{root}/").replace("/run/sloth-", f"{root}/")
    done = subprocess.run(["sh", "-c", text], input=getattr(step, "data", b""), capture_output=True, check=False)
    return parse_report(Result(exit=done.returncode, out=done.stdout.decode(), err=done.stderr.decode().strip()))


def test_toy_answers_as_the_script(tmp_path):
    node, chance = make_node(tmp_path / "real"), random.Random(1)
    toy = SimpleNamespace(directory=tmp_path, files=[f"{STAMPS}/mesh"])
    for number in range(120):
        who, name = caller(chance.choice("ab"), borrows=chance.random() < 0.5), chance.choice("01")
        data = f"{Head(chance.choice('abc'), number, 'd1')}\npacked\n".encode()
        store = who.call("lock", "store", data=data, known=chance.sample("abc", 2), name=name)
        steps = [who.look(), store, who.call("lock", "store_files", data=b"x\n", name=name)]
        step = chance.choice([*steps, *map(who.call, ("unlock", "reserve", "unreserve"))])
        assert run_on(node, step) == parse_report(toy_state.answer(toy, step)), number
    folder = node / "state-copy"
    assert not any(path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir()))
    assert (node / "inventory/list").read_text() == f"made {folder}\n"


def test_one_of_many_gets_the_lock_while_the_api_is_down(tmp_path):
    node = make_node(tmp_path)
    steps = [caller(name, kubectl="false").call("lock", "take_lease") for name in "abcdef"]
    with ThreadPoolExecutor(len(steps)) as pool:
        reports = list(pool.map(lambda step: run_on(node, step), steps))
    assert sum(not report.holder for report in reports) == 1
    assert not any(report.has_lease for report in reports)
    for renewed in (1, 99999999999):
        (node / "state.lock").write_text(f"{renewed} z somebody\n")
        assert not run_on(node, steps[0]).holder


def test_half_a_copy_replaces_nothing(tmp_path):
    node = make_node(tmp_path)
    run_on(node, caller("a").call("store", data=b"a 1 d\npacked\n"))
    report = run_on(node, replace(caller("a").call("store", data=b"a 2 d\npacked\n", known="a"), data=b"a 2 d\npa"))
    assert report.head == Head("a", 1, "d") and report.write_error
    assert [path.name for path in (node / "state-copy").iterdir()] == ["state"]


def test_host_that_is_no_node_gets_nothing(tmp_path):
    assert run_on(tmp_path, caller("a").call("lock", "store", data=b"a 1 d\npacked\n")) is None
    assert not list(tmp_path.iterdir())
