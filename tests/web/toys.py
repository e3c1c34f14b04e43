"""A server whose runs are real processes of the command line, on toy machines.

`python -m tests.web.toys …` is that command line. While the file `hold` exists in the world's folder, it waits after each step
whose name has that file's text, and says so with the file `held`.
"""

import json
import os
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.addon_manager.definition import TEMPLATES, read_template
from sloth.cli.entry import run
from sloth.kube import Connection, threads
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from tests.kube.addons.toy import AddonWorld, only_hello
from tests.unit.commands import toy
from tests.unit.commands.member_flow import EtcdWorld, Saving
from tests.unit.commands.toy_upgrade import UpgradeWorld
from tests.unit.commands.world import World

ROOT = Path(__file__).parents[2]
KINDS = {"plain": World, "upgrade": UpgradeWorld, "etcd": EtcdWorld, "api": AddonWorld}


def install(patch, folder, kind, server="", token="", ca="", name="", tick=lambda _: None):
    """The kind `api` has the addon `hello`, and its Kubernetes is that server."""
    world = KINDS[kind](folder, tick, control=3 if kind == "etcd" else 1, name="shop" if kind == "etcd" else "demo").install(
        patch
    )
    if (folder / "passphrase").exists():
        patch.setenv("SLOTH_PASSPHRASE", (folder / "passphrase").read_text())
    if kind == "etcd":
        saving = Saving()
        patch.setattr(registry, "distribution", lambda name: saving)
    if kind == "api":
        for template in TEMPLATES:
            read_template(template)  # cached now: the toy catalogue lacks them
        patch.setattr(threads, "time", time)  # a deploy waits for something real
        place = only_hello(folder / f"catalogue-{os.getpid()}", patch)
        if (folder / "addon.yaml").exists():  # a later catalogue
            (place / "addon.yaml").write_text((folder / "addon.yaml").read_text())
        connection = Connection(server, token=Secret(token), ca=ca.encode(), tls_server_name=name)
        world.served(SimpleNamespace(connection=connection), patch)
        patch.setattr("sloth.fleet.cluster_sources.connect_to_record", lambda options: connection)
        patch.setattr(toy, "HANDLERS", [(r"toy kubectl get persistentvolumes .*", lambda *_: "end"), *toy.HANDLERS])
    return world


class Toys:
    """A world, and the server that knows it."""

    def __init__(self, world, site):
        self.world, self.site, self.http = world, site, site.http

    def start(self, verb, **values):
        return self.post(f"/clusters/{self.world.name}/runs", verb=verb, **values)

    def post(self, address, **body):
        answer = self.http.post(address, json=body)
        assert answer.status_code == 202, answer.text
        return answer.json()

    def finish(self, started):
        """The run when it has ended."""
        return wait_for(lambda: (found := self.http.get(f"/runs/{started['id']}").json())["state"] != "running" and found)

    def confirm(self, earlier, **body):
        return self.finish(self.post(f"/runs/{earlier['id']}/confirm", **body))

    def hold(self, step=": "):
        (self.world.directory / "held").unlink(missing_ok=True)
        (self.world.directory / "hold").write_text(step)

    def wait_until_held(self):
        wait_for((self.world.directory / "held").exists)

    def release(self):
        (self.world.directory / "hold").unlink(missing_ok=True)


def wait_for(condition):
    end = time.monotonic() + 180
    while not (found := condition()):
        assert time.monotonic() < end, "timed out"
        time.sleep(0.2)
    return found


@contextmanager
def serve_toys(patch, folder, kind="plain", *, kube=None, up=True):
    """Yield Toys. The server's working directory is not the spec's."""
    # Not at the top: every run would import the server.
    from sloth.cluster.create_or_update_cluster import bring_up
    from sloth.fleet import ClusterManager
    from sloth.fleet.plans import run_sloth_subprocess
    from tests.web.site import serve

    api = {}
    if at := kube and kube.connection:
        api = {"server": at.server, "token": at.token.reveal(), "ca": at.ca.decode(), "name": at.tls_server_name}
    world = install(patch, folder, kind, **api)
    (folder / "elsewhere").mkdir(exist_ok=True)
    patch.chdir(folder / "elsewhere")
    patch.setenv("TOYS", json.dumps({"folder": str(folder), "kind": kind, **api}))
    patch.setenv("PYTHONPATH", str(ROOT))
    patch.setattr(run_sloth_subprocess, "PROGRAM", (sys.executable, "-m", __name__))
    if up:
        bring_up(world.options, yes=True)
        world.hosts.clear()  # from now on other processes write their disks
    with serve(ClusterManager(Options(state_dir=folder / "data"))) as site:
        toys = Toys(world, site)
        try:
            yield toys
        finally:
            toys.release()


def _run_command():
    settings = json.loads(os.environ["TOYS"])
    folder = Path(settings.pop("folder"))

    def is_held(step):
        try:
            return (folder / "hold").read_text() in step
        except FileNotFoundError:
            return False

    def wait_while_held(step):
        while is_held(step):
            (folder / "held").touch()
            time.sleep(0.05)

    install(pytest.MonkeyPatch(), folder, **settings, tick=wait_while_held)
    if sys.argv[1] == "approve":  # starts commands itself
        from sloth.fleet.plans import run_sloth_subprocess

        run_sloth_subprocess.PROGRAM = (sys.executable, "-m", "tests.web.toys")
    run()


if __name__ == "__main__":
    _run_command()
