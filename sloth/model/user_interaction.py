"""Defines the user of an operation, who sees its progress and answers its questions."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from sloth.model.progress_event_types import EventListener

CONFIRMED = "SLOTH_CONFIRMED"  # digests of questions, with spaces between them
SHOWN_LOSSES = "SLOTH_SHOWN_LOSSES"  # the same for the losses that an approved plan has named
UNLISTED = "This was not listed before the run began, so no consent covers it. The next run or plan lists it first."


def digest_question(question: str) -> str:
    """SHA-256 of a question as `usage/no-terminal` shows it."""
    from hashlib import sha256

    from sloth.model.secret import mask

    return sha256(mask(question).encode(errors="replace")).hexdigest()


def digest_losses(texts: Iterable[str]) -> list[str]:
    """Hash each line of the losses that the user was shown. The digests are short, because thousands must fit into a variable."""
    return sorted({digest_question(line.strip())[:16] for text in texts for line in text.splitlines()})


def is_unlisted_loss(loss: str, shown: Collection[str] | None) -> bool:
    """Whether this loss was not listed before the run's first change. `shown` is None until a list is made."""
    return shown is not None and any(digest not in shown for digest in digest_losses([loss]))


class User:
    """A user who sees nothing and cannot answer.

    Commands use `sloth.runtime.terminal_prompts_and_progress.TerminalUser`; a server subclasses it too.

    An operation that needs an answer from such a user changes nothing and raises `usage/no-terminal`, whose detail is the
    question. The caller can show it, and call the operation again with `yes=True`.
    """

    @property
    def can_answer(self) -> bool:
        return False

    @property
    def is_terminal_only(self) -> bool:
        """Whether the user is at a terminal, and no standard stream is a pipe or a file."""
        return False

    def has_confirmed(self, question: str) -> bool:
        """Return whether the user said yes to exactly this question before the operation began."""
        return False

    def remember_yes(self, question: str) -> None:
        """Remember that the user has just confirmed `question`, so that `has_confirmed` returns True for it."""

    def make_listeners(self) -> list[EventListener]:
        """Return the listeners for one run, which closes them."""
        return []

    def notify(self, text: str) -> None:
        """Show a message that is no event of a run."""

    def warn(self, text: str) -> None:
        """Show a warning about the spec. An operation may load the spec, and so warn, several times."""

    def list_warnings(self) -> list[str]:
        """List the warnings that the user has been shown so far, including those of runs."""
        return []

    def ask(self, question: str) -> bool:
        """Ask for yes or no. Called only if the user can answer."""
        return False

    def ask_text(self, question: str) -> str:
        """Ask for a line of text. Called only if the user can answer."""
        return ""

    def ask_secret(self, question: str) -> str:
        """Ask for a line of text without showing it. Called from any thread, and only if the user can answer."""
        return ""

    def begin_command(self) -> None:
        """Signal that a command begins, and that `end_command` will be called."""

    def end_command(self, ending: str) -> None:
        """End all progress output. `ending` is the text that the result or error will show, so it needs no warning."""

    def lend_terminal(self) -> AbstractContextManager[None]:
        """Suppress all output within the block, so that another program can prompt on the terminal."""
        return nullcontext()


class _Process:
    """Holds the user who answers prompts for logins that all operations of this process share, such as an MFA session."""

    def __init__(self) -> None:
        self.user = User()
        self.flushes: set[Callable[[], None]] = set()  # each waits until the queued events of an open run are shown


PROCESS = _Process()


class AcceptingUser(User):
    """A user who has confirmed every question in advance with a flag. `hear` gets each question; all else goes to `user`."""

    def __init__(self, user: User, hear: Callable[[str], None]) -> None:
        self._user = user
        self.hear = hear

    @property
    def can_answer(self) -> bool:
        return self._user.can_answer

    def make_listeners(self) -> list[EventListener]:
        return self._user.make_listeners()

    def notify(self, text: str) -> None:
        self._user.notify(text)

    def warn(self, text: str) -> None:
        self._user.warn(text)

    def ask_secret(self, question: str) -> str:
        return self._user.ask_secret(question)
