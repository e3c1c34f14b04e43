"""What `make test` says first."""

import pytest

from tests import prerequisites


@pytest.mark.parametrize(("ci", "code"), [("", 0), ("true", 1)])
def test_bare_machine_is_told_every_gap_and_fails_only_in_ci(ci, code, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CI", ci)
    assert prerequisites.main() == code
    printed = capsys.readouterr().out
    for gap in (prerequisites.DOCKER, *prerequisites.PROGRAMS):
        assert f"no {gap.name}:" in printed
        assert gap.remedy in printed


def test_ci_passes_without_the_public_files(monkeypatch):
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr(prerequisites, "find_gaps", lambda: [prerequisites.PUBLIC_FILES])
    assert prerequisites.main() == 0
