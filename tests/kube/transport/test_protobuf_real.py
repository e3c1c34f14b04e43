"""Protobuf of a real kube-apiserver beside its JSON: for every built-in kind, the same dict."""

import asyncio
import base64
import json
from contextlib import suppress
from itertools import islice
from pathlib import Path

import pytest
import yaml

from sloth.kube import ApiError, AsyncClient, Client
from sloth.kube.protobuf.descriptors import load_descriptors
from sloth.kube.protobuf.negotiation import PROTOBUF, WatchFrameDecoder
from tests.kube.changes.pem import signing_request
from tests.kube.conftest import QUICK
from tests.kube.trust.loopback import authority

HERE = Path(__file__).parent
pytestmark = pytest.mark.kube
UNSTORED = {"componentstatuses"}


@pytest.fixture(scope="module")
def plain(real_server):
    with Client(real_server.connection, policy=QUICK, on_warning=None) as made:
        yield made


def documents(name, **words):
    """The objects of a file, with these words in place of their names in capitals."""
    text = (HERE / f"{name}.yaml").read_text()
    for word, value in words.items():
        text = text.replace(word, value)
    return list(yaml.safe_load_all(text))


@pytest.fixture(scope="module")
def corpus(plain):
    """All of them, made. What is protected from deletion is let go in the end."""
    plain.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "rich"}})
    words = {
        "REQUEST": base64.b64encode(signing_request()).decode(),
        "PKCS10_DER": "".join(signing_request().decode().splitlines()[1:-1]),
        "AUTHORITY": json.dumps(authority().decode()),
    }
    wanted = [("rich", each) for each in documents("objects-in-a-namespace", **words)]
    wanted += [(None, each) for each in documents("objects-of-the-cluster", **words)]
    made = []
    try:
        for space, each in wanted:
            plain.create(each, space)
            made.append((space, each))
            if "status" in each:
                name = f"{each['apiVersion']}/{each['kind']}"
                plain.patch(name, each["metadata"]["name"], {"status": each["status"]}, space, subresource="status")
        yield
    finally:  # whatever happened: the tests of other modules share the server
        for space, each in reversed(made):
            kind, name = f"{each['apiVersion']}/{each['kind']}", each["metadata"]["name"]
            plain.delete(kind, name, space)
            with suppress(ApiError):  # gone already; what has finalizers would stay: no controller takes them away
                plain.patch(kind, name, {"metadata": {"finalizers": None}}, space)


@pytest.fixture
def packed(real_server, monkeypatch):
    """A client with `protobuf=True`; `packed.types` are the content types that the server has answered with."""
    with Client(real_server.connection, policy=QUICK, protobuf=True, on_warning=None) as client:
        send, client.types = client.transport.answer, []

        def answer(*words):
            found = send(*words)
            client.types.append(found.headers.get("content-type"))
            return found

        monkeypatch.setattr(client.transport, "answer", answer)
        yield client


def test_every_kind_is_the_same_in_both_encodings(plain, packed, corpus):
    kinds = 0
    for resource in plain.resources():
        if "list" not in resource.verbs or resource.plural in UNSTORED or resource.api_version not in load_descriptors().groups:
            continue
        for _ in range(2):  # the server renews its own leases
            before, after = plain.list(resource, "*"), packed.list(resource, "*")
            if after == before:
                break
        assert after == before, resource
        assert before, f"nothing of {resource.full_name} was compared"
        kinds += 1
    assert kinds >= 55
    assert set(packed.types) == {PROTOBUF}


def test_errors_and_single_objects_are_the_same(plain, packed):
    assert packed.get("namespaces", "default") == plain.get("namespaces", "default")
    with pytest.raises(ApiError) as refused:
        packed.get("namespaces", "none")
    assert (refused.value.reason, refused.value.detail) == ("NotFound", 'namespaces "none" not found')
    assert packed.types == [PROTOBUF, PROTOBUF]


def test_watch_events_are_the_same(plain, packed, monkeypatch, request):
    name, begin = f"watched-{len(request.node.name)}", plain.page("configmaps").version
    plain.create({"metadata": {"name": name}, "data": {"a": "1"}}, kind="configmaps")
    plain.patch("configmaps", name, {"data": {"a": "2"}})
    plain.delete("configmaps", name)
    feed, pieces = WatchFrameDecoder.feed, []
    monkeypatch.setattr(WatchFrameDecoder, "feed", lambda frames, data: pieces.append(data) or feed(frames, data))
    events = [
        list(islice(client.watch("cm", fields={"metadata.name": name}, version=begin, seconds=30), 3))
        for client in (plain, packed)
    ]
    assert [event.type for event in events[0]] == ["ADDED", "MODIFIED", "DELETED"]
    assert events[1] == events[0]
    assert b"k8s\x00" in b"".join(pieces)


def test_the_async_client_speaks_http2_with_the_real_server(real_server, caplog):
    async def work():
        async with AsyncClient(real_server.connection, http2=True) as client:
            await client.get("namespaces", "default")

    with caplog.at_level("INFO", "httpx2"):
        asyncio.run(work())
    assert "HTTP/2 200" in caplog.text
