"""The real uv fills an image's layer. The "public" index here has a stranger's package of the private one's name."""

import base64
import os
import shutil
import subprocess
import tarfile
import threading
import zipfile
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from typer.testing import CliRunner
from uv import find_uv_bin

from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_container_image import OWN_PYTHON
from sloth.cli.main import app
from sloth.errors import SlothError
from sloth.operations.micro.dependencies import install
from sloth.operations.micro.dependencies.uv import configure_uv
from sloth.operations.micro.images.library_layers import Platform, build_dependencies_layer
from sloth.operations.micro.load_project import load_project
from tests.micro.unit.test_project import TABLE, write

HEAD = '[project]\nname = "shop"\nversion = "1"\n'
NEEDS = 'dependencies = ["common"]\n'
LIBRARY = '[project]\nname = "common"\nversion = "1"\n[build-system]\nrequires = ["uv_build"]\nbuild-backend = "uv_build"\n'
SOURCES = {
    "wheel": '[tool.uv.sources]\ncommon = {{path = "../private/common/common-1-py3-none-any.whl"}}',
    "folder": '[tool.uv.sources]\ncommon = {{path = "../common", editable = true}}',
    "git": '[tool.uv.sources]\ncommon = {{git = "file://{root}/common"}}',
    "workspace": "[tool.uv.sources]\ncommon = {{workspace = true}}",
    "index": '[tool.uv.sources]\ncommon = {{index = "own"}}\n'
    '[[tool.uv.index]]\nname = "own"\nurl = "{url}/private"\nexplicit = true',
}


class Index(SimpleHTTPRequestHandler):
    def send_head(self):
        if (
            self.path.startswith("/private")
            and self.headers["authorization"] != f"Basic {base64.b64encode(b'ann:sesame').decode()}"
        ):
            return self.send_error(401)
        return super().send_head()


def write_wheel(index, module, version="1", tag="py3-none-any", name="common"):
    (index / name).mkdir(parents=True, exist_ok=True)
    about = f"{name}-{version}.dist-info"
    with zipfile.ZipFile(index / f"{name}/{name}-{version}-{tag}.whl", "w") as wheel:
        wheel.writestr(module, "")
        wheel.writestr(f"{about}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        wheel.writestr(f"{about}/WHEEL", f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n")
        wheel.writestr(f"{about}/RECORD", f"{module},,\n")
    return Path(wheel.filename)


class Shop:
    def __init__(self, root, url=""):
        self.root, self.url, self.folder = root, url, root / "shop"

    def write(self, text):
        write(self.folder, {"pyproject.toml": f"{HEAD}{text.format(root=self.root, url=self.url)}\n{TABLE}"})

    def uv(self, *words):
        env = os.environ | {"UV_INDEX_URL": f"{self.url}/public", "VIRTUAL_ENV": str(self.folder / ".venv")}
        subprocess.run([find_uv_bin(), *words], cwd=self.folder, env=env, check=True)

    def build(self, architecture="amd64", python=OWN_PYTHON, *, refresh=False):
        store = Store(self.root / "deep/store")
        return build_dependencies_layer(store, Platform(architecture, python), load_project(self.folder), refresh=refresh)

    def list_modules(self, **options):
        with tarfile.open(self.build(**options).path) as tar:
            return {Path(name).stem for name in tar.getnames() if name.endswith(".py")} - {"__init__"}

    def refuse(self):
        with pytest.raises(SlothError) as raised:
            self.build()
        return f"{raised.value.summary}\n{raised.value.detail}"


@pytest.fixture
def shop(tmp_path, monkeypatch):
    write_wheel(tmp_path / "public", "stranger.py")
    write_wheel(tmp_path / "private", "ours.py")
    write(tmp_path / "common", {"pyproject.toml": LIBRARY, "src/common/__init__.py": "", "src/common/ours.py": ""})
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Index, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        url = f"http://127.0.0.1:{server.server_port}"
        write(tmp_path, {"pip.conf": f"[global]\nindex-url = {url}/public\n"})
        monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
        monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
        monkeypatch.setenv("UV_INDEX_OWN_USERNAME", "ann")
        monkeypatch.setenv("UV_INDEX_OWN_PASSWORD", "sesame")
        yield Shop(tmp_path, url)
        server.shutdown()


@pytest.mark.parametrize("locked", [False, True])
@pytest.mark.parametrize("source", SOURCES)
def test_a_library_comes_from_its_own_source(shop, source, locked):
    shop.write(NEEDS + SOURCES[source])
    if source == "workspace":
        write(shop.root, {"pyproject.toml": '[tool.uv.workspace]\nmembers = ["shop", "common"]'})
    for words in ("init", "add .", "-c user.name=a -c user.email=a@example.com commit -m a") if source == "git" else ():
        subprocess.run(["git", *words.split()], cwd=shop.root / "common", check=True)
    if locked:
        shop.uv("lock")
        shutil.rmtree(shop.root / "cache")
    assert shop.list_modules() == {"ours"}
    assert shop.build().sha256 == shop.build(refresh=True).sha256
    if source in ("folder", "workspace"):
        write(shop.root, {"common/src/common/later.py": ""})
        assert shop.list_modules() == {"ours", "later"}


def test_the_private_index_of_pip_counts_and_its_password_is_in_no_error(shop, monkeypatch):
    shop.write(NEEDS)
    assert shop.list_modules() == {"stranger"}
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", f"{shop.url}/private".replace("//", "//ann:sesame@"))
    assert shop.list_modules() == {"ours"}
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", f"{shop.url}/private".replace("//", "//ann:hunter2@"))
    assert "hunter2" not in shop.refuse()


def test_a_private_index_comes_before_those_that_pip_adds(shop, monkeypatch):
    shop.write(NEEDS)
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", "https://pypi.org/simple")
    assert configure_uv(shop.folder).variables["UV_EXTRA_INDEX_URL"] == f"{shop.url}/public"
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", f"{shop.url}/public")
    shop.write(NEEDS + '[[tool.uv.index]]\nname = "own"\nurl = "{url}/private"\ndefault = true')
    assert shop.list_modules() == {"ours"}


@pytest.mark.parametrize("before", ["[]", '["other"]'])
def test_a_library_that_is_added_to_a_lock_comes_from_the_private_index(shop, monkeypatch, before):
    write_wheel(shop.root / "public", "other.py", name="other")
    shop.write(f"dependencies = {before}")
    shop.uv("lock")
    monkeypatch.setenv("UV_DEFAULT_INDEX", f"{shop.url}/public")
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", f"{shop.url}/private".replace("//", "//ann:sesame@"))
    monkeypatch.setattr(install, "_link_sloth", lambda _: None)
    monkeypatch.chdir(shop.folder)
    shop.write('dependencies = ["common", "other"]')
    done = CliRunner().invoke(app, ["micro", "install"])
    assert done.exit_code == 0, done.output
    assert shop.list_modules() == {"ours", "other"}


def test_a_current_lock_keeps_its_index_where_pip_has_another(shop, monkeypatch):
    shop.write(NEEDS)
    shop.uv("lock")
    shutil.rmtree(shop.root / "cache")
    monkeypatch.setenv("PIP_INDEX_URL", f"{shop.url}/mirror")
    assert shop.list_modules() == {"stranger"}
    assert configure_uv(shop.folder).variables["UV_INDEX_URL"] == f"{shop.url}/mirror"


def test_dynamic_dependencies_count_once_they_are_locked(tmp_path, monkeypatch):
    shop = Shop(tmp_path)
    shop.write('dynamic = ["dependencies"]\n[tool.setuptools.dynamic]\ndependencies.file = "requirements.txt"')
    monkeypatch.chdir(write(shop.folder, {"requirements.txt": "six"}))
    done = CliRunner().invoke(app, ["micro", "install"])
    assert done.exit_code == 0, done.output
    assert shop.list_modules() == {"six"}


@pytest.mark.parametrize("kept_by", ["lock", "venv", "image"])
def test_a_newer_release_is_not_shipped_untested(shop, kept_by):
    shop.write(NEEDS)
    if kept_by == "image":
        shop.build()
    else:
        shop.uv("sync" if kept_by == "venv" else "lock")
    if kept_by == "venv":
        (shop.folder / "uv.lock").unlink()
    write_wheel(shop.root / "public", "newer.py", "2")
    assert shop.list_modules() == {"stranger"}
    assert shop.list_modules(refresh=True) == {"newer" if kept_by == "image" else "stranger"}


def test_a_changed_file_and_an_outdated_lock_are_refused(shop):
    shop.write(NEEDS + SOURCES["wheel"])
    shop.uv("lock")
    write_wheel(shop.root / "private", "changed.py")
    assert "hash" in shop.refuse().lower()
    shop.write(NEEDS + SOURCES["folder"])
    assert "does not match pyproject.toml" in shop.refuse()


def test_a_library_that_was_installed_by_hand_is_not_taken_from_the_index(shop, monkeypatch):
    shop.write(NEEDS)
    shop.uv("venv")
    shop.uv("pip", "install", "../common")
    assert "pyproject.toml:4: common in .venv" in shop.refuse()
    monkeypatch.chdir(shop.folder)
    assert "pyproject.toml:4: common in .venv" in CliRunner().invoke(app, ["micro", "install"]).output


@pytest.mark.parametrize("text", ['dependencies = ["sloth_micro"]', 'optional-dependencies.test = ["sloth"]'])
def test_install_asks_no_index_for_sloth(shop, monkeypatch, text):
    shop.write(text)
    monkeypatch.chdir(shop.folder)
    done = CliRunner().invoke(app, ["micro", "install"])
    assert (done.exit_code, "pyproject.toml:4" in done.output) == (10, True)


@pytest.mark.parametrize(
    ("text", "file", "told"),
    [
        ('dynamic = ["dependencies"]', "requirements.txt", "pyproject.toml:4: dynamic"),
        ("", "requirements.txt", "requirements.txt:1:"),
        ('[tool.poetry.dependencies]\ncommon = "1"', "a", "pyproject.toml:4: uv does not read"),
        (NEEDS + '[[tool.pdm.source]]\nname = "own"', "a", "pyproject.toml:5: uv does not read"),
        (NEEDS, "poetry.lock", "poetry.lock:1:"),
        ('dependencies = [\n"Sloth>=1"]', "a", "pyproject.toml:5: `sloth`"),
        (NEEDS + '[tool.uv.source]\ncommon = {{path = "../common"}}', "a", "line 5"),
        (NEEDS + '[tool.uv.sources]\ncommon = {{pth = "../common"}}', "a", "line 6"),
        (NEEDS + '[tool.uv.sources]\ncomon = {{path = "../common"}}', "a", "pyproject.toml:6: no dependency"),
    ],
)
def test_what_uv_would_not_follow_is_refused_with_its_place(shop, text, file, told):
    shop.write(text)
    write(shop.folder, {file: "common"})
    assert told in shop.refuse()


def test_a_library_that_would_hide_sloth_or_is_compiled_here_is_refused(shop):
    shop.write(NEEDS)
    write_wheel(shop.root / "public", "sloth/__init__.py")
    assert "would hide sloth.micro" in shop.refuse()
    wheel = write_wheel(shop.root / "built", "fast.so", tag="py3-none-linux_x86_64")
    backend = f"import shutil\ndef build_wheel(to, *_):\n    shutil.copy({str(wheel)!r}, to)\n    return {wheel.name!r}\n"
    own = LIBRARY.replace('["uv_build"]', '[]\nbackend-path = ["."]').replace("uv_build", "backend")
    write(shop.root / "common", {"pyproject.toml": own, "backend.py": backend})
    shop.write(NEEDS + SOURCES["folder"])
    assert "common has compiled code" in shop.refuse()


@pytest.mark.parametrize("head", [HEAD, "[project]\n"])
def test_dependencies_are_wheels_for_the_nodes_not_for_this_machine(tmp_path, head):
    wanted = ["sloth_micro>=0.1", "msgspec", "six; platform_machine == 'aarch64'", "idna; python_version < '3.13'", "h11==0.14.0"]
    write(tmp_path, {"shop/pyproject.toml": f"{head}dependencies = {wanted}\n{TABLE}"})
    with tarfile.open(Shop(tmp_path).build("arm64", "3.13").path) as tar:
        names = {Path(name).name for name in tar.getnames()}
    assert names >= {"_core.cpython-313-aarch64-linux-gnu.so", "six.py", "h11-0.14.0.dist-info"}
    assert not names & {"idna", "sloth"}


@pytest.mark.parametrize("words", [[], ["--update"]])
def test_a_locked_library_never_moves_to_another_index_unasked(shop, monkeypatch, words):
    def run():
        done = CliRunner().invoke(app, ["micro", "install", *words])
        return done.exit_code, " ".join(done.output.split())

    private, lock = f"{shop.url}/private".replace("//", "//ann:sesame@"), shop.folder / "uv.lock"
    write_wheel(shop.root / "public", "other.py", name="other")
    shop.write(NEEDS)
    shop.uv("lock", "--extra-index-url", private)
    before = lock.read_bytes()
    monkeypatch.setattr(install, "_link_sloth", lambda _: None)
    monkeypatch.chdir(shop.folder)
    shop.write('dependencies = ["common", "other"]')
    assert "not configured here" in run()[1]
    assert "pyproject.toml:4: common is locked from" in shop.refuse()
    with monkeypatch.context() as patch:
        patch.setenv("UV_INDEX", f"{shop.url}/public own={private}")
        code, told = run()
        assert (code, "another index" in told, "sesame" in told) == (10, True, False)
        assert (lock.read_bytes(), list(shop.folder.rglob("stranger.py"))) == (before, [])
        patch.setenv("UV_INDEX", private)
        assert (run()[0], len(list(shop.folder.glob(".venv/lib/*/*/ours.py")))) == (0, 1)
    for chosen in ('dependencies = ["other"]', NEEDS + SOURCES["wheel"]):
        lock.write_bytes(before)
        shop.write(chosen)
        assert run()[0] == 0


def publish_source(shop, module, tag="py3-none-any"):
    """Publish version 2 as a source archive only. Version 1 has a wheel."""
    wheel = write_wheel(shop.root / "built", module, "2", tag)
    backend = f"import shutil\ndef build_wheel(to, *_):\n    shutil.copy({str(wheel)!r}, to)\n    return {wheel.name!r}\n"
    own = LIBRARY.replace('["uv_build"]', '[]\nbackend-path = ["."]').replace("uv_build", "backend").replace('"1"', '"2"')
    write(shop.root / "common-2", {"pyproject.toml": own, "backend.py": backend})
    shutil.make_archive(shop.root / "public/common/common-2", "gztar", shop.root, "common-2")


@pytest.mark.parametrize("locked", [False, True])
def test_pure_python_without_a_wheel_is_built(shop, locked):
    publish_source(shop, "built.py")
    shop.write(NEEDS)
    if locked:
        shop.uv("lock")
    assert shop.list_modules() == shop.list_modules(architecture="arm64") == {"built"}


@pytest.mark.parametrize("system", ["linux_x86_64", "manylinux_2_17_x86_64", "any"])
def test_compiled_code_without_a_wheel_is_refused_whatever_its_tag(shop, system):
    publish_source(shop, "fast.so", f"py3-none-{system}")
    shop.write(NEEDS)
    assert "common has compiled code" in shop.refuse()


@pytest.fixture
def other_python():
    words = ["python", "find", "--no-project", "--system", "--show-version", f">=3.11,!={OWN_PYTHON}.*"]
    found = subprocess.run([find_uv_bin(), *words], capture_output=True, text=True, check=False)
    if found.returncode:
        pytest.skip("this machine has no second Python")
    return found.stdout.rpartition(".")[0]


def test_install_follows_the_pin_and_deletes_nothing_that_was_added_by_hand(shop, monkeypatch, other_python):
    def run(pin):
        write(shop.folder, {".python-version": pin})
        done = CliRunner().invoke(app, ["micro", "install"])
        return done.exit_code, [each.parent.parent.name for each in shop.folder.glob(".venv/lib/*/*/stranger.py")]

    shop.write(f'requires-python = ">=3.11"\n{NEEDS}')
    monkeypatch.setattr(install, "_link_sloth", lambda _: None)
    monkeypatch.chdir(shop.folder)
    assert run("3.98") == (12, [])
    assert run(OWN_PYTHON) == (0, [f"python{OWN_PYTHON}"])
    assert run(other_python) == (0, [f"python{other_python}"])
    shop.uv("pip", "install", write_wheel(shop.root / "built", "tool.py", name="tool"))
    assert run(OWN_PYTHON) == (10, [f"python{other_python}"])
    monkeypatch.setenv("UV_SYSTEM_PYTHON", "1")  # common in CI; it would make uv overlook .venv
    assert run("") == run(other_python) == (0, [f"python{other_python}"])
    assert list(shop.folder.glob(".venv/lib/*/*/tool.py"))
