"""The released samples, and the command line as it is installed."""

import io
import json
import shutil
import tomllib
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path

import pytest

from sloth.testing.kube import FakeKube
from tests.kube.world import kubeconfig
from tests.unit.commands.restore_flow import world_in

ROOT = Path(__file__).resolve().parents[2]
COMMITS = ("60df9f2", "47d5082", "cefce0f8", "c0d45f4c", "320f558d", "a13c5b60", "da5bc58e", "f8e909c1")
RELEASES = [Path(__file__).resolve().parent / commit for commit in COMMITS]


def copy_sample(sample, target):
    """Copy a sample, and make its data directory private, because Git does not keep such modes."""
    shutil.copytree(sample, target, dirs_exist_ok=True)
    for path in target.glob("data/**/*"):
        path.chmod(0o700 if path.is_dir() else 0o600)
    if (target / "data").exists():
        (target / "data").chmod(0o700)


@pytest.fixture(params=RELEASES, ids=lambda folder: folder.name)
def release(request):
    """The folder with the samples of one release."""
    return request.param


@dataclass(frozen=True)
class Done:
    """What came of a command line."""

    exit: int
    stdout: str
    stderr: str

    @property
    def data(self):
        """Of `--output json`."""
        assert self.exit == 0, self
        return json.loads(self.stdout)["data"]


@pytest.fixture
def sloth(monkeypatch):
    """`sloth("up", "--yes")`: what the installed script does, in this process."""
    module, _, function = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["scripts"]["sloth"].partition(":")

    def run(*words):
        monkeypatch.setattr("sys.argv", ["sloth", *words])
        out, err = (io.TextIOWrapper(io.BytesIO(), "utf-8", write_through=True) for _ in range(2))
        with redirect_stdout(out), redirect_stderr(err), pytest.raises(SystemExit) as ended:
            getattr(import_module(module), function)()
        said = [each.buffer.getvalue().decode() for each in (out, err)]
        return Done(ended.value.code or 0, *said)

    return run


@pytest.fixture
def stored(release, tmp_path, monkeypatch):
    """The data folder of the released sloth, with the machines of its cluster."""
    copy_sample(release / "stored", tmp_path)
    monkeypatch.chdir(tmp_path)
    return world_in(tmp_path, lambda _what: None, monkeypatch)


@pytest.fixture
def free(stored):
    """The same without the lock of the run that was killed."""
    (stored.directory / "data/clusters/shop/lock").unlink()
    return stored


@pytest.fixture
def server(tmp_path, monkeypatch):
    """An API server without objects, which the kubeconfig names."""
    with FakeKube() as made:
        (tmp_path / "kubeconfig").write_text(json.dumps(kubeconfig(made)))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        yield made
