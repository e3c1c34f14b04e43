"""Frequent runs never displace the log of another kind of run."""

import pytest

from sloth.runtime.rotate_run_logs import LOGS_KEPT, find_recent_logs, rotate_logs

COVERS = ("sloth/runtime/rotate_run_logs.py",)


def write_log(root, verb, number, *, changes):
    path = rotate_logs(root, "demo", verb, changes=changes).with_name(f"20260101T{number:06d}-{verb}.log")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    return path


@pytest.mark.parametrize(
    ("rare", "frequent", "changes"),
    [("upgrade", "status", False), ("certs", "certs", False), ("upgrade", "backup", True), ("addons-remove", "remove", True)],
)
def test_rare_log_outlives_frequent_runs(tmp_path, rare, frequent, changes):
    kept = write_log(tmp_path, rare, 0, changes=True)
    later = [write_log(tmp_path, frequent, number, changes=changes) for number in range(1, 60)]
    assert set(tmp_path.rglob("*.log")) == {kept, *later[-LOGS_KEPT:]}
    assert find_recent_logs(tmp_path, "demo") == [kept, later[-1]]
