"""A release is the last commit of its version, and its section of the changelog is frozen."""

import re

import pytest

from sloth import __version__
from tests.runner.release_set import Passes
from tests.runner.suites import SUITES
from tools.release.changelog import split_sections
from tools.release.git import ROOT, git
from tools.release.tag import problems, release

COVERS = ("tools/release", "CHANGELOG.md", "changes", "sloth/__init__.py")

# These sections were finished later than a commit "Release VERSION".
FINISHED_LATER = {"0.1.0": "320f558d", "0.2.0": "320f558d"}


def read_wording(log):
    """Return the sections without the targets of their links, since pages may move."""
    return split_sections(re.sub(r"\]\(\S+?\)", "]", log))


def list_edited_sections(root, finished_later):
    """Return the versions whose section differs from that of their release, or is gone."""
    releases = re.findall(r"^Release (\d+\.\d+\.\d+) (\w+)$", git(root, "log", "--format=%s %H"), re.M)
    now = read_wording((root / "CHANGELOG.md").read_text())
    return [
        version
        for version, revision in (dict(releases) | finished_later).items()
        if now.get(version) != read_wording(git(root, "show", f"{revision}:CHANGELOG.md"))[version]
    ]


def test_released_sections_are_frozen():
    if not git(ROOT, "rev-list", "--ignore-missing", "--max-count=1", *FINISHED_LATER.values()):
        pytest.skip("this copy of the project lacks the commits of earlier releases")
    assert list_edited_sections(ROOT, FINISHED_LATER) == [], "describe later changes in changes/"


def test_a_released_version_gets_no_further_changes():
    is_released = __version__ in split_sections((ROOT / "CHANGELOG.md").read_text())
    assert not (is_released and list(ROOT.glob("changes/*.*.md"))), "set the next version in sloth/__init__.py"


@pytest.fixture
def project(tmp_path):
    """A repository that is ready for release 1.0.0."""
    root = tmp_path / "project"
    for name, text in {
        "sloth/__init__.py": '__version__ = "1.0.0.dev0"\n',
        "CHANGELOG.md": "# Changelog\n",
        "docs/upgrade-notes.md": "# Notes\n\n## Not released yet\n",
        "changes/a.fix.md": "Fixed a [fault](old.md).\n",
    }.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    git(root, "init")
    git(root, "config", "user.name", "tests")
    git(root, "config", "user.email", "tests@localhost")
    git(root, "add", ".")
    git(root, "commit", "--message", "Set the version")
    return root


@pytest.mark.parametrize(("old", "edited"), [("fault", ["1.0.0"]), ("## 1.0.0", ["1.0.0"]), ("old.md", [])])
def test_an_edit_after_the_release_is_noticed_without_a_tag(project, old, edited):
    release(project, "1.0.0")
    git(project, "tag", "--delete", "v1.0.0")
    log = project / "CHANGELOG.md"
    log.write_text(log.read_text().replace(old, "new"))
    git(project, "commit", "--all", "--message", "Edit the changelog")
    assert list_edited_sections(project, {}) == edited


def test_a_second_release_of_a_version_is_refused_without_a_tag(project):
    assert problems(project, "1.0.0") == []
    release(project, "1.0.0")
    git(project, "tag", "--delete", "v1.0.0")
    assert problems(project, "1.0.0") == ["CHANGELOG.md already has a section 1.0.0", "changes/ has no fragment"]


def test_the_release_outdates_no_pass_of_the_release_set(project):
    tested = Passes(project).locate(SUITES[0])
    release(project, "1.0.0")
    assert Passes(project).locate(SUITES[0]) == tested


def test_the_advised_push_takes_the_tag_along(project, tmp_path):
    git(tmp_path, "init", "--bare", "remote")
    release(project, "1.0.0")
    git(project, "push", "--follow-tags", str(tmp_path / "remote"), "HEAD")
    assert git(tmp_path / "remote", "tag") == "v1.0.0"
