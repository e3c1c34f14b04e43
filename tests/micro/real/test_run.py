"""`sloth micro run` and `token`, as a user types them."""

import json
import os
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from tests.micro.envoy import Echo, Gateway, envoy_program, load, route, send, short_folder, until
from tests.ports import free_port

STOP_SECONDS = 120
SHOP = """\
from fastapi import FastAPI
from msgspec import Struct
from sloth.micro import Service, get, on, post, publish

class Paid(Struct):
    amount: int

class Users(Service):
    paid = 0

    @get("/users/{id}", roles=["admin"], limit="100/s", cache="30s")
    async def one(self, id: int) -> str:
        return "v1"

    @get("/paid")
    async def total(self) -> int:
        return self.paid

    @on(Paid)
    async def count(self, paid: Paid) -> None:
        self.paid += paid.amount

class Orders(Service):
    @post("/orders")
    async def order(self) -> int:
        await publish(Paid(7))
        return await Users.client().total()

guest = FastAPI()

@guest.get("/pets", openapi_extra={"x-sloth": {"roles": ["vet"]}})
def pets() -> list[str]:
    return ["cat"]
"""


class Shell:
    """Types commands in a folder. `marker` is in the environment of all that they start."""

    def __init__(self, home):
        self.home, self.folder, self.port, self.marker = home, home, free_port(), f"RUN_TEST={home}".encode()
        path = f"{envoy_program().parent}{os.pathsep}{os.environ['PATH']}"
        self.env = os.environ | {"PATH": path, "RUN_TEST": str(home), "SLOTH_DATA_DIR": str(home / "state"), "TMPDIR": str(home)}

    def __call__(self, *words):
        command = [sys.executable, "-m", "sloth", "micro", *words]
        return subprocess.run(command, cwd=self.folder, env=self.env, capture_output=True, text=True, check=False, timeout=300)

    def token(self, role):
        return {"authorization": f"Bearer {self('token', '--role', role).stdout.strip()}"}

    def write(self, source, services):
        (self.folder / "shop.py").write_text(source)
        (self.folder / "pyproject.toml").write_text(f"[tool.sloth.micro]\nservices = {json.dumps(services)}\n")

    @contextmanager
    def running(self):
        command = [sys.executable, "-X", "faulthandler", "-m", "sloth", "micro", "run", "--port", str(self.port)]
        with (self.home / "output").open("w") as output:
            process = subprocess.Popen(command, cwd=self.folder, env=self.env, stdout=output, stderr=output)
        try:
            until(lambda: "gateway  http" in self.output or process.poll() is not None, 120)
            assert process.poll() is None, self.output
            yield process
        finally:
            process.terminate()
            try:
                process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                process.send_signal(signal.SIGABRT)  # prints where each thread is
                process.wait()
                pytest.fail(f"`run` did not stop:\n{self.output}")

    @property
    def output(self):
        return (self.home / "output").read_text()

    def processes(self):
        found = []
        for each in Path("/proc").glob("[0-9]*/environ"):
            with suppress(OSError):
                found += [each.parent.name] if self.marker in each.read_bytes().split(b"\0") else []
        return found


@pytest.fixture
def shell():
    with short_folder() as home:
        yield Shell(home)


def test_from_an_empty_folder_to_a_guarded_route_and_kill_leaves_no_process(shell):
    assert shell("new", "shop").returncode == 0
    shell.folder /= "shop"
    with shell.running() as process:
        token = shell.token("admin")
        assert [send(shell.port, "GET /users/1", headers).status for headers in ({}, token)] == [401, 200]
        assert "/users/{id}" in send(shell.port, "GET /api/docs/openapi.json").json["paths"]
        assert "shop/users.py:" in shell.output
        assert len(shell.processes()) > 2
        process.kill()
        until(lambda: not shell.processes())
    with Gateway() as deployed, Echo() as echo:
        deployed.serve([route("GET /users/{id}", roles=["admin"])], echo)
        assert deployed("GET /users/1", token).status == 401


def test_saves_reload_without_a_failed_request_and_mistakes_keep_the_old_version(shell):
    shell.write(SHOP, ["shop:Users", "shop:Orders", "shop:guest"])
    source = shell.folder / "shop.py"
    with shell.running() as process:
        admin = shell.token("admin")
        assert [send(shell.port, "GET /pets", each).status for each in (admin, shell.token("vet"))] == [403, 200]
        assert [send(shell.port, "GET /users/1", admin).headers["x-cache"] for _ in range(2)] == ["miss", "hit"]
        assert send(shell.port, "POST /orders").status in (200, 201)
        until(lambda: send(shell.port, "GET /paid").json == 7)
        with load(shell.port, "POST /orders", clients=1) as results:
            source.write_text(SHOP.replace('"v1"', '"v1'))
            until(lambda: "the last version keeps serving" in shell.output.partition("shop.py:13")[2])
            assert send(shell.port, "GET /users/2", admin).json == "v1"
            source.write_text(SHOP.replace("v1", "v2"))
            until(lambda: "reloaded" in shell.output)
            assert send(shell.port, "GET /users/1", admin).json == "v2"
            until(lambda: len(shell.processes()) <= 7)  # the old version has ended
        assert set(results) <= {200, 201}
        process.send_signal(signal.SIGINT)
        assert process.wait(STOP_SECONDS) == 0
    until(lambda: not shell.processes())
    assert "Traceback" not in shell.output


def test_a_busy_port_and_a_mistake_at_the_start_are_told(shell):
    shell.write("import nothing_like_this\n", ["shop:Users"])
    with socket.create_server(("127.0.0.1", shell.port)):
        done = shell("run", "--port", str(shell.port))
    assert (done.returncode, "already in use" in done.stderr, "sloth micro run --port" in done.stderr) == (2, True, True)
    done = shell("run", "--port", str(shell.port))
    assert (done.returncode, "shop.py:1" in done.stderr) == (10, True)
    until(lambda: not shell.processes())


SLOW = """\
import asyncio, os
from pathlib import Path
from sloth.micro import Service, get

VALUES = [os.environ[name] for name in "ABC"]

class Users(Service):
    async def on_start(self) -> None:
        await asyncio.sleep(2)

    async def on_stop(self) -> None:
        Path("stopped").touch()

    @get("/values")
    async def values(self) -> list[str]:
        return [*VALUES, Path("migrated").read_text()]

class Orders(Service):
    async def on_start(self) -> None:
        await Users.client().values()

    @get("/slow")
    async def slow(self) -> str:
        Path("asked").touch()
        while not Path("answer").exists():
            await asyncio.sleep(0.02)
        return "whole"
"""


def test_variables_migration_start_and_stop_come_in_order(shell):
    shell.write(SLOW, ["shop:Orders", "shop:Users"])
    with (shell.folder / "pyproject.toml").open("a") as file:
        file.write('migrate = "python migrate.py"\ndeploy.env = {A = "deploy", B = "deploy", SLOTH_BROKER = "wrong"}\n')
    (shell.folder / ".env").write_text("B=file\nC=file\n")
    shell.env["C"] = "shell"
    (shell.folder / "migrate.py").write_text("raise SystemExit('no such column')")
    done = shell("run", "--port", str(shell.port))
    assert (done.returncode, "no such column" in done.stdout, "migration failed" in done.stderr) == (10, True, True)

    (shell.folder / "migrate.py").write_text("import os; print(os.getenv('A'), os.getenv('B'), file=open('migrated', 'a'))")
    with shell.running() as process, ThreadPoolExecutor() as pool:
        assert send(shell.port, "GET /values").json == ["deploy", "file", "shell", "None file\n"]
        (shell.folder / ".env").write_text("B=saved\n")
        until((shell.folder / "stopped").exists, 120)
        assert send(shell.port, "GET /values").json == ["deploy", "saved", "shell", "None file\n"]
        (shell.folder / "stopped").unlink()
        answer = pool.submit(send, shell.port, "GET /slow")
        until((shell.folder / "asked").exists)
        process.send_signal(signal.SIGINT)
        until(lambda: "waiting for requests" in shell.output)
        (shell.folder / "answer").touch()
        assert (answer.result().json, process.wait(STOP_SECONDS)) == ("whole", 0)
    assert (shell.folder / "stopped").exists()
    assert "SIGTERM" not in shell.output


def test_a_new_app_is_served_whole_and_without_the_setting_the_start_names_what_is_left_out(shell):
    assert shell("new", "shop", "--template", "fastapi").returncode == 0
    shell.folder /= "shop"
    with shell.running():
        assert [send(shell.port, f"GET {path}").status for path in ("/docs", "/users/1")] == [200, 401]
        assert "not served" not in shell.output
        settings = shell.folder / "pyproject.toml"
        settings.write_text(settings.read_text().replace("owns =", "# owns ="))
        until(lambda: "reloaded" in shell.output)
        assert send(shell.port, "GET /docs").status == 404
        assert "not served: /openapi.json, /docs" in shell.output and 'owns = { "shop.api:app" = ["/"] }' in shell.output
