"""Large objects on their way to a bucket and back."""

import os
import socket
import subprocess
import threading
import time
from contextlib import suppress
from urllib.request import urlopen

import boto3
import pytest

from sloth.backup.storage import DirectoryLocation, open_location
from sloth.errors import StateError
from sloth.files.run_download_until_stalled import run_while_writing
from sloth.object_store.object_version import Version
from sloth.object_store.parse_state_url import parse_url
from tests.unit.state.aws_server import BUCKET

COVERS = ("sloth/files/run_download_until_stalled.py",)

DATA = os.urandom(1 << 20)


class Line:
    """A relay on loopback. `fault(upwards, bytes so far)` is called for each block of a connection; if true, it breaks."""

    def __init__(self, listener, port):
        self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        self.fault = lambda _upwards, _count: False
        threading.Thread(target=self._serve, args=(listener, port), daemon=True).start()

    def _serve(self, listener, port):
        with suppress(OSError):
            while True:
                near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                for ends in ((near, far, True), (far, near, False)):
                    threading.Thread(target=self._carry, args=ends, daemon=True).start()

    def _carry(self, source, target, upwards):
        count = 0
        with source, suppress(OSError):
            while (data := source.recv(1 << 16)) and not self.fault(upwards, count := count + len(data)):
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def line(aws, monkeypatch):
    monkeypatch.setattr("sloth.object_store.transfers.RETRY_PAUSES", (0,))
    monkeypatch.setattr("sloth.object_store.create_obstore_client._RETRIES", 0)  # the library's own end after 20 s of a transfer
    monkeypatch.setattr("sloth.object_store.compare_and_swap_store._LARGEST_STREAM", 1)  # the smallest parts
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        yield Line(listener, int(aws.url.rpartition(":")[2]))
        with suppress(OSError):
            listener.shutdown(socket.SHUT_RDWR)


def connect_through(line):
    return open_location(parse_url(f"s3://{BUCKET}/our team+ü?endpoint={line.url}"))


@pytest.fixture
def bucket(line):
    return connect_through(line)


@pytest.fixture(params=["folder", "bucket", "library"])
def place(request, bucket, tmp_path, monkeypatch):
    if request.param == "library":
        monkeypatch.setenv("AWS_SERVER_SIDE_ENCRYPTION", "AES256")
    return DirectoryLocation(tmp_path / "backups") if request.param == "folder" else bucket


@pytest.mark.parametrize("pieces", [[], [b"a", b"", b"b"], [DATA, b"", DATA]], ids=["empty", "small", "large"])
def test_a_stream_is_stored(place, pieces):
    counts = [0]
    place.store_stream("copy", iter(pieces), lambda done, _: counts.append(done))
    assert b"".join(place.pieces("copy")) == b"".join(pieces)
    assert counts[-1] == sum(map(len, pieces))


@pytest.mark.parametrize("error", [OSError("the node is gone"), KeyboardInterrupt()])
def test_a_failing_source_leaves_nothing_and_keeps_its_exception(place, aws, error, tmp_path):
    def pieces():
        yield from [DATA] * 9
        raise error

    with pytest.raises(type(error)) as caught:
        place.store_stream("copy", pieces())
    assert caught.value is error
    assert place.names() == list(tmp_path.glob("backups/.*")) == []
    assert "Uploads" not in boto3.client("s3", endpoint_url=aws.url).list_multipart_uploads(Bucket=BUCKET)


def test_a_signed_url_leads_only_to_the_version_that_counts(bucket):
    bucket.write("copy", b"data")
    with urlopen(bucket.presign("copy", 60).reveal()) as answer:
        assert answer.read() == b"data"
    bucket.seen.earlier["copy"] = Version("1", "tag", 4)
    assert bucket.presign("copy", 60) is None


def test_a_file_that_cannot_be_read_is_named_so(tmp_path):
    (tmp_path / "copy").mkdir()
    with pytest.raises(StateError) as caught:
        list(DirectoryLocation(tmp_path).pieces("copy"))
    assert caught.value.code == "state/unreadable"


def test_a_slow_transfer_outlasts_the_limit_of_silence(line, bucket, monkeypatch):
    bucket.write("warm", b"up")
    monkeypatch.setattr("sloth.object_store.create_obstore_client._READ_TIMEOUT_SECONDS", 2)
    monkeypatch.setattr("sloth.object_store.s3_upload._IDLE_TIMEOUT", 2)
    impatient, connections = connect_through(line), set()

    def slow_down(_upwards, count):
        time.sleep(0.05)
        if count > 1 << 16:
            connections.add(threading.current_thread())

    line.fault = slow_down
    impatient.store_stream("copy", [DATA] * 3)
    assert b"".join(impatient.pieces("copy")) == DATA * 3
    assert len(connections) == 2


def test_silence_ends_a_transfer(line, bucket, monkeypatch):
    bucket.write("copy", DATA)
    monkeypatch.setattr("sloth.object_store.transfers.RETRY_PAUSES", ())
    monkeypatch.setattr("sloth.object_store.create_obstore_client._READ_TIMEOUT_SECONDS", 1)
    monkeypatch.setattr("sloth.object_store.s3_upload._IDLE_TIMEOUT", 0.2)
    impatient, over = connect_through(line), threading.Event()
    line.fault = lambda _upwards, count: count > 200_000 and over.wait()
    for work in (lambda: list(impatient.pieces("copy")), lambda: impatient.store_stream("new", [DATA])):
        with pytest.raises(StateError, match="timed out"):
            work()
    over.set()


def test_transfers_go_on_after_breaks(line, bucket):
    breaks = iter([True])
    line.fault = lambda upwards, count: count > 2 << 20 and (not upwards or next(breaks, False))
    data = os.urandom(9 << 20)
    bucket.store_stream("copy", [data])
    assert not list(breaks)
    assert b"".join(bucket.pieces("copy")) == data


def test_a_download_never_joins_two_versions(line, bucket):
    bucket.write("copy", DATA * 2)
    line.fault = lambda upwards, count: not upwards and count > len(DATA)
    pieces = bucket.pieces("copy")
    next(pieces)
    bucket.write("copy", DATA[::-1] * 2)
    with pytest.raises(StateError) as caught:
        list(pieces)
    assert "was replaced" in caught.value.detail


def test_a_refused_part_is_not_repeated(bucket, aws):
    aws.faults.append(lambda method, _: "refused" if method == "PUT" else None)
    with pytest.raises(StateError, match="rejected the credentials"):
        bucket.store_stream("copy", [DATA])
    assert [method for method, _ in aws.requests] == ["POST", "PUT", "DELETE"]


def test_a_program_runs_only_while_it_writes(tmp_path):
    script = "cat; for n in $(seq 12); do echo >>file; sleep 0.1; done"
    assert run_while_writing(["sh", "-c", script], tmp_path, 1, cwd=tmp_path, given=b"text").stdout == b"text"
    with pytest.raises(subprocess.TimeoutExpired):
        run_while_writing(["sleep", "60"], tmp_path, 0.1)
