"""A plan of the assistant is carried out once, and only as it was shown."""

import asyncio
from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace as replace_fields

from sloth.errors import UsageError
from sloth.fleet.acting_user import Actor
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.plans import approve, dry_runs, propose
from sloth.fleet.plans.planned_change import Command, Part
from sloth.fleet.plans.store import PlanStore
from sloth.fleet.request_scope import Scope
from sloth.fleet.spec_source import Source
from sloth.kube import ApiError
from sloth.model.change import DeleteObject, Mend, RunOperation
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.user_interaction import is_unlisted_loss
from tests.unit.guards.refusal import refused

COVERS = ("sloth/fleet/plans", "sloth/fleet/acting_user.py", "sloth/fleet/request_scope.py")


class World:
    """A waiting plan of two changes. `parts` has what the dry run of each gives now, or its error."""

    def __init__(self, folder, monkeypatch):
        self.done = []
        self.parts = {name: self._build_part(name) for name in ("web", "db")}
        self.client = SimpleNamespace(connection=SimpleNamespace(ca="first"), part_of=lambda _: None)
        self.scope = Scope(
            cluster=ClusterInfo(name="shop", source="record"),
            client=self.client,
            options=Options(state_dir=folder),
            actor=Actor("ana", token=Secret("t")),
        )
        for module in (approve, propose):
            monkeypatch.setattr(module, "try_change", self._try_change)
        changes = tuple(DeleteObject(kind="pods", name=name, namespace="shop") for name in self.parts)
        self.digest = asyncio.run(propose.propose(self.scope, Mend(title="Delete", changes=changes))).digest

    def _build_part(self, name):
        carry_out = AsyncMock(side_effect=lambda *_: self.done.append(name))
        return Part(lines=[f"delete {name}"], marks=["a", "b"], carry_out=carry_out)

    async def _try_change(self, scope, change, scratch):
        part = self.parts[change.name]
        if isinstance(part, Exception):
            raise part
        return part

    def move(self, name, **fields):
        self.parts[name] = replace(self.parts[name], **fields)

    def edit_file(self, **fields):
        store = PlanStore.of(self.scope)
        store.save(replace_fields(store.find(self.digest), **fields))

    def approve(self, **fields):
        asyncio.run(approve.approve(replace(self.scope, **fields), self.digest, wait=0))

    def assert_refused(self, code, **fields):
        with refused(code):
            self.approve(**fields)
        assert self.done == []


@pytest.fixture
def world(tmp_path, monkeypatch):
    return World(tmp_path, monkeypatch)


def test_unchanged_plan_is_carried_out_once(world):
    world.approve()
    with refused("assistant/no-plan"):
        world.approve()
    assert world.done == ["web", "db"]


@pytest.mark.parametrize("name", ["web", "db"])
@pytest.mark.parametrize("now", [{"marks": ["a", "c"]}, {"marks": ["a"]}, {"risks": ["data is lost"]}])
def test_stale_plan_is_refused_and_forgotten(world, name, now):
    world.move(name, **now)
    world.assert_refused("assistant/stale-plan")
    world.assert_refused("assistant/no-plan")


def test_new_cluster_of_the_same_name_is_refused(world):
    world.client.connection.ca = "second"
    world.assert_refused("assistant/stale-plan")


def test_button_starts_a_run_once_and_only_as_shown(world, monkeypatch):
    shown = Part(lines=["drain"], marks=["a"])
    tried = AsyncMock(side_effect=[shown, replace(shown, risks=["data is lost"]), shown])
    for module in (approve, propose):
        monkeypatch.setattr(module, "try_change", tried)
    scope = replace(world.scope, actor=Actor())
    mend = Mend(title="Drain", changes=(RunOperation(verb="nodes-drain", values={"nodes": ["work-1"]}),))
    plan, _ = asyncio.run(propose.make_plan(scope, mend, via="page", queue="buttons"))
    with refused("assistant/stale-plan"):
        asyncio.run(approve.consume_operation_plan(scope, plan.digest))
    assert asyncio.run(approve.consume_operation_plan(scope, plan.digest))[0].title == "Drain work-1"
    with refused("assistant/no-plan"):
        asyncio.run(approve.consume_operation_plan(scope, plan.digest))


def test_edited_plan_is_refused(world):
    world.edit_file(changes="[]")
    world.assert_refused("assistant/stale-plan")


def test_plan_of_another_user_or_cluster_is_not_found(world):
    world.assert_refused("assistant/no-plan", actor=Actor("bo"))
    world.assert_refused("assistant/no-plan", cluster=ClusterInfo(name="other", source="record"))


def test_right_that_was_taken_away_since_is_refused(world):
    world.edit_file(subjects=["backups"])
    world.client.create = AsyncMock(return_value={"status": {"allowed": False}})
    world.assert_refused("web/forbidden")


def test_plan_in_progress_is_refused(world):
    with PlanStore.of(world.scope).claim(world.digest):
        world.assert_refused("assistant/plan-at-work")


def test_expired_plan_is_refused(world, monkeypatch):
    monkeypatch.setattr("sloth.fleet.plans.store.PLAN_LIFETIME", timedelta(0))
    world.edit_file()
    world.assert_refused("assistant/no-plan")


@pytest.mark.parametrize("typed", ["", "*", "????"])
def test_pattern_is_no_digest(world, typed):
    world.digest = typed
    world.assert_refused("assistant/bad-digest")


def test_change_that_becomes_stale_during_an_earlier_one_is_refused(world):
    world.move("web", carry_out=AsyncMock(side_effect=lambda *_: world.move("db", marks=["c"])))
    world.assert_refused("assistant/stale-plan")


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (ApiError("kube/not-found", "gone", hint="", status=404), "assistant/stale-plan"),
        (UsageError("web/no-change", "done already", hint=""), "assistant/stale-plan"),
        (ApiError("kube/forbidden", "no", hint="", status=403), "kube/forbidden"),
    ],
)
def test_failed_dry_run_changes_nothing(world, error, code):
    world.parts["db"] = error
    world.assert_refused(code)


@pytest.mark.parametrize("marks", [["b"], ["b", "a"], []])
def test_interrupted_change_may_do_its_rest(world, marks):
    world.edit_file(at_work=True)
    world.move("web", marks=marks)
    world.approve()
    assert world.done == ["web", "db"]


@pytest.mark.parametrize(("name", "marks"), [("web", ["a", "b", "c"]), ("db", ["a"])])
def test_interruption_allows_nothing_else(world, name, marks):
    world.edit_file(at_work=True)
    world.move(name, marks=marks)
    world.assert_refused("assistant/stale-plan")


def test_interrupted_edit_is_refused_if_the_spec_has_other_edits(world, monkeypatch):
    monkeypatch.setattr(dry_runs, "find_resume_command", AsyncMock(return_value=None))
    world.edit_file(at_work=True, command=Command(words=["up"], spec_after="approved"))
    world.move("web", marks=[])
    world.assert_refused("assistant/stale-plan")


def test_interrupted_command_is_continued_and_not_begun_again(world, monkeypatch):
    rest = Command(words=["up"])
    monkeypatch.setattr(dry_runs, "find_resume_command", AsyncMock(return_value=rest))
    monkeypatch.setattr(approve, "run_sloth_command", AsyncMock(return_value={"kind": "Nodes"}))
    world.edit_file(at_work=True, command=Command(words=["nodes", "add"]))
    world.approve()
    assert [call.args[1] for call in approve.run_sloth_command.call_args_list] == [rest]
    assert world.done == ["db"]


@pytest.mark.parametrize(("needs", "options"), [([], []), (["yes"], []), (["lose-volumes"], ["--allow-data-loss"])])
def test_addon_gets_consent_only_for_losses_that_its_plan_shows(world, monkeypatch, tmp_path, needs, options):
    losses = [{"addon": "db", "text": "data goes", "needs": need} for need in needs]
    envelope = {"kind": "AddonsPlan", "data": {"changes": [], "not_compared": [], "losses": losses}}
    monkeypatch.setattr(dry_runs, "run_sloth_command", AsyncMock(return_value=envelope))
    monkeypatch.setattr(dry_runs, "open_spec_source", lambda *_: Source(Record(cluster="shop")))
    part = asyncio.run(
        dry_runs.dry_run_operation(world.scope, RunOperation(verb="addons-install", values={"name": "db"}), tmp_path)
    )
    assert part.command.words == ["addons", "add", *options, "--", "db"]
    assert is_unlisted_loss("data goes", part.command.shown_losses) == (not losses)
    assert len(part.risks) == len(losses)
