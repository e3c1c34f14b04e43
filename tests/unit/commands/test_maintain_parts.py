"""The parts of `sloth maintain` that need no cluster. tests/degraded_cluster/test_maintain.py runs whole rounds."""

import os
import subprocess
from dataclasses import replace
from urllib.parse import quote

import pytest
from typer.testing import CliRunner

from sloth.artifacts.lock_file import read_lock
from sloth.cli.main import app
from sloth.config.load import load, load_recorded_spec
from sloth.config.read_urls_and_ca_certificates import read_webhook_url
from sloth.config.rules.maintenance import warn_of_ineffective_fields
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import SlothError
from sloth.health.maintenance import PROBE
from sloth.model.cron_to_systemd_calendar import find_next_run, list_runs_before
from sloth.model.maintenance_state import MaintenanceState, parse_newest_state
from sloth.model.node_binary_and_image_types import Artifact, Need
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record
from sloth.operations.maintenance.phase_etcd_backup_and_defrag import require_disk_space
from sloth.operations.maintenance.run import _WRITE
from sloth.operations.maintenance.select_problems_to_notify import group_findings, queue_resolved_problems
from sloth.operations.maintenance.send_webhook_notifications import compose_message, send_message
from sloth.runtime.find_version_lock_file import lock_path
from sloth.runtime.keep_lock_pins_in_state import with_cluster_pins
from tests.degraded_cluster.maintenance import NOTIFY, TOPIC, serve_webhook
from tests.unit.commands.world import SPEC
from tests.unit.health.views import healthy_view, told_by_all

COVERS = (
    "sloth/operations/maintenance",
    "sloth/operations/maintenance/schedule_window_jobs.py",
    "sloth/config/rules/maintenance.py",
    "sloth/health/maintenance.py",
    "sloth/model/cron_to_systemd_calendar.py",
    "sloth/model/maintenance_state.py",
    "sloth/runtime/keep_lock_pins_in_state.py",
    "sloth/runtime/find_version_lock_file.py",
)


def load_with(folder, field):
    (folder / "sloth.yaml").write_text(SPEC.format(name="shop", protect="false", control=1, workers=1) + f"  {field}\n")
    return load([folder / "sloth.yaml"])


@pytest.mark.parametrize(
    "fields", ["window: sunday", 'window: "0 3 30 2 *"', 'window: "@daily", duration: 5m', 'window: "@daily", prune: true']
)
def test_window_that_cannot_work_is_refused(tmp_path, fields):
    with pytest.raises(SlothError) as caught:
        load_with(tmp_path, f"maintenance: {{{fields}}}")
    assert caught.value.code == "config/maintenance"


@pytest.mark.parametrize("more", ["", NOTIFY])
def test_validate_says_that_repairs_need_a_round(tmp_path, more):
    load_with(tmp_path, f"selfHeal: [services]\n  {more}")
    done = CliRunner().invoke(app, ["validate", "-f", str(tmp_path / "sloth.yaml"), "--state-dir", str(tmp_path)])
    assert (done.exit_code, "needs maintenance runs" in done.output) == (0, not more)


@pytest.mark.parametrize("line", ["0 3 * * 0", "*/20 1,23 * * *", "0 0 29 2 *", "@monthly"])
def test_next_run_skips_none(line):
    latest, earlier = list_runs_before(line, 1_900_000_000, 2)
    assert find_next_run(line, earlier) == find_next_run(line, latest - 1) == latest


def test_state_survives_the_shell_and_damaged_copies(tmp_path):
    state = MaintenanceState(serial=2, told={"a//": "it's $(broken)\nä=\\"})
    script = f"{_WRITE}\n{PROBE}".replace("/var/lib/sloth", str(tmp_path))
    printed = subprocess.run(["sh", "-c", script], input=state.as_json(), capture_output=True, check=True).stdout.decode()
    others = ["", "[]", '{"serial": 9', '{"serial": "9", "new": 1}', '{"serial": 1, "at": 5}']
    assert parse_newest_state([*others, Facts.parse(printed).get("round.state")]) == state


def test_text_of_the_cluster_pings_nobody_and_always_fits(tmp_path, monkeypatch):
    with serve_webhook(monkeypatch) as webhook:
        send_message(load_with(tmp_path, NOTIFY).spec, compose_message("shop", ["@everyone <!channel>\n\x1b", *["🦥" * 900] * 9]))
    (body,) = webhook.bodies
    assert "<" not in body["text"] and body["allowed_mentions"] == {"parse": []}
    assert "\x1b" not in body["content"] and body["content"].endswith("more. Next: sloth health")


def test_webhook_with_a_login_gets_its_message(tmp_path, monkeypatch):
    with serve_webhook(monkeypatch) as webhook:
        monkeypatch.setenv("NOTIFY_URL", os.environ["NOTIFY_URL"].replace("//", "//ops:x7Kq2mZp@"))
        send_message(load_with(tmp_path, NOTIFY).spec, "text")
    assert [body["content"] for body in webhook.bodies] == ["text"]


@pytest.mark.parametrize("url", [TOPIC, f"file:///{TOPIC}", f"http://127.0.0.1:{TOPIC}/"])
def test_invalid_url_is_in_no_error(tmp_path, monkeypatch, url):
    monkeypatch.setenv("NOTIFY_URL", url)
    with pytest.raises(SlothError) as caught:
        send_message(load_with(tmp_path, NOTIFY).spec, "text")
    assert TOPIC not in str(caught.value.as_dict())


@pytest.mark.parametrize("writes", [False, True])
def test_older_lock_gets_the_pins_of_a_patch(tmp_path, writes):
    loaded = load_with(tmp_path, 'maintenance: {window: "@weekly"}')
    old = Artifact(
        name="kubeadm",
        version="v1.36.3",
        kind="binary",
        sha256="a" * 64,
        size=1,
        file="kubeadm/v1.36.3/linux-amd64/kubeadm",
        origin="upstream",
    )
    read_lock(lock_path(loaded)).write([old])
    read_lock(tmp_path / "newer").write([replace(old, version="v1.36.4", file=old.file.replace("36.3", "36.4"))])
    record = Record(cluster="shop", pins=(tmp_path / "newer").read_text()).with_node("cp-1", joined=True)
    needs = [Need(name="kubeadm", version="v1.36.4", kind="binary")]
    with with_cluster_pins(loaded, record, lambda: needs, ["amd64"], writes=writes) as pinned:
        assert {pin.version for pin in read_lock(lock_path(pinned)).entries} == {"v1.36.3", "v1.36.4"}
    assert len(read_lock(lock_path(loaded)).entries) == 1 + writes


@pytest.mark.parametrize(("template", "idle"), [("eks", ["notify", "maintenance"]), ("gke", ["notify"]), ("aks", ["notify"])])
def test_same_fields_are_valid_at_every_service_and_idle_ones_are_named(template, idle):
    text = CliRunner().invoke(app, ["init", "--template", template]).stdout
    text += f'  maintenance: {{window: "0 3 * * 0", updates: [os, patches]}}\n  {NOTIFY}\n'
    spec = load(["new"], texts={"new": text.encode()}).spec
    assert [line.split()[0] for line in warn_of_ineffective_fields(spec)] == [f"spec.{field}" for field in idle]


def test_node_is_not_well_again_while_its_readiness_is_unknown():
    state = MaintenanceState(told={"node/work-1/": "not Ready"})
    queue_resolved_problems(state, group_findings(told_by_all(healthy_view(), "kube.nodes", None)))
    assert not state.outbox
    queue_resolved_problems(state, group_findings(healthy_view()))
    assert state.outbox == ["Well again. It was: not Ready."]


@pytest.mark.parametrize(("size", "has_room"), [("1", True), ("1000000000000", False), ("", False)])
def test_etcd_is_defragmented_only_with_room_for_its_copy(tmp_path, size, has_room):
    (tmp_path / "member/snap").mkdir(parents=True)
    (tmp_path / "member/snap/db").touch()
    script = f"du() {{ printf '{size}'; }}; {require_disk_space(str(tmp_path)).run}"
    assert (subprocess.run(["sh", "-c", script], capture_output=True, check=False).returncode == 0) == has_room


@pytest.mark.parametrize(
    "field",
    [
        'notify: {url: "https://LOGIN/topic"}',
        'artifacts: {mirror: "https://LOGIN"}',
        'addons: [{name: a, version: 1.0.0, chart: "https://LOGIN/a"}]',
        'addons: [{name: a, version: 1.0.0, chart: "oci://LOGIN/a"}]',
    ],
)
def test_a_login_that_is_written_into_the_spec_is_refused_unseen(tmp_path, field):
    (tmp_path / "sloth.yaml").write_text(f"{render_starter_spec('shop')}  {field.replace('LOGIN', 'ops:Zk39sLq0@example.com')}")
    done = CliRunner().invoke(app, ["validate", "--file", str(tmp_path / "sloth.yaml")])
    assert done.exit_code and "***" in done.output and "Zk39sLq0" not in done.output


@pytest.mark.parametrize(
    "source",
    [
        'ref: v1, git: "ssh://ann:forge@bastion.example.com/a"',  # Git gives `ann:forge` to ssh as the user
        'version: 1.0.0, chart: "oci://example.com/a", values: {from: "oci://bucket@tenancy/a"}',
        f'version: 1.0.0, chart: "oci://example.com/a", values: {{from: "oci://model:1@sha256:{"0" * 64}"}}',
    ],
)
def test_an_address_that_only_resembles_a_login_is_accepted(tmp_path, source):
    assert "a" in [addon.name for addon in load_with(tmp_path, f"addons: [{{name: a, {source}}}]").spec.addons]


def test_a_recorded_chart_with_a_login_opens(tmp_path):
    document = load_with(tmp_path, 'addons: [{name: a, version: 1.0.0, chart: "oci://example.com/a"}]').raw
    chart = document["spec"]["addons"][0]["chart"] = "oci://ops:Zk39sLq0@example.com/a"
    assert load_recorded_spec(document).spec.addons[0].chart == chart


@pytest.mark.parametrize("start", ["", "12x", "x7Kq", "x7@Kq"])
@pytest.mark.parametrize("sign", "#/?[]")
def test_a_webhooks_password_is_refused_unseen_until_it_is_encoded(monkeypatch, start, sign):
    password = f"{start}{sign}Zk39sLq0="
    monkeypatch.setenv("NOTIFY_URL", f"https://ann.lee:{password}@example.com/topic?tags=a")
    with pytest.raises(SlothError) as caught:
        read_webhook_url({"env": "NOTIFY_URL"})
    assert quote(sign, safe="") in caught.value.hint and "Zk39sLq0" not in str(caught.value.as_dict())
    monkeypatch.setenv("NOTIFY_URL", url := f"https://ann.lee:{quote(password, safe='')}@example.com/topic")
    assert read_webhook_url({"env": "NOTIFY_URL"}).reveal() == url


@pytest.mark.parametrize("rest", ["example.com:8448/hook/a@b/c", "ntfy:8443/t?email=a@b.c", "a@b:c@d@[::1]:8443/t?email=a@b.c"])
def test_a_webhook_may_have_an_at_sign_after_its_host(monkeypatch, rest):
    monkeypatch.setenv("NOTIFY_URL", f"https://{rest}")
    assert read_webhook_url({"env": "NOTIFY_URL"}).reveal() == f"https://{rest}"
