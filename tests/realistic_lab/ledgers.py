"""Busy databases in the namespace `shop`: Debian's SQLite, and its MariaDB with the recipe of the publishing guide."""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

import yaml

from sloth.artifacts import write_oci_archive
from tests import tools
from tests.e2e.cluster import eventually
from tests.e2e.pages import DOCS
from tests.realistic_lab.lab import Lab

_RECIPE = re.search(r"## Add MariaDB.*?```yaml\n(.*?)```", (DOCS / "guide/publish.md").read_text(), re.S)[1]
[MARIADB_ENTRY] = yaml.safe_load(_RECIPE)["spec"]["addons"]
_PACKAGES = ("mariadb-server-core", "mariadb-server", "sqlite3", "dash", "bash", "coreutils", "sed", "grep", "hostname")
# Like the entry point of the official image, it starts as root, and creates the database and its user only once.
_ENTRYPOINT = """#!/bin/sh -e
mkdir -p /run/mysqld && chown mysql /run/mysqld /var/lib/mysql
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db --no-defaults --user=mysql --datadir=/var/lib/mysql --skip-test-db --skip-name-resolve
  echo "create database $MARIADB_DATABASE;" >/tmp/init
  echo "grant all on $MARIADB_DATABASE.* to $MARIADB_USER identified by '$MARIADB_PASSWORD';" >>/tmp/init
  set -- --init-file=/tmp/init
fi
exec mariadbd --no-defaults --user=mysql --datadir=/var/lib/mysql --skip-name-resolve --host-cache-size=0 "$@"
"""
_TABLES = "create table debits (note char(9)); create table credits (note char(9)); create index notes on debits (note)"
# A transaction is open nearly all the time, so a backup almost always meets half a transfer.
_TRANSFERS = """while echo "begin; insert into debits values ('$RANDOM');"; do
  sleep 0.05
  echo "insert into credits values ('$RANDOM'); commit;"
done"""


def write_image(folder: Path) -> Path:
    """Write an image with both databases under the name in the recipe, and return its archive."""
    texts = {
        "/start": _ENTRYPOINT,
        "/etc/passwd": "root:x:0:0::/root:/bin/sh\nmysql:x:999:999::/:/bin/sh\n",
        "/etc/group": "mysql:x:999:\n",
    }
    files = {name: folder / name.replace("/", "-") for name in texts}
    for name, text in texts.items():
        files[name].write_text(text)
    reference = f"docker.io/library/{MARIADB_ENTRY['values']['image']}"
    write_oci_archive.write_image(
        folder / "ledgers.tar", reference, files, entrypoint=["/start"], base=[tools.debian_layer(*_PACKAGES)]
    )
    return folder / "ledgers.tar"


@dataclass
class Ledger:
    """A database in which each transaction adds a row to `debits` and a row to `credits`."""

    lab: Lab
    pod: str
    client: str  # reads SQL from stdin

    def ask(self, query: str) -> str:
        return self._run(f"echo {shlex.quote(query)} | {self.client}")

    def wait_for_server(self) -> None:
        eventually(lambda: self.ask("select 1"), timeout=600, every=2)

    def start_writing(self) -> None:
        """Write until the container ends."""
        self.wait_for_server()
        self.ask(_TABLES)
        self._run(f"({_TRANSFERS} | {self.client}) >/dev/null 2>&1 </dev/null &")

        def check() -> None:
            assert self.count_transfers() > 20

        eventually(check, timeout=300)

    def count_transfers(self) -> int:
        """Return the number of transactions. Fails if the database has half a transaction."""
        debits, credits = re.findall(r"\d+", self.ask("select (select count(*) from debits), (select count(*) from credits)"))
        assert debits == credits
        return int(debits)

    def _run(self, script: str) -> str:
        return self.lab.kubectl("exec", "--namespace=shop", self.pod, "--", "bash", "-c", script)


class MariaDB(Ledger):
    def __init__(self, lab: Lab) -> None:
        super().__init__(lab, "deployment/mariadb", 'mariadb -N -u"$MARIADB_USER" -p"$MARIADB_PASSWORD" "$MARIADB_DATABASE"')

    def check_integrity(self) -> None:
        assert re.findall(r"(?m)\t(\w+\t\w+)$", self.ask("check table debits, credits extended")) == ["status\tOK"] * 2


class SQLite(Ledger):
    def __init__(self, lab: Lab, pod: str, journal_mode: str) -> None:
        super().__init__(lab, pod, "sqlite3 -bail -cmd '.timeout 60000' /data/ledger.db")
        self.journal_mode = journal_mode

    def start_writing(self) -> None:
        assert self.ask(f"pragma journal_mode = {self.journal_mode}") == self.journal_mode
        super().start_writing()

    def check_integrity(self) -> None:
        assert self.ask("pragma integrity_check") == "ok"
