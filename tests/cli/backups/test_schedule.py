"""`up` installs the schedule, and the nodes back up volumes by themselves."""

import base64
import io
import os
import shutil
import socket
import tarfile
import time

import pytest

from sloth.backup import install_node_programs, scripts
from sloth.backup.catalogue import catalogue
from sloth.backup.generate_keys_and_sign import append_signature
from sloth.backup.manifest import split_signature
from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.state_entries import with_installed_schedule
from sloth.backup.storage import DirectoryLocation
from sloth.health.prometheus_gauges import BACKUP_PROBE, CLAIMS_PROBE
from sloth.model.node_inspection_facts import Facts
from sloth.operations.backup.metrics_reporting import format_backup_status
from tests.cli.backups.conftest import SERVER_UNIT
from tests.cli.volumes.conftest import HOSTNAME, affinity
from tests.kube.workloads.conftest import eventually
from tests.unit.backup.material import keys
from tests.unit.commands import toy_state
from tests.unpacking import read_copy

COVERS = (
    "sloth/phases/backup/schedule.py",
    "sloth/operations/backup/action_schedule.py",
    "sloth/operations/backup/command_schedule.py",
    "sloth/operations/backup/phase_read_timer_status.py",
    "sloth/operations/backup/metrics_reporting.py",
    "sloth/operations/backup/phase_list_uploaded_backups.py",
    "sloth/backup/remove_systemd_timer.py",
    "sloth/backup/install_node_programs.py",
    "sloth/backup/scripts.py",
    "sloth/backup/backup.sh",
    "sloth/backup/copy_volumes.sh",
    "sloth/backup/serve_volume.sh",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")
TIMER = f"{UNITS}/sloth-backup.timer"


@pytest.fixture
def worker(shop, data):
    """The process that serves the volumes of work-1."""
    shop.configure(schedule="@daily", volumes={"exclude": ["*/cache"]})
    data("up")
    return shop.start_worker()


def read_node_metrics(shop):
    return {name: int(value) for name, value in Facts.parse(shop.shell("cp-1", BACKUP_PROBE + CLAIMS_PROBE).out).values.items()}


def test_up_installs_updates_and_removes_what_plan_shows(shop, world, data, sloth):
    def apply(**backup):
        shop.configure(**backup)
        assert "Schedule backups" in sloth("plan", "--verbose").stdout
        changed = data("up")["changed"]
        assert data("up")["changed"] == []
        return changed

    assert apply(schedule="@daily", volumes={"scheduled": False}) == ["cp-1"]
    assert apply(schedule="30 4 * * *") == ["cp-1", "work-1"]
    assert "04:30" in world.host("cp-1").text(TIMER)
    shop.base_spec = "count: 2".join(shop.base_spec.rsplit("count: 1", 1))
    assert "work-2" in apply(schedule="30 4 * * *", volumes={})
    new = world.host("work-2")
    assert new.has(SERVER_UNIT) and not any("PRIVATE KEY" in new.text(path) for path in new.files if path.startswith(OWN))
    assert apply(schedule="never") == ["cp-1", "work-1", "work-2"]
    left = [path for name in world.living() for path in world.host(name).files if "sloth-backup" in path]
    assert all("sloth-backup-release" in path for path in left)  # that timer removes itself when nothing is held


def test_saved_plan_installs_the_schedule_of_a_new_cluster(world, data, tmp_path):
    world.spec.write_text(f"{world.spec.read_text()}  backup: {{to: 'file://{tmp_path}', schedule: '@daily'}}\n")
    data("plan --out up.plan", None)
    data("up up.plan")
    assert world.host("cp-1").has(TIMER)


def test_schedule_that_nodes_cannot_follow_is_a_warning_and_keeps_their_timer(shop, world, sloth, data):
    world.host("cp-1").write(TIMER, "of an earlier release")
    world.state.save(with_installed_schedule(world.state.load(), "@daily", "s3://b"))
    unset = {"accessKey": {"env": "NOT_SET"}, "secretKey": {"env": "NOT_SET"}}
    shop.configure(schedule="@daily", to="s3://b?region=eu", **unset)
    done = sloth("up")
    assert done.exit_code == 0 and "schedule is not installed" in done.output
    assert world.host("cp-1").text(TIMER) == "of an earlier release"
    shop.configure(schedule="never")
    data("up")
    assert not world.host("cp-1").has(TIMER)
    shop.configure(schedule="@daily", to=f"file://{shop.folder}/away")
    done = sloth("up")
    assert done.exit_code == 0 and "scheduled backups fail until" in done.output
    data("backup create")


def test_timer_copies_what_a_manual_backup_copies(shop, worker, data, gauges):
    rows = os.urandom(300_000)
    (shop.claim("orders") / "rows").write_bytes(rows)
    shop.claim("cache")
    shop.claim("retained", phase="Released", policy="Retain")
    shop.claim("going", phase="Released")
    odd = shop.storage.folder / 'it\'s "a" $(folder) \\n é'
    odd.mkdir()
    shop.storage.volume("odd", {"hostPath": {"path": str(odd)}, **affinity("work-1", key="metadata.name", kind="matchFields")})
    shop.claim("unclaimed", phase="Available", policy="Retain", provisioned=False)
    done = shop.fire_timer()
    assert done.ok, done.err
    shown = data("backup show")
    copies = {copy["id"]: copy for copy in shown["copies"]}
    assert (shown["state"], sorted(copies)) == ("whole", ["default/odd", "default/orders", "pv-retained"])
    assert copies["default/odd"]["empty"] and not copies["default/orders"]["empty"]
    plain = read_copy(shop.place / copies["default/orders"]["file"], keys().key)
    with tarfile.open(fileobj=io.BytesIO(plain)) as archive:
        assert archive.extractfile("./rows").read() == rows
    data("backup verify")
    assert gauges()["sloth_backup_claim_timestamp_seconds default/orders"] == copies["default/orders"]["taken"]
    manual = data("backup create --volumes")["volumes"]
    assert {(copy["volume"], copy["path"]) for copy in manual} == {(copy["volume"], copy["path"]) for copy in copies.values()}


def test_whatever_fails_the_snapshot_is_stored_and_the_backup_is_partial(shop, worker, data):
    def missing():
        assert "is stored, but partial" in shop.fire_timer().err
        shown = data("backup show")
        assert (shown["state"], shown["problem"]) == ("partial", "")
        return sorted(shown["missing_volumes"])

    shop.claim("orders")
    shutil.rmtree(shop.claim("lost"))
    shop.claim("stranded", "work-9")
    shop.configure(schedule="@daily", volumes={"include": ["default/*", "shop/typo"]})
    data("up")
    assert missing() == ["default/lost", "default/stranded", "shop/typo"]
    assert [name for name, value in read_node_metrics(shop).items() if value] == ["backup.claim.default/orders"]
    shop.configure(schedule="@daily", volumes={"include": ["default/orders"]})
    data("up")
    for fault in ("head -c 700", "{ echo noise; cat; }", "true"):
        shop.add_program("socat", f'{shutil.which("socat")} "$@" | {fault}')
        assert missing() == ["default/orders"]
    shop.add_program("toy", "exit 1")
    assert missing() == ["*"]


def test_metrics_of_a_node_know_new_claims_and_damage(shop, worker, world):
    shop.claim("orders")
    assert shop.fire_timer().ok
    shop.claim("new")
    assert [name for name, value in read_node_metrics(shop).items() if not value] == ["backup.claim.default/new"]
    next(shop.place.glob("*.volume-*")).unlink()
    (shop.site.run / "judged").write_text(
        format_backup_status(catalogue(DirectoryLocation(shop.place), "shop", world.state.load()))
    )
    assert list(read_node_metrics(shop).values()) == [0, 0, 0]


def test_worker_answers_only_a_fresh_signed_request_for_itself(shop, worker):
    path = base64.b64encode(bytes(shop.claim("orders"))).decode()

    def signed(node="work-1", age=0):
        return append_signature(f"sloth-volume {node} {int(time.time()) - age} {path}\n".encode(), keys().signing_key)

    def ask(request):
        with socket.create_connection(("127.0.0.1", install_node_programs.VOLUMES_PORT), timeout=60) as connection:
            connection.sendall(request)
            connection.shutdown(socket.SHUT_WR)
            with connection.makefile("rb") as answer:
                return answer.read()

    assert ask(signed())[-512:].startswith(b"sloth-end 0 ")
    for request in (b"", signed("work-2"), signed("work-2").replace(b"work-2", b"work-1"), signed(age=3600), signed(age=-3600)):
        assert ask(request).startswith(b"sloth-end 1 - ")


def test_manual_backup_leaves_the_files_of_a_scheduled_one_under_way(shop, worker, data):
    shop.claim("orders")
    name = shop.fire_timer().out
    (shop.place / f"{name}.json").unlink()
    data("backup create --volumes")
    assert list(shop.place.glob(f"{name}.volume-*"))


def test_label_of_another_node_hides_no_volume(shop, worker, data):
    shop.claim("orders")
    shop.storage.create("Node", "work-2", {}, labels={HOSTNAME: "work-1"})
    assert shop.fire_timer().ok
    assert data("backup show")["volumes"] == ["default/orders"]


def test_node_that_never_ends_costs_neither_the_snapshot_nor_a_manual_backup(shop, worker, world, data):
    shop.claim("orders")
    host = world.host("cp-1")
    host.write(
        install_node_programs.COPY_VOLUMES,
        host.text(install_node_programs.COPY_VOLUMES).replace("max_silence=3600", "max_silence=1"),
    )
    (shop.folder / "work-1/own/pack").write_text(f"until [ -e {shop.folder}/go ]; do sleep 0.1; done")
    shop.stack.callback((shop.folder / "go").touch)
    shop.add_program("toy", f"TAKEN=1 sh {shop.site.program} >&2 && cat {shop.folder}/objects.json")
    assert "shop-19700101T000001Z" in shop.fire_timer().err
    shown = data("backup show")
    assert (shown["problem"], shown["missing_volumes"]) == ("", ["default/orders"])


def test_snapshots_are_stored_while_a_slow_copy_keeps_the_timer_busy(shop, worker, world):
    shop.claim("orders")
    host = world.host("cp-1")
    host.write(f"{OWN}/backup", host.text(f"{OWN}/backup").replace("pause=10 pauses=0", "pause=0.1 pauses=1439 TAKEN=1"))
    interim = shop.place / "shop-19700101T000001Z.json"
    pack = shop.folder / "work-1/own/pack"
    pack.write_text(f"timeout 60 sh -c 'until [ -e {interim} ]; do sleep 0.1; done'\n{pack.read_text()}")
    assert shop.fire_timer().ok and interim.exists()


def test_a_failed_upload_ends_the_reading_of_its_volume(shop, world, worker):
    """systemd.exec(5), IgnoreSIGPIPE: in a service, a broken pipe ends no program by itself."""
    shop.claim("db")
    outcome = shop.folder / "outcome"
    (shop.folder / "work-1/own/pack").write_text(f"head -c 200M /dev/zero; echo $? >{outcome}")
    world.host("cp-1").write(f"{OWN}/send", '[ "$1" != --stream ]')
    assert "partial" in shop.shell("cp-1", f"trap '' PIPE; sh {OWN}/backup --send").err
    eventually(lambda: outcome.exists() and outcome.read_text())
    assert outcome.read_text() != "0\n"


def test_timer_holds_no_workload_of_a_node_that_is_away(shop, data):
    shop.claim("orders")
    shop.configure(schedule="@daily", volumes={"hooks": [{"claims": ["*"], "stop": True}]})
    data("up")
    assert not shop.fire_timer().ok
    assert data("backup show")["reasons"] == ["default/orders was not copied: its node work-1 does not answer"]
    shop.start_worker()
    assert "does not answer" not in shop.fire_timer().err


def test_up_gives_an_earlier_timer_the_state_to_carry(shop, world, data, monkeypatch):
    shop.configure(schedule="@daily")
    with monkeypatch.context() as patch:
        patch.setattr(scripts, "program", lambda *_: "# of an earlier release")
        data("up")
    toy_state.forget_copies(world)
    assert data("up")["changed"] == ["cp-1"]
    done = shop.fire_timer()
    assert done.ok, done.err
    manifest = split_signature((shop.place / f"{done.out.splitlines()[-1]}.json").read_bytes()).manifest
    history = world.state.load().history
    assert history and (manifest.state_run, manifest.state_saves) == (history.last, history.saves)
