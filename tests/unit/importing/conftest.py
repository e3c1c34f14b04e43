from datetime import date
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.actions import import_spec

SAMPLES = Path(__file__).parent / "samples"
MARK = "marked-Secret7"


def read_result(file, name=None, **environment):
    imported = import_spec(str(file), name, environment)
    document = yaml.safe_load(imported.text)
    return SimpleNamespace(
        text=imported.text,
        name=document["metadata"]["name"],
        spec=document["spec"],
        lost={omission.setting: omission.reason for omission in imported.report.lost},
        listed={omission.setting for omission in (*imported.report.lost, *imported.report.unneeded)},
    )


def edit(sample, old, new):
    text = (SAMPLES / sample).read_text()
    assert old in text
    return text.replace(old, new, 1)


@pytest.fixture(autouse=True)
def fixed_day(monkeypatch):
    """Which versions have support depends on the day."""
    monkeypatch.setattr(common_kubernetes_settings, "read_today", lambda: date(2026, 12, 30))


@pytest.fixture
def convert(tmp_path):
    def run(text, name=None, **environment):
        (tmp_path / "old").write_bytes(text if isinstance(text, bytes) else text.encode())
        return read_result(tmp_path / "old", name, **environment)

    return run
