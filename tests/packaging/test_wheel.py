"""One wheel that holds everything and nothing else; `sloth --help` that loads nothing heavy."""

import hashlib
import json
import os
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

COVERS = ("pyproject.toml", "tools/build_hook.py")

ROOT = Path(__file__).resolve().parents[2]
HEAVY = ("paramiko", "jsonschema", "cryptography", "pulumi", "yaml", "sloth.ssh", "sloth.state", "sloth.engine")
WEB_LIBRARIES = ("fastapi", "starlette", "uvicorn", "argon2", "authlib", "joserfc", "limits")
STATIC = "sloth/web/static/"


def tree(copy):
    """What git tracks and what is new but not ignored, and one file that is ignored."""
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, capture_output=True, check=True
    )
    for name in filter(None, listed.stdout.decode().split("\0")):
        if (ROOT / name).is_file():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            (copy / name).write_bytes((ROOT / name).read_bytes())
    (copy / "providers" / "planted.env").write_text("TOKEN=never-ship-me")
    (copy / ".gitignore").write_text((ROOT / ".gitignore").read_text() + "*.env\n")
    return copy


def build(copy, out, **more):
    """Wheel and sdist, by name."""
    command = [sys.executable, "-m", "hatchling", "build", "-d", str(out)]
    subprocess.run(command, cwd=copy, check=True, capture_output=True, **more)
    return {path.name: path for path in out.iterdir()}


@pytest.fixture(scope="session")
def built(tmp_path_factory):
    return build(tree(tmp_path_factory.mktemp("tree")), tmp_path_factory.mktemp("dist"))


@pytest.fixture(scope="session")
def wheel(built):
    return next(path for name, path in built.items() if name.endswith(".whl"))


def test_a_second_build_gives_the_same_bytes(built, tmp_path):
    """Elsewhere, at another time, by somebody with another umask."""
    (tmp_path / "again").mkdir()
    (tmp_path / "dist").mkdir()
    copy = tree(tmp_path / "again")
    for path in copy.rglob("*"):
        os.utime(path, (10**9, 10**9))
        path.chmod(path.stat().st_mode & 0o700)
    again = build(copy, tmp_path / "dist", umask=0o077)
    assert {name: path.read_bytes() for name, path in again.items()} == {name: path.read_bytes() for name, path in built.items()}


def test_only_sloth_at_the_top_level(wheel):
    tops = {name.split("/")[0] for name in zipfile.ZipFile(wheel).namelist()}
    assert {top for top in tops if not top.endswith(".dist-info")} == {"sloth"}


def test_every_plugin_and_template_is_in_the_wheel(wheel):
    shipped = set(zipfile.ZipFile(wheel).namelist())
    for kind in ("providers", "distributions", "addons", "templates"):
        tracked = subprocess.run(["git", "ls-files", kind], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
        assert [name for name in tracked if f"sloth/{name}" not in shipped and "templates/release/" not in name] == []


def test_wheel_and_sdist_hold_the_whole_ui(built, wheel):
    files = [path for path in (ROOT / STATIC).rglob("*") if path.is_file() and not path.name.endswith(".d.ts")]
    wanted = {path.relative_to(ROOT).as_posix() for path in files}
    shipped = {each.filename: each.file_size for each in zipfile.ZipFile(wheel).infolist() if each.filename.startswith(STATIC)}
    assert shipped.keys() == wanted
    assert sum(shipped.values()) < 1.5e6
    with tarfile.open(next(path for name, path in built.items() if name.endswith(".tar.gz"))) as sdist:
        names = {name.partition("/")[2] for name in sdist.getnames()}
    assert wanted <= names
    assert not [name for name in names if "node_modules" in name]


def test_vendored_files_have_checksums_and_licences(wheel):
    vendor = zipfile.Path(wheel, f"{STATIC}vendor/")
    sums = {
        hashlib.sha256(each.read_bytes()).hexdigest() + f"  {each.name}" for each in vendor.iterdir() if each.name != "SHA256SUMS"
    }
    assert sums == set((vendor / "SHA256SUMS").read_text().splitlines())
    libraries = json.loads((ROOT / "tools/web/package.json").read_text())["dependencies"]
    assert {f"{name} {version}" for name, version in libraries.items()} <= set(
        (vendor / "LICENSES.txt").read_text("utf-8").splitlines()
    )


def test_only_the_web_server_imports_its_libraries():
    """Whatever another verb runs is among these modules. The command `ui` is too: it imports its other two when it starts."""
    files = [path.relative_to(ROOT).with_suffix("").parts for path in (ROOT / "sloth").rglob("[!_]*.py")]
    skipped = ("web", "demo", "testing", "pulumi")  # Pulumi's SDK is slow to load
    modules = [".".join(parts) for parts in files if parts[1] not in skipped]
    modules = [name for name in modules if name not in ("sloth.cli.ui_accounts", "sloth.cli.ui_start")]
    with_own_extra = ("sloth.micro.", "sloth.operations.micro.", "sloth.assistant.mcp_server")  # which has some of the same
    modules = [name for name in modules if not name.startswith(with_own_extra)]
    code = f"""
import importlib, sys
for name in {modules!r}:
    importlib.import_module(name)
print(sorted(set(sys.modules) & set({WEB_LIBRARIES!r})), "sloth.fleet.manager" in sys.modules)
"""
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    assert done.stdout == "[] True\n"


def test_ignored_files_are_not_shipped(wheel):
    assert [name for name in zipfile.ZipFile(wheel).namelist() if name.endswith(".env")] == []


def test_the_wheel_runs_without_the_checkout(wheel, tmp_path):
    """Installed files only, in an isolated interpreter with a path of the wheel and the dependencies."""
    zipfile.ZipFile(wheel).extractall(tmp_path / "site")
    code = (
        f"import sys; sys.path.insert(0, {str(tmp_path / 'site')!r});"
        "from sloth import registry; print(registry.names('providers'), registry.provider('local').name)"
    )
    done = subprocess.run([sys.executable, "-P", "-c", code], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert "local" in done.stdout
    assert str(ROOT) not in done.stdout


def test_help_loads_nothing_heavy():
    code = (
        "import sys\n"
        "sys.argv = ['sloth', '--help']\n"
        "from sloth.cli.main import run\n"
        "try:\n    run()\nexcept SystemExit:\n    pass\n"
        f"print([m for m in sys.modules if m.startswith({HEAVY!r})])"
    )
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    assert done.stdout.splitlines()[-1] == "[]"


def test_a_plugin_folder_refuses_its_bare_name():
    done = subprocess.run([sys.executable, "-c", "import providers"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode != 0
    assert "sloth.registry" in done.stderr
