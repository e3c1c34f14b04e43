"""A simulated cluster: hosts behind one SSH server on loopback, a real API server, and sloth as a process."""

from __future__ import annotations

import asyncio
import json
import os
import resource
import subprocess
import sys
import tempfile
import threading
import traceback
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

import asyncssh

from sloth.model.node_step_types import Feed, Result
from sloth.ssh.keys import generate_key_pair
from tests.fleet.simulator import OPTIONS
from tests.kube.real import MINORS
from tests.scale.api import Api
from tests.scale.batch import is_complete, read_script, read_steps, write_batch, write_beginning, write_ending
from tests.scale.host import SERVERS, Host
from tests.unit.commands import toy_state

SLOTH = (sys.executable, "-m", "tests.scale.driver")
COMMANDS = {
    "plan": ("plan",),
    "up": ("up",),
    "status": ("status",),
    "health": ("health",),
    "upgrade plan": ("upgrade", "plan", "--to", f"{MINORS[0]}.99"),  # without a target, it would skip its checks
    "nodes add": ("nodes", "add", "work", "--yes"),  # last: it changes the size
}
_ROOT = Path(__file__).resolve().parents[2]
_SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: large}}
spec:
  kubernetes: {{version: {version}}}
  artifacts: {{source: build}}
  network: {{pods: 10.48.0.0/13}}
  backup: {{schedule: never}}
  pools:
    - {{name: cp, role: control-plane, provider: local, count: {servers}}}
    - {{name: work, role: worker, provider: local, count: {workers}}}
"""


@dataclass
class Traffic:
    """What hosts and the API server were asked. Counters are by node; bytes are those of programs and their output."""

    round_trips: Counter[str] = field(default_factory=Counter)
    bytes: Counter[str] = field(default_factory=Counter)
    requests: list[str] = field(default_factory=list)


class _ApiTunnel(asyncssh.SSHServer):
    """Forwards every connection that sloth opens through a host to the API server."""

    def __init__(self, api: Api) -> None:
        self._port = urlsplit(api.server.connection.server).port

    def connection_made(self, connection):
        self._connection = connection

    def connection_requested(self, *_addresses):
        return self._connection.forward_connection("127.0.0.1", self._port)


class Lab:
    """The hosts, and the folder in which sloth runs."""

    def __init__(self, folder: Path, api: Api) -> None:
        self.folder = folder
        self.api = api
        self.hosts: dict[str, Host] = {}
        self.broken: set[str] = set()  # hosts whose shell exits at once
        self.env = {name: value for name, value in os.environ.items() if name == "SLOTH_CACHE_DIR" or "SLOTH_" not in name}
        self.env |= {"SLOTH_DATA_DIR": str(folder / "data"), "SLOTH_VERSION_CHECK": "off", "PYTHONPATH": str(_ROOT)}
        self._key = generate_key_pair("lab")
        self._traffic = Traffic()

    def grow(self, nodes: int) -> None:
        """Bring the cluster to that size with `sloth up`."""
        spec = _SPEC.format(version=self.api.version, servers=len(SERVERS), workers=nodes - len(SERVERS))
        (self.folder / "sloth.yaml").write_text(spec)
        done = self.run("up", "--yes")
        assert done.returncode == 0, done.stderr[-5000:]

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*SLOTH, *arguments], cwd=self.folder, env=self.env, capture_output=True, text=True, check=False)

    @contextmanager
    def count_traffic(self) -> Iterator[Traffic]:
        """The counts are complete when the block ends."""
        before = len(self.api.list_requests())
        traffic = self._traffic = Traffic()
        yield traffic
        traffic.requests = self.api.list_requests()[before:]
        self._traffic = Traffic()

    async def listen(self) -> asyncssh.SSHAcceptor:
        acceptor = await asyncssh.listen(
            "127.0.0.1",
            0,
            server_host_keys=[asyncssh.import_private_key(self._key.private.reveal())],
            authorized_client_keys=asyncssh.import_authorized_keys(self._key.public),
            server_factory=lambda: _ApiTunnel(self.api),
            process_factory=self._serve,
            encoding=None,
            **OPTIONS,
        )
        lab = {"port": acceptor.get_port(), "private": self._key.private.reveal(), "public": self._key.public}
        (self.folder / "lab.json").write_text(json.dumps(lab))
        return acceptor

    async def _serve(self, process: asyncssh.SSHServerProcess[bytes]) -> None:
        name = process.get_extra_info("username")
        if name in self.broken:
            process.exit(1)
            return
        if name not in self.hosts:
            self.hosts[name] = Host(name, self.api, self._key.public, self.folder / "hosts" / name)
        received = b""
        while not is_complete(received) and (piece := await process.stdin.read(1 << 20)):
            received += piece
        program = received.decode(errors="replace")
        process.stdout.write(write_beginning(program).encode())
        data = await process.stdin.read()
        answer = write_ending(program, await asyncio.to_thread(_run_program, self.hosts[name], program, data)).encode()
        self._traffic.round_trips[name] += 1
        self._traffic.bytes[name] += len(program) + len(data) + len(answer)
        process.stdout.write(answer)
        process.exit(0)


def _run_program(host: Host, program: str, data: bytes) -> Result:
    """Run a batch of steps, or a single script with its input."""
    if "sloth-batch " not in program:
        return toy_state.answer(host, Feed(title="", run=read_script(program), data=data))
    try:
        results = host.run(read_steps(program))
    except Exception:
        traceback.print_exc()
        results = [Result(exit=99, err=traceback.format_exc())]
    return Result(out=write_batch(program, results))


@contextmanager
def start_lab() -> Iterator[Lab]:
    """A lab without nodes. Nothing of it is left when the block ends."""
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sloth-scale-")))
        api = Api(folder)
        stack.callback(api.server.stop)
        api.prepare()
        lab = Lab(folder, api)
        runner = stack.enter_context(asyncio.Runner(loop_factory=asyncio.new_event_loop))
        stack.callback(runner.run(lab.listen()).close)
        loop = runner.get_loop()
        thread = threading.Thread(target=loop.run_forever, name="hosts")
        thread.start()
        stack.callback(thread.join)
        stack.callback(loop.call_soon_threadsafe, loop.stop)
        yield lab
