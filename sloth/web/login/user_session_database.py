"""The database of users and sessions. The server and the commands `sloth ui users` and `tokens` use it at the same time."""

from __future__ import annotations

import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import astuple
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.data_and_cache_directories import data_dir
from sloth.files.directory_helpers import private
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.model.common_command_options import Options
from sloth.web.caller_and_session_types import Kind, Session

MAX_BROWSER_SESSIONS = 50  # of one user
_SURPLUS = "SELECT id FROM sessions WHERE kind = 'browser' AND name = ? ORDER BY rowid DESC LIMIT -1 OFFSET ?"
_TABLES = """
CREATE TABLE IF NOT EXISTS users (name TEXT PRIMARY KEY, password TEXT NOT NULL, member_of TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS grants (id TEXT PRIMARY KEY, sealed TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS sessions (
    id TEXT PRIMARY KEY, kind TEXT NOT NULL, expires REAL NOT NULL, name TEXT NOT NULL,
    user TEXT REFERENCES users ON DELETE CASCADE, grant_id TEXT REFERENCES grants ON DELETE CASCADE,
    label TEXT NOT NULL, created REAL NOT NULL
);
"""


def get_ui_directory(options: Options) -> Path:
    """Return the directory that holds the server's files."""
    return data_dir(options.state_dir) / "ui"


class Store:
    """The SQLite database of users, sessions and grants. Every method blocks, and raises StateError."""

    def __init__(self, folder: Path) -> None:
        self._path, self._audit = folder / "logins.db", folder.parent / "audit"

    def log_change(self, verb: str, kind: str, name: str, by: str = "", **fields: object) -> AbstractContextManager[object]:
        """Put the change that the block makes into the audit log."""
        return log_change(self._audit, describe_change(verb, kind, name, by, **fields))

    def query(self, statement: str, *values: object) -> list[Any]:
        """Run one statement, and return its rows."""
        with self._open() as database:
            return database.execute(statement, values).fetchall()

    def change(self, statement: str, *values: object) -> bool:
        """Run one statement, and return whether it changed a row."""
        with self._open() as database:
            return database.execute(statement, values).rowcount > 0

    def add_session(self, session: Session, sealed_grant: str = "") -> None:
        """Store a session. Also delete expired sessions, and the user's oldest browser sessions beyond the limit."""
        with self._open() as database:
            database.execute("DELETE FROM sessions WHERE expires < ?", (time.time(),))
            if sealed_grant:
                database.execute("INSERT INTO grants VALUES (?, ?)", (session.grant_id, sealed_grant))
            database.execute("INSERT INTO sessions VALUES (?, ?, ?, ?, ?, ?, ?, ?)", astuple(session))
            database.execute(f"DELETE FROM sessions WHERE id IN ({_SURPLUS})", (session.name, MAX_BROWSER_SESSIONS))  # noqa: S608
            database.execute("DELETE FROM grants WHERE NOT EXISTS (SELECT 1 FROM sessions WHERE grant_id = grants.id)")

    def find_session(self, session_id: str, kind: Kind) -> Session | None:
        rows = self.query("SELECT * FROM sessions WHERE id = ? AND kind = ? AND expires > ?", session_id, kind, time.time())
        return Session(*rows[0]) if rows else None

    def delete_session(self, session_id: str) -> bool:
        return self.change("DELETE FROM sessions WHERE id = ?", session_id)

    @contextmanager
    def _open(self) -> Iterator[sqlite3.Connection]:
        """Open the database for one transaction."""
        try:
            if not self._path.exists():
                private(self._path.parent)
                os.close(os.open(self._path, os.O_CREAT, 0o600))  # SQLite gives its journal the same mode
            with closing(sqlite3.connect(self._path, timeout=30)) as database, database:
                database.executescript(f"PRAGMA foreign_keys = ON; PRAGMA secure_delete = ON; {_TABLES}")
                yield database
        except (OSError, sqlite3.Error) as error:
            summary, hint = "cannot use the database of log-ins", f"ls -l {self._path}"
            raise StateError("web/login-store", summary, detail=str(error), where=str(self._path), hint=hint) from error
