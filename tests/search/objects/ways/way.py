"""What all ways have in common."""

import sys
from collections.abc import Callable
from dataclasses import dataclass

from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from tests.search.objects.judge import Said
from tests.search.objects.trial import MAKERS

WAYS = {}
CONSENTS = ("--allow-data-loss", "--lose-volumes")


def make_object(trial):
    trial.make(trial.change.before)


def make_earlier_object(trial):
    """Create the state to which an undo goes back."""
    if trial.change.after:
        trial.make(trial.change.after)


@dataclass(frozen=True)
class Way:
    """`steps` yields a Said after each command. `proof` names a change that must lose something: a broken way loses nothing."""

    steps: Callable
    fits: Callable
    proof: str
    prepare: Callable = make_object
    makers: tuple[str, ...] = MAKERS


def way(fits, proof, **settings):
    def register(steps):
        WAYS[steps.__name__] = Way(steps, fits, proof, **settings)
        return steps

    return register


def any_change(change):
    return True


def deletes(change):
    return change.after is None


def rewrites(change):
    return change.after is not None


def updates(change):
    return rewrites(change) and not change.immutable


def patches(change):
    return updates(change) and bool(change.patch)


def scales(change):
    return change.replicas is not None


def can_be_undo(change):
    return change.reversible and not change.immutable and change.before != change.after


def insist(trial, mode, *words):
    """Run a command without a terminal. After each refusal, give the consent that it asks for."""
    done = trial.sloth(*words)
    yield Said(mode, done.output)
    flags = []
    while done.exit_code:
        asked = [flag for flag in ("--force-conflicts", *CONSENTS) if flag in done.output and flag not in flags]
        if not asked and "usage/no-terminal" not in done.output:
            return
        flags += asked
        done, questions = answer_yes(trial, *words, *flags)
        yield Said("agreed" if questions or set(CONSENTS) & set(flags) else mode, done.output)


def answer_yes(trial, *words):
    """Run a command at a terminal. Return its result and its questions; those count as said beforehand."""
    questions = []

    def answer(_user, question):
        questions.append(question)
        sys.stderr.flush()
        trial.transcript += f"\n{sys.stderr.buffer.getvalue().decode()}\n{question}"
        return "demo" if "cluster's name" in question else "yes"

    with trial.monkeypatch.context() as patch:
        patch.setattr(TerminalUser, "can_answer", True)
        patch.setattr(TerminalUser, "ask_text", answer)
        done = trial.sloth(*words)
    assert "usage/no-terminal" not in done.output, done.output
    return done, questions
