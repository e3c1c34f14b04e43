"""Prevents a model from getting approval for text that secret masking hides from the user, as in `sh -c 'TOKEN="$(…)"'`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from sloth.errors import UsageError
from sloth.fleet.changes.draft import Step
from sloth.kube.applying.field_diff import is_secret
from sloth.model.redaction import decode_base64, find_secrets, list_redacted_parts
from sloth.model.secret import MASK

_PLAIN_WORD = re.compile(r"[\w+@!#%-][\w+@!#%.,:/=-]{0,255}")


def check_hidden_text(steps: Iterable[Step]) -> list[str]:
    """Return a risk for each field with a new masked word. Raises UsageError if a mask hides more than a plain word."""
    risks = []
    for step in steps:
        for path, text in _list_new_masked_text(step):
            if not _is_plain_word(text):
                raise UsageError(
                    "assistant/bad-change",
                    f"{path} of {step.label} has text that would be masked, so the user could not review it",
                    hint="put credentials into a Secret and refer to it; give other text a name that suggests no credential",
                )
            risks.append(f"the model wrote a word into {path} of {step.label} that is masked here")
    return risks


def _list_new_masked_text(step: Step) -> Iterator[tuple[str, str]]:
    item = step.given or step.result
    if not item or is_secret(item):
        return
    if step.action == "create":
        yield from ((".".join(map(str, path)), text) for path, text in find_secrets(item))
    for field in step.fields:
        old = {MASK, *list_redacted_parts(field.path, field.before)}
        yield from ((field.path, text) for text in list_redacted_parts(field.path, field.after) if text not in old)


def _is_plain_word(text: str) -> bool:
    """Return whether `text` is a single word that cannot be a script, even after `base64 -d`."""
    decoded = decode_base64(text) if len(text) >= 12 else None  # short words decode by chance
    return bool(_PLAIN_WORD.fullmatch(text)) and (not decoded or _is_plain_word(decoded))
