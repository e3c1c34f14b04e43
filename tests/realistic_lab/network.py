"""The lab's network, which has no route out, and containers on it that run programs from this machine's folders."""

from __future__ import annotations

import io
import subprocess
import tarfile
from collections.abc import Mapping
from contextlib import ExitStack
from importlib import import_module
from pathlib import Path

from sloth import registry
from sloth.config.load import load_recorded_spec

USER_ID = 4711
_FILES = {
    "etc/passwd": f"root:x:0:0::/:/bin/sh\noperator:x:{USER_ID}:{USER_ID}::/home/operator:/bin/bash\n",
    "etc/group": f"root:x:0:\noperator:x:{USER_ID}:\n",
}


def run(*words: str | Path, stdin: str | bytes = b"") -> str:
    """Run a command that must succeed, for as long as it takes. Return its output."""
    done = subprocess.run(words, input=stdin.encode() if isinstance(stdin, str) else stdin, capture_output=True, check=False)
    assert done.returncode == 0, f"{words} -> {done.returncode}\n{(done.stdout + done.stderr).decode(errors='replace')}"
    return done.stdout.decode().strip()


def describe_cluster(name: str, spec: Mapping[str, object]) -> dict[str, object]:
    """Return the document of a spec file."""
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": name}, "spec": spec}


class Network:
    """Has the name and label under which the local provider looks for it. `stack` deletes all that is created here."""

    def __init__(self, cluster: str, stack: ExitStack, subnet: str = "") -> None:
        local = import_module(f"{type(registry.provider('local')).__module__}.network")
        self.name = local.network_name(cluster)
        self._stack = stack
        spec = load_recorded_spec(describe_cluster(cluster, {"pools": [{"name": "h", "role": "control-plane", "count": 1}]})).spec
        options = ("--internal", "--label", f"sloth.cluster={cluster}")
        self.subnet = local.create(local.Docker(), spec, self.name, *options, fixed=subnet)
        self._image = f"sloth.test/empty:{cluster}"
        run("docker", "import", "-", self._image, stdin=_pack_empty_root())
        stack.callback(run, "docker", "rmi", self._image)

    def start_container(self, role: str, address: str, options: list[str], command: list[str]) -> str:
        """Start a container whose options mount a /usr. Return its name."""
        name = f"{self.name}-{role}"
        place = (f"--name={name}", f"--hostname={role}", f"--network={self.name}", f"--ip={address}")
        run("docker", "create", *place, "--cap-drop=ALL", *options, self._image, *command)
        self._stack.callback(run, "docker", "rm", "--force", "--volumes", name)
        run("docker", "start", name)
        return name


def _pack_empty_root() -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, mode in (("etc", 0o755), ("tmp", 0o1777)):
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = tarfile.DIRTYPE, mode
            archive.addfile(entry)
        for name in ("bin", "sbin", "lib", "lib64"):
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, f"usr/{name}"
            archive.addfile(entry)
        for name, text in _FILES.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))
    return packed.getvalue()
