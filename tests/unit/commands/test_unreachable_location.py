"""A place that does not answer is told at once: nothing is built, and no node is asked."""

import pytest

from sloth.errors import StateError
from sloth.model.common_command_options import Options
from sloth.operations.backup.action_create import create_backup
from sloth.operations.backup.action_restore import restore_backup

COVERS = ("sloth/operations/backup/action_create.py", "sloth/backup/storage.py")


@pytest.mark.parametrize(
    ("operation", "arguments"), [(restore_backup, {"name": "", "survivor": "", "yes": True}), (create_backup, {})]
)
def test_before_anything_is_begun(tmp_path, monkeypatch, operation, arguments):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "x")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "y")
    # A backup opens its run first, so that this failure is in the metrics too.
    work = "_store" if operation is create_backup else "run_context"
    monkeypatch.setattr(f"{operation.__module__}.{work}", lambda *_, **__: pytest.fail("it was begun"))
    spec = tmp_path / "sloth.yaml"
    spec.write_text(
        "apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {name: shop}\nspec:\n"
        '  backup: {schedule: never, to: "s3://b/shop?region=x&endpoint=http://127.0.0.1:9"}\n'
        "  pools: [{name: control, role: control-plane, count: 1}]\n"
    )
    with pytest.raises(StateError) as caught:
        operation(Options(files=(spec,), state_dir=tmp_path / "data"), **arguments)
    assert caught.value.code == "state/unreachable"
