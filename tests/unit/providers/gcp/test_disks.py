"""A boot disk counts as enlarged only when Google's operation has ended well."""

import json
from itertools import chain, repeat
from types import SimpleNamespace as Some

import pytest

from sloth import registry

disks = registry.provider("gcp")._part("disks")

ZONE = "projects/p/zones/z"
INSTANCE = Some(properties={"bootDisk": {"source": f"https://www.googleapis.com/compute/v1/{ZONE}/disks/boot"}})
RUNNING = (200, {"name": "op", "status": "RUNNING"})


@pytest.fixture
def grow(monkeypatch):
    monkeypatch.setattr(disks, "_PAUSE", 0)

    def run(*answers):
        remaining = chain(answers, repeat(RUNNING))
        requests = []

        def send(method, url, headers, body):
            requests.append((method, url, body))
            status, answer = next(remaining)
            return Some(status=status, body=json.dumps(answer) if answer else "<html>")

        disks.grow_boot_disk(INSTANCE, 70, Some(endpoint=lambda *_: "api", ask=lambda _: "token", send=send))
        return requests

    return run


def test_the_operation_is_awaited(grow):
    assert grow(RUNNING, (200, {"status": "DONE"})) == [
        ("POST", f"api/{ZONE}/disks/boot/resize", b'{"sizeGb": "70"}'),
        ("GET", f"api/{ZONE}/operations/op", None),
    ]


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        ((403, {"error": {"message": "Required 'compute.disks.resize' permission"}}), "compute.disks.resize"),
        ((200, {"status": "DONE", "error": {"errors": [{"code": "QUOTA_EXCEEDED"}]}}), "QUOTA_EXCEEDED"),
        ((502, None), "502"),
        (RUNNING, "timed out"),
    ],
)
def test_a_failure_is_named(grow, answer, words):
    with pytest.raises(LookupError, match=words):
        grow(answer)
