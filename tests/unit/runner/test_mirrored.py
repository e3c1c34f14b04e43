"""Tests and benchmarks compare sloth with the mirror's newest programs."""

import os

from tests.mirrored import find_newest

COVERS = ("tests/mirrored.py",)


def test_highest_version_wins_over_latest_file(tmp_path):
    files = [tmp_path / "kubectl" / version / "linux-amd64/kubectl" for version in ("v1.36.10", "v1.36.3", "v1.35.4")]
    for second, file in enumerate(files):
        file.parent.mkdir(parents=True)
        file.touch()
        os.utime(file, (second, second))
    assert find_newest("kubectl", tmp_path) == files[0]
    assert find_newest("etcd", tmp_path) is None
