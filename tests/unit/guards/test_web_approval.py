"""A plan of the web UI is applied once, and only as it was shown."""

import asyncio
import base64
from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock, Mock

import pytest

from sloth.fleet import Actor, ClusterInfo
from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.draft import Draft, Step
from sloth.fleet.plans.store import PlanStore
from sloth.fleet.request_scope import Scope
from sloth.kube.applying.apply_set_members import Entry
from sloth.model.common_command_options import Options
from sloth.web.plans import Planner
from tests.unit.guards.refusal import refused

COVERS = (
    "sloth/web/plans.py",
    "sloth/fleet/plans/store.py",
    "sloth/fleet/plans/store_previewed_changes.py",
    "sloth/fleet/plans/confirmation_name.py",
    "sloth/fleet/changes",
)

ENTRY = Entry(group="", version="v1", kind="ConfigMap", namespace="shop", name="web", uid="1")
STEP = Step("change", ENTRY)
OWNER = ("shop", "ana")
VALUE = "a-value-that-nobody-may-see"


class Preview:
    """A previewed upload. `steps` is what a comparison gives now. Every planner is new, as after a restart."""

    def __init__(self, folder, monkeypatch):
        self.folder = folder
        self.steps = [STEP]
        self.force_reason = ""
        self.authority = "first"
        self.carry_out = AsyncMock()
        self.source = Upload([("manifest", VALUE.encode())], "shop")
        monkeypatch.setattr(Upload, "compare", self.compare)
        self.digest = asyncio.run(self.planner().plan(self.source)).digest
        monkeypatch.setattr("sloth.fleet.plans.store_previewed_changes._KEY", b"of another process")

    def planner(self, owner=OWNER):
        client = Mock()
        client.with_warnings().connection.ca = self.authority
        cluster = ClusterInfo(name=owner[0], source="record")
        return Planner(
            Scope(cluster=cluster, client=client, options=Options(state_dir=self.folder), actor=Actor(owner[1])), Mock()
        )

    async def compare(self, client):
        return Draft(self.steps, self.carry_out, self.force_reason)

    async def apply(self, owner=OWNER, force=False):
        await self.planner(owner).apply(self.digest, force=force)


@pytest.fixture
def upload(tmp_path, monkeypatch):
    return Preview(tmp_path, monkeypatch)


def test_stored_preview_is_private_encrypted_and_no_proposal(upload, tmp_path):
    [stored] = PlanStore(tmp_path, "ana", "previews").list()
    for form in (VALUE.encode(), base64.b64encode(VALUE.encode())):
        assert form not in repr(stored).encode() + base64.b64decode(stored.changes)
    assert {path.stat().st_mode & 0o077 for path in (tmp_path / "plans").rglob("*")} == {0}
    assert asyncio.run(upload.planner().find_source(upload.digest)) == upload.source
    assert PlanStore(tmp_path, "ana").list() == []


def test_expired_preview_is_refused(upload, monkeypatch):
    monkeypatch.setattr("sloth.fleet.plans.store.PLAN_LIFETIME", timedelta(0))
    upload.digest = asyncio.run(upload.planner().plan(upload.source)).digest
    with refused("web/no-plan"):
        asyncio.run(upload.apply())


def test_new_cluster_of_the_same_name_is_refused(upload):
    upload.authority = "second"
    with refused("kube/plan-stale"):
        asyncio.run(upload.apply())


@pytest.mark.parametrize("force", [False, True])
@pytest.mark.parametrize("steps", [[STEP, Step("delete", ENTRY)], [Step("change", replace(ENTRY, uid="2"))]])
def test_stale_plan_is_refused_even_with_force(upload, steps, force):
    upload.steps = steps
    with refused("kube/plan-stale"):
        asyncio.run(upload.apply(force=force))
    upload.carry_out.assert_not_called()


@pytest.mark.parametrize("owner", [("shop", "bo"), ("other", "ana")])
def test_plan_of_another_user_or_cluster_is_not_found(upload, owner):
    with refused("web/no-plan"):
        asyncio.run(upload.apply(owner))


def test_two_requests_apply_a_plan_once(upload):

    async def apply_twice():
        return await asyncio.gather(upload.apply(), upload.apply(), return_exceptions=True)

    assert [error.code for error in asyncio.run(apply_twice()) if error] == ["web/no-plan"]
    upload.carry_out.assert_called_once()


def test_conflict_needs_force(upload):
    upload.force_reason = "another manager owns a field"
    with refused("web/needs-force"):
        asyncio.run(upload.apply())
    with refused("web/needs-force"):
        asyncio.run(upload.planner().apply_at_once(upload.source, force=False, dry_run=False))
    asyncio.run(upload.apply(force=True))
    upload.carry_out.assert_called_once()


def test_dry_run_changes_nothing(upload):
    asyncio.run(upload.planner().apply_at_once(upload.source, force=True, dry_run=True))
    upload.carry_out.assert_not_called()
