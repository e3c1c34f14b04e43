"""Debian's BIND and PowerDNS on the loopback, each with one zone that has records of others. Neither asks another server."""

import base64
import os
import socket
import sqlite3
import subprocess
import time
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass

import dns.exception
import dns.message
import dns.query

from tests.tools import debian_command, debian_root

ZONE = "example.org"
KEY = base64.b64encode(b"the key of the tests' DNS servers 1").decode()
ROWS = [
    (ZONE, "SOA", f"ns.{ZONE}. admin.{ZONE}. 1 3600 600 86400 60"),
    (ZONE, "NS", f"ns.{ZONE}."),
    (f"ns.{ZONE}", "A", "192.0.2.53"),
    (f"www.{ZONE}", "A", "192.0.2.80"),
    (f"xn--e28h.{ZONE}", "A", "192.0.2.81"),  # an emoji, which IDNA 2008 forbids
    (f"noted.{ZONE}", "TXT", '"of somebody else"'),
]


@dataclass
class Server:
    provider: str
    options: dict
    port: int

    def ask(self, label, kind):
        question = dns.message.make_query(f"{label}.{ZONE}".lstrip("."), kind)
        answer = dns.query.tcp(question, "127.0.0.1", port=self.port, timeout=30).answer
        return sorted(str(value).strip('"') for each in answer if each.rdtype.name == kind for value in each)


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@contextmanager
def _serve(server, root, program, words, folder):
    """Run a program with the libraries of its own packages."""
    log = folder / "server.log"
    with log.open("w") as out:
        command = [*debian_command(root, program), *words]
        process = subprocess.Popen(command, stdout=out, stderr=out, env={"PATH": os.environ["PATH"]})
    with process:
        try:
            while not _is_ready(server):
                assert process.poll() is None, log.read_text()
                time.sleep(0.1)
            yield server
        finally:
            process.kill()


def _is_ready(server):
    with suppress(OSError, EOFError, dns.exception.DNSException):
        socket.create_connection(("127.0.0.1", server.options["port"])).close()
        return bool(server.ask("www", "A"))
    return False


def bind(folder):
    port = free_port()
    (folder / "zone").write_text("".join(f"{name}. 300 IN {kind} {value}\n" for name, kind, value in ROWS))
    (folder / "named.conf").write_text(f"""
        key sloth {{ algorithm hmac-sha256; secret "{KEY}"; }};
        controls {{ }};
        options {{
          directory "{folder}"; pid-file none; session-keyfile none;
          listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
          recursion no; dnssec-validation no; notify no;
        }};
        zone "{ZONE}" {{ type primary; file "zone"; allow-update {{ key sloth; }}; allow-transfer {{ key sloth; }}; }};
    """)
    server = Server("rfc2136", {"host": "127.0.0.1", "port": port, "key_name": "sloth", "key_secret": {"env": "DNS_KEY"}}, port)
    return _serve(server, debian_root("bind9"), "usr/sbin/named", ["-g", "-n", "1", "-c", folder / "named.conf"], folder)


def powerdns(folder):
    root, port, api = debian_root("pdns-server", "pdns-backend-sqlite3"), free_port(), free_port()
    with closing(sqlite3.connect(folder / "db")) as db, db:
        db.executescript((root / "usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql").read_text())
        db.execute("insert into domains (id, name, type) values (1, ?, 'NATIVE')", (ZONE,))
        rows = [(name, kind, value.replace(". ", " ").rstrip(".")) for name, kind, value in ROWS]
        db.executemany("insert into records (domain_id, name, type, content, ttl) values (1, ?, ?, ?, 300)", rows)
    words = (
        f"--no-config --module-dir={next(root.glob('usr/lib/*/pdns'))} --launch=gsqlite3 --gsqlite3-database={folder}/db "
        f"--local-address=127.0.0.1 --local-port={port} --api --api-key={KEY} --webserver-address=127.0.0.1 "
        f"--webserver-port={api} --socket-dir={folder} "
        "--security-poll-suffix= --cache-ttl=0 --query-cache-ttl=0 --negquery-cache-ttl=0"
    )
    server = Server("powerdns", {"host": "127.0.0.1", "port": api, "scheme": "http", "api_key": {"env": "DNS_KEY"}}, port)
    return _serve(server, root, "usr/sbin/pdns_server", words.split(), folder)
