"""Runs the pod of a database with `replicas` with a real PostgreSQL, and does by hand what CloudNativePG does."""

import shutil
import subprocess

from tests.kube.workloads.conftest import eventually
from tests.postgres_server import AS_USER, Postgres

SEED, PRIMARY, STANDBY = "127.0.0.1", "127.0.0.2", "127.0.0.3"
ADMIN_PASSWORD = "admin's"
# As the operator's files, these make a server fail outside its pod.
_SETTINGS = "include 'custom.conf'\n"
_CUSTOM = "ssl = on\nssl_cert_file = '/controller/certificates/server.crt'\nwal_level = logical\n"
_RULES = "local all all trust\nhost replication sloth_admin all scram-sha-256\nhost all all all scram-sha-256\n"


class Archiver(Postgres):
    """The StatefulSet's pod. It shares its volume and port with the single server `single`."""

    def __init__(self, single, stack):
        super().__init__(single.volume, stack)
        self.log = single.volume.with_suffix(".archiver-log")
        self.sockets = self.env["PGHOST"]
        self.env |= {"PGPORT": single.env["PGPORT"], "PGHOST": PRIMARY, "PGPASSWORD": ADMIN_PASSWORD}
        self.env |= {"SLOTH_SOCKETS": self.sockets, "SLOTH_LISTEN": SEED}
        self._program = [*AS_USER, "sh", self.env["SLOTH_WAL"].replace("/wal", "/replicated")]

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*self._program, "run"], env=self.env, stdout=log, stderr=log, start_new_session=True)
        return self

    def call(self, *words):
        return subprocess.run([*self._program, *words], env=self.env, capture_output=True, text=True, check=False)

    def await_state(self, state):
        eventually(lambda: self.process.poll() is not None or self.call("state").stdout.strip() == state)
        assert self.process.poll() is None, self.log.read_text()

    def await_ready(self):
        eventually(lambda: subprocess.run(["test", "-e", f"{self.sockets}/ready"], check=False).returncode == 0)


class Operator:
    """A primary and a synchronous standby, which are copies of the seed."""

    def __init__(self, archiver, stack):
        self._archiver = archiver
        self._folders = {host: archiver.volume.with_name(f"{archiver.volume.name}-{host}") for host in (PRIMARY, STANDBY)}
        stack.callback(self.delete)

    def copy_seed(self):
        primary = self._folders[PRIMARY]
        self._run("pg_basebackup", "-h", SEED, "-D", primary, "--checkpoint=fast", "--no-sync")
        for name, text in {"postgresql.conf": _SETTINGS, "custom.conf": _CUSTOM, "pg_hba.conf": _RULES}.items():
            (primary / name).write_text(text)
        self.start(PRIMARY)

    def add_standby(self):
        name = "application_name=standby"
        self._run("pg_basebackup", "-d", name, "-D", self._folders[STANDBY], "-R", "--checkpoint=fast", "--no-sync")
        self.start(STANDBY)

    def start(self, host):
        folder = self._folders[host]
        options = f"-h {host} -k '' --ssl=off --fsync=off --synchronous-standby-names='ANY 1 (standby)'"
        self._run("pg_ctl", "start", "-D", folder, "-l", f"{folder}.log", "-o", options)

    def fail_over(self):
        """Lose the primary. The standby takes over its address, and the old primary returns as a copy."""
        for host in self._folders:
            self._stop(host)
        shutil.rmtree(self._folders[PRIMARY])
        self._folders[STANDBY].rename(self._folders[PRIMARY])
        (self._folders[PRIMARY] / "postgresql.auto.conf").write_text("")
        self.start(PRIMARY)
        self._run("pg_ctl", "promote", "-D", self._folders[PRIMARY])
        self.add_standby()

    def try_as_application(self, query):
        command = ["psql", "-U", "sloth_app", "-Atqc", query]
        return subprocess.run(
            command, env=self._archiver.env | {"PGPASSWORD": "first"}, capture_output=True, text=True, check=False
        )

    def ask(self, query):
        done = self.try_as_application(query)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def delete(self):
        for host, folder in self._folders.items():
            self._stop(host)
            shutil.rmtree(folder, ignore_errors=True)

    def _stop(self, host):
        if (self._folders[host] / "postmaster.pid").exists():
            self._run("pg_ctl", "stop", "-D", self._folders[host], "-m", "immediate")

    def _run(self, *words):
        self._archiver.run(*AS_USER, *map(str, words))
