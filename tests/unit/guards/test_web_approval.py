"""A plan of the web UI is applied once, and only as it was shown."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from sloth.fleet.changes.draft import Draft, Step
from sloth.kube.applying.inventory import Entry
from sloth.web.plans import Planner, PlanStore
from tests.unit.guards.refusal import refused

ENTRY = Entry(group="", version="v1", kind="ConfigMap", namespace="shop", name="web", uid="1")
STEP = Step("change", ENTRY)
OWNER = ("shop", "ana")


class Upload:
    """A previewed source. `steps` is what a comparison gives now."""

    content = (b"manifest",)

    def __init__(self, force_reason=""):
        self.steps = [STEP]
        self.force_reason = force_reason
        self.carry_out = AsyncMock()
        self.store = PlanStore()
        self.digest = asyncio.run(self.planner().plan(self)).digest

    def planner(self, owner=OWNER):
        return Planner(self.store, owner, Mock(), Mock())

    async def compare(self, client):
        return Draft(self.steps, self.carry_out, self.force_reason)

    async def apply(self, owner=OWNER, force=False):
        await self.planner(owner).apply(self.digest, force=force)


@pytest.mark.parametrize("force", [False, True])
@pytest.mark.parametrize("steps", [[STEP, Step("delete", ENTRY)], [Step("change", replace(ENTRY, uid="2"))]])
def test_stale_plan_is_refused_even_with_force(steps, force):
    upload = Upload()
    upload.steps = steps
    with refused("kube/plan-stale"):
        asyncio.run(upload.apply(force=force))
    upload.carry_out.assert_not_called()


@pytest.mark.parametrize("owner", [("shop", "bo"), ("other", "ana")])
def test_plan_of_another_user_or_cluster_is_not_found(owner):
    with refused("web/no-plan"):
        asyncio.run(Upload().apply(owner))


def test_two_requests_apply_a_plan_once():
    upload = Upload()

    async def apply_twice():
        return await asyncio.gather(upload.apply(), upload.apply(), return_exceptions=True)

    assert [error.code for error in asyncio.run(apply_twice()) if error] == ["web/no-plan"]
    upload.carry_out.assert_called_once()


def test_conflict_needs_force():
    upload = Upload("another manager owns a field")
    with refused("web/needs-force"):
        asyncio.run(upload.apply())
    with refused("web/needs-force"):
        asyncio.run(upload.planner().apply_at_once(upload, force=False, dry_run=False))
    asyncio.run(upload.apply(force=True))
    upload.carry_out.assert_called_once()


def test_dry_run_changes_nothing():
    upload = Upload()
    asyncio.run(upload.planner().apply_at_once(upload, force=True, dry_run=True))
    upload.carry_out.assert_not_called()
