"""What a restore shows while it goes well."""

import contextlib
import io

from sloth.operations.backup.action_restore import restore_backup
from tests.unit.commands.restore_flow import DATA, MEMBER, standing

COVERS = ("sloth/operations/backup/action_restore.py",)


def test_present_data_that_cannot_be_read_shows_no_failure(tmp_path, monkeypatch):
    """No node of the old control plane works any more: that is why somebody restores."""
    world = standing(tmp_path, monkeypatch)
    for name, host in world.living().items():
        if name.startswith("cp-"):
            host.files.pop(MEMBER), host.files.pop(DATA)
            host._save()
    said = io.StringIO()
    with contextlib.redirect_stderr(said):
        restore_backup(world.options, "", survivor="", yes=True)
    text = said.getvalue()
    assert (
        "the current data cannot be backed up and is only moved aside on the nodes: no control-plane node of shop responds"
        in text
    )
    assert "✗" not in text and "FAILED" not in text
    [log] = (tmp_path / "data" / "logs" / "shop").glob("*-restore.log")
    assert "Find a control-plane node" in log.read_text()
