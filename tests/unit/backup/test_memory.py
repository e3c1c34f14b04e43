"""What the record remembers of backups survives being written and read, secrets as secrets."""

from sloth.backup.state_entries import (
    OperationResult,
    UnfinishedRestore,
    build_status_summary,
    get_current_keys,
    get_last_result,
    get_unfinished_restore,
    with_keys,
    with_last_backup,
    with_last_result,
    with_unfinished_restore,
)
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.print_command_output import print_backup_list, print_timers
from sloth.operations.health.print_command_output import print_backup_details
from sloth.state.record_json import dump_record, parse_record, to_masked_dict
from tests.unit.backup.material import keys

COVERS = ("sloth/operations/backup/print_command_output.py",)

EMPTY = Record(cluster="shop")


def full():
    record = with_last_backup(with_keys(EMPTY, keys()), "shop-20261125T172030Z", 1000)
    record = with_last_result(record, "verified", OperationResult(name="shop-20261125T172030Z", at=1100, seconds=2.5))
    return with_last_result(record, "restored", OperationResult(name="shop-20261125T172030Z", at=9000, seconds=95.0, behind=7300))


def test_it_comes_back_from_the_record_file():
    record = with_unfinished_restore(full(), UnfinishedRestore(name="a", begun=1, node="control-1"))
    again = parse_record(dump_record(record))
    assert get_current_keys(again) == keys()
    assert get_unfinished_restore(again) == get_unfinished_restore(record)
    assert get_last_result(again, "restored") == get_last_result(record, "restored")
    assert "PRIVATE" not in str(to_masked_dict(record))


def test_nothing_is_remembered_of_nothing():
    assert (
        get_current_keys(EMPTY),
        get_unfinished_restore(EMPTY),
        get_last_result(EMPTY, "verified"),
        build_status_summary(EMPTY, 5),
    ) == (None, None, None, None)
    assert with_unfinished_restore(full(), None) == full()


def test_two_restores_of_one_backup_are_told_apart():
    one, two = (UnfinishedRestore(name="a", begun=begun, node="n") for begun in (1, 2))
    assert one.id != two.id


def test_status_tells_rpo_and_rto(capsys):
    data = {"backup": build_status_summary(full(), 1000 + 3 * 3600)}
    assert data["backup"]["age"] == 10800
    assert data["backup"]["restored"] == {"name": "shop-20261125T172030Z", "at": 9000, "rto": 95.0, "rpo": 7300}
    print_backup_details(data, Options(no_color=True))
    said = capsys.readouterr().out
    assert "last 3 h ago" in said and "RTO 95 s, RPO 2 h" in said and "verified 1970-01-01T00:18:20Z" in said
    print_backup_details({"backup": None}, Options())
    assert capsys.readouterr().out == ""


def test_a_backup_of_a_time_to_come_is_no_new_one(capsys):
    data = {"backup": build_status_summary(full(), -7 * 86400)}
    assert data["backup"]["age"] is None
    print_backup_details(data, Options(no_color=True))
    assert "in the future" in capsys.readouterr().out


def test_only_a_restore_is_known(capsys):
    print_backup_details(
        {
            "backup": build_status_summary(
                with_last_result(EMPTY, "restored", OperationResult(name="a", at=1, seconds=1.0, behind=30)), 5
            )
        },
        Options(no_color=True),
    )
    assert capsys.readouterr().out.strip().splitlines()[0] == "backup: last restore 1970-01-01T00:00:01Z: RTO 1 s, RPO 30 s"


def test_tables(capsys):
    row = {
        "name": "shop-20261125T172030Z", "age": 5, "size": 20_000_000, "verified": "", "state": "whole", "volumes": ["a/b"],
        "missing_volumes": [], "damaged_volumes": [], "reasons": [], "notes": [], "unread": [],
    }  # fmt: skip
    partial = {**row, "state": "partial", "missing_volumes": ["a/c"], "reasons": ["a/c was [not] copied"]}
    data = {"cluster": "shop", "place": "file:///b", "backups": [row, partial]}
    print_backup_list(data, Options(no_color=True))
    lines = capsys.readouterr().out.splitlines()
    assert lines[2].split()[-5:] == ["19.1", "MiB", "1/2", "no", "partial"]
    assert lines[-1] == "shop-20261125T172030Z: a/c was [not] copied"
    print_backup_list({**data, "backups": []}, Options(no_color=True))
    assert "no backups at file:///b" in capsys.readouterr().out
    node = {"node": "control-1", "active": True, "last": 0, "next": 60, "result": "success", "sent": "", "said": ""}
    print_timers({"cluster": "shop", "schedule": "@daily", "nodes": [node]}, Options(no_color=True))
    assert "1970-01-01T00:01:00Z" in capsys.readouterr().out
    print_timers({"cluster": "shop", "schedule": "", "nodes": []}, Options(no_color=True))
    assert "no backup schedule" in capsys.readouterr().out
