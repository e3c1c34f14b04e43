"""All errors that users can see, as one tree.

    SlothError                    code, summary, detail, where, hint, exit
    ├── UsageError          2     invalid command line
    ├── NotWorking          4     a run has applied its change, and the result does not work
    ├── ConfigError        10     invalid cluster spec (with all problems found)
    ├── CredentialsError   11     missing or rejected credentials
    ├── MachinesError      12     a machine could not be created, found or deleted
    ├── ConnectError       13     a node does not answer, or its host key is wrong
    ├── StepError          14     a step on a node failed
    │   └── TooSlow        14     … because its machine is starved
    ├── KubernetesError    15     a problem in Kubernetes
    ├── StateError         16     the state cannot be used or is locked
    ├── Interrupted       130     Ctrl-C
    └── InternalError      70     a bug in sloth

`code` is a stable slug such as `mesh/pair-unreachable`; docs/reference/errors.md has an entry for each (a test checks it).
`summary` says what happened, `detail` is the evidence, `hint` is one thing to type or do next.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Self

from sloth.model.secret import mask

if TYPE_CHECKING:
    from sloth.model.overridable_refusal import Waiver

# Their evidence is what `--yes` or `--allow-data-loss` would agree to, so none of it is cut or withheld.
CONSENT_CODES = ("usage/no-terminal", "volumes/would-be-lost", "addons/data-loss", "recover/needs-decision")


class SlothError(Exception):
    """An error with a code, a summary, evidence and a hint. Masks secrets in all texts."""

    exit: int = 70
    waiver: Waiver | None = None
    is_for_lack_of_access = False  # see `is_lack_of_access`

    def __init__(self, code: str, summary: str, *, hint: str, detail: str = "", where: str = "") -> None:
        super().__init__(mask(summary))
        self.code = code
        self.summary = mask(summary)
        self.detail = mask(detail)
        self.where = where
        self.hint = mask(hint)

    def with_waiver(self, waiver: Waiver) -> Self:
        """Mark this error as a refusal that the user can override by running the command again with a flag."""
        self.waiver = waiver
        return self

    def as_dict(self) -> dict[str, object]:
        """The JSON form, as printed in the `errors` list of `--output json`."""
        return {
            "code": self.code,
            "summary": self.summary,
            "detail": self.detail,
            "where": self.where,
            "hint": self.hint,
            "exit": self.exit,
        }

    def as_data(self) -> dict[str, object] | None:
        """Return additional machine-readable details for the `data` key, or None.

        The envelope's schema allows no further key inside an error.
        """
        return None


class UsageError(SlothError):
    """Invalid command line."""

    exit = 2


class NotWorking(SlothError):
    """An error for a run that has applied its change, but whose result does not work."""

    exit = 4

    @classmethod
    def from_error(cls, error: SlothError) -> Self:
        """Build a NotWorking error, with its own exit code, from the code and texts of `error`."""
        return cls(error.code, error.summary, detail=error.detail, where=error.where, hint=error.hint)


class ConfigError(SlothError):
    """An error for an invalid cluster spec. `problems` lists all problems, and is empty if there is only one problem."""

    exit = 10

    def __init__(
        self,
        code: str,
        summary: str,
        *,
        hint: str,
        detail: str = "",
        where: str = "",
        problems: tuple[ConfigError, ...] = (),
    ) -> None:
        super().__init__(code, summary, hint=hint, detail=detail, where=where)
        self.problems = problems


class CredentialsError(SlothError):
    """Missing or rejected credentials."""

    exit = 11
    is_for_lack_of_access = True


class MachinesError(SlothError):
    """A machine could not be created, found or deleted."""

    exit = 12


class ConnectError(SlothError):
    """An error for a node that is unreachable or presents the wrong host key."""

    exit = 13


class StepError(SlothError):
    """A step on a node failed."""

    exit = 14


class TooSlow(StepError):
    """A step on a node failed. The step timed out on an overloaded machine, so nothing is known to be broken."""


class HostTakenError(StepError):
    """A step on a node failed. The node's host is already in use as another node."""

    own_node = ""  # its name, if it is of this cluster


class KubernetesError(SlothError):
    """A problem in Kubernetes."""

    exit = 15


class StateError(SlothError):
    """The state cannot be used or is locked."""

    exit = 16


class CaughtUp(StateError):
    """The state cannot be used or is locked. The local state was outdated and is now current, so the command must start again."""


class Interrupted(SlothError):
    """The user pressed Ctrl-C."""

    exit = 130
    is_insisted = False  # after the second Ctrl-C
    keeps_hint = False  # true if the same command would repeat the work instead of continuing it


class InternalError(SlothError):
    """A bug in sloth."""

    exit = 70


class ManyErrors(ExceptionGroup[SlothError]):
    """The errors of several nodes. The error display groups the errors by code."""

    @property
    def exit(self) -> int:
        """The exit code of the first error."""
        first = self.exceptions[0]
        return first.exit if isinstance(first, (SlothError, ManyErrors)) else 70


# Off, cut off or hanging; the name of a host on a LAN (mDNS, DHCP) goes with it. A host that shows another key or refuses the
# login has answered, and somebody must look at it.
_UNREACHABLE_CODES = (
    "connect/unreachable",
    "connect/refused",
    "connect/no-banner",
    "connect/lost",
    "connect/unknown-name",
    "connect/not-called",
    "step/overdue",
)


def is_silence(error: object) -> bool:
    """Return whether an error means only that the node is unreachable."""
    return isinstance(error, SlothError) and error.code in _UNREACHABLE_CODES


def is_lack_of_access(error: BaseException) -> bool:
    """Return whether a failure means only that this computer has no usable credentials."""
    codes = ("state/denied", "ssh/no-file", "connect/no-key")
    errors = flat([error]) if isinstance(error, (SlothError, ManyErrors)) else []
    causes = [cause for each in errors for cause in getattr(each, "problems", None) or [each]]
    return bool(causes) and all(x.code in codes or x.is_for_lack_of_access for x in causes)


def raise_all(title: str, errors: Sequence[BaseException]) -> None:
    """Raise a single error unchanged, or several errors as ManyErrors. An exception that is not a sloth error takes precedence.

    Does nothing for an empty list.
    """
    foreign = [error for error in errors if not isinstance(error, (SlothError, ManyErrors))]
    if foreign:
        raise foreign[0]
    if len(errors) == 1:
        raise errors[0]
    if errors:
        raise ManyErrors(title, flat(errors))


def flat(errors: Sequence[BaseException]) -> list[SlothError]:
    """Return the SlothErrors in `errors`, including those nested in ManyErrors groups."""
    found: list[SlothError] = []
    for error in errors:
        if isinstance(error, ManyErrors):
            found += flat(error.exceptions)
        elif isinstance(error, SlothError):
            found.append(error)
    return found
