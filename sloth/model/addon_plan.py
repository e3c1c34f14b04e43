"""Describes the changes that a run makes to an addon's objects, for plans, results and drift reports."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

Needs = Literal["", "yes", "lose-volumes"]  # the option that allows a loss; a confirmation is as good as `--yes`
TESTED = {"run": "run", "rendered": "rendered, not run"}  # `tested` of an addon.yaml, as plans and docs write it
WHOLE_ADDON = "Addon"  # in place of an object's kind, where an addon is uninstalled
_PAST = {
    "create": "created",
    "change": "changed",
    "recreate": "recreated",
    "delete": "deleted",
    "run": "ran the hook",
    "adopt": "adopted",
}


@dataclass(frozen=True, kw_only=True)
class ObjectChange:
    """A planned action on one Kubernetes object of an addon.

    `action` is `create`, `change`, `recreate`, `delete`, `run` (a hook) or `adopt` (a release); `same` and `keep` do nothing.
    """

    action: str
    kind: str
    namespace: str = ""
    name: str
    fields: tuple[tuple[str, str, str], ...] = ()  # path, value before, value after; secrets are masked
    random: tuple[str, ...] = ()  # paths of fields that get a new random value
    hook: str = ""  # its event, such as `pre-install`

    @property
    def title(self) -> str:
        """The object's kind and name for display, such as `Secret shop/db`."""
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"

    def as_dict(self) -> dict[str, Any]:
        """Return the change as JSON data, without the values of fields, because plans end up in pull requests."""
        identity = {"action": self.action, "kind": self.kind, "namespace": self.namespace, "name": self.name}
        return {**identity, "fields": [path for path, _, _ in self.fields], "random": list(self.random), "hook": self.hook}


@dataclass(frozen=True, kw_only=True)
class AddonLoss:
    """Something that a change to an addon destroys. `text` is the message for the user, and contains no field value."""

    kind: str
    namespace: str = ""
    name: str
    text: str
    needs: Needs = ""

    def as_dict(self) -> dict[str, str]:
        return {"kind": self.kind, "namespace": self.namespace, "name": self.name, "text": self.text, "needs": self.needs}


AddonLosses = Mapping[str, Sequence[AddonLoss]]  # by addon


@dataclass(frozen=True, kw_only=True)
class AddonComparisons:
    """A comparison of addons with the cluster, made before the run's first change."""

    inputs: object  # as of its order
    found: Mapping[str, Any]  # a `Comparison` for each addon
    notes: frozenset[str]  # that the user has seen
    plans: Mapping[str, AddonPlan]  # of the addons that the run applies or uninstalls

    @property
    def losses(self) -> AddonLosses:
        return {name: plan.losses for name, plan in self.plans.items()}


@dataclass(frozen=True, kw_only=True)
class AddonPlan:
    """The planned actions for all objects of one addon."""

    name: str
    version: str
    objects: tuple[ObjectChange, ...] = ()
    digest: str = ""  # of what would be applied
    secrets_digest: str = ""  # of its secret references' values, if `digest` does not cover them
    predicted: bool = False  # there was no API to compare with
    losses: tuple[AddonLoss, ...] = ()
    tested: str = "unknown"  # as in its addon.yaml
    image: str = ""  # of an application, which may be the image of its last deploy and not that of the spec

    @property
    def changes(self) -> list[ObjectChange]:
        return [each for each in self.objects if each.action not in ("same", "keep")]

    def as_dict(self) -> dict[str, Any]:
        """Return the addon's entry for the JSON of a plan."""
        return {
            "name": self.name,
            "version": self.version,
            "tested": self.tested,
            "digest": self.digest,
            "secrets_digest": self.secrets_digest,
            "predicted": self.predicted,
            "objects": [each.as_dict() for each in self.changes],
            **({"losses": [loss.as_dict() for loss in self.losses]} if self.losses else {}),
        }

    def as_result(self) -> dict[str, Any]:
        """Return the addon's entry for the JSON result of a run."""
        return {"name": self.name, "version": self.version, "objects": [each.as_dict() for each in self.changes]}


def describe_test_status(tested: Mapping[str, str]) -> list[str]:
    """Return one line for the addons that sloth's tests run, and one for the addons they only render. `tested` is by addon."""
    lines = []
    for word, text in TESTED.items():
        names = [name for name in tested if tested[name] == word]
        if names:
            lines.append(f"{text} in sloth's tests: {', '.join(names)}")
    return lines


def describe_skipped_after_rollback(name: str) -> str:
    """Return the message that a run skips this addon because it was rolled back or restored."""
    return f"{name} is left as it is, because it was rolled back or restored: sloth addons plan {name}"


def format_result_lines(result: Mapping[str, Any], *, only_deleted: bool = False) -> list[str]:
    """Return a line such as `shop: deleted Secret shop/db` for each object in an `AddonPlan.as_result` dict."""
    return [
        f"{result['name']}: {_PAST[each['action']]} {each['kind']} {'/'.join(filter(None, (each['namespace'], each['name'])))}"
        for each in result["objects"]
        if not only_deleted or each["action"] in ("delete", "recreate")
    ]
