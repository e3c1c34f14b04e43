"""A checkout with the spec of a toy cluster, its repository, and a colleague's clone."""

import json
import os
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

from sloth.fleet import cluster_sources
from sloth.fleet.plans import run_sloth_subprocess
from sloth.kube import Connection
from sloth.model.secret import Secret
from sloth.runtime import connect_kubernetes_client
from tests.web import toys

SPEC = """# The shop's cluster.
apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: demo}}
spec:
  git: {git}
  pools:
    - {{name: cp, role: control-plane, provider: local, count: 1}}
    - {{name: work, role: worker, provider: local, count: {workers}}}  # enough for now
"""
IDENTITY = ("-c", "user.name=Jo", "-c", "user.email=jo@example.com")


def git(folder, *words):
    done = subprocess.run(["git", "-C", folder, *IDENTITY, *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def write_spec(workers=1, **settings):
    return SPEC.format(git=json.dumps(settings), workers=workers)


def write_files(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if text is None:
            (folder / name).unlink()
        else:
            (folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())


def read_all(folder):
    """Every file with its content and time, also those of .git."""
    return {path: (path.read_bytes(), path.stat().st_mtime_ns) for path in folder.rglob("*") if path.is_file()}


def isolate(patch):
    """From the settings and tokens of whoever runs the tests."""
    for name in list(os.environ):
        if name.startswith(("GIT_", "GH_", "GITHUB_", "GITLAB_", "GITEA_", "GL_", "CI_SERVER", "XDG_CONFIG")):
            patch.delenv(name)
    patch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    patch.setenv("GIT_CONFIG_GLOBAL", os.devnull)


class Repository:
    """`mine` is the checkout in which sloth runs; the spec is in its folder `prod`."""

    def __init__(self, world, patch, project="team/clusters"):
        isolate(patch)
        self.world, self.root, self.project = world, world.directory / "forge", project
        self.bare, self.mine, self.theirs = self.root / f"{project}.git", world.directory / "mine", world.directory / "theirs"
        world.spec.unlink()
        git(world.directory, "init", "--quiet", "--bare", "--initial-branch=main", self.bare)
        git(world.directory, "clone", "--quiet", self.bare, self.theirs)
        git(self.theirs, "checkout", "--quiet", "-B", "main")
        self.commit({"prod/sloth.yaml": write_spec(), "README.md": "Clusters.\n"})
        git(world.directory, "clone", "--quiet", self.bare, self.mine)
        world.spec = self.mine / "prod/sloth.yaml"
        patch.chdir(world.spec.parent)

    def commit(self, files):
        """As the colleague; returns the commit."""
        write_files(self.theirs, files)
        git(self.theirs, "add", "--all")
        git(self.theirs, "commit", "--quiet", "--message", "Change it")
        git(self.theirs, "push", "--quiet", "origin", "HEAD")
        return git(self.theirs, "rev-parse", "HEAD")

    def pull(self):
        git(self.mine, "pull", "--quiet", "--ff-only", self.bare, "main")

    def show(self, branch, name):
        return subprocess.run(["git", "-C", self.bare, "show", f"{branch}:{name}"], capture_output=True, check=True).stdout

    def list_branches(self):
        return git(self.bare, "for-each-ref", "--format=%(refname:short)", "refs/heads").split()


def connect(patch, server, folder, token):
    """Have a real API server, whose files are in that folder, be the toy cluster's. Also for the processes of `sloth approve`."""
    authority = Path(folder, "certs/apiserver.crt").read_bytes()
    real = Connection(server, ca=authority, token=Secret(token), tls_server_name="kubernetes.default.svc", name="demo")
    patch.setattr(connect_kubernetes_client, "connection", lambda *_, **__: real)
    patch.setattr(cluster_sources, "connect_to_record", lambda *_, **__: real)
    patch.setenv("REAL_API", json.dumps([server, str(folder), token]))


def run_commands_on_toys(world, patch):
    """`sloth approve` starts sloth as a process."""
    patch.setenv("TOYS", json.dumps({"folder": str(world.directory), "kind": "plain"}))
    patch.setenv("PYTHONPATH", str(toys.ROOT))
    patch.setattr(run_sloth_subprocess, "PROGRAM", (sys.executable, "-m", __name__))


if __name__ == "__main__":
    connect(pytest.MonkeyPatch(), *json.loads(os.environ["REAL_API"]))
    runpy.run_path(toys.__file__, run_name="__main__")
