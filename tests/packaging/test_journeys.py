"""The files that docs/architecture.md sends a reader to exist."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def test_architecture_page_names_existing_paths():
    page = (ROOT / "docs/architecture.md").read_text()
    paths = re.findall(r"`((?:sloth|providers|distributions|tests|tools)/[a-z0-9_/.]+)`", page)
    assert paths
    assert [path for path in paths if not (ROOT / path).exists()] == []
