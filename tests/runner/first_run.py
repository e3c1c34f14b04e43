"""What a new user does first, literally, where nothing of sloth has ever been: `python3 -m tests.runner.first_run`.

A new clone, an empty home, an unusual umask, no virtual environment, no Docker engine (one that runs is used, and said so).
It types the commands of the README's first block, then `make ui`.
Standard library only: no virtual environment is there yet.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

from tests.runner.homes import new_home
from tests.runner.prerequisites import succeeds

ROOT = Path(__file__).resolve().parents[2]
STOP = (
    "from sloth.operations.doctor.checks import stop_engine;"
    "from sloth.files.data_and_cache_directories import data_dir; stop_engine(data_dir())"
)


def first_block(readme: str) -> list[str]:
    """The commands of the first fenced block, without their comments."""
    block = re.search(r"^```\w*\n(.*?)^```$", readme, re.MULTILINE | re.DOTALL)
    assert block, "the README has no block of commands"
    lines = (re.sub(r"\s+#\s.*", "", line).strip() for line in block[1].splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def shell(command: str, folder: Path, env: Mapping[str, str], umask: int) -> None:
    """Type a command as it stands; leave with its exit code if it fails."""
    print(f"+ {command}", flush=True)
    started = time.monotonic()
    typed = ["bash", "-c", command]
    code = subprocess.run(typed, cwd=folder, env=env, umask=umask, stdin=subprocess.DEVNULL, check=False).returncode
    print(f"  {time.monotonic() - started:.0f} s", flush=True)
    if code:
        raise SystemExit(f"first run: `{command}` ended with {code}")


def read(command: list[str], folder: Path, env: Mapping[str, str], *, fine: tuple[int, ...] = (0,)) -> str:
    """What a command prints."""
    done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)
    assert done.returncode in fine, f"{command}: {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def healthy(sloth: Path, folder: Path, env: Mapping[str, str], *words: str) -> None:
    """Every node is Ready, and status has nothing to complain of."""
    data = json.loads(read([str(sloth), "status", "--output", "json", *words], folder, env))["data"]
    assert data["severity"] == "healthy", data["findings"]


def installed_compiled(python: Path, folder: Path, env: Mapping[str, str]) -> None:
    """No module is compiled while sloth starts: where byte code is not written at run time, each start would do it again."""
    told = subprocess.run(
        [str(python), "-v", "-c", "import sloth.cli.main, sloth.runtime.load_spec_and_state, sloth.ssh.step_batch_session"],
        cwd=folder,
        env={**env, "PYTHONDONTWRITEBYTECODE": "1"},
        capture_output=True,
        text=True,
        check=True,
    ).stderr
    assert "sloth/cli/__pycache__" in told, told
    assert re.findall(r"^# code object from (.*\.py)$", told, re.MULTILINE) == []


def left(cluster: str, env: Mapping[str, str]) -> dict[str, list[str]]:
    """How each kind of thing is deleted -> those that carry the cluster's label."""
    mark = ["--quiet", "--filter", f"label=sloth.cluster={cluster}"]
    kinds = {"rm --force --volumes": ["ps", "--all"], "network rm": ["network", "ls"], "volume rm": ["volume", "ls"]}
    found = {delete: read(["docker", *words, *mark], ROOT, env).split() for delete, words in kinds.items()}
    return {delete: names for delete, names in found.items() if names}


@contextmanager
def leaving_nothing(cluster: str, env: Mapping[str, str]) -> Iterator[None]:
    """`sloth down` has left nothing; after a failure, what is there goes without it."""
    try:
        yield
        assert left(cluster, env) == {}
    finally:
        for delete, names in left(cluster, env).items():
            subprocess.run(["docker", *delete.split(), *names], env=env, capture_output=True, check=False)


@contextmanager
def engine_stopped_after(python: Path, env: Mapping[str, str]) -> Iterator[None]:
    """End the Docker engine that sloth started for this home, and no other."""
    try:
        yield
    finally:
        if python.exists():
            subprocess.run([str(python), "-c", STOP], env=env, check=False)


def rename_demo(clone: Path) -> str:
    """The developer may have a cluster `demo` on the same engine, which this run must not delete."""
    name, spec = f"demo-{secrets.token_hex(3)}", clone / "templates/specs/demo.yaml"
    text, count = re.subn(r"(?m)^  name: demo\b", f"  name: {name}", spec.read_text("utf-8"))
    assert count == 1, f"{spec} names no cluster `demo`"
    spec.write_text(text, "utf-8")
    return name


def open_ui(clone: Path, env: Mapping[str, str]) -> None:
    """`make ui` installs the extra and serves the page."""
    print("+ make ui", flush=True)
    settings = {"cwd": clone, "env": {**env, "BROWSER": "true"}, "stdin": subprocess.DEVNULL, "start_new_session": True}
    with subprocess.Popen(["make", "ui"], stdout=subprocess.PIPE, text=True, **settings) as make:
        address = next((found[1] for line in make.stdout if (found := re.search(r"is at (http://[\d.:]+)", line))), "")
        assert address, "`make ui` printed no address"
        try:
            with build_opener(ProxyHandler({})).open(address, timeout=120) as page:
                assert b"<title>sloth</title>" in page.read()
        finally:
            os.killpg(make.pid, signal.SIGTERM)
            make.stdout.read()  # until the server has ended


def from_the_readme(folder: Path, env: Mapping[str, str], umask: int = 0o002) -> None:
    """The README's first block in a new clone."""
    clone = folder / "sloth"
    read(["git", "clone", "--quiet", str(ROOT), str(clone)], folder, env)
    commands = first_block((clone / "README.md").read_text("utf-8"))
    assert commands[0] == "make up" and commands[-1] == "make down", commands
    name = rename_demo(clone)
    with engine_stopped_after(clone / ".venv/bin/python", env), leaving_nothing(name, env):
        for command in commands[:-1]:
            shell(command.replace("--cluster demo", f"--cluster {name}"), clone, env, umask)
        healthy(clone / ".venv/bin/sloth", clone, env, "--cluster", name)
        installed_compiled(clone / ".venv/bin/python", clone, env)
        shell(commands[-1], clone, env, umask)
    open_ui(clone, env)


def main() -> None:
    """In a new home, with nothing in pip's cache."""
    started = time.monotonic()
    if succeeds("docker", "version"):
        print("a Docker engine is running already and is used: that sloth starts one is not tried this time", flush=True)
    with tempfile.TemporaryDirectory(prefix="sloth-first-", ignore_cleanup_errors=True) as name:
        folder = Path(name)
        with new_home({**os.environ, "PIP_CACHE_DIR": str(folder / "pip")}) as env:
            from_the_readme(folder, env)
    print(f"first run: all green in {time.monotonic() - started:.0f} s", flush=True)


if __name__ == "__main__":
    main()
