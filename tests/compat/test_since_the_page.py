"""What releases have since cefce0f8: logins, waiting plans and copies of volumes."""

import hashlib
import io
import json
import shutil
import tarfile
from pathlib import Path

import pytest

from sloth.backup.decrypt_and_verify_stream import verify_chunks
from sloth.backup.state_entries import get_current_keys
from sloth.web.login.user_session_database import Store
from sloth.web.login.users import Users
from tests.compat.conftest import COMMITS, RELEASES
from tests.compat.test_stored import PASSPHRASE
from tests.unpacking import read_copy

COVERS = (
    "sloth/web/login/user_session_database.py",
    "sloth/web/login/users.py",
    "sloth/fleet/plans/store.py",
    "sloth/backup/decrypt_and_verify_stream.py",
)


@pytest.fixture(params=RELEASES[COMMITS.index("cefce0f8") :], ids=lambda folder: folder.name)
def release(request):
    return request.param


def test_a_user_logs_in_and_has_their_token(free, sloth):
    folder = free.directory / "data/ui"
    assert list(Users(Store(folder)).verify("member", PASSPHRASE).groups) == ["shop"]
    Store(folder).change("UPDATE sessions SET expires = 1e10")  # the sample has aged
    [token] = sloth("ui", "tokens", "list", "--output", "json").data
    assert token["id"] == json.loads(Path("token.json").read_text())["id"]


def test_a_waiting_plan_is_listed_and_can_be_rejected(free, sloth):
    [file] = Path("data/plans").glob("*/*.json")
    expires = json.loads(file.read_text())["plan"]["expires"]
    file.write_text(file.read_text().replace(expires, "2999-01-01T00:00:00Z"))  # the sample has aged
    assert file.stem in sloth("approve", "--output", "json").stdout
    assert sloth("approve", file.stem, "--reject").exit == 0
    assert not file.exists()


@pytest.mark.needs("openssl")
def test_a_backup_has_its_volume(free, sloth):
    place = shutil.copytree("backup-with-volume", Path("data/backups/shop"), dirs_exist_ok=True)
    [backup] = sloth("backup", "list", "--output", "json").data["backups"]
    assert (backup["volumes"], backup["problem"]) == (["default/orders"], "")
    [copy] = place.glob("*volume*")
    key, stored = get_current_keys(free.state.load()).key, copy.read_bytes()
    verify_chunks([stored], sha256=hashlib.sha256(stored).hexdigest(), key=key, title=copy.name)
    packed = read_copy(copy, key)
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        assert tar.extractfile("./orders.txt").read() == b"three orders"
