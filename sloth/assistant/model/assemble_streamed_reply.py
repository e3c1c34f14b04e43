"""A model's message, joined from the chunks of a stream."""

from __future__ import annotations

import json
import secrets
from dataclasses import dataclass, field
from typing import Any, TypeAlias

Message: TypeAlias = dict[str, Any]
_THOUGHTS = ("reasoning", "reasoning_content")  # never shown, but some servers want them back with a tool's result


@dataclass
class Call:
    """A tool call in a reply. `extra` has the fields that a server needs back unchanged, such as Gemini's `extra_content`."""

    id: str = ""
    name: str = ""
    arguments: str = ""
    extra: dict[str, Any] = field(default_factory=dict)

    def read_arguments(self) -> dict[str, Any] | None:
        """Parse the arguments. Return None unless they are a JSON object."""
        try:
            found = json.loads(self.arguments.strip() or "{}")
            json.dumps(found, ensure_ascii=False, allow_nan=False).encode()  # Python reads NaN and half a surrogate pair
        except (ValueError, RecursionError):
            return None
        return found if isinstance(found, dict) else None


@dataclass
class Reply:
    """A model's reply, built from chunks. `prompt_tokens` is the number of tokens that the server says it has read, or 0."""

    text: str = ""
    calls: list[Call] = field(default_factory=list)
    finish: str = ""
    prompt_tokens: int = 0
    _content: str = ""
    _thoughts: dict[str, str] = field(default_factory=dict)
    _by_index: dict[int, Call] = field(default_factory=dict)

    def add(self, chunk: Any) -> str:
        """Add a stream chunk or a whole response to the reply, and return the new text.

        Raises TypeError, AttributeError or LookupError if the JSON has another structure.
        """
        self.prompt_tokens = int((chunk.get("usage") or {}).get("prompt_tokens") or self.prompt_tokens)
        if not chunk.get("choices"):
            return ""
        choice = chunk["choices"][0]
        delta = choice.get("delta") or choice.get("message") or {}
        self.finish = choice.get("finish_reason") or self.finish
        for name in _THOUGHTS:
            if isinstance(delta.get(name), str):
                self._thoughts[name] = self._thoughts.get(name, "") + delta[name]
        for fragment in delta.get("tool_calls") or ():
            self._add_tool_call_fragment(fragment)
        text = delta.get("content") or delta.get("refusal") or ""
        if isinstance(text, list):  # Mistral's parts
            text = "".join(each["text"] for each in text if each.get("type") == "text")
        self._content += text.encode(errors="replace").decode()
        shown, self.text = len(self.text), _strip_reasoning(self._content)
        return self.text[shown:]

    def _add_tool_call_fragment(self, fragment: dict[str, Any]) -> None:
        """Add a fragment of a tool call. Only a call's first fragment has the ID and name.

        Gemini sends no index, and Ollama has sent 0 for every call.
        """
        function, index = fragment.get("function") or {}, fragment.get("index") or 0
        call, given = self._by_index.get(index), str(fragment.get("id") or "")
        if not call or (function.get("name") and call.name and (not given or given != call.id)):
            taken = {each.id for each in self.calls}
            call = self._by_index[index] = Call(id=given if given and given not in taken else secrets.token_hex(5)[:9])
            self.calls.append(call)
        arguments = function.get("arguments") or ""
        call.name = call.name or str(function.get("name") or "")
        call.arguments += arguments if isinstance(arguments, str) else json.dumps(arguments)
        call.extra |= {key: value for key, value in fragment.items() if key == "extra_content"}

    def as_message(self) -> Message:
        """Return the reply as a message for the history.

        Invalid arguments become `{}`, because llama.cpp and Ollama reject every later request that contains them.
        """
        calls = [
            {
                "id": each.id,
                "type": "function",
                "function": {"name": each.name or "unnamed", "arguments": json.dumps(each.read_arguments() or {})},
                **each.extra,
            }
            for each in self.calls
        ]
        return {"role": "assistant", "content": self.text, **({"tool_calls": calls, **self._thoughts} if calls else {})}


def _strip_reasoning(content: str) -> str:
    """Remove a leading `<think>` block. A server without a parser for its model's reasoning leaves the block in the text."""
    start = content.lstrip()
    return start.partition("</think>")[2].lstrip() if "<think>".startswith(start[:7]) else content
