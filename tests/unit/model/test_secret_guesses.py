"""Where short secrets are masked while sloth works for a member."""

import asyncio
from base64 import b64encode

import pytest

from sloth.errors import UsageError
from sloth.fleet.plans.commands import build_environment
from sloth.model.options import Options
from sloth.model.redaction import SecretValues, redact, redact_document
from sloth.model.secret import MASK, Secret, list_forms, mask
from sloth.model.secret_guesses import note_member_words, work_for_member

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
