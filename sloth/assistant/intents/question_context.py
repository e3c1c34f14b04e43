"""Holds a parsed request with the context of its conversation, and resolves the objects that the request names."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from sloth.assistant.answer_type import Answer
from sloth.assistant.english.match_sentence_to_rules import Request
from sloth.assistant.object_lookup import Target, find_target, matches_named_kind
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.kube.wire import Object
from sloth.model.change import Change, Mend

WORKLOADS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch")
WITH_LOGS = (*WORKLOADS[:3], "jobs.batch", "pods", "services")


class NotUnderstoodError(Exception):
    """Raised if the answer would ignore a word of the sentence, or if a word that the grammar took for a name is not a name."""


@dataclass
class Question:
    """A parsed request in its conversation.

    `subject` names the object that `it` refers to, and changes whenever an object is found. `notes` say what was guessed.

    `text` is the sentence as it was typed.
    """

    scope: Scope
    request: Request
    subject: str = ""
    notes: tuple[str, ...] = ()
    text: str = ""

    def get(self, value: str, default: str = "") -> str:
        return self.request.values.get(value, default)

    @property
    def names_object(self) -> bool:
        return bool(self.request.words) and (self.request.words != "it" or bool(self.subject))

    def build_target_query(self, words: str = "") -> str:
        """Return the words to pass to `find_target`. Raises UsageError or NotUnderstoodError."""
        words = words or self.request.words
        if words in ("", "it"):
            if self.request.namespace and not self.subject.endswith(f" in {self.request.namespace}"):
                raise NotUnderstoodError
            if not self.subject:
                hint = "name it, as in `restart shop/web`; `sloth ask` without words remembers the last object"
                raise UsageError("assistant/unknown-name", "the question names no object", hint=hint)
            return self.subject
        namespace = self.request.namespace or ("" if "/" in words or ".svc" in words else self.scope.namespace)
        return f"{words} in {namespace}" if namespace not in ("", "*") else words

    async def find(self, kinds: Collection[str] = (), words: str = "", *, guess: bool = True) -> Target:
        """Resolve the object that the question names, and make it the subject. Raises SlothError or NotUnderstoodError."""
        if self.request.unsure and not words:
            target = await self._resolve_multiword_name(kinds)
        else:
            target = await find_target(
                self.scope, self.build_target_query(words), kinds, guess_namespace=not self.request.changes
            )
        if self.request.changes and not await self._uses_all_words(target):
            raise NotUnderstoodError
        if target.note and not guess:
            if not await matches_named_kind(self.scope, self.build_target_query(words), target):
                raise NotUnderstoodError  # who wants to delete a pod must not be led to its Deployment
            full = f"{target.kind.partition('.')[0]}/{target.name}" + (f" in {target.namespace}" if target.namespace else "")
            summary = f"“{words or self.request.words}” may mean {target}, but this change needs the exact name"
            raise UsageError("assistant/ambiguous-name", summary, hint=f"name it in full: {full}")
        self.notes += (target.note,) if target.note else ()
        self.remember(target)
        return target

    def remember(self, target: Target) -> None:
        self.subject = f"{target.kind}/{target.name}" + (f" in {target.namespace}" if target.namespace else "")

    async def read(self, target: Target) -> Object:
        """Fetch the object from the API server. Raises ApiError."""
        return await self.scope.client.get(target.kind, target.name, target.namespace or None)

    async def propose(self, title: str, *changes: Change) -> Answer:
        """Create a plan for `changes`, and return the plan as an answer. Raises SlothError or ManyErrors."""
        from sloth.fleet.plans.propose import propose  # questions need none of it

        try:
            plan = await propose(self.scope, Mend(title=title, changes=changes))
        except UsageError as error:
            if error.code != "assistant/no-change":
                raise
            return Answer(kind="no-change", text=f"{error.summary[0].upper()}{error.summary[1:]}.")
        return Answer(kind="plan", text="", plans=(plan,))

    async def _uses_all_words(self, target: Target) -> bool:
        """Return False if the change would ignore a word: `shop` in `drain work-1 in shop`, or `pods` in `delete its pods`."""
        request = self.request
        if request.namespace and not target.namespace and request.intent != "fix":
            return False
        if not request.kind or (request.intent, request.kind) == ("restart", "pods"):
            return True
        return await matches_named_kind(self.scope, f"{request.kind} name", target)

    async def _resolve_multiword_name(self, kinds: Collection[str]) -> Target:
        """Resolve several words as one name. Together they must spell the name exactly, as in `shop web` or `cart api`."""
        words = self.request.words
        try:
            target = await find_target(self.scope, self.build_target_query(), kinds, guess_namespace=False)
        except UsageError:
            raise NotUnderstoodError from None
        if target.note and words.replace(" ", "-") not in (target.name, f"{target.namespace}-{target.name}"):
            raise NotUnderstoodError
        if target.name in words.split():
            return target
        return replace(target, note=f"“{words}” is taken as {target}.")
