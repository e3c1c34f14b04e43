"""Somebody at the terminal who answers the questions of commands."""

import re

from sloth.runtime.terminal_prompts_and_progress import TerminalUser


def answer_questions(patch, agree=lambda _question: True):
    """Answer yes, or type the cluster's name, whenever `agree` returns true for the question."""
    patch.setattr(TerminalUser, "can_answer", True)
    patch.setattr(TerminalUser, "ask", lambda _user, question: bool(agree(question)))
    patch.setattr(TerminalUser, "ask_text", lambda _user, question: _find_name(question) if agree(question) else "")


def _find_name(question):
    return re.search(r"\((\S+)\):\Z", question)[1]
