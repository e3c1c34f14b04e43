"""Runs the start script of the template `postgres` with a real PostgreSQL, as a process on loopback."""

import os
import signal
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import yaml

from sloth.applications.postgres import render_database
from tests import tools
from tests.kube.workloads.conftest import eventually
from tests.ports import free_port
from tests.runner.suites import ROOT

# PostgreSQL refuses root, and no other user can read root's cache.
AS_USER = [] if os.geteuid() else ["unshare", "--map-user=nobody"]


def show_released(commit, path):
    shown = subprocess.run(["git", "show", f"{commit}:{path}"], cwd=ROOT, capture_output=True, text=True, check=False)
    if shown.returncode:
        tools.missing(f"this clone lacks commit {commit}: git fetch --unshallow")
    return shown.stdout


def read_released_scripts(commit):
    """Return the data of a database's ConfigMap in an earlier release."""
    return list(yaml.safe_load_all(show_released(commit, "addons/postgres/manifests/database.yaml")))[1]["data"]


class Postgres:
    """The pod of a database whose volume is a folder."""

    def __init__(self, volume, stack, password="first", major=18, programs="18", extensions=()):
        self.volume, self.process = volume, None
        self.log = volume.with_suffix(".log")
        values = {"version": major, "extensions": list(extensions)}
        objects = {item["kind"]: item for item in render_database("db", "default", values, {})}
        scripts = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self._scripts = scripts
        self.use_scripts(objects["ConfigMap"]["data"])
        variables = objects["StatefulSet"]["spec"]["template"]["spec"]["containers"][0]["env"]
        self.env = {each["name"]: each.get("value", password).replace("/var/lib/postgresql", str(volume)) for each in variables}
        self.env |= {
            "PATH": f"{tools.conda('postgresql', programs)}:/usr/bin:/bin",
            "SLOTH_WAL": str(scripts / "wal"),
            "LANG": "C.UTF-8",
            "PGHOST": stack.enter_context(tempfile.TemporaryDirectory()),  # the path of a socket must be short
            "PGPORT": str(free_port()),
        }
        stack.callback(self.stop)

    def use_scripts(self, data):
        """Start from now on with this data of the ConfigMap."""
        for name, text in data.items():
            (self._scripts / name).write_text(text)
        self.script = data["start"]

    def use_release(self):
        """Start from now on as the pod of release 0.3.0 does."""
        self.use_scripts(read_released_scripts("a13c5b60"))
        del self.env["SLOTH_WAL"]
        self.env["PGUSER"] = "postgres"
        return self

    def launch(self):
        words = [*AS_USER, "sh", "-c", self.script, "sh", "--listen-addresses=127.0.0.1"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(words, env=self.env, stdout=log, stderr=log, start_new_session=True)
        return self.process

    def start(self):
        process = self.launch()
        eventually(lambda: process.poll() is not None or "ready to accept" in self.log.read_text())
        assert process.poll() is None, self.log.read_text()
        return self

    def stop(self, how=signal.SIGINT):
        if self.process and self.process.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, how)
            self.process.wait(120)

    def run(self, *words, stdin="", cwd=None, **env):
        """Run a program as `exec` would, and return its output."""
        done = subprocess.run(words, input=stdin, cwd=cwd, env=self.env | env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def exec(self, _pod, command, _namespace=None, *, container, stdin=()):
        """Stand in for the method of the Kubernetes client."""
        done = subprocess.run(command, input=b"".join(stdin), env=self.env, capture_output=True, check=False)
        return SimpleNamespace(code=done.returncode, stdout=done.stdout, stderr=done.stderr)

    def ask(self, query):
        return self.run("psql", "-Atc", query)

    def finish_segment(self):
        """Do what `archive_timeout` does, and wait for the archiver."""
        segment = self.ask("select pg_walfile_name(pg_switch_wal() - 1)")
        eventually(lambda: self.ask(f"select last_archived_wal >= '{segment}' from pg_stat_archiver") == "t")
