"""A session reports the bytes of a whole batch, and only those that the node lacks."""

import contextlib
import hashlib
import shutil
from dataclasses import replace

import pytest

from sloth.contracts.transport import upload_observer
from sloth.model.node_step_types import Do, Upload
from sloth.ssh.step_batch_session import SshTransport
from tests.unit.ssh.ssh_server import Server

SIZES = (700_000, 500_000, 300_000)


@pytest.fixture
def session(tmp_path):
    with contextlib.closing(Server(tmp_path)) as server, contextlib.closing(SshTransport().open(server.login())) as session:
        yield session


@pytest.fixture
def reports():
    seen = []
    token = upload_observer.set(lambda sent, due: seen.append((sent, due)))
    yield seen
    upload_observer.reset(token)


@pytest.fixture
def uploads(tmp_path):
    steps = []
    for size in SIZES:
        source = tmp_path / f"source-{size}"
        source.write_bytes(bytes(size))
        source.chmod(0o755)
        steps.append(Upload(path=f"{tmp_path}/{size}", source=str(source), sha256=hashlib.sha256(bytes(size)).hexdigest()))
    return steps


@pytest.mark.parametrize("present", [(), (0,), (1,), (0, 2)])
def test_the_total_is_what_the_node_lacks_from_the_first_byte_on(session, uploads, reports, present):
    for index in present:
        shutil.copy(uploads[index].source, uploads[index].path)
    assert all(result.ok for result in session.run(uploads))
    lacking = sum(size for index, size in enumerate(SIZES) if index not in present)
    assert {due for _, due in reports} == {lacking}
    assert reports == sorted(reports)
    assert (reports[0][0], reports[-1][0]) == (0, lacking)


def test_a_node_that_has_everything_costs_one_round_trip_and_reports_nothing(session, uploads, reports):
    session.run([replace(upload, have="true") for upload in uploads])
    assert (session.round_trips, reports) == (1, [])


def test_a_file_that_a_step_makes_unnecessary_leaves_the_total(session, uploads, reports):
    first, second, _ = uploads
    session.run([first, Do(title="get it otherwise", run=f"cp -p {second.source} {second.path}"), second])
    assert reports[-1] == (SIZES[0], SIZES[0])


def test_a_failed_batch_is_not_reported_as_complete(session, uploads, reports):
    session.run([uploads[0], Do(title="fail", run="false"), uploads[1]])
    assert reports[-1] == (SIZES[0], SIZES[0] + SIZES[1])


def test_a_later_file_that_is_missing_here_fails_at_its_turn(session, uploads):
    results = session.run([uploads[0], replace(uploads[1], source="/nonexistent")])
    assert [result.ok for result in results] == [True, False]
    assert "/nonexistent" in results[1].err
