"""Converts the assistant's causes to the findings that the overview, an object's page and the Ctrl-K palette show."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from pydantic import BaseModel, Field

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Ages
from sloth.assistant.diagnosis.report_format import describe_cause
from sloth.assistant.object_lookup import find_builtin_resource
from sloth.fleet.change_timeline import Reference

_MOST_AFFECTED = 100
_SUBJECT = re.compile(r"(?P<kind>[\w.-]+) (?:(?P<namespace>[a-z0-9-]+)/)?(?P<name>[\w.:@-]+)")


class DatedEvidence(BaseModel):
    """A quoted fact."""

    source: str
    text: str
    age: int | None = Field(description="The age in seconds, if known.")


class Mention(BaseModel):
    """The subject of a finding. `about` is null if the subject is not a Kubernetes object, such as etcd."""

    subject: str
    about: Reference | None


class ShownFinding(Mention):
    """A cause that `ask` has diagnosed. All fields contain plain text."""

    code: str
    severity: str
    summary: str
    doubt: str = Field(description="Why the cause is uncertain. Empty if the cause is proved.")
    evidence: list[DatedEvidence]
    affects: list[Mention] = Field(description=f"At most {_MOST_AFFECTED}.")
    advice: str
    guess: str = Field(description="A fix that may be right.")
    mend: str = Field(description="The title of the fix.")
    plan: str = Field(description="The digest of the fix's plan, if somebody has asked for one.")
    no_plan: str = Field(description="Why the fix could not be planned.")


def locate_subject(subject: str) -> Reference | None:
    """Return the object of a subject such as `Deployment shop/web`."""
    words = _SUBJECT.fullmatch(subject)
    if not words:
        return None
    builtin = find_builtin_resource(words["kind"])
    if not builtin and "." not in words["kind"]:
        return None
    return Reference(builtin.full_name if builtin else words["kind"], words["namespace"] or "", words["name"])


def link_finding_objects(row: Mapping[str, Any]) -> ShownFinding:
    """Convert one of an answer's `causes` to a finding with references to the Kubernetes objects that it names."""
    affects = [Mention(subject=subject, about=locate_subject(subject)) for subject in row["affects"][:_MOST_AFFECTED]]
    return ShownFinding.model_validate({**row, "about": locate_subject(row["subject"]), "affects": affects})


def convert_cause(cause: Cause, ages: Ages | None = None) -> ShownFinding:
    """Convert a cause to a finding for the web UI, without a plan."""
    return link_finding_objects(describe_cause(cause, "", (), ages))
