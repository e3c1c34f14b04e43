"""Turn transcripts into golden files that hold each script once, so that an edit of a script is reviewed once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import takewhile

from sloth.model.node_step_types import Step
from tests.unit.distributions.kubeadm.run import Transcript, describe_step

MAX_INLINE = 300  # characters of a step that stays in its transcript
MIN_SHARED = 4  # lines that are worth a reference


class ScriptBook:
    """The long steps of all transcripts. Lines that an earlier script has are replaced by a reference to it."""

    def __init__(self) -> None:
        self.sections: list[str] = []
        self._names: dict[str, str] = {}  # by text
        self._variants: Counter[str] = Counter()
        self._scripts: dict[str, list[str]] = {}
        self._owners: dict[str, list[str]] = {}  # for each line, the scripts that have it exactly once

    def add(self, title: str, text: str) -> str:
        """Return the name under which the book has this text."""
        if text not in self._names:
            self._variants[title] += 1
            name = f"{title} ({self._variants[title]})"
            lines = text.split("\n")
            self.sections.append("\n".join([f"### {name}", *self._shorten(lines), ""]))
            self._names[text] = name
            self._scripts[name] = lines
            for line, count in Counter(lines).items():
                if count == 1:
                    self._owners.setdefault(line, []).append(name)
        return self._names[text]

    def _shorten(self, lines: list[str]) -> Iterator[str]:
        while lines:
            shared = {name: self._count_shared(name, lines) for name in self._owners.get(lines[0], ())}
            name, count = max(shared.items(), key=lambda item: item[1], default=("", 0))
            if count >= MIN_SHARED:
                # Line numbers would change with every edit above them.
                yield from (f">>> as in: {name}", f">>> from: {lines[0]}", f">>> to: {lines[count - 1]}")
                lines = lines[count:]
            else:
                yield lines[0]
                lines = lines[1:]

    def _count_shared(self, name: str, lines: list[str]) -> int:
        """Count the first lines that this script has too. The last must be unique there, or the reference would be ambiguous."""
        script = self._scripts[name]
        pairs = zip(script[script.index(lines[0]) :], lines, strict=False)
        count = len(list(takewhile(lambda pair: pair[0] == pair[1], pairs)))
        while script.count(lines[count - 1]) > 1:
            count -= 1
        return count


def render_files(transcripts: Mapping[str, Transcript]) -> dict[str, str]:
    """Return the text of each transcript's file, and of scripts.md."""
    book = ScriptBook()
    files = {}
    for name, transcript in transcripts.items():
        parts = []
        for title, trips in transcript.items():
            parts.append(f"# {title}\n")
            for number, trip in enumerate(trips, 1):
                parts.append(f"## round trip {number}\n")
                parts += [_render_step(step, book) for step in trip]
        files[f"{name}.md"] = "\n".join(parts)
    return files | {"scripts.md": "\n".join(book.sections)}


def _render_step(step: Step, book: ScriptBook) -> str:
    text = describe_step(step)
    if len(text) > MAX_INLINE or "\n#!" in text:
        text = f"see scripts.md: {book.add(step.title, text)}"
    return f"### {type(step).__name__}: {step.title}\n{text}\n"
