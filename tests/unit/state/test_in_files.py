"""The record on disk: compared, replaced atomically, kept when anything is wrong with it."""

from __future__ import annotations

import errno
import os
import shutil
import stat
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from sloth.contracts.state_backend_protocols import State
from sloth.errors import StateError
from sloth.files import atomic_write
from sloth.model.saved_cluster_state import SCHEMA, Record
from sloth.model.secret import Secret
from sloth.state import file_store as state_file
from sloth.state.aes_gcm_file_format import parse_sealed, seal
from sloth.state.file_store import StateFile, list_clusters
from sloth.state.passphrase import KEY_PREFIX
from sloth.state.record_json import dump_record

COVERS = ("sloth/files/atomic_write.py", "sloth/contracts/state_backend_protocols.py")

KEY = Secret(KEY_PREFIX + "k" * 43)


@pytest.fixture
def state(tmp_path: Path) -> StateFile:
    return StateFile(tmp_path, "demo", lambda: KEY)


def saved(state: State, times: int = 1) -> Record:
    record = state.load() or Record(cluster="demo")
    for number in range(times):
        record = state.save(replace(record, ssh_public_key=f"key {record.revision + 1}"))
        assert number >= 0
    return record


def refused(work: Callable[[], object]) -> StateError:
    with pytest.raises(StateError) as caught:
        work()
    assert caught.value.hint
    assert caught.value.exit == 16
    return caught.value


def names(folder: Path) -> set[str]:
    return {path.name for path in folder.iterdir()} - {"record.guard", "guard"}


def test_there_is_no_record_at_first_and_looking_makes_nothing(state: StateFile) -> None:
    assert state.load() is None
    assert not state.folder.exists()


def test_what_is_saved_is_loaded_by_another(state: StateFile, tmp_path: Path) -> None:
    record = state.save(Record(cluster="demo", mesh_seed=Secret("the-seed-of-it-all")))
    assert record.revision == 1
    assert StateFile(tmp_path, "demo", lambda: KEY).load() == record


def test_files_are_for_one_user(state: StateFile) -> None:
    os.umask(0o022)
    saved(state, 2)
    assert stat.S_IMODE(state.folder.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in state.folder.iterdir()} == {0o600}


def test_a_stale_revision_is_refused(state: StateFile, tmp_path: Path) -> None:
    first = saved(state)
    other = StateFile(tmp_path, "demo", lambda: KEY)
    newer = other.save(replace(first, ssh_public_key="other"))
    assert refused(lambda: state.save(first)).code == "state/changed-meanwhile"
    assert state.load() == newer
    assert refused(lambda: state.save(Record(cluster="demo"))).code == "state/changed-meanwhile"


def test_the_record_of_another_cluster_is_not_saved_here(state: StateFile) -> None:
    assert refused(lambda: state.save(Record(cluster="other"))).code == "state/changed-meanwhile"


def test_ten_older_revisions_are_kept(state: StateFile) -> None:
    saved(state, 14)
    assert names(state.folder) == {"record.sloth", *(f"record.{number}.sloth" for number in range(4, 14))}


def test_a_damaged_record_names_the_newest_good_one_and_copying_it_back_works(state: StateFile) -> None:
    saved(state, 4)
    path = state.folder / "record.sloth"
    path.write_bytes(path.read_bytes()[:-1])
    (state.folder / "record.3.sloth").write_bytes(b"rubbish")
    error = refused(state.load)
    assert error.code == "state/damaged"
    assert error.where == str(path)
    assert error.hint == f"cp {state.folder / 'record.2.sloth'} {path}"
    subprocess.run(error.hint.split(), check=True)
    record = saved(state)
    assert (record.revision, record.ssh_public_key) == (3, "key 3")
    # what was written after the revision that we went back to is gone, so that it is never named as the newest
    assert names(state.folder) == {"record.sloth", "record.1.sloth", "record.2.sloth"}
    assert state.load() == record


def test_without_any_good_revision_the_error_says_so(state: StateFile) -> None:
    saved(state)
    (state.folder / "record.sloth").write_bytes(b"rubbish")
    assert refused(state.load).hint == f"restore {state.folder / 'record.sloth'} from a backup"


def test_a_lost_record_is_not_taken_for_a_new_cluster(state: StateFile) -> None:
    """Its keys would be recreated, and every machine orphaned."""
    saved(state, 3)
    (state.folder / "record.sloth").unlink()
    assert refused(state.load).code == "state/damaged"
    assert refused(lambda: state.save(Record(cluster="demo"))).hint.startswith(f"cp {state.folder / 'record.2.sloth'} ")


@given(st.data())
@settings(max_examples=150, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_any_damage_is_found_and_never_overwritten(tmp_path: Path, data: st.DataObject) -> None:
    state = StateFile(tmp_path, "demo", lambda: KEY)
    path = state.folder / "record.sloth"
    if not state.folder.exists():
        saved(state, 2)
        (tmp_path / "good").write_bytes(path.read_bytes())
    good = (tmp_path / "good").read_bytes()
    place = data.draw(st.integers(0, len(good) - 1))
    changed = bytes([good[place] ^ data.draw(st.integers(1, 255))])
    damaged = data.draw(st.sampled_from([good[:place], good[:place] + changed + good[place + 1 :], good + changed]))
    path.write_bytes(damaged)
    before = {other.name: other.read_bytes() for other in state.folder.iterdir()}
    assert refused(state.load).code == "state/damaged"
    assert refused(lambda: state.save(Record(cluster="demo", revision=2))).code == "state/damaged"
    assert {other.name: other.read_bytes() for other in state.folder.iterdir()} == before


def test_another_passphrase_is_named_as_such_and_nothing_is_overwritten(state: StateFile, tmp_path: Path) -> None:
    saved(state)
    before = (state.folder / "record.sloth").read_bytes()
    stranger = StateFile(tmp_path, "demo", lambda: Secret("some words of mine"))
    error = refused(stranger.load)
    assert error.code == "state/wrong-passphrase"
    assert str(tmp_path / "key") in error.hint
    assert refused(lambda: stranger.save(Record(cluster="demo"))).code == "state/wrong-passphrase"
    assert (state.folder / "record.sloth").read_bytes() == before


def test_a_record_made_with_a_passphrase_asks_for_it(tmp_path: Path) -> None:
    saved(StateFile(tmp_path, "demo", lambda: Secret("some words of mine")))
    error = refused(StateFile(tmp_path, "demo", lambda: KEY).load)
    assert error.code == "state/wrong-passphrase"
    assert error.hint.startswith("set SLOTH_PASSPHRASE")


def test_the_passphrase_is_asked_for_once(tmp_path: Path) -> None:
    asked: list[int] = []

    def ask() -> Secret:
        asked.append(1)
        return KEY

    state = StateFile(tmp_path, "demo", ask)
    saved(state, 3)
    assert state.load()
    assert asked == [1]


@pytest.mark.parametrize("schema", [SCHEMA + 1, 99])
def test_a_newer_schema_is_refused_and_kept(state: StateFile, schema: int) -> None:
    state.folder.mkdir(parents=True)
    path = state.folder / "record.sloth"
    blob = seal(b"whatever they do then", KEY, {"schema": schema, "cluster": "demo", "revision": 1})
    path.write_bytes(blob)
    assert refused(state.load).code == "state/newer"
    assert refused(lambda: state.save(Record(cluster="demo"))).code == "state/newer"
    assert path.read_bytes() == blob


def test_a_state_that_could_not_be_read_again_is_not_saved(state: StateFile) -> None:
    good = state.save(Record(cluster="demo"))
    with pytest.raises(ValueError, match="addons"):
        state.save(replace(good, addons={"shop": 1.2}))
    assert state.load() == good


def test_a_field_of_a_newer_sloth_is_refused(state: StateFile) -> None:
    state.folder.mkdir(parents=True)
    text = dump_record(Record(cluster="demo", revision=1)).replace(b'{"', b'{"moons":2,"', 1)
    (state.folder / "record.sloth").write_bytes(seal(text, KEY, {"schema": 1, "cluster": "demo", "revision": 1}))
    error = refused(state.load)
    assert error.code == "state/newer"
    assert "moons" in error.summary


def test_a_record_copied_from_another_cluster_is_refused(tmp_path: Path) -> None:
    one = StateFile(tmp_path, "one", lambda: KEY)
    one.save(Record(cluster="one"))
    two = StateFile(tmp_path, "two", lambda: KEY)
    two.folder.mkdir(parents=True)
    (two.folder / "record.sloth").write_bytes((one.folder / "record.sloth").read_bytes())
    error = refused(two.load)
    assert error.code == "state/other-cluster"
    assert "cluster one" in error.summary


def test_an_older_file_in_the_place_of_the_current_one_does_not_pass_for_it(state: StateFile) -> None:
    """The revision is sealed in: after a silent swap a run that knows the newer one cannot save."""
    record = saved(state, 3)
    (state.folder / "record.sloth").write_bytes((state.folder / "record.1.sloth").read_bytes())
    assert refused(lambda: state.save(record)).code == "state/changed-meanwhile"
    assert parse_sealed((state.folder / "record.sloth").read_bytes()).header["revision"] == 1


@pytest.mark.parametrize(("number", "code"), [
    (errno.ENOSPC, "state/disk-full"), (errno.EDQUOT, "state/disk-full"), (errno.EIO, "state/not-writable"),
])  # fmt: skip
@pytest.mark.parametrize("call", ["fsync", "replace"])
def test_when_writing_fails_the_old_record_is_intact(
    state: StateFile, monkeypatch: pytest.MonkeyPatch, call: str, number: int, code: str
) -> None:
    record = saved(state, 2)

    def fail(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    with monkeypatch.context() as patch:
        patch.setattr(os, call, fail)
        assert refused(lambda: state.save(record)).code == code
    assert state.load() == record
    assert not [name for name in names(state.folder) if name.endswith(".new")]
    assert saved(state).revision == 3


FULL_DISK = """
import subprocess, sys
from dataclasses import replace
from pathlib import Path
from sloth.state.passphrase import KEY_PREFIX
from sloth.state.file_store import StateFile
from sloth.errors import StateError
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
root = Path(sys.argv[1])
subprocess.run(["mount", "-t", "tmpfs", "-o", "size=128k", "tmpfs", str(root)], check=True)
state = StateFile(root, "demo", lambda: Secret(KEY_PREFIX + "k" * 43))
record = state.save(Record(cluster="demo"))
try:
    while record.revision < 99:
        record = state.save(replace(record, ssh_public_key="x" * 9000 * record.revision))
except StateError as error:
    assert StateFile(root, "demo", lambda: Secret(KEY_PREFIX + "k" * 43)).load() == record
    assert not list(state.folder.glob(".*.new"))
    print(error.code, record.revision > 1)
"""


def test_on_a_disk_that_is_really_full(tmp_path: Path) -> None:
    """A small tmpfs in a mount namespace of its own, which goes with its process."""
    alone = ["unshare", "--mount", "--map-root-user"]
    if subprocess.run([*alone, "mount", "-t", "tmpfs", "tmpfs", str(tmp_path)], capture_output=True, check=False).returncode:
        pytest.skip("this machine does not let us have a mount namespace")
    run = subprocess.run(
        [*alone, sys.executable, "-c", FULL_DISK, str(tmp_path)],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    )
    assert (run.stdout, run.stderr) == ("state/disk-full True\n", "")


def test_where_hard_links_are_unknown_revisions_are_copied(state: StateFile, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.EOPNOTSUPP, "no links here")

    monkeypatch.setattr(os, "link", fail)
    saved(state, 3)
    assert names(state.folder) == {"record.sloth", "record.1.sloth", "record.2.sloth"}
    atomic_write.create_file(state.folder / "new", b"text")
    assert (state.folder / "new").read_bytes() == b"text"
    with pytest.raises(FileExistsError):
        atomic_write.create_file(state.folder / "new", b"other")


def test_a_file_that_cannot_be_read_is_no_new_cluster(state: StateFile) -> None:
    (state.folder / "record.sloth").mkdir(parents=True)
    assert refused(state.load).code == "state/unreadable"


def test_where_the_disk_is_missing_no_cluster_is_new(tmp_path: Path) -> None:
    (tmp_path / "data").symlink_to(tmp_path / "disk")
    state = StateFile(tmp_path / "data", "demo", lambda: KEY)
    for work in (state.load, state.versions, lambda: list_clusters(tmp_path / "data"), lambda: state.unlock(force=True)):
        error = refused(work)
        assert error.code == "state/unreadable"
        assert error.hint == f"ls -ld {tmp_path / 'data'}"
    assert list_clusters(tmp_path / "never") == []


def test_a_folder_that_cannot_be_made_is_explained(tmp_path: Path) -> None:
    (tmp_path / "clusters").write_text("in the way")
    state = StateFile(tmp_path, "demo", lambda: KEY)
    assert refused(lambda: saved(state)).code in ("state/not-writable", "state/unreadable")
    assert refused(lambda: state.lock("up")).code == "state/not-writable"


def test_deleting_leaves_nothing_and_twice_is_no_error(state: StateFile, tmp_path: Path) -> None:
    saved(state, 3)
    (state.folder / "logs").mkdir()
    (state.folder / "logs" / "a.log").write_text("x")
    state.lock("down")
    state.delete()
    state.unlock()
    state.delete()
    assert list((tmp_path / "clusters").iterdir()) == []
    assert state.load() is None


def test_clusters_are_listed_damaged_ones_too(tmp_path: Path) -> None:
    assert list_clusters(tmp_path) == []
    for name in ("zebra", "ant", "lost"):
        mine = StateFile(tmp_path, name, lambda: KEY)
        mine.save(mine.save(Record(cluster=name)))
    (tmp_path / "clusters" / "ant" / "record.sloth").write_bytes(b"rubbish")
    (tmp_path / "clusters" / "lost" / "record.sloth").unlink()
    (tmp_path / "clusters" / "only-logs").mkdir()
    assert list_clusters(tmp_path) == ["ant", "lost", "zebra"]


WRITER = """
import sys
import threading
import time
from dataclasses import replace
from pathlib import Path
from sloth.state.passphrase import KEY_PREFIX
from sloth.state.file_store import StateFile
from sloth.errors import StateError
from sloth.model.secret import Secret
state = StateFile(Path(sys.argv[1]), "demo", lambda: Secret(KEY_PREFIX + "k" * 43))
won = 0
sys.stdin.readline()
while won < int(sys.argv[2]):
    record = state.load()
    try:
        state.save(replace(record, runs=(*record.runs, {"by": sys.argv[3]})))
        won += 1
    except StateError as error:
        assert error.code == "state/changed-meanwhile", error.code
"""


def test_no_save_of_many_processes_is_lost(state: StateFile, tmp_path: Path) -> None:
    """Compare-and-swap under real contention: every save that was accepted is in the final record."""
    state.save(Record(cluster="demo"))
    writers = [
        subprocess.Popen(
            [sys.executable, "-c", WRITER, str(tmp_path), "8", str(number)],
            stdin=subprocess.PIPE,
            text=True,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        for number in range(3)
    ]
    for writer in writers:
        assert writer.stdin
        writer.stdin.write("go\n")
        writer.stdin.flush()
    for writer in writers:
        writer.communicate(timeout=120)
        assert writer.returncode == 0
    record = state.load()
    assert record
    assert record.revision == 25
    assert sorted(run["by"] for run in record.runs) == sorted("012" * 8)


KILLED = """
import os, sys
from dataclasses import replace
from pathlib import Path
from sloth.state.passphrase import KEY_PREFIX
from sloth.state.file_store import StateFile
from sloth.model.secret import Secret
calls = int(sys.argv[2])
def counted(real):
    def call(*args, **options):
        global calls
        calls -= 1
        if calls < 0:
            os.kill(os.getpid(), 9)
        return real(*args, **options)
    return call
state = StateFile(Path(sys.argv[1]), "demo", lambda: Secret(KEY_PREFIX + "k" * 43))
record = state.load()
for name in ("open", "fsync", "link", "replace", "unlink", "close"):
    setattr(os, name, counted(getattr(os, name)))
state.save(replace(record, ssh_public_key="after"))
"""


def test_killed_at_any_system_call_the_record_is_the_old_or_the_new_one(state: StateFile, tmp_path: Path) -> None:
    saved(state, 7)
    outcomes = set()
    for call in range(40):
        before = state.load()
        assert before
        run = subprocess.run(
            [sys.executable, "-c", KILLED, str(tmp_path), str(call)],
            timeout=60,
            check=False,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        after = state.load()
        assert after in (before, replace(before, revision=before.revision + 1, ssh_public_key="after"))
        outcomes.add((run.returncode, after == before))
        if run.returncode == 0:
            break
    assert outcomes == {(-9, True), (-9, False), (0, False)}
    saved(state)
    assert len([name for name in names(state.folder) if name.startswith("record.")]) == 1 + state_file.KEPT_REVISIONS
    assert not [
        name for name in names(state.folder) if name.endswith(".new")
    ]  # what the killed ones left went with the next save


def test_a_file_that_is_being_written_is_not_swept(tmp_path: Path) -> None:
    path = tmp_path / "record.sloth"
    for name in (".record.sloth.00c0ffee.new", ".record.sloth.new", ".record.sloth.00c0ffee.new.txt", ".other.00c0ffee.new"):
        (tmp_path / name).touch()
    with atomic_write.write_temp_file(path, b"first") as first:
        atomic_write.replace_file(path, b"second")
        os.replace(first, path)
    assert path.read_bytes() == b"first"
    assert names(tmp_path) == {"record.sloth", ".record.sloth.new", ".record.sloth.00c0ffee.new.txt", ".other.00c0ffee.new"}


def test_a_record_that_is_a_link_stays_one(state: StateFile, tmp_path: Path) -> None:
    record, real = saved(state), tmp_path / "disk" / "record"
    real.parent.mkdir()
    (state.folder / "record.sloth").rename(real)
    (state.folder / "record.sloth").symlink_to(real)
    assert state.load() == record
    record = saved(state, 2)
    assert (state.folder / "record.sloth").readlink() == real
    assert names(real.parent) == {"record"}
    assert not (state.folder / "record.1.sloth").is_symlink()
    assert state.revision(1).revision == 1
    real.rename(tmp_path / "gone")
    assert refused(state.load).code == "state/unreadable"  # its disk is missing: no new cluster
    (tmp_path / "gone").rename(real)
    state.delete()
    assert not real.exists() and not state.folder.exists()


def test_a_folder_that_is_a_link_is_deleted_with_what_it_leads_to(state: StateFile, tmp_path: Path) -> None:
    saved(state)
    state.folder.rename(tmp_path / "disk")
    state.folder.symlink_to(tmp_path / "disk")
    assert list_clusters(tmp_path) == ["demo"]
    state.lock("down")
    state.delete()
    assert not state.folder.is_symlink() and not (tmp_path / "disk").exists()


def test_who_waited_for_a_guard_that_was_deleted_takes_a_new_one(tmp_path: Path) -> None:
    """Else two would be inside: one with the deleted file, one with the new."""
    path = tmp_path / "folder" / "guard"
    inside: list[bool] = []

    def wait() -> None:
        with atomic_write.hold_flock(path):
            inside.append(path.exists())

    with atomic_write.hold_flock(path):
        waiting = threading.Thread(target=wait)
        waiting.start()
        time.sleep(0.1)
        shutil.rmtree(path.parent)
        assert inside == []
    waiting.join(10)
    assert inside == [True]
