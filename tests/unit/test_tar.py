import io
import tarfile

import pytest

from sloth.files.extract_tar_safely import extract

COVERS = ("sloth/files/extract_tar_safely.py",)


@pytest.fixture(autouse=True, params=["this Python", "Python 3.11.2"])
def python(request, monkeypatch):
    if request.param == "Python 3.11.2":
        monkeypatch.delattr(tarfile, "data_filter", raising=False)


def unpack(target, name, content=b"", **fields):
    member = tarfile.TarInfo(name)
    for field, value in {"size": len(content), **fields}.items():
        setattr(member, field, value)
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        archive.addfile(member, io.BytesIO(content))
    data.seek(0)
    with tarfile.open(fileobj=data) as archive:
        extract(archive, target)


def test_a_program_keeps_its_content_and_time_but_not_setuid(tmp_path):
    unpack(tmp_path, "./bin/run", b"text", mode=0o4777, mtime=1000)
    file = tmp_path / "bin/run"
    assert file.read_bytes() == b"text"
    assert file.stat().st_mode & 0o7777 == 0o755
    assert file.stat().st_mtime == 1000


@pytest.mark.parametrize(
    "member",
    [
        {"name": "../outside"},
        {"name": "a/../../outside", "type": tarfile.DIRTYPE},
        {"name": "link", "type": tarfile.SYMTYPE, "linkname": ".."},
        {"name": "link", "type": tarfile.LNKTYPE, "linkname": "../outside"},
        {"name": "pipe", "type": tarfile.FIFOTYPE},
    ],
)
def test_special_files_and_paths_outside_are_refused(tmp_path, member):
    with pytest.raises(tarfile.TarError):
        unpack(tmp_path / "target", **member)
    assert list(tmp_path.iterdir()) == []
