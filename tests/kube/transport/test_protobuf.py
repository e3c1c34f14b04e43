"""What the bytes of Kubernetes' protobuf encoding become."""

import gzip
import hashlib
import sys
from datetime import UTC, datetime
from importlib import resources

import msgspec
import pytest
from google.protobuf.descriptor import FieldDescriptor
from hypothesis import given, settings
from hypothesis import strategies as st

from sloth.errors import UsageError
from sloth.kube import Client
from sloth.kube.builtin_kinds import BUILTIN
from sloth.kube.protobuf import descriptors as described
from sloth.kube.protobuf import special_types
from sloth.kube.protobuf.decoding import NotUnderstoodError, decode
from sloth.kube.protobuf.descriptors import META, load_descriptors
from sloth.kube.protobuf.negotiation import PROTOBUF, WatchFrameDecoder
from sloth.kube.wire import Request
from sloth.testing.kube import Fault
from tests.kube.transport.packing import NEWER, config_map, message, message_class, packed

TEXT = st.text(st.characters(exclude_categories=["Cs"]), max_size=8)
SCALARS = {
    FieldDescriptor.TYPE_STRING: TEXT,
    FieldDescriptor.TYPE_BYTES: st.binary(max_size=8),
    FieldDescriptor.TYPE_BOOL: st.booleans(),
    FieldDescriptor.TYPE_INT32: st.integers(-(2**31), 2**31 - 1),
    FieldDescriptor.TYPE_INT64: st.integers(-(2**53), 2**53),
    FieldDescriptor.TYPE_DOUBLE: st.floats(allow_nan=False, allow_infinity=False),
}
JSON_WITHIN = {"Raw", "raw"}  # fields whose bytes are JSON
BOUNDED = {"seconds": st.integers(-(2**34), 2**37), "nanos": st.integers(0, 999_999_999)}
KINDS = [("v1", "Pod"), ("v1", "Node"), ("apps/v1", "StatefulSet"), ("batch/v1", "CronJob"), ("events.k8s.io/v1", "Event"),
         ("apiextensions.k8s.io/v1", "CustomResourceDefinition"), ("networking.k8s.io/v1", "NetworkPolicyList"),
         ("resource.k8s.io/v1", "ResourceSlice"), ("authorization.k8s.io/v1", "SubjectAccessReview")]  # fmt: skip


def fill(draw, found, depth):
    """Some of the fields of a message, and of those in it."""
    for field in found.DESCRIPTOR.fields:
        if not draw(st.integers(0, 3 if depth else 1)):
            continue
        if field.message_type is not None and (depth > 4 or field.message_type.GetOptions().map_entry):
            continue
        count = draw(st.integers(0, 2)) if field.is_repeated else 1
        for _ in range(count):
            if field.message_type is not None:
                inner = getattr(found, field.name)
                inner = inner.add() if field.is_repeated else inner
                inner.SetInParent()
                fill(draw, inner, depth + 1)
                continue
            value = (
                b'{"a": [1, null]}' if field.name in JSON_WITHIN else draw(BOUNDED.get(field.name, SCALARS.get(field.type, TEXT)))
            )
            if field.is_repeated:
                getattr(found, field.name).append(value)
            else:
                setattr(found, field.name, value)


@st.composite
def things(draw):
    """Any object of some kinds: apiVersion, kind and message."""
    api_version, kind = draw(st.sampled_from(KINDS))
    found = message(api_version, kind)
    fill(draw, found, 0)
    return api_version, kind, found


@settings(deadline=None, max_examples=60)
@given(things())
def test_any_object_becomes_what_json_can_say(thing):
    api_version, kind, _ = thing
    made = decode(packed(*thing))
    assert (made["apiVersion"], made["kind"]) == (api_version, kind)
    assert msgspec.json.decode(msgspec.json.encode(made)) == made


@settings(deadline=None, max_examples=60)
@given(things(), st.data())
def test_a_field_that_is_not_known_is_never_lost_in_silence(thing, data):
    """Wherever it is."""
    api_version, kind, found = thing
    places = [found]
    for place in places:
        for field, value in place.ListFields():
            if field.message_type is not None and not field.message_type.GetOptions().map_entry:
                places += value if field.is_repeated else [value]
    data.draw(st.sampled_from(places)).MergeFromString(NEWER)
    with pytest.raises(NotUnderstoodError):
        decode(packed(api_version, kind, found))


@settings(deadline=None)
@given(st.binary(max_size=40), st.integers(0, 200), st.integers(0, 255))
def test_bytes_that_are_wrong_are_told_as_such(noise, at, byte):
    whole = config_map("a", "1", n="1")
    broken = bytearray(whole)
    broken[at % len(whole)] = byte
    for data in (noise, b"k8s\0" + noise, bytes(broken), whole[:at]):
        try:
            found = decode(data)
        except NotUnderstoodError:
            continue
        assert isinstance(found, dict)


@given(st.dictionaries(TEXT, TEXT, max_size=4), st.dictionaries(TEXT, st.binary(max_size=5), max_size=4))
def test_text_and_bytes_by_name(text, data):
    found = decode(packed("v1", "ConfigMap", message("v1", "ConfigMap", data=text, binaryData=data)))
    assert found.get("data", {}) == text
    assert {key: msgspec.convert(value, bytes) for key, value in found.get("binaryData", {}).items()} == data


def test_what_is_empty():
    """As Go's encoding/json does with `omitempty` and without: the real server proves it for every kind."""
    role = decode(packed("rbac.authorization.k8s.io/v1", "Role", message("rbac.authorization.k8s.io/v1", "Role")))
    assert role == {"kind": "Role", "apiVersion": "rbac.authorization.k8s.io/v1", "rules": None}
    listed = decode(packed("v1", "PodList", message("v1", "PodList")))
    assert listed["items"] == []
    pod = decode(packed("v1", "Pod", message("v1", "Pod", spec={"nodeName": "", "hostNetwork": False, "priority": 0})))
    assert pod["spec"] == {"containers": None, "priority": 0}  # a pointer to zero was set; what was no pointer is left out


@pytest.mark.parametrize(
    ("nanoseconds", "text"),
    [
        (0, "0s"), (1, "1ns"), (1_500, "1.5µs"), (2_000_000, "2ms"), (1_000_000_000, "1s"), (5_400_000_000_000, "1h30m0s"),
        (-61_500_000_000, "-1m1.5s"), (3_600_000_000_000, "1h0m0s"), (999_999_999, "999.999999ms"),
        (60_000_000_001, "1m0.000000001s"),
    ],
)  # fmt: skip
def test_durations_as_go_writes_them(nanoseconds, text):
    assert special_types.convert_duration(message_class(f"{META}.Duration")(duration=nanoseconds)) == text


@given(st.datetimes(datetime(1900, 1, 1), datetime(9999, 1, 1), timezones=st.just(UTC)))
def test_times(moment):
    seconds = int((moment.replace(microsecond=0) - datetime(1970, 1, 1, tzinfo=UTC)).total_seconds())
    time, micro = message_class(f"{META}.Time"), message_class(f"{META}.MicroTime")
    assert special_types.convert_time(time(seconds=seconds, nanos=5)) == moment.strftime("%Y-%m-%dT%H:%M:%SZ")
    found = special_types.convert_micro_time(micro(seconds=seconds, nanos=moment.microsecond * 1000 + 999))
    assert found == moment.strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    assert (special_types.convert_time(time()), special_types.convert_micro_time(micro())) == (None, None)


def test_an_object_within_an_object_in_either_form():
    inner = config_map("within", n="1")
    for raw in (inner, msgspec.json.encode(decode(inner))):
        revision = message("apps/v1", "ControllerRevision", data={"raw": raw}, revision=1)
        assert decode(packed("apps/v1", "ControllerRevision", revision))["data"]["data"] == {"n": "1"}


def test_the_file_is_the_one_that_is_recorded():
    data = (resources.files("sloth.kube.protobuf") / "kinds.gz").read_bytes()
    assert hashlib.sha256(data).hexdigest() == described.DIGEST
    packed_ = msgspec.msgpack.decode(gzip.decompress(data), strict=False)
    assert packed_["version"] == described.VERSION
    assert {name.partition("@")[2] for name in packed_["sums"]} == {described.VERSION}
    assert len(data) < 64 * 1024


def test_every_kind_that_needs_no_discovery_has_a_message():
    for each in BUILTIN:
        for kind in (each.kind, f"{each.kind}List"):
            assert load_descriptors().kind(each.api_version, kind), each


def test_object_with_unknown_fields_is_read_again_as_json(fake):
    with Client(fake.connection, protobuf=True) as client:
        client.create({"metadata": {"name": "a"}, "data": {"from": "json"}}, kind="configmaps")
        fake.faults.append(Fault(status=200, headers={"Content-Type": PROTOBUF}, body=config_map("a", more=NEWER)))
        assert client.get("configmaps", "a")["data"] == {"from": "json"}
    assert not fake.faults


def test_frames_are_joined_and_end_at_unknown_fields():
    def frame(item):
        data = message_class(f"{META}.WatchEvent")(type="ADDED", object={"raw": item}).SerializeToString()
        return len(data).to_bytes(4) + data

    stream, frames = frame(config_map("a")) + frame(config_map("b", more=NEWER)) + frame(config_map("c")), WatchFrameDecoder()
    lines = b"".join(frames.feed(stream[at : at + 3]) for at in range(0, len(stream), 3)).splitlines()
    assert [msgspec.json.decode(line)["object"]["metadata"]["name"] for line in lines] == ["a"]
    assert not frames.understood


@pytest.fixture
def without_extra(monkeypatch):
    for name in list(sys.modules):
        if name.startswith("sloth.kube.protobuf."):
            monkeypatch.delitem(sys.modules, name)
        elif name.startswith("google.protobuf"):
            monkeypatch.setitem(sys.modules, name, None)


def test_the_option_names_the_missing_extra(fake, without_extra):
    with pytest.raises(UsageError, match="the extra `protobuf`") as caught:
        Client(fake.connection, protobuf=True)
    assert caught.value.code == "kube/no-protobuf"


def test_the_fake_server_needs_the_extra_only_for_protobuf_requests(fake, without_extra):
    with Client(fake.connection) as client:
        client.create({"metadata": {"name": "a"}}, kind="configmaps")
        request = Request("POST", "/api/v1/namespaces/default/configmaps", body=b"k8s\0", headers={"Content-Type": PROTOBUF})
        answer = client.send(request)
    assert answer.status == 415
    assert b"needs the extra `protobuf`" in answer.body
