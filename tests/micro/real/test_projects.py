"""What `new` and `generate` write is judged by the real pytest, ruff and mypy."""

import json
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from sloth.operations.micro.load_project import describe_project, load_project
from tests.micro.postgres import run_postgres
from tests.micro.server import ROOT, clean_environment

SLOTH = str(Path(sys.executable).with_name("sloth"))
WRONG_CALLS = """\
from shop.users import Users


async def use() -> int:
    users = Users.client()
    await users.one("x")
    return (await users.one(7)).name
"""


def run(folder, *words, code=0):
    command = [SLOTH, *words[1:]] if words[0] == "sloth" else [sys.executable, "-m", *words]
    done = subprocess.run(command, cwd=folder, env=clean_environment(), capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def mypy(tmp_path_factory):
    return "mypy", "--strict", "--cache-dir", str(tmp_path_factory.mktemp("mypy")), "."


@pytest.mark.parametrize(("template", "tests"), [("default", 3), ("minimal", 2), ("fastapi", 2)])
def test_a_generated_project_passes_its_checks(tmp_path, mypy, template, tests):
    run(tmp_path, "sloth", "micro", "new", "shop", "--template", template)
    folder = tmp_path / "shop"
    run(folder, "sloth", "micro", "generate", "service", "a b")
    added = run(folder, "sloth", "micro", "generate", "handler", "send", "-s", "a-b", "--method", "post", "-o", "json")
    assert json.loads(added)["data"]["path"] == "/a-b/send"
    assert [route.path for route in describe_project(load_project(folder))[-1].routes] == ["/a-b/{id}", "/a-b/send"]
    assert f"{tests} passed" in run(folder, "pytest", "-q", "-W", "error", "--disable-plugin-autoload")
    run(folder, "ruff", "check", "--extend-select", "E,I,B,UP")
    run(folder, "ruff", "format", "--check")
    run(folder, *mypy)


def run_own_tests(folder, **variables):
    env = {name: value for name, value in clean_environment().items() if name != "PYTHONPATH"} | variables
    done = subprocess.run([folder / ".venv/bin/pytest", "-q"], cwd=folder, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("template", ["default", "minimal", "fastapi"])
def test_a_project_passes_its_tests_in_its_own_environment(tmp_path, template):
    run(tmp_path, "sloth", "micro", "new", "my shop", "--template", template)
    folder = tmp_path / "my shop"
    run(folder, "sloth", "micro", "install")
    run(folder, "uv", "sync", "--frozen")  # which removes all that the lock lacks
    assert 'name = "sloth' not in (folder / "uv.lock").read_text()
    run_own_tests(folder)


def test_the_app_passes_its_checks_on_sqlite_and_postgresql(tmp_path, mypy):
    run(tmp_path, "sloth", "micro", "new", "shop", "--template", "app")
    folder = tmp_path / "shop"
    run(folder, "sloth", "micro", "install")
    run_own_tests(folder)
    with run_postgres("shop") as server:
        run_own_tests(folder, TEST_DATABASE_URL=f"postgresql://{server}/shop")
    run(folder, "ruff", "check", "--extend-select", "E,I,B,UP")
    run(folder, "ruff", "format", "--diff")
    run(folder, *mypy, "--python-executable", ".venv/bin/python")


def test_the_snippets_of_the_guide_run(tmp_path):
    snippets = re.findall(r"```python\n(.*?)```", (ROOT / "docs/guide/services.md").read_text(), re.S)
    first, arguments, blocking, awaiting, client, streaming, testing = snippets
    methods = "class Methods(Service):\n" + textwrap.indent(arguments + streaming, "    ")
    code = "\n".join([first, blocking, awaiting, client, methods, testing])
    run(tmp_path, "sloth", "micro", "new", "shop", "--template", "minimal")
    folder = tmp_path / "shop"
    (folder / "tests/test_guide.py").write_text((ROOT / "tests/micro/guide.py.txt").read_text().replace("# SNIPPETS", code))
    run(folder, "uv", "add", "--frozen", "pydantic[email]", "sqlalchemy[asyncio]", "aiosqlite")
    run(folder, "sloth", "micro", "install")
    run_own_tests(folder)


def test_a_call_with_the_wrong_type_fails_mypy(tmp_path, mypy):
    run(tmp_path, "sloth", "micro", "new", "shop")
    (tmp_path / "shop/use.py").write_text(WRONG_CALLS)
    errors = [line for line in run(tmp_path / "shop", *mypy, code=1).splitlines() if "error:" in line]
    assert [(line.split(":")[1], line.split()[-1]) for line in errors] == [("6", "[arg-type]"), ("7", "[return-value]")]
