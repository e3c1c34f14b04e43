"""A state that does not know the cluster's last run changes nothing."""

import shutil

import pytest

from sloth.cluster.up_and_plan_requirements import UP
from sloth.errors import ConnectError, Interrupted, StateError
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context
from sloth.runtime.state_sync.managed_cluster_guard import NAME, NAMESPACE, ManagedGuard
from sloth.state.lock_owner import whoami
from tests.managed.flows.conftest import WORK

OLD = "--state-dir old"
THREE = [{**WORK, "count": 3}]


@pytest.fixture
def copied(shop):
    shop.data("up")
    shutil.copytree(shop.folder / "data", shop.folder / "old")
    shop.write(pools=THREE)
    return shop


def close_api(monkeypatch, until=lambda: False):
    real = ManagedGuard._open_client

    def open_client(guard):
        if not until():
            raise ConnectError("kube/unreachable", "no answer", hint="sloth status")
        return real(guard)

    monkeypatch.setattr(ManagedGuard, "_open_client", open_client)


def test_old_state_changes_nothing_until_it_takes_over(copied, client):
    copied.data("up")
    before = copied.cloud.plan, client.get("configmaps", NAME, NAMESPACE)
    copied.data("up")
    copied.write()
    for line in ("plan", "up --yes", "nodes add work", "nodes cordon work1-0", "upgrade apply --to 1.36 --yes", "down --yes"):
        error = copied.error(f"{line} {OLD}")
        assert (error["code"], error["hint"]) == ("state/diverged", f"sloth state refresh {OLD}"), line
        assert f"{copied.folder / 'data'} of {whoami()}" in error["detail"]
    assert copied.error(f"state refresh {OLD}")["code"] == "usage/no-terminal"
    assert (copied.cloud.plan.pools, client.get("configmaps", NAME, NAMESPACE)) == (before[0].pools, before[1])
    assert copied.data(f"state refresh --yes {OLD}")["changes"]
    copied.data(f"up --yes {OLD}")
    assert copied.error("up --yes")["code"] == "state/diverged"


def test_newer_export_is_a_way_on(copied):
    copied.data("up")
    copied.data("state export new.sloth")
    copied.data(f"state import new.sloth --yes {OLD}")
    assert copied.data(f"up {OLD}")["changed"] == []


def test_slower_of_two_runs_stops(copied):
    options = Options(state_dir=copied.folder / "old", log_file=False)

    def race():
        with run_context(options, load(options), UP) as context:
            copied.data("up")
            context.guard.before_change()

    with pytest.raises(StateError, match="does not know"):
        race()


@pytest.mark.parametrize("is_written", [False, True])
def test_interruption_around_the_write_locks_nobody_out(copied, monkeypatch, is_written):
    real = ManagedGuard._write_id

    def write(guard):
        if is_written:
            real(guard)
        raise Interrupted("run/interrupted", "stopped", hint="sloth up")

    with monkeypatch.context() as patch:
        patch.setattr(ManagedGuard, "_write_id", write)
        copied.error("up")
    assert copied.cloud.plan.pools[0].count == 2
    assert len(copied.data("up")["nodes"]) == 3


def test_moved_operator_is_admitted_and_then_compared(copied, monkeypatch):
    for cidr, line, codes in (("192.0.2.1/32", "up", []), ("192.0.2.2/32", f"up --yes {OLD}", ["state/diverged"])):
        copied.write(pools=[WORK] if codes else THREE, access={"api": [cidr]})
        with monkeypatch.context() as patch:
            close_api(patch, lambda cidr=cidr: cidr in copied.cloud.plan.access_api)
            assert [error["code"] for error in copied.answer(line)["errors"]] == codes
        assert copied.cloud.plan.pools[0].count == 3


def test_without_an_answer_no_node_goes_except_by_down(copied, monkeypatch):
    copied.data("up")
    close_api(monkeypatch)
    copied.write(pools=THREE, kubernetes={"admins": ["role/second"]})
    copied.data("up")
    copied.write()
    assert copied.error(f"up --yes {OLD}")["code"] == "managed/unreachable"
    assert (copied.cloud.plan.pools[0].count, copied.cloud.plan.admins[-1]) == (3, "role/second")
    copied.data("down --yes")
    assert copied.cloud.plan is None


def test_older_files_are_refused(shop, client):
    manifest = "{apiVersion: v1, kind: ConfigMap, metadata: {name: older, namespace: default}, data: {a: %s}}"
    for value in ("first", "second"):
        shop.write(addons=[{"name": "older", "path": "site.yaml"}], kubernetes={"admins": [f"role/{value}"]})
        (shop.folder / "site.yaml").write_text(manifest % value)
        shop.data("up")
        if value == "first":
            shutil.copytree(shop.folder, shop.folder / "clone", ignore=shutil.ignore_patterns("data"))
    shutil.rmtree(shop.folder / "data/spec-places")  # as on a colleague's computer
    errors = [shop.error(f"{line} --yes -f clone/sloth.yaml") for line in ("up", "addons apply")]
    assert {error["code"] for error in errors} == {"state/outdated-spec"}
    assert [("site.yaml" in error["detail"], "admins" in error["detail"]) for error in errors] == [(True, True), (True, False)]
    assert client.get("configmaps", "older", "default")["data"] == {"a": "second"}
