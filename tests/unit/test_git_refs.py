"""An addon's `ref` is read as the real Git reads it."""

import re
import subprocess

import pytest

from sloth.config.validate_spec import build_published_schema
from sloth.errors import KubernetesError
from sloth.manifests.git_repository import clone
from sloth.model.spec import AddonSpec

COVERS = ("sloth/manifests/git_repository.py",)

TAGS = ("v1.2.0+build1", "@scope/shop@1.2.0", "20261229")


def test_tags_and_short_commits_give_their_files(tmp_path):
    def git(*words):
        command = ["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=test@example.com", *words]
        return subprocess.check_output(command, text=True).strip()

    git("init", "--quiet")
    for text in ("old", "new"):
        (tmp_path / "file").write_text(text)
        git("add", "file")
        git("commit", "-m", text)
    for tag in TAGS:
        git("tag", tag, "HEAD~")
    for number, ref in enumerate([*TAGS, git("rev-parse", "--short", "HEAD~")]):
        clone(AddonSpec(name="shop", git=tmp_path.as_uri(), ref=ref), tmp_path / str(number))
        assert (tmp_path / str(number) / "file").read_text() == "old"
    with pytest.raises(KubernetesError, match="cannot fetch 0123456789"):
        clone(AddonSpec(name="shop", git=tmp_path.as_uri(), ref="0123456789"), tmp_path / "unknown")


def test_the_schema_takes_tags_but_no_options_or_refspecs():
    pattern = build_published_schema()["$defs"]["addon"]["properties"]["ref"]["pattern"]
    candidates = (*TAGS, "--upload-pack=x", "+main", "a:b", "a b", "v*")
    assert tuple(ref for ref in candidates if re.search(pattern, ref)) == TAGS
