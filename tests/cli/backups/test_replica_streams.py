"""A real PostgreSQL judges how sloth finds a replica whose WAL is gone, and what a new copy needs."""

import shutil
import tempfile
from contextlib import ExitStack
from types import SimpleNamespace

from sloth.applications.replication_status import drop_lost_slot, find_non_streaming_replicas
from tests.copies import ready
from tests.kube.workloads.conftest import eventually
from tests.postgres_server import AS_USER, Postgres

COVERS = ("sloth/applications/replication_status.py",)
DATABASE = {"metadata": {"namespace": "shop", "name": "db"}, "status": {"currentPrimary": "db-1"}}
LABELS = {"cnpg.io/cluster": "db", "cnpg.io/podRole": "instance"}
PODS = [{"metadata": {"namespace": "shop", "name": name, "labels": LABELS}, "status": ready()} for name in ("db-1", "db-2")]
CREATE_SLOT = "select pg_create_physical_replication_slot('_cnpg_db_2')"


def connect(primary):
    def run(_pod, command, *_, **__):  # the superuser of a single server has another name
        return SimpleNamespace(code=0, stdout=primary.run(*(x for x in command if "--username" not in x)).encode())

    return SimpleNamespace(with_timeout=lambda _: SimpleNamespace(exec=run))


def test_replica_with_a_lost_slot_accepts_sessions_and_its_successor_streams(tmp_path):
    with ExitStack() as stack:
        (tmp_path / "volume").mkdir()
        primary = Postgres(tmp_path / "volume", stack).start()
        client, folder = connect(primary), f"{tmp_path}/volume/replica"
        sockets = stack.enter_context(tempfile.TemporaryDirectory())  # the path of a socket must be short

        def control(*words):
            primary.run(*AS_USER, "pg_ctl", "-D", folder, "-l", f"{folder}.log", "-o", f"-h '' -k {sockets}", *words)

        def copy():
            primary.run(*AS_USER, "pg_basebackup", "-d", "application_name=db-2", "-D", folder, "-R", "-N", "--checkpoint=fast")
            with open(f"{folder}/postgresql.auto.conf", "a") as settings:
                settings.write("primary_slot_name = '_cnpg_db_2'\n")
            control("start")

        primary.ask("alter system set max_slot_wal_keep_size = '1MB'")
        primary.ask(f"select pg_reload_conf(); {CREATE_SLOT}")
        copy()
        stack.callback(control, "stop", "-m", "immediate")
        eventually(lambda: find_non_streaming_replicas(client, DATABASE, PODS) == {})
        control("stop")
        assert find_non_streaming_replicas(client, DATABASE, PODS) == {"db-2": False}
        for _ in range(4):
            primary.ask("select pg_logical_emit_message(true, 'a', 'b'); select pg_switch_wal(); checkpoint")
        control("start")  # waits until it accepts sessions, which is all that the operator's probe asks for
        assert find_non_streaming_replicas(client, DATABASE, PODS) == {"db-2": True}

        control("stop")
        shutil.rmtree(folder)
        copy()
        assert find_non_streaming_replicas(client, DATABASE, PODS) == {"db-2": True}
        drop_lost_slot(client, "shop", "db-1", "db-2")
        primary.ask(CREATE_SLOT)  # as the operator does
        eventually(lambda: find_non_streaming_replicas(client, DATABASE, PODS) == {})
