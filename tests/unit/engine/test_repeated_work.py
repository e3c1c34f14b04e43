"""What a large plan repeats for every node is done once, and gives what doing it each time would."""

import hashlib
import json
import threading
from dataclasses import fields, replace
from unittest import mock
from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.engine import event_bus, phase_runner
from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import wrap_for_dry_run
from sloth.model.node import Login
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Put, Upload, Wait
from sloth.model.progress_event_types import BatchListener, Event
from sloth.model.secret import Secret, list_forms
from sloth.phases import completion_marker
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.mesh.configure import Mesh
from sloth.terminal import json_view
from tests.fakes.state import MemoryState
from tests.unit.phases.driving import cluster, node
from tools.bench.mesh_growth import measure_change

COVERS = ("tools/bench/mesh_growth.py",)

WORDS = st.sampled_from(["", "a", "***", 'ü"\n'])  # few, so that steps often differ in one field only
SECRETS = WORDS.map(Secret)
STEPS = st.one_of(
    st.builds(Ask, title=WORDS, run=WORDS),
    st.builds(Wait, title=WORDS, until=WORDS),
    st.builds(Do, title=WORDS, run=WORDS, unless=WORDS, env=st.dictionaries(WORDS, SECRETS, max_size=2)),
    st.builds(Put, path=WORDS, content=WORDS | SECRETS | WORDS.map(str.encode), mode=st.integers(0, 1), owner=WORDS, then=WORDS),
    st.builds(Upload, path=WORDS, source=WORDS, sha256=WORDS, mode=st.integers(0, 1)),
)


@given(st.lists(STEPS, max_size=8))
def test_digest_is_that_of_stamps_on_running_nodes(steps):
    lines = []
    for step in steps:
        content = {
            field.name: getattr(step, field.name) for field in fields(step) if field.name not in completion_marker._IGNORED_FIELDS
        }
        lines.append(json.dumps([type(step).__name__, content], sort_keys=True, default=completion_marker._to_json_value))
    assert completion_marker.digest_steps(steps) == hashlib.sha256("\n".join(lines).encode()).hexdigest()[:32]


def test_equal_steps_are_encoded_once_and_secrets_are_not_kept():
    completion_marker._encode_cached.cache_clear()
    for number in range(50):
        secret = Secret(str(number))
        completion_marker.digest_steps(
            [Put(path="/a", content="a"), Put(path="/b", content=secret), Do(title="c", run="c", env={"C": secret})]
        )
    assert completion_marker._encode_cached.cache_info().misses == 1


def test_node_without_a_stamp_costs_no_digest(monkeypatch):
    monkeypatch.setattr(completion_marker, "digest_steps", None)
    assert not completion_marker.is_stamped(Facts(), "prepare", [])


def test_nodes_share_a_view_only_with_the_same_version_and_architecture():
    def deliver(version):
        kubelet = Artifact(name="kubelet", version=version, kind="binary", sha256="", size=1, file="")
        return Delivery(by_architecture={each: (replace(kubelet, architecture=each),) for each in ("amd64", "arm64")})

    kinds = {"n-1": ("v1", "amd64"), "n-2": ("v1", "arm64"), "n-3": ("v2", "arm64"), "n-4": ("v2", "arm64")}
    whole = cluster([node(name) for name in kinds], facts={name: {"arch": kind[1]} for name, kind in kinds.items()})
    versions = {name: kind[0] for name, kind in kinds.items()}
    whole = replace(whole, version="v1", delivery=deliver("v1"), deliveries={"v2": deliver("v2")}, versions=versions)
    assert {name: (x.version, x.architecture) for name in kinds for x in whole.at(name).delivery.artifacts} == kinds
    assert whole.at("n-3").workers is whole.at("n-4").workers
    assert replace(whole, nodes=()).at("n-3").workers == ()


@pytest.mark.parametrize("existing", [set(), {"n-1"}])
def test_plan_starts_steps_and_threads_only_for_nodes_that_it_asks(existing):
    events = []
    adapters, rehearsal = wrap_for_dry_run(Adapters(transport=None, state=MemoryState(), machines=None, emit=events.append))
    rehearsal.existing |= existing
    phases = [Connect(lambda each, _: Login(node=each.name, address="")), Mesh()]
    with mock.patch.object(phase_runner, "fan_out", wraps=phase_runner.fan_out) as fan_out:
        phase_runner.run_phases(phases, cluster([node("n-1", 1), node("n-2", 2)]), adapters)
    assert {call.kwargs["width"] > 1 for call in fan_out.call_args_list} == {bool(existing)}
    assert {event.node for event in events if event.kind == "step-started"} == existing
    assert {line.node for line in rehearsal.changes} == {"n-1", "n-2"}


class SlowListener(BatchListener):
    def __init__(self):
        self.batches, self.busy, self.released = [], threading.Event(), threading.Event()

    def take_all(self, events):
        self.batches += [[event.title for event in events]] if events else []
        self.busy.set()
        self.released.wait(60)

    def close(self):
        pass


def test_waiting_events_are_masked_together_with_the_newest_secrets():
    listener, event = SlowListener(), Event(kind="note", title="learned later")
    with mock.patch.object(event_bus, "redact", wraps=event_bus.redact) as redact, event_bus.EventBus([listener]) as events:
        events.emit(event)
        assert listener.busy.wait(60)
        Secret(event.title)
        for _ in range(100):
            events.emit(event)
        listener.released.set()
    assert listener.batches == [["learned later"], ["***"] * 100]
    assert redact.call_count == 4  # title and detail of each batch


@given(st.text())
def test_secret_is_known_as_addresses_write_it(text):
    assert quote(f"one{text}two", safe="") in list_forms(f"one{text}two")


SCALARS = st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.just("\ud800")


@given(st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=10))
def test_large_json_looks_like_small(data):
    small = json_view.format_json_envelope("Plan", data=data)
    with mock.patch.object(json_view, "_MSGSPEC_THRESHOLD", 0):
        assert json_view.format_json_envelope("Plan", data=data) == small


@pytest.mark.parametrize("after", [4, 6])
def test_benchmark_changes_a_mesh_with_one_list_of_peers(after):
    assert measure_change(5, after) >= 0  # it checks that itself
