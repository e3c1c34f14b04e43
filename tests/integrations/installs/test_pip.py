"""pip installs sloth outside any checkout: from a wheel, which creates a cluster, and from a Git address."""

import os
import re
import secrets
import sys

import pytest

from tests.runner.first_run import ROOT, healthy, installed_compiled, leaving_nothing, read, shell
from tests.runner.homes import new_home

PRIVATE = 0o077  # umask


def install(package, place, env, umask):
    read([sys.executable, "-m", "venv", str(place / "env")], place, env)
    shell(f"env/bin/pip install --quiet {package}", place, env, umask)
    return place


def contents(place):
    """Path and digest of each file that came with the package, its list of dependencies too; not of what pip writes itself."""
    [record] = (place / "env").glob("lib/python*/site-packages/sloth_kubernetes-*.dist-info/RECORD")
    by_pip = re.compile(r"dist-info/(direct_url\.json|INSTALLER|REQUESTED),")
    return sorted(
        line for line in record.read_text("utf-8").splitlines() if re.match(r"\w.*,sha256=", line) and not by_pip.search(line)
    )


@pytest.fixture(scope="module")
def env():
    with new_home({key: value for key, value in os.environ.items() if key != "SLOTH_CHECKOUT"}) as env:
        yield env


@pytest.fixture(scope="module")
def clone(tmp_path_factory, env):
    folder = tmp_path_factory.mktemp("clone")
    read(["git", "clone", "--quiet", str(ROOT), "."], folder, env)
    return folder


@pytest.fixture(scope="module")
def from_wheel(tmp_path_factory, clone, env):
    folder = tmp_path_factory.mktemp("wheel")
    read([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)], clone, env)
    return install(f"'{next(folder.glob('*.whl'))}'", folder, env, PRIVATE)


def test_wheel_is_compiled_at_install(from_wheel, env):
    installed_compiled(from_wheel / "env/bin/python", from_wheel, env)


def test_wheel_creates_a_healthy_cluster(from_wheel, env):
    name, here = f"t{secrets.token_hex(3)}", {**env, "PATH": f"{from_wheel / 'env/bin'}:{env['PATH']}"}
    with leaving_nothing(name, here):
        for command in (f"sloth init {name} > sloth.yaml", "sloth validate", "sloth doctor --fix --yes", "sloth up"):
            shell(command, from_wheel, here, PRIVATE)
        healthy(from_wheel / "env/bin/sloth", from_wheel, here)
        shell("sloth down --yes", from_wheel, here, PRIVATE)


def test_git_address_installs_the_files_of_the_wheel(from_wheel, clone, env, tmp_path):
    assert contents(install(f"--no-deps 'git+file://{clone}'", tmp_path, env, 0o022)) == contents(from_wheel)
