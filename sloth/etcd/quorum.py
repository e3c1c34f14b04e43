"""Calculates whether etcd keeps its quorum when members leave, and explains the result.

etcd uses Raft, so more than half of the voting members must be healthy. Learners do not count. The current members must agree to
a removal, and the remaining members must have quorum too. etcd has its own check (`mayRemoveMember` in
server/etcdserver/server.go of etcd 3.6), but that check considers only connections and can be turned off.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.errors import KubernetesError
from sloth.etcd.parse_member_list import Member
from sloth.model.text_formatting import pluralize


@dataclass(frozen=True, kw_only=True)
class Tally:
    """Number of voting and healthy members."""

    voting: int
    healthy: int  # of the voting ones

    @property
    def needed(self) -> int:
        """Number of members for a quorum."""
        return self.voting // 2 + 1

    @property
    def has_quorum(self) -> bool:
        """Return whether enough voting members are healthy for a quorum."""
        return self.healthy >= self.needed

    @property
    def spare(self) -> int:
        """Number of further failures that are tolerated; negative without quorum."""
        return self.healthy - self.needed

    @property
    def members(self) -> str:
        """The counts as text, such as `3 voting members, 2 healthy, 2 needed`."""
        return f"{pluralize(self.voting, 'voting member')}, {str(self).partition(', ')[2]}"

    def __str__(self) -> str:
        return f"{self.voting} voting, {self.healthy} healthy, {self.needed} needed"


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The decision whether members may leave or stop. `after` has a description and the vote count for each stage."""

    now: Tally
    after: tuple[tuple[str, Tally], ...]

    @property
    def allowed(self) -> bool:
        """Whether etcd has a quorum now and after every stage."""
        return self.now.has_quorum and all(tally.has_quorum for _, tally in self.after)

    @property
    def text(self) -> str:
        """The calculation: `3 voting members, 2 healthy, 2 needed; without control-2: 2 voting, 1 healthy, 2 needed: refused`."""
        parts = [self.now.members]
        if self.now.has_quorum:
            parts += [f"{what}: {tally}" for what, tally in self.after]
        else:
            parts[0] += ", so there is no quorum"
        return f"{'; '.join(parts)}: {'quorum stays' if self.allowed else 'refused'}"


def count_voters(members: Sequence[Member]) -> Tally:
    voters = [member for member in members if not member.learner]
    return Tally(voting=len(voters), healthy=sum(member.healthy for member in voters))


def check_removal(members: Sequence[Member], leaving: Sequence[Member]) -> Verdict:
    """Check whether etcd keeps its quorum if the members in `leaving` are removed one at a time, in order.

    The members that exist before each removal must agree to that removal.
    """
    after = []
    gone: list[Member] = []
    for member in leaving:
        gone.append(member)
        without = f"without {', '.join(each.label for each in gone)}"
        after.append((without, count_voters([each for each in members if each not in gone])))
    return Verdict(now=count_voters(members), after=tuple(after))


def check_temporary_stop(members: Sequence[Member], stopping: Sequence[Member]) -> Verdict:
    """Check whether etcd keeps its quorum while the members in `stopping` are all down, as in a reboot or an upgrade.

    Stopped members remain members, so their votes are missing.
    """
    if not stopping:
        return Verdict(now=count_voters(members), after=())
    names = {member.id for member in stopping}
    voters = [member for member in members if not member.learner]
    left = Tally(voting=len(voters), healthy=sum(member.healthy and member.id not in names for member in voters))
    return Verdict(now=count_voters(members), after=((f"while {', '.join(each.label for each in stopping)} is down", left),))


def describe_sole_survivor(members: Sequence[Member], survivor: Member) -> str:
    """Explain, in several lines, the consequences of continuing with `survivor` as the only etcd member."""
    now = count_voters(members)
    answering = 1 + sum(member.answers for member in members if not member.learner and member is not survivor)
    more = now.needed - answering
    back = f"if {more} more came back" if more > 0 else f"if the {answering} that respond could reach each other"
    return "\n".join(
        [
            f"{now.members}, so there is no quorum; {survivor.label} alone: 1 voting, 1 needed, none may fail",
            *(f"  {member.label}: {member.state}" for member in members),
            f"{back}, there would be a quorum again, and no data would be lost",
        ]
    )


def build_quorum_error(verdict: Verdict, names: Sequence[str], members: Sequence[Member], *, hint: str = "") -> KubernetesError:
    """Build the error for a verdict that refuses the change. The error shows the calculation and the state of every member."""
    return KubernetesError(
        "etcd/quorum",
        f"cannot remove or stop {', '.join(names)}: etcd would lose quorum",
        detail="\n".join([verdict.text, *(f"{member.label}: {member.state}" for member in members)]),
        where=names[0] if names else "",
        hint=hint or "sloth recover",
    )
