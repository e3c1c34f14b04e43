"""`sloth app psql`: the database's prompt, SQL from stdin, or a dump that replaces the database."""

from __future__ import annotations

import gzip
import shlex
import sys
import zlib
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import chain

from sloth.applications.application import Application
from sloth.applications.command_splitting import convert_for_app_run
from sloth.applications.import_postgres_dump import DumpLoader, build_dump_error, detect_format
from sloth.applications.postgres import CONTAINER, Primary, find_primary
from sloth.cli.app.find_app_from_kubeconfig import NO_ACCESS, Access
from sloth.cli.app.logs_and_exec import find_app, run_attached
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome

_BLOCK = 1 << 16
_COMPRESSION_MAGIC = {b"\x28\xb5": "zstd", b"\x04\x22": "lz4", b"\xfd7": "xz", b"BZ": "bzip2"}
_UNREADABLE = {
    magic: (f"stdin is packed with {name}", f"Pipe it through `{name} -dc`.") for magic, name in _COMPRESSION_MAGIC.items()
}
_UNREADABLE[b"\xff\xfe"] = ("stdin is UTF-16, as PowerShell's `>` writes it", "Write the dump with `pg_dump --file`.")


def open_database(
    options: Options, before: Sequence[str], after: Sequence[str], access: Access = NO_ACCESS, *, yes: bool
) -> Outcome:
    """Open the database's prompt, run the SQL on stdin, or load the dump on stdin. Raises SlothError."""
    app, arguments, target = find_app(options, before, after, "psql", access)
    database = app.database
    if not database:
        raise UsageError("addons/not-installed", f"{app.name} has no `database`", hint="sloth addons show app")
    if arguments or not sys.stdin or sys.stdin.isatty():
        primary = _find_primary(target, database)
        return run_attached(target, primary.pod, CONTAINER, [*primary.as_owner, "psql", *arguments])
    blocks = _read_stdin()
    head = next(blocks, b"")
    if not head.strip():
        raise build_dump_error("stdin is empty", "The command that writes it may have failed.")
    kind, primary = detect_format(head), _find_primary(target, database)
    if kind:
        return _load_dump(app, target, primary, kind, chain([head], blocks), yes=yes)
    command = [*primary.as_owner, "psql", "--set=ON_ERROR_STOP=1", "--file=-"]
    with target.client() as client, client.start(primary.pod, command, container=CONTAINER, stdin=True) as process:
        for piece in process.feed(chain([head], blocks)):
            stream = sys.stdout if piece.channel == 1 else sys.stderr
            stream.buffer.write(piece.data)
            stream.buffer.flush()
        return Outcome("", exit=process.wait())


def _find_primary(target: KubeTarget, database: str) -> Primary:
    with target.client() as client:
        return find_primary(client, database)


def _read_stdin() -> Iterator[bytes]:
    """Yield stdin in blocks, decompressed if it is gzip. Raises UsageError."""
    source = sys.stdin.buffer
    magic = source.peek(2)[:2] if hasattr(source, "peek") else b""
    if magic in _UNREADABLE:
        raise build_dump_error(*_UNREADABLE[magic])
    try:
        yield from iter(partial((gzip.GzipFile(fileobj=source) if magic == b"\x1f\x8b" else source).read, _BLOCK), b"")
    except (OSError, EOFError, zlib.error) as error:
        raise build_dump_error("stdin cannot be read to its end", str(error)) from error


def _load_dump(
    app: Application, target: KubeTarget, primary: Primary, kind: str, blocks: Iterator[bytes], *, yes: bool
) -> Outcome:
    database = app.database
    target.say(f"loading the dump beside the database of {database}, which it then replaces")
    with target.client() as client:
        former = DumpLoader(client, database, primary).replace_database(kind, blocks, drops_tables=yes)
    drop = f"sloth app psql {app.name} -- -c 'drop database {former}'"
    lines = [f"{database} has the dump's data", f"Its former data is kept in the database {former}. To delete that: {drop}"]
    if app.migrate:
        lines.append(f"next: sloth app run {app.name} -- {shlex.join(convert_for_app_run(app.migrate))}")
    return Outcome("DumpLoaded", data={"app": app.name, "database": database, "former": former}, text="\n".join(lines))
