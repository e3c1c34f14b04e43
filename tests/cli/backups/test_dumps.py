"""`sloth app psql` loads dumps of a real pg_dump into a real PostgreSQL: all of one, or nothing."""

import gzip
import io
import re
import subprocess
from contextlib import ExitStack

import pytest

from sloth.applications.application import Application
from sloth.applications.import_postgres_dump import DumpLoader, detect_format
from sloth.applications.postgres import Primary
from sloth.cli.app.psql import open_database
from sloth.errors import UsageError
from sloth.model.common_command_options import Options
from sloth.model.spec import AddonSpec
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import Postgres

COVERS = ("sloth/applications/import_postgres_dump.py", "sloth/cli/app/psql.py")
SOURCE = """
create role shop; create schema shop authorization shop;
create table shop.orders (id serial primary key, note text); alter table shop.orders owner to shop;
insert into shop.orders (note) select E'ALTER TABLE a OWNER TO b;\\n' || n from generate_series(1, 5000) n;
create table migrations (version int); insert into migrations values (1); grant select on migrations to shop;
"""
MIGRATED = "create table migrations (version int); insert into migrations values (2); create table later (id int)"
SETTING = "alter database app set timezone = 'Europe/Berlin'"
DUMPS = (
    "-Fp",
    "-Fc",
    "-Ft",
    "--clean",
    "--inserts",
    "--create",
    "--data-only",
    "--table=shop.orders",
    "--schema=shop",
    "--schema-only",
)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with ExitStack() as stack:
        volume = tmp_path_factory.mktemp("dumps") / "volume"
        volume.mkdir()
        made = Postgres(volume, stack).start()
        made.ask(SOURCE)
        made.dumps = {option: subprocess.check_output(["pg_dump", option], env=made.env) for option in DUMPS}
        made.ask("drop schema shop cascade; drop table migrations; drop role shop")
        yield made


@pytest.fixture
def load(server):
    def load(dump, *, drops_tables=False):
        loader = DumpLoader(server, "db", Primary("db-0"))
        return loader.replace_database(detect_format(dump), iter([dump]), drops_tables=drops_tables)

    server.run("psql", "postgres", "-c", "drop database app with (force)", "-c", "create database app")
    server.ask(f"{MIGRATED}; {SETTING}")
    return load


@pytest.mark.parametrize("option", DUMPS[:5])
def test_dump_replaces_a_migrated_database_that_is_in_use_and_keeps_it(server, load, option):
    with subprocess.Popen(["psql", "-c", "select pg_sleep(600)"], env=server.env, stderr=subprocess.DEVNULL) as session:
        try:
            eventually(lambda: server.ask("select count(*) from pg_stat_activity where wait_event = 'PgSleep'") == "1")
            former = load(server.dumps[option])
        finally:
            session.kill()
    assert server.ask("select count(*), (select version from migrations) from shop.orders where note like 'ALTER%'") == "5000|1"
    assert server.ask("show timezone") == "Europe/Berlin"
    assert server.run("psql", former, "-Atc", "select version from migrations") == "2"
    server.ask(f"drop database {former}")


@pytest.mark.parametrize(("option", "share"), [("-Fp", 0.5), ("-Fc", 0.8), ("-Ft", 0.5), *((each, 1) for each in DUMPS[5:])])
def test_dump_that_is_cut_off_or_partial_changes_nothing(server, load, option, share):
    dump = server.dumps[option]
    with pytest.raises(UsageError, match="the database is unchanged"):
        load(dump[: int(len(dump) * share)].rpartition(b"\n")[0] if option == "-Fp" else dump[: int(len(dump) * share)])
    assert server.ask("select version, (select count(*) from pg_database where datname like 'app%') from migrations") == "2|1"


def test_dump_without_comments_is_still_one(server, load):
    dump = re.sub(rb"(?m)^--.*\n", b"", server.dumps["--clean"])
    with pytest.raises(UsageError, match="cut off"):
        load(dump[: len(dump) // 2].rpartition(b"\n")[0])
    server.ask(f"drop database {load(dump)}")


@pytest.mark.parametrize(
    ("given", "words"),
    [(b"", "empty"), (b"\xff\xfe-\0", "UTF-16"), (b"\x28\xb5/", "zstd"), (gzip.compress(b"a")[:-4], "end")],
    ids=range(4),
)
def test_input_that_cannot_be_read_is_refused(monkeypatch, given, words):
    entry = Application.from_entry(AddonSpec(name="db", use="postgres"))
    monkeypatch.setattr("sloth.cli.app.psql.find_app", lambda *_: (entry, [], None))
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BufferedReader(io.BytesIO(given))))
    with pytest.raises(UsageError, match=words):
        open_database(Options(), [], [], yes=False)


def test_consent_lets_a_dump_of_one_schema_replace_all(server, load):
    server.ask(f"drop database {load(server.dumps['--schema=shop'], drops_tables=True)}")
    assert server.ask("select count(*) from shop.orders") == "5000"
