"""`--at` reads a time completely, or refuses it."""

from datetime import UTC, datetime

import pytest

from sloth.backup.wal.recovery_target import parse_recovery_target
from sloth.errors import UsageError

COVERS = ("sloth/backup/wal/recovery_target.py",)

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC).timestamp()


@pytest.mark.parametrize(
    "time", ["T12:00:00Z", " 12:00", " 12:00:00 UTC", "T13:00:00.0+01:00", " 13:00:00+01", " 14:00 +0200", " 12:00:00 +0000 UTC"]
)
def test_usual_forms_are_read(time):
    assert parse_recovery_target(f"2026-01-31{time}") == NOON


@pytest.mark.parametrize(
    "text",
    [
        "2026-01-31+02:00",
        "2026-01-31-05:00",
        "2026-01-31 02:30:00.123456 PM+02:00",
        "2026-01-31T12:00:00.123456789 CET+02:00",
        "2026-01-31T12:00+02:00 UTC",
        "17690108001",
        "2026-01-31 12:00 CET",
    ],
)
def test_time_that_is_only_partly_understood_is_refused(text):
    with pytest.raises(UsageError, match="--at must be"):
        parse_recovery_target(text)
