"""What releases store since 320f558d: the kit of an export, and the sealed lineage and inventory beside the backups."""

import shutil

import pytest

from sloth.backup.detect_vanished_backups import Inventory
from sloth.backup.storage import DirectoryLocation
from sloth.backup.track_restore_lineage import read_lineages
from sloth.state.file_store import StateFile
from sloth.state.passphrase import passphrase
from tests.compat.conftest import RELEASES
from tests.compat.test_stored import PASSPHRASE

COVERS = ("sloth/state/export_file.py", "sloth/backup/track_restore_lineage.py", "sloth/backup/detect_vanished_backups.py")


@pytest.mark.parametrize("release", [each for each in RELEASES if (each / "recovery").exists()], ids=lambda each: each.name)
def test_an_export_gives_a_new_machine_the_spec_the_lineage_and_the_inventory(release, sloth, tmp_path, monkeypatch):
    samples, data = release / "recovery", tmp_path / "data"
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(data))
    (tmp_path / "passphrase").write_text(PASSPHRASE, "utf-8")
    done = sloth("state", "import", str(samples / "export.sloth"), "--passphrase-file", "passphrase")
    assert done.exit == 0, done
    assert (tmp_path / "sloth.yaml").read_text() == (samples / "sloth.yaml").read_text()

    record = StateFile(data, "shop", lambda: passphrase(data)).load()
    folder = shutil.copytree(samples / "place", tmp_path / "place")
    place, restored = DirectoryLocation(folder), min(folder.glob("*Z.json"))
    lineages = read_lineages(place, "shop", record, place.names())
    assert lineages.current.source == restored.stem and not lineages.unreadable

    restored.unlink()
    inventory = Inventory(place, record, {"last": 5})
    assert inventory.is_sealed and inventory.find_vanished() == [restored.stem]
