"""Where short secrets are masked while sloth works for a member."""

import asyncio
import logging
from base64 import b64encode
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from unittest.mock import MagicMock

import pytest

from sloth.engine.build_and_serialize_plan import serialize_plan
from sloth.errors import UsageError
from sloth.fleet.acting_user import Actor
from sloth.fleet.client_cache import ClientCache
from sloth.fleet.helm import run_as_user
from sloth.fleet.plans.dry_runs import dry_run_reconcile
from sloth.fleet.plans.run_sloth_subprocess import build_environment
from sloth.fleet.plans.spec_permissions import register_member_fields
from sloth.kube import Connection
from sloth.model.common_command_options import Options
from sloth.model.mask_guessable_secrets import list_member_words, note_member_words, work_for_member
from sloth.model.redaction import SecretValues, redact, redact_document
from sloth.model.secret import MASK, Secret, list_forms, mask
from sloth.model.up_plan import PlannedStep, UpPlan
from sloth.operations.reconcile import preview
from sloth.terminal.plain_json_and_log_output import LogFile

COVERS = ("sloth/model/mask_guessable_secrets.py",)

SHORT = "summer-2026"


@pytest.mark.parametrize("hide", [mask, redact, redact_document, SecretValues().redact])
def test_no_encoding_of_a_guess_is_confirmed_and_the_owner_keeps_the_mask(hide):
    Secret(SHORT)
    for form in list_forms(SHORT):
        assert hide(form) == MASK
        with work_for_member():
            assert hide(form) == form
        assert hide(form) == MASK


def test_only_the_thread_that_reads_a_secret_masks_it():
    kept = Secret(SHORT)

    async def answer():
        return [await asyncio.to_thread(lambda: mask(kept.reveal())), mask(SHORT)]

    with work_for_member():
        assert asyncio.run(answer()) == [MASK, SHORT]


def test_words_of_members_unmask_no_other_secret_and_no_long_one():
    token = "0123456789abcdef" * 2
    Secret(token)
    with work_for_member():
        Secret(SHORT)
        Secret("winter-2027")
        encoded = b64encode(SHORT.encode()).decode()
        note_member_words([encoded.rstrip("="), token])
        assert mask(f"{encoded} winter-2027 {token}") == f"{encoded} {MASK} {MASK}"


def test_more_words_than_a_variable_holds_are_refused(tmp_path):
    with work_for_member(), pytest.raises(UsageError, match="120 KiB"):
        note_member_words(["x" * (128 << 10)])
        build_environment(Options(state_dir=tmp_path), "alice", [], None)


def test_secret_that_the_editor_withholds_is_no_word_of_a_member():
    labels = {"copy": "Tr0ub4dor9xq", "season": SHORT}
    addon = {"name": "db", "values": {"password": labels["copy"]}}
    with work_for_member():
        register_member_fields({"spec": {"pools": [{"name": "work", "labels": labels}], "addons": [addon]}})
        assert set(labels.values()).intersection(list_member_words()) == {SHORT}


def test_plan_of_a_commit_has_no_secret_that_its_rehearsal_has_read(monkeypatch):
    def find_waiting(_):
        text = Secret(SHORT).reveal()
        return preview.PendingApproval(lines=[text], risks=[text], digest="digest")

    monkeypatch.setattr(preview, "find_pending_approval", find_waiting)
    with work_for_member():
        part = asyncio.run(dry_run_reconcile(MagicMock()))
    assert part.lines == part.risks == [MASK]


def test_log_file_has_no_secret_from_a_members_request(tmp_path):
    Secret(SHORT)
    log = LogFile(tmp_path / "log")
    with work_for_member():
        logging.getLogger("sloth.web").error("failed with %s", SHORT)
    log.close()
    assert f"failed with {MASK}" in log.path.read_text()


def test_borrowing_a_client_confirms_no_guess_at_its_password(tmp_path):
    connection = Connection("https://127.0.0.1:1", username="admin", password=Secret(SHORT))
    cache = ClientCache(lambda: tmp_path, ttl=60, most=1, refresh=60)

    async def answer():
        async with cache.lend("shop", Actor(), lambda: connection):
            text = mask(SHORT)
        await cache.close()
        return text

    with work_for_member():
        assert asyncio.run(answer()) == SHORT


def test_write_of_helm_confirms_no_guess(monkeypatch):
    Secret(SHORT)

    async def write(text):
        return mask(text)

    @contextmanager
    def grant_access(_, send_write):
        with ThreadPoolExecutor(1) as proxy:
            assert proxy.submit(send_write, SHORT).result() == SHORT
        yield defaultdict(lambda: "config")

    monkeypatch.setattr(run_as_user, "grant_access", grant_access)
    monkeypatch.setattr(run_as_user, "Client", MagicMock())
    monkeypatch.setattr(run_as_user, "run_helm", MagicMock())
    with work_for_member():
        asyncio.run(run_as_user.run_helm_as_user(MagicMock(), [], write))


def test_command_masks_the_steps_of_its_plan_because_the_server_does_not():
    Secret(SHORT)
    step = PlannedStep(phase="Hosts", node="work-1", title=f"set key to {SHORT}", predicted=False)
    plan = UpPlan(cluster="shop", kubernetes="1.34.0", steps=[step])
    assert serialize_plan(plan)["steps"][0]["title"] == f"set key to {MASK}"
