"""Converts any failure during a rolling operation into an error that halts the operation."""

from __future__ import annotations

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, TypeVar

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.phase_and_request_types import PhaseRequest

T = TypeVar("T")
# These errors already explain how to continue.
_SELF_EXPLAINING_CODES = ("node/drain-blocked", "kube/drain-slow", "kube/would-be-lost", "kube/two-budgets", "etcd/quorum")


@dataclass(frozen=True)
class Halt:
    """Wraps part of a phase, so that any failure halts the operation and reports the cause and the next command."""

    make_error: Callable[..., SlothError]  # takes the cause's summary, and `detail`, `where` and `hint`
    resume: str  # the command that resumes the operation

    def __call__(self, part: Generator[Any, Any, T]) -> Generator[Any, Any, T]:
        """Run `part` and return its result. Convert a failure, except an interruption, into an error that halts the operation."""
        try:
            return (yield from part)
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            raise self._explain(error) from error

    def _explain(self, error: SlothError | ManyErrors) -> SlothError:
        causes = flat([error])
        first = causes[0]
        if first.code in _SELF_EXPLAINING_CODES:
            return first
        more = f" (and {len(causes) - 1} more)" if len(causes) > 1 else ""
        return self.make_error(
            f"{first.summary}{more}",
            detail="\n".join(f"{cause.summary}\n{cause.detail}".strip() for cause in causes[:3]),
            where=first.where,
            hint=f"{first.hint}; then {self.resume}",
        )


def wrap_request(order: PhaseRequest) -> Generator[Any, Any, Any]:
    """Wrap a single request in a generator, so that it can be passed to `Halt`."""
    return (yield order)
