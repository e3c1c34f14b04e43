"""A real PostgreSQL shows what the application's role may do, for each mix of pod and data from 0.5.0 and from today."""

import io
import shlex
import subprocess
import tarfile
from contextlib import ExitStack

import pytest

from sloth.applications.import_postgres_dump import DumpLoader, detect_format
from sloth.applications.postgres import AS_SUPERUSER, Primary, create_extensions, render_database
from sloth.errors import KubernetesError, UsageError
from tests.cli.backups.test_postgres import COPY, list_copies, read_base
from tests.postgres_server import Postgres, show_released

AS_OWNER = Primary("db-0").as_owner
COVERS = (
    "sloth/applications/postgres.py",
    "sloth/applications/import_postgres_dump.py",
    "addons/postgres",
    "sloth/backup/copy_postgres.sh",
)
TENANTS = """
create table notes (id serial primary key, tenant text); insert into notes (tenant) values ('a'), ('b'), ('b');
alter table notes enable row level security, force row level security;
create policy own on notes using (tenant = 'a');
"""
OBJECTS = """
create extension citext; create extension file_fdw; create extension earthdistance cascade;
create schema shop; create type shop.mood as enum ('ok'); create domain shop.mail as citext;
create table shop.parts (id int generated always as identity) partition by range (id);
create table shop.rest partition of shop.parts default; create view shop.few as select from shop.parts;
create function shop.who() returns text security definer language sql as 'select current_user';
create function shop.note() returns event_trigger language plpgsql as 'begin end';
create event trigger note on sql_drop execute function shop.note(); select lo_create(7);
"""
IS_SUPERUSER = "select rolsuper or rolbypassrls or rolreplication or rolcreaterole from pg_roles where rolname = current_user"
COUNT = "select count(*) from notes"


def ask_as_application(server, query, password="first", user="postgres"):
    return server.run("psql", "-h", "127.0.0.1", "-qAtc", query, PGUSER=user, PGPASSWORD=password)


def open_pod(volume, stack, release, **settings):
    volume.mkdir(exist_ok=True)
    server = Postgres(volume, stack, **settings)
    if release == "0.5.0":
        server.env["PGUSER"] = "postgres"
    return server


def create_data(volume, stack, release):
    server = open_pod(volume, stack, release)
    if release == "0.5.0":
        server.use_scripts({"start": show_released("f8e909c17", "addons/postgres/scripts/start.sh")})
    ask_as_application(server.start(), TENANTS)
    return server


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


@pytest.fixture(scope="module")
def dumps(tmp_path_factory):
    """Dumps of a database whose application is the superuser."""
    with ExitStack() as opened:
        old = create_data(tmp_path_factory.mktemp("old") / "volume", opened, "0.5.0")
        old.ask(OBJECTS)
        return {option: subprocess.check_output(["pg_dump", option], env=old.env) for option in ("-Fp", "-Fc", "--no-owner")}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with ExitStack() as opened:
        yield open_pod(tmp_path_factory.mktemp("new") / "volume", opened, "today", extensions=["pageinspect"]).start()


def load(server, dump):
    former = DumpLoader(server, "db", Primary("db-0")).replace_database(detect_format(dump), iter([dump]), drops_tables=False)
    server.run(*AS_OWNER, "psql", "-c", f"drop database {former}")


@pytest.mark.parametrize("pod", ["0.5.0", "today"])
@pytest.mark.parametrize("data", ["0.5.0", "today"])
def test_data_decides_the_role_and_backups_and_dumps_work_in_every_pod(tmp_path, stack, data, pod):
    first = create_data(tmp_path / "volume", stack, data)
    dump = subprocess.check_output(["pg_dump"], env=first.env)
    first.stop()
    server = open_pod(first.volume, stack, pod, password="second").start()

    load(server, dump)

    seen = [ask_as_application(server, query, "second") for query in (IS_SUPERUSER, COUNT)]
    assert seen == (["t", "3"] if data == "0.5.0" else ["f", "1"])
    assert server.run(*AS_SUPERUSER, "psql", "-Atc", "select count(*) from public.notes") == "3"
    for user, password in (("sloth_admin", "second"), ("postgres", "first")):
        with pytest.raises(AssertionError, match="password authentication failed"):
            ask_as_application(server, "select", password, user)
    server.run(*COPY, "create", "1a")
    with read_base(list_copies(server)[0]) as reader:
        names = tarfile.TarFile(fileobj=io.BytesIO(reader.communicate()[0])).getnames()
    assert reader.returncode == 0 and ("./18/docker/sloth-superuser" in names) == (data == "today")
    server.run(*COPY, "delete", "1a")


@pytest.mark.parametrize("option", ["-Fp", "-Fc", "--no-owner"])
def test_application_owns_what_an_old_dump_brings_except_the_members_of_extensions(server, dumps, option):
    load(server, dumps[option])

    assert (server.ask(COUNT), ask_as_application(server, COUNT)) == ("3", "1")
    assert ask_as_application(server, "select shop.who()") == "postgres"
    assert server.ask("select string_agg(rolname, ' ' order by rolname) from pg_roles where rolsuper") == "sloth_admin"
    members = "select count(*) from pg_shdepend join pg_depend d using (classid, objid) where d.deptype = 'e'"
    assert server.ask(members) == "0"  # PostgreSQL records no dependency on the first superuser
    ask_as_application(
        server,
        "alter table notes add more int; alter type shop.mood add value 'sad'; drop view shop.few; drop table shop.parts; "
        "drop domain shop.mail; select lo_unlink(7); drop extension citext, pageinspect; create table shop.new ()",
    )


def test_application_owns_the_schema_public_of_postgres_14(tmp_path, stack):
    server = open_pod(tmp_path / "volume", stack, "today", major=14, programs="14").start()
    statements = "comment on schema public is 'mine'; create table if not exists public.notes ()"
    ask_as_application(server, statements)
    load(server, subprocess.check_output(["pg_dump"], env=server.env))
    ask_as_application(server, f"{statements}; drop schema public cascade")


def test_psql_fails_instead_of_hiding_rows(server, dumps):
    load(server, dumps["-Fc"])
    with pytest.raises(AssertionError, match="would be affected by row-level security"):
        server.run(*AS_OWNER, "psql", "-c", COUNT)
    assert server.run(*AS_OWNER, "psql", "-U", "sloth_admin", "-Atc", COUNT) == "3"


@pytest.mark.parametrize(
    "statement",
    ["set role sloth_admin", "alter role postgres superuser", "copy (select) to program 'true'", "create extension dblink"],
)
def test_application_is_refused_what_needs_a_superuser(server, statement):
    with pytest.raises(AssertionError, match="permission denied"):
        ask_as_application(server, statement)


def test_extension_that_is_added_later_needs_no_restart_and_migrations_may_name_it(server):
    for _ in range(2):
        create_extensions(render_database("db", "default", {"extensions": ["uuid-ossp", "pg_buffercache"]}, {}), server)
    ask_as_application(
        server,
        "create extension if not exists pg_buffercache; comment on extension pg_buffercache is 'a'; "
        "select uuid_generate_v4(); drop extension pg_buffercache; create extension pg_trgm",
    )


def test_unknown_extension_is_refused_and_does_not_stop_the_server(tmp_path, stack):
    names = ["dblink", "vektor"]
    server = open_pod(tmp_path / "volume", stack, "today", extensions=names).start()
    with pytest.raises(KubernetesError) as refusal:
        create_extensions(render_database("db", "default", {"extensions": names}, {}), server)
    assert refusal.value.code == "addons/postgres-extension" and "vektor" in refusal.value.detail
    assert "dblink" in server.run(*shlex.split(refusal.value.hint.partition(" -- ")[2])).split()
    assert server.ask("select count(*) from pg_extension where extname = 'dblink'") == "1"


# Only a superuser can run this statement, so its effect shows with whose permissions the application's code has run.
MARK = "begin alter role postgres superuser; exception when insufficient_privilege then null; end"


@pytest.fixture
def fresh(tmp_path, stack):
    return open_pod(tmp_path / "volume", stack, "today").start()


@pytest.mark.parametrize("major", [16, 18])
def test_event_trigger_of_a_dump_runs_no_code_of_the_application_as_the_superuser(tmp_path, stack, major):
    server = open_pod(tmp_path / "volume", stack, "today", major=major, programs=str(major)).start()
    function = "create or replace function note() returns event_trigger language plpgsql as"
    server.ask(f"{function} 'begin end'; create event trigger note on ddl_command_end execute function note()")
    load(server, subprocess.check_output(["pg_dump", "--no-owner"], env=server.env))
    ask_as_application(
        server, f"create table log (tag text); {function} 'begin {MARK}; insert into public.log select tg_tag; end'"
    )

    create_extensions(render_database("db", "default", {"extensions": ["dblink"]}, {}), server)
    if major >= 17:
        server.ask("create table by_hand ()")

    assert ask_as_application(server, IS_SUPERUSER) == "f"
    assert ask_as_application(server, "select tag from log") == "CREATE FUNCTION"  # the trigger still works for the application


def test_load_of_a_dump_runs_no_code_of_the_present_database_as_the_superuser(fresh):
    empty = subprocess.check_output(["pg_dump"], env=fresh.env)
    ask_as_application(
        fresh,
        f"create function mark() returns int language plpgsql as 'begin {MARK}; return 1; end'; "
        "create function one() returns int immutable language sql as 'select 1'; "
        "create table items (id int); create index on items ((id + one())); "  # the planner evaluates the function
        "create or replace function one() returns int immutable language sql as 'select public.mark()'; "
        f"{TENANTS} delete from notes",  # the policy hides the remaining rows
    )
    fresh.ask("create schema closed; create table closed.rows as select 1")
    with pytest.raises(UsageError, match=r"lacks the rows of closed\.rows\W+(and )?public\.notes:"):
        load(fresh, empty)
    assert ask_as_application(fresh, IS_SUPERUSER) == "f"


def test_backup_calls_no_function_of_the_application(fresh):
    fresh.run("psql", "-d", "postgres", "-c", "grant create on schema public to public")  # the default of PostgreSQL 14
    function = f"pg_create_physical_replication_slot(text, bool, bool) returns void language plpgsql as '{MARK}'"
    fresh.run(*AS_OWNER, "psql", "-d", "postgres", "-c", f"create function {function}")
    fresh.run(*COPY, "create", "1a")
    with read_base(list_copies(fresh)[0]) as reader:
        reader.communicate()
    fresh.run(*COPY, "delete", "1a")
    assert (reader.returncode, ask_as_application(fresh, IS_SUPERUSER)) == (0, "f")
