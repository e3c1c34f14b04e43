"""Classifies the user's own description of the problem. The description selects further checks, and never proves anything."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cached_property

from sloth.assistant.english.all_rules_and_examples import RULES
from sloth.assistant.english.match_sentence_to_rules import Request, parse_sentence
from sloth.assistant.english.normalization import normalize_sentence

_WELL = r"ok|okay|fine|healthy|well|good|alright|all right|up|ready|running|working(?: properly)?"
_CHECK = re.compile(rf"(?:is|are) (?:(?!not )\S+ ){{1,5}}(?:{_WELL})|how is (?:\S+ ){{1,3}}doing")
# Trouble that a ready pod with a calm log can have.
_UNSEEN = (
    r"[45]\d\d|hang|stuck(?! in)|finish|full|scaling|access|users|anyone|nobody|return|gives|throw|serving"
    r"|(?<!is )(?<!are )(?!coming|starting|acting)\w+ing up"
)
_OPEN_QUESTION = re.compile(
    r"(?:is|are|does|do|has|how (?:is|are)|any\w*|check|diagnose|debug|troubleshoot|investigate|analy[sz]e|should|which|show|list"
    r"|what(?! is causing| causes))\b"
)
_CLAIM = r"why|how come|not\b|no\b|never|keeps?\b"


@dataclass(frozen=True)
class Complaint:
    """The user's description of the problem. `text` is empty if a program asks."""

    text: str = ""

    @property
    def words(self) -> list[str]:
        return re.findall(r"[a-z0-9]+(?:-[a-z0-9]+)*", self.text.lower())

    @property
    def is_health_question(self) -> bool:
        return bool(_CHECK.fullmatch(normalize_sentence(self.text).lower()))

    @cached_property
    def names_symptom(self) -> bool:
        """Whether the text reports a symptom that no object's status can disprove.

        A sentence that the grammar does not know counts as such a report.
        """
        if not self.text:
            return False
        request, plain = self._request, normalize_sentence(self.text).lower()
        if request and not request.unsure and request.intent in ("why", "health", "fix", "again"):
            names = {request.namespace, *request.words.split()}
            plain = " ".join("it" if word in names else word for word in plain.split())
        elif not self.is_health_question:
            return True
        said = Complaint(plain)
        return said.is_about_speed or said.is_about_calls or said.is_about_updates or said._matches(_UNSEEN)

    @cached_property
    def reports_trouble(self) -> bool:
        """Whether the user may have seen a fault, rather than only asking whether a fault exists."""
        if self.names_symptom or self._request is None:
            return self.names_symptom
        plain = normalize_sentence(self.text).lower()
        is_open = self._request.intent in ("health", "again") or _OPEN_QUESTION.match(plain) or self._matches(r"health\b")
        return not is_open or Complaint(plain)._matches(_CLAIM)

    @cached_property
    def _request(self) -> Request | None:
        return parse_sentence(self.text, RULES) if self.text else None

    @property
    def is_about_restarts(self) -> bool:
        return self._matches(r"restart|crash|\boom|kill|die[sd]|dying|happened")

    @property
    def is_about_refusals(self) -> bool:
        return self._matches(r"40\d|not found|missing|forbidden|unauthori|denied")

    @property
    def is_about_speed(self) -> bool:
        return self._matches(r"slow|latenc|sluggish|lag|throttl|perform|takes? (?:\w+ )?(?:long|ages|seconds)|response time")

    @property
    def is_about_calls(self) -> bool:
        return self._matches(
            r"refus|(?:un)?reach|connect|time[ds]? ?out|timing out|50[234]|gateway|answer|respond|talk|call|traffic"
        )

    @property
    def is_about_permissions(self) -> bool:
        return self._matches(r"forbidden|403|permission|rbac|denied|allowed|cannot|can ?not|can't|unable|why can")

    @property
    def is_about_updates(self) -> bool:
        return self._matches(r"old\b|stale|outdated|previous|new (?:version|code|image|value|build)|pick|updat|chang|rotat")

    @property
    def is_about_drains(self) -> bool:
        return self._matches(r"drain|evict")

    def _matches(self, pattern: str) -> bool:
        """Return whether the text matches `pattern`. Ignores names such as `slow/web`, which say nothing about the problem."""
        prose = " ".join(word for word in self.text.split() if "/" not in word and "-" not in word)
        return bool(re.search(rf"\b(?:{pattern})", prose, re.IGNORECASE))
