"""Keeps a conversation within a model's context. Each model counts tokens in its own way, so they are estimated."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass

from sloth.assistant.model.assemble_streamed_reply import Message

_BYTES_PER_TOKEN = 3  # prose has 4 or more; names of pods and YAML have fewer
LARGEST_RESULT = 20_000  # characters
DROPPED = "(dropped to save room; call the tool again if you need it)"


@dataclass
class Budget:
    """The size limits of a conversation. `context` is in tokens.

    `fixed` is the size in bytes of the instructions and tools, which every request includes.
    """

    context: int
    fixed: int

    @property
    def answer_tokens(self) -> int:
        return min(8000, self.context // 5)

    @property
    def room(self) -> int:
        """The number of bytes available for the conversation."""
        return (self.context - self.answer_tokens) * _BYTES_PER_TOKEN - self.fixed

    @property
    def max_result_size(self) -> int:
        return max(300, min(LARGEST_RESULT, self.room // 2))

    def shrink(self, stated: int, sent: Sequence[Message]) -> None:
        """Reduce the budget after an overflow to the size that the server stated, or else to half of the conversation."""
        if 0 < stated < self.context:
            self.context = stated
        else:
            self.fixed += self.room - measure_json_bytes(sent) // 2

    def was_prompt_truncated(self, sent: Sequence[Message], prompt_tokens: int) -> bool:
        """Return whether the server read far less than was sent. Ollama silently drops the oldest messages."""
        return 0 < prompt_tokens * _BYTES_PER_TOKEN * 3 < self.fixed + measure_json_bytes(sent)

    def fit(self, messages: list[Message]) -> bool:
        """Drop the oldest exchanges, then shorten the tool results. Return False if the messages still do not fit."""
        while measure_json_bytes(messages) > self.room:
            questions = [at for at, each in enumerate(messages) if each.get("role") == "user"]
            if len(questions) < 2:
                break
            del messages[: questions[1]]  # whole, since servers refuse a result without its call
        results = [each for each in messages if each.get("role") == "tool" and isinstance(each.get("content"), str)]
        for each in results:
            if (excess := measure_json_bytes(messages) - self.room) > 0 and len(each["content"]) > len(DROPPED):
                kept = len(each["content"]) - excess
                each["content"] = truncate_middle(each["content"], kept) if kept >= 200 else DROPPED
        return measure_json_bytes(messages) <= self.room


def measure_json_bytes(value: object) -> int:
    return len(json.dumps(value, ensure_ascii=False).encode(errors="replace"))


def truncate_middle(text: str, size: int) -> str:
    """Shorten `text` to `size` characters.

    The middle is cut, since a table's header is at the top and new log lines at the end.
    """
    if len(text) <= size:
        return text
    note = "\n… (cut; ask for less) …\n"
    half = (size - len(note)) // 2
    return f"{text[:half]}{note}{text[-half:]}"
