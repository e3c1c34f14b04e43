"""A PostgreSQL StatefulSet that is written to all the time, from Debian's packages."""

import re
import secrets
import tarfile

from sloth.artifacts.write_oci_archive import write_image
from tests import tools
from tests.e2e.cluster import docker, eventually

NAMESPACE, CLAIM = "shop", "shop/data-db-0"
# The compiler for queries and the package's Perl wrappers are four fifths of the layer.
UNUSED = re.compile(r"libLLVM|libz3|llvmjit|/bitcode|perl|usr/share/i18n")
START = """#!/bin/sh
set -e
for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done
exec "$@"
"""
SERVE = """
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "$PGPASSWORD" >/tmp/password
  initdb --pwfile=/tmp/password --no-sync
  echo 'host all all all scram-sha-256' >"$PGDATA/pg_hba.conf"
  echo 'create table orders (id serial, run timestamptz, item uuid)' | postgres --single postgres
fi
exec postgres -h '*' -k '' --jit=off --wal-level=minimal --max-wal-senders=0
"""
# Each row notes which run of the server has confirmed it. A backup stops the server, so a copy has whole runs.
WRITE = r"""
while :; do
  echo 'insert into orders (run, item) values (pg_postmaster_start_time(), gen_random_uuid()) \watch 0.2' | psql -q -h db
  busybox sleep 1
done
"""


def build_image(folder, name):
    """Put the image into this machine's container engine, as a user's own build would."""
    docker("load", "--input", str(write_archive(folder, name)))


def write_archive(folder, name):
    """Write the image into a file in the folder, and return its path."""
    layer = folder / "postgres-layer.tar"
    with tarfile.open(tools.debian_layer("postgresql", "busybox")) as whole, tarfile.open(layer, "w") as small:
        for entry in whole:
            if not UNUSED.search(f"{entry.name} {entry.linkname}"):
                small.addfile(entry, whole.extractfile(entry) if entry.isfile() else None)
    (folder / "start").write_text(START)
    (folder / "passwd").write_text("postgres:x:999:999::/tmp:/bin/sh\n")
    files = {"start": folder / "start", "etc/passwd": folder / "passwd"}
    write_image(folder / "postgres.tar", name, files, entrypoint=["/start"], base=[layer])
    return folder / "postgres.tar"


def describe_workloads(image):
    def pod(name, script, **more):
        password = {"name": "PGPASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}
        env = [password, {"name": "PGDATA", "value": "/data/pg"}, {"name": "PGCONNECT_TIMEOUT", "value": "10"}]
        container = {"name": name, "image": image, "args": ["sh", "-ec", script], "env": env, **more}
        spec = {"securityContext": {"runAsUser": 999, "runAsGroup": 999}, "containers": [container]}
        template = {"metadata": {"labels": {"app": name}}, "spec": spec | {"terminationGracePeriodSeconds": 5}}
        return {"selector": {"matchLabels": {"app": name}}, "template": template}

    def named(version, kind, name, **fields):
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, **fields}

    claim = {
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }
    server = pod("db", SERVE, volumeMounts=[{"name": "data", "mountPath": "/data"}])
    items = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}},
        named("v1", "Secret", "db", stringData={"password": secrets.token_hex(8)}),  # only the cluster knows it
        named("v1", "Service", "db", spec={"selector": {"app": "db"}, "ports": [{"port": 5432}]}),
        named("apps/v1", "StatefulSet", "db", spec=server | {"serviceName": "db", "volumeClaimTemplates": [claim]}),
        named("apps/v1", "Deployment", "writer", spec=pod("writer", f"set +e{WRITE}")),
    ]
    return {"apiVersion": "v1", "kind": "List", "items": items}


class Database:
    """Reads the rows. `kubectl` runs kubectl with some words, and returns what it prints."""

    def __init__(self, kubectl):
        self.kubectl = kubectl

    def ask(self, query):
        psql = ("/start", "psql", "-h", "127.0.0.1", "--no-align", "--tuples-only", "--command", query)
        return self.kubectl("exec", "--namespace", NAMESPACE, "db-0", "--", *psql).splitlines()

    def add_pictures(self, size):
        """Add a table with so many random bytes, in rows that fill a page each."""
        # In one transaction with the table's creation, the rows need no write-ahead log.
        self.ask(
            "create table pictures (id int, content bytea); alter table pictures alter content set storage plain; "
            "insert into pictures select id, pg_read_binary_file('/dev/urandom', 0, 8000) "
            f"from generate_series(1, {size // 8000}) id"
        )

    def digest_pictures(self):
        """Return the number of pictures and a digest of them all."""
        return self.ask("select count(*), md5(string_agg(id || md5(content), '' order by id)) from pictures")

    def wait_for_writes(self):
        """Wait until the server that runs now has confirmed new rows."""

        def has_new_rows():
            assert int(self.ask("select count(*) from orders where run = pg_postmaster_start_time()")[0]) >= 10

        eventually(has_new_rows, timeout=600, every=3)

    def read_earlier_rows(self):
        """Return the rows that the server found at its start."""
        self.wait_for_writes()
        return self.ask("select id, item from orders where run <> pg_postmaster_start_time() order by id")
