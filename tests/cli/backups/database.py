"""A real PostgreSQL in a claim of the toy cluster. The nodes' programs copy it, and ship its log."""

import shlex
import signal
import time

from sloth.backup.remove_systemd_timer import UNITS
from sloth.backup.scripts import RUN
from tests.cli.backups.test_labelled_claims import add_claim
from tests.postgres_server import Postgres

CLAIM = "default/db"


def run_hooks_in(shop, server):
    """Let the commands of a backup's hook run beside this server."""
    enter = shlex.join(["env", *(f"{name}={value}" for name, value in server.env.items())])
    for verb, command in (("begin", "before"), ("end", "after")):
        words = f"""eval "set -- $(jq -r '.{command} | @sh' {shop.folder}/hook)" """
        shop.job.at_hold(verb, f'{words}; {enter} "$@" >&2 || exit; [ {verb} = end ] || echo command; exit 0')


class Database:
    """Has the table `notes`."""

    def __init__(self, shop, stack, **settings):
        self.shop = shop
        self.folder = add_claim(shop, "db", "postgres")
        self.server = Postgres(self.folder, stack, **settings)
        self.use_hooks()
        (shop.folder / "pods").write_text(f"{CLAIM} 1 work-1 True\n")

    def use_hooks(self):
        run_hooks_in(self.shop, self.server)

    def write(self, *notes):
        """Commit the notes. Returns the moment afterwards."""
        self.server.ask("create table if not exists notes (id serial, note text)")
        for note in notes:
            self.server.ask(f"insert into notes (note) values ('{note}')")
        return self.server.ask("select clock_timestamp()")

    def ship(self, **env):
        """Finish the segment, and run what the timer runs. Batches have whole seconds."""
        time.sleep(1.05 - time.time() % 1)
        self.server.ask("select pg_logical_emit_message(false, 'test', '')")
        self.server.finish_segment()
        return self.fire_timer(**env)

    def fire_timer(self, **env):
        command = self.shop.command_of("cp-1", f"{UNITS}/sloth-backup-wal.service")
        return self.shop.shell("cp-1", " ".join([*map("=".join, env.items()), command]))

    def back_up(self):
        """Make a scheduled backup, and return its name."""
        done = self.shop.fire_timer()
        assert done.exit == 0, done.err
        time.sleep(1.05 - time.time() % 1)  # its moment is rounded up
        return done.out.split()[-1]

    def end_pause(self):
        self.shop.shell("cp-1", f"rm -f {RUN}/wal/tries/*")

    def kill(self):
        self.server.stop(signal.SIGKILL)
        self.server.run("flock", self.folder / ".lock", "true")

    def read(self):
        """Start the server if it has stopped, and return the notes."""
        if self.server.process.poll() is not None:
            self.server.start()
        return self.server.ask("select note from notes order by id").split()

    def list_batches(self):
        return sorted(self.shop.place.glob("*.volume-wal-*/*"), key=lambda path: path.name)
