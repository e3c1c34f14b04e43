"""Withholds the output of other programs from web UI members, who could learn a guessable secret from that output."""

from __future__ import annotations

import logging
import os

from sloth.model.mask_guessable_secrets import MEMBER_WORDS, has_guessable_secret, work_for_owner

WITHHELD_OUTPUT = "the output is only in the server's log: it may quote a secret that is easy to guess"
_log = logging.getLogger(__name__)


def quote_output(text: str) -> str:
    """Return a program's output as evidence, or a notice if it is withheld. The decision does not depend on the output."""
    if not text or not has_guessable_secret():
        return text
    from sloth.model.redaction import redact  # its patterns would slow every start

    # The server prints warnings for its owner. A command has a log file, and members read what it prints.
    level = logging.INFO if MEMBER_WORDS in os.environ else logging.WARNING
    with work_for_owner():
        _log.log(level, "withheld from a member: %s", redact(text))
    return WITHHELD_OUTPUT
