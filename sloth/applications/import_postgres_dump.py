"""Replaces a database with a pg_dump file: loads the dump into a second database, and then swaps the databases' names."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.applications.postgres import AS_SUPERUSER, CONTAINER, Primary
from sloth.errors import SlothError, UsageError
from sloth.model.text_formatting import format_short_list
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client

_LIVE = "app"
_LOADING = "app_loading"  # the second database, and the superuser that fills it: REASSIGN OWNED refuses the first superuser
_PLAIN = "plain"
_TRAILER = b"-- PostgreSQL database dump complete"
_LOAD = f"psql -X --quiet --set=ECHO=errors --set=VERBOSITY=terse --output=/dev/null -U {_LOADING} --dbname={_LOADING} --file=-"
_CREATE_EXTENSIONS = f'sql=${{SLOTH_WAL%/*}}/extensions; [ ! -e "$sql" ] || psql -Xq -d {_LOADING} -c "$(cat "$sql")"'
# The application gets every object, apart from the members of extensions and the kinds that only a superuser may own.
_TRANSFER_OWNERSHIP = f"""do $$ declare object record; begin
for object in select replace(type, '-', ' ') as kind, identity from pg_shdepend, pg_identify_object(classid, objid, 0)
  where refobjid = '{_LOADING}'::regrole::oid and deptype = 'o' and (type in ('event trigger', 'foreign-data wrapper')
    or (classid, objid) in (select classid, objid from pg_depend where deptype = 'e'))
  order by type = 'sequence'
loop execute format('alter %s %s owner to current_user', object.kind, object.identity); end loop;
reassign owned by {_LOADING} to {{owner}};
-- With replicas, `OWNER TO postgres` has named the operator's superuser.
if 'postgres'::regrole::oid not in (10, '{{owner}}'::regrole::oid) then reassign owned by postgres to {{owner}}; end if;
drop role {_LOADING};
end $$"""  # noqa: S608  of constants
# Statements that may fail: the source's roles do not exist here, `--clean` finds nothing to drop, and servers before 17
# lack that setting.
_IGNORABLE_STATEMENTS = re.compile(
    r"ALTER [^\n]* OWNER TO |GRANT |REVOKE |ALTER DEFAULT PRIVILEGES |SET SESSION AUTHORIZATION |SET transaction_timeout "
    r"|DROP |ALTER TABLE [^\n]* DROP (CONSTRAINT|DEFAULT)|CREATE SCHEMA public;"
)
_LIST_TABLES = """select format('%I.%I', nspname, relname) from pg_class c join pg_namespace n on n.oid = relnamespace
where relkind in ('r', 'p') and nspname !~ '^(pg_|information_schema$)'"""
# If the application cannot read all rows of a table, the table's size decides.
_HAS_ROWS = """ and case
when has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select') and not row_security_active(c.oid)
then query_to_xml(format('select from %I.%I limit 1', nspname, relname), false, true, '')::text <> ''
else pg_relation_size(c.oid) > 0 end"""
_COPY_SETTINGS = f"""insert into pg_db_role_setting
select (select oid from pg_database where datname = '{_LOADING}'), setrole, setconfig
from pg_db_role_setting join pg_database on oid = setdatabase where datname = '{_LIVE}'"""  # noqa: S608  of constants
# The first rename locks new sessions out, and waits for the ended ones.
_SWAP = f"""do $$ begin
perform pg_terminate_backend(pid) from pg_stat_activity where datname = '{_LIVE}';
alter database {_LIVE} rename to {{former}};
alter database {_LOADING} rename to {_LIVE};
end $$"""
_SWAP_ATTEMPTS = 5  # a client may connect between the first two statements


def build_dump_error(summary: str, detail: str) -> UsageError:
    return UsageError("addons/dump", f"{summary}: the database is unchanged", detail=detail, hint="sloth explain addons/dump")


def detect_format(head: bytes) -> str:
    """Return pg_dump's name for the format of a file that begins with `head`, or "" for other SQL. Raises UsageError."""
    if head.startswith(b"PGDMP"):
        return "custom"
    if head.startswith(b"toc.dat\0"):
        return "tar"
    dump = re.search(rb"^-- PostgreSQL database (cluster )?dump\r?$", head[:1000], re.MULTILINE)
    is_dump = dump or b"pg_catalog.set_config('search_path', '', false)" in head[:2000]  # its comments may be stripped
    if is_dump and ((dump and dump[1]) or re.search(rb"^(CREATE|DROP) DATABASE ", head.partition(b"\nCOPY ")[0], re.MULTILINE)):
        raise build_dump_error("the dump creates databases of its own", "Dump one database with pg_dump, without --create.")
    return _PLAIN if is_dump else ""


@dataclass(frozen=True)
class DumpLoader:
    """Loads a dump by running commands in the pod of one database server, in the client's namespace."""

    client: Client
    server: str
    primary: Primary

    def replace_database(self, kind: str, blocks: Iterator[bytes], *, drops_tables: bool) -> str:
        """Replace the database with the dump, and return the name under which the old one is kept. Raises SlothError.

        `drops_tables`: also if the dump lacks tables that have rows.
        """
        # Without `force`, so that a second load fails while the first one runs.
        self._query(
            "postgres",
            f"drop database if exists {_LOADING}",
            f"drop role if exists {_LOADING}",
            f"create role {_LOADING} login superuser",
            f"create database {_LOADING} owner {self.primary.owner} template template0",
        )
        try:
            self._load(kind, blocks)
            self._query(_LOADING, _TRANSFER_OWNERSHIP.format(owner=self.primary.owner))
            self._run("sh", "-c", _CREATE_EXTENSIONS)
            has_rows = self._list_filled_tables(_LOADING)  # not after --schema-only
            loaded = self._query(_LOADING, _LIST_TABLES) if has_rows else []
            lacking = sorted(set(self._list_filled_tables(_LIVE)) - set(loaded))
            if lacking and not drops_tables:
                detail = "To add the dump to the database, add `-- -1 -v ON_ERROR_STOP=1 -f -`. To replace it, add --yes."
                raise build_dump_error(f"the dump lacks the rows of {format_short_list(lacking)}", detail)
            self._query(_LOADING, "analyze", _COPY_SETTINGS)
            return self._swap_databases()
        except BaseException:
            with suppress(SlothError):
                self._query("postgres", f"drop database if exists {_LOADING} with (force)", f"drop role if exists {_LOADING}")
            raise

    def _load(self, kind: str, blocks: Iterator[bytes]) -> None:
        tail = b""

        def remember_tail() -> Iterator[bytes]:
            nonlocal tail
            for block in blocks:
                tail = (tail + block)[-1000:]
                yield block

        unpack = f"{{ pg_restore --format={kind} --no-owner --no-acl --file=- || echo 'pg_restore: error: failed' >&2; }} | "
        script = _LOAD if kind == _PLAIN else unpack + _LOAD
        done = self.client.exec(self.primary.pod, ["sh", "-c", script], container=CONTAINER, stdin=remember_tail())
        errors = _list_errors(done.stderr.decode(errors="replace"))
        if errors or done.code:
            raise build_dump_error("the dump cannot be loaded", quote_output("\n".join(errors[:5])))
        if kind == _PLAIN and _TRAILER not in tail and b"\n\\unrestrict " not in tail:
            raise build_dump_error("the dump is cut off", f"It does not end with `{_TRAILER.decode()}`.")

    def _list_filled_tables(self, database: str) -> list[str]:
        """List the tables that have rows.

        Connects as the application, because even the planning of a query can call the functions of a table's owner.
        """
        return self._query(
            f"dbname={database} user={self.primary.owner} options=''", "set search_path = pg_catalog", _LIST_TABLES + _HAS_ROWS
        )

    def _swap_databases(self) -> str:
        former = time.strftime(f"{_LIVE}_before_%Y%m%d_%H%M%S", time.gmtime())
        for _ in range(_SWAP_ATTEMPTS - 1):
            with suppress(UsageError):
                self._query("postgres", _SWAP.format(former=former))
                return former
        self._query("postgres", _SWAP.format(former=former))
        return former

    def _query(self, database: str, *statements: str) -> list[str]:
        commands = [f"--command={each}" for each in statements]
        return self._run("psql", "-X", "-qAt", "--set=ON_ERROR_STOP=1", f"--dbname={database}", *commands)

    def _run(self, *command: str) -> list[str]:
        done = self.client.exec(self.primary.pod, [*AS_SUPERUSER, *command], container=CONTAINER)
        if done.code:
            raise build_dump_error(f"{self.server} has refused a statement", quote_output(done.stderr.decode(errors="replace")))
        return done.stdout.decode(errors="replace").splitlines()


def _list_errors(stderr: str) -> list[str]:
    """Return the errors in psql's output that mean an incomplete import. psql prints each failed statement after its error."""
    messages = re.split(r"^(?=psql:|pg_restore:)", stderr, flags=re.MULTILINE)
    errors = []
    for message, following in zip(messages, [*messages[1:], ""], strict=True):
        is_error = re.match(r"\S+ (ERROR|FATAL|error):", message)
        if is_error and not _IGNORABLE_STATEMENTS.match(following.partition(": STATEMENT:  ")[2]):
            errors.append(message.splitlines()[0])
    return errors
