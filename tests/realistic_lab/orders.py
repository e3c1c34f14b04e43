"""A database of the template `postgres` that takes ten writes a second."""

from __future__ import annotations

import json
import re
import time
from dataclasses import dataclass

from tests.e2e.cluster import eventually
from tests.realistic_lab.lab import Lab

CLAIM = "default/db"
# A quarter of the size is the limit of the waiting log.
ENTRY = {"name": "db", "use": "postgres", "namespace": "default", "values": {"size": "256Mi"}}
_TABLE = "create table if not exists orders (id serial primary key, at timestamptz default clock_timestamp(), item uuid)"
_WRITE = r"echo 'insert into orders (item) values (gen_random_uuid()) \watch 0.1' | setsid psql >/dev/null 2>&1 &"


@dataclass(frozen=True)
class Orders:
    """The table `orders`. All hosts have this machine's clock."""

    lab: Lab

    def ask(self, query: str) -> str:
        return self.lab.kubectl("exec", "db-0", "--", "psql", "-Atqc", query)

    def wait_for_server(self) -> None:
        eventually(lambda: self.ask("select 1"), timeout=600, every=2)

    def start_writing(self) -> None:
        """Write until the server stops."""
        self.wait_for_server()
        self.ask(_TABLE)
        self.lab.kubectl("exec", "db-0", "--", "sh", "-c", _WRITE)

    def stop_writing(self) -> None:
        others = "backend_type = 'client backend' and pid <> pg_backend_pid()"
        self.ask(f"select pg_terminate_backend(pid, 60000) from pg_stat_activity where {others}")

    def list_rows(self) -> list[str]:
        self.wait_for_server()
        return self.ask("select id, extract(epoch from at), item from orders order by id").splitlines()

    def read_last_write(self) -> float:
        """Return the Unix time of the newest row."""
        return float(self.list_rows()[-1].split("|")[1])

    def list_batch_times(self) -> list[int]:
        """Return the Unix time of the last write in each stored batch."""
        return sorted(map(int, re.findall(r"-[0-9A-F]{24}-(\d{10})-", self.lab.bucket.request(""))))

    def wait_for_batch(self) -> None:
        """Wait until the bucket has all that is written by now."""
        now = time.time()

        def check() -> None:
            assert max(self.list_batch_times(), default=0) > now

        eventually(check, timeout=600, every=0.5)

    def read_codes(self) -> list[str]:
        """Return the codes of the findings and risks that `status` has for the database."""
        data = json.loads(self.lab.laptop.type("sloth status -o json >status.json 2>/dev/null; cat status.json", quiet=True))[
            "data"
        ]
        return [
            each["code"] for each in (*data["findings"], *data["risks"]) if (each["area"], each["subject"]) == ("backup", CLAIM)
        ]

    def wait_for_status(self, code: str) -> None:
        def check() -> None:
            codes = self.read_codes()
            assert code in codes and (code != "ok" or codes == ["ok"]), codes

        eventually(check, timeout=600, every=5)

    def wait_for_log(self) -> None:
        """Wait until the writes of this server are stored, and have a base."""
        self.wait_for_batch()
        self.wait_for_status("ok")
