"""Edits values in YAML files, and leaves the rest of the text unchanged byte for byte.

Libraries that rewrite whole documents (such as ruamel.yaml) change the indentation of lists, move comments, and refuse tabs that
Kubernetes' tools accept. This module edits the text at the positions that libyaml reports. Kubernetes' tools use a port of
libyaml.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any

from msgspec import Struct, field

from sloth.files.go_safe_yaml_writer import format_yaml_line, yaml_text

KeyPath = tuple[str | int, ...]
_STR = "tag:yaml.org,2002:str"
_NULL = ("tag:yaml.org,2002:null", "")
_ESCAPED = "[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]"  # JSON has them as they are, YAML does not
_END = re.compile(r"\r?\n|\Z")
_DASH = re.compile(r"-[ \t]*(?:(?:#.*)?\r?\n[ \t]*)*\Z")  # of a list's item, with what may be between it and the item


class _Node(Struct):
    """A YAML value with its position. `inner` holds a mapping's keys and values alternately, or an alias's target."""

    kind: str  # scalar, list, map or alias
    start: int
    end: int = 0
    flow: bool = True
    meant: tuple[str, str] = _NULL  # a scalar's tag and value
    inner: list[_Node] = field(default_factory=list)

    def data(self) -> Any:
        """Return the node's data, with each scalar as a tag and a value. Among duplicate keys the last key wins, as in Go."""
        if self.kind == "scalar":
            return _NULL if self.meant[0] == _NULL[0] else self.meant
        if self.kind == "alias":
            return self.inner[0].data()
        said = [each.data() for each in self.inner]
        if self.kind == "list":
            return said
        try:
            return dict(zip(said[::2], said[1::2], strict=True))
        except TypeError:
            raise ValueError("a key is a list or a mapping") from None

    def find(self, step: str | int) -> int:
        """Return the index in `inner` of the list item or mapping value that `step` selects, or -1 if it is not found."""
        if self.kind == "list" and isinstance(step, int):
            return step if step < len(self.inner) else -1
        keys = self.inner[::2] if self.kind == "map" else []
        return max((2 * at + 1 for at, key in enumerate(keys) if key.meant == (_STR, step)), default=-1)

    def last(self) -> int:
        """Return where the node's last token ends. A block's own end mark lies after trailing comments and blank lines."""
        return self.end if self.flow or not self.inner else self.inner[-1].last()


class YamlEditor:
    """Edits the first YAML document of a text, which is the one that Kubernetes' tools read. Raises ValueError for invalid YAML.

    The text must not start with a byte order mark, which libyaml's positions do not count. `decode_file` removes the mark.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self._root = _parse_first_document(text)

    def get(self, *place: str | int) -> Any:
        """Return the value at the given path as a string, a list, a dict or None.

        Other scalars include their tag, so that they never equal a string.
        """
        node: _Node | None = self._root
        for step in place:
            node = node.inner[0] if node and node.kind == "alias" else node
            at = node.find(step) if node else -1
            node = node.inner[at] if node and at >= 0 else None
        return _strip_string_tags(node.data()) if node else None

    @property
    def empty(self) -> bool:
        """Return whether the file has no content: no document, `null` or `{}`."""
        return self._root is None or self._root.data() in (_NULL, {})

    def fill(self, document: Any) -> None:
        """Set the content of an empty document. Its comments stay."""
        before, after = (self.text[: self._root.start], self.text[self._root.end :]) if self._root else (self.text, "")
        gap = "\n" if before and not before.endswith("\n") else ""
        self._commit_verified_text(before + gap + yaml_text(document) + after.lstrip(), lambda _: _to_tagged_data(document))

    def put(self, place: KeyPath, value: Any) -> None:
        """Set a value in an existing mapping, replace an item of a list, or append an item to a list.

        Raises ValueError, and changes nothing, if other values would change too, such as those of an alias.
        """
        above, step = self._find_parent(place), place[-1]
        at = above.find(step)

        def change(whole: Any) -> Any:
            inner = _get_parent_data(whole, place)
            if isinstance(inner, list) and step == len(inner):
                inner.append(None)
            inner[_to_tagged_key(step)] = _to_tagged_data(value)
            return whole

        self._commit_verified_text(
            self._render_with_addition(above, step, value)
            if at < 0
            else self._render_with_replacement(above, above.inner[at], value),
            change,
        )

    def prepend(self, key: str, value: Any) -> None:
        """Add a key before the first key of the document. Raises ValueError as `put` does."""
        root = self._find_parent((key,))
        start = root.inner[0].start
        if root.flow:
            added = f"{self._format_flow({key: value})}, "
        else:
            start = self.text.rfind("\n", 0, start) + 1
            added = f"{self._format_block(root, {key: value})}\n"
        self._commit_verified_text(
            self.text[:start] + added + self.text[start:], lambda whole: {_to_tagged_key(key): _to_tagged_data(value), **whole}
        )

    def rename(self, place: KeyPath, name: str) -> None:
        """Rename a key and keep its quotes. The new name also applies to aliases of the key's mapping.

        Raises ValueError, and changes nothing, if the key cannot be renamed.
        """
        renamed = YamlEditor(self.text)
        above = renamed._find_parent(place)
        at = above.find(place[-1])
        if at < 0:
            raise ValueError(f"{place} does not exist")
        key = above.inner[at - 1]
        key.meant = (_STR, name)
        written = self.text[key.start : key.end].replace(str(place[-1]), name, 1)
        self._commit_verified_text(
            self.text[: key.start] + written + self.text[key.end :], lambda _: renamed._get_document_data()
        )

    def drop(self, place: KeyPath) -> None:
        """Remove a key or an item with its comments. Raises ValueError as `put` does."""
        above, step = self._find_parent(place), place[-1]
        at = above.find(step)
        if at < 0:
            raise ValueError(f"{place} does not exist")

        def change(whole: Any) -> Any:
            inner = _get_parent_data(whole, place)
            del inner[_to_tagged_key(step)]
            if not inner and not above.flow and len(place) > 1:  # `users:` with nothing after it, as good as `users: []`
                _get_parent_data(whole, place[:-1])[_to_tagged_key(place[-2])] = _NULL
            return whole

        self._commit_verified_text(self._render_without_item(above, at), change)

    def _get_document_data(self) -> Any:
        return self._root.data() if self._root else None

    def _find_parent(self, path: KeyPath) -> _Node:
        node = self._root
        for step in path[:-1]:
            at = node.find(step) if node else -1
            node = node.inner[at] if node and at >= 0 else None
        if node is None or node.kind not in ("list", "map"):
            raise ValueError(f"{'.'.join(map(str, path[:-1]))} is an alias (`*name`), or is not a list or mapping")
        return node

    def _commit_verified_text(self, new: str, change: Callable[[Any], Any]) -> None:
        """Accept the new text only if its data equals the old document's data with `change` applied."""
        new = re.sub("\r?\n", "\r\n", new) if "\r\n" in self.text and "\n" not in self.text.replace("\r\n", "") else new
        root = _parse_first_document(new)
        if (root.data() if root else {}) != change(self._get_document_data()):
            raise ValueError("other values would change, because of an alias (`*name`) or unusual formatting")
        self.text, self._root = new, root

    def _render_with_replacement(self, above: _Node, old: _Node, value: Any) -> str:
        start, end = old.start, old.last()
        if isinstance(value, (list, dict)) and value and not above.flow and above.kind == "map" and old.data() in (_NULL, [], {}):
            line = self._find_line_end(end)  # its comment stays where it is
            return f"{self.text[:start].rstrip(' ')}{self.text[end:line]}\n{self._format_block(above, value)}{self.text[line:]}"
        ended = "\n" * self.text[start:end].endswith("\n")  # a block of lines ends with the end of the last one
        words = self._format_flow([value]) if above.flow else format_yaml_line(value)
        is_list_below = old.kind == "list" and not old.flow and not self.text[:start].rpartition("\n")[2].strip()
        words = f"  {words}" if is_list_below and above.kind == "map" else words  # only dashes may stand in the key's column
        return f"{self.text[:start]}{' ' * (start == end)}{words}{ended}{self.text[end:]}"

    def _render_with_addition(self, above: _Node, step: str | int, value: Any) -> str:
        whole = [value] if above.kind == "list" else {step: value}
        if above.flow:
            at = above.inner[-1].last() if above.inner else above.end - 1
            return f"{self.text[:at]}{', ' * bool(above.inner)}{self._format_flow(whole)}{self.text[at:]}"
        at = self._find_line_end(above.last())
        return f"{self.text[:at]}\n{self._format_block(above, whole)}{self.text[at:]}"

    def _format_flow(self, whole: Any) -> str:
        """Format the text between the brackets of a flow list or mapping. In a JSON file, the result is valid JSON."""
        if self._root is None or not self._root.flow:
            return format_yaml_line(whole)[1:-1]
        return re.sub(_ESCAPED, lambda found: f"\\u{ord(found[0]):04x}", json.dumps(whole, ensure_ascii=False))[1:-1]

    def _format_block(self, above: _Node, value: Any) -> str:
        """Format `value` as block lines, indented to the column of the keys or dashes of the parent `above`."""
        start = self._find_item_start(above, 0)
        pad = " " * (start - self.text.rfind("\n", 0, start) - 1)
        return "\n".join(pad + line if line else line for line in yaml_text(value).rstrip("\n").split("\n"))

    def _find_item_start(self, above: _Node, at: int) -> int:
        """Return the offset at which an item starts: its dash in a block list, or its key in a mapping."""
        if above.kind == "map" or above.flow:
            return above.inner[at].start
        after = above.inner[at - 1].last() if at else above.start
        dash = _DASH.search(self.text, after, above.inner[at].start)
        if dash is None:
            raise ValueError("a list has an unsupported format")
        return dash.start()

    def _render_without_item(self, above: _Node, at: int) -> str:
        first = at - (above.kind == "map")
        start, end, others = self._find_item_start(above, first), above.inner[at].last(), above.inner[at + 1 :]
        line = self.text.rfind("\n", 0, start) + 1
        if above.flow:
            start = above.inner[first - 1].last() if first and not others else start
            end = others[0].start if others else end if first else above.end - 1
        elif self.text[line:start].strip(" \t"):  # what comes first after a dash
            end = others[0].start if others else end
        else:
            start, end = line, self._find_line_end(end)
            if end == len(self.text):  # a last line without an end leaves one
                start = self._find_line_end(line)
            end += len(_END.match(self.text, end)[0])  # type: ignore[index]
        return self.text[:start] + self.text[end:]

    def _find_line_end(self, at: int) -> int:
        if at and self.text[at - 1] == "\n":
            return at - 1 - (self.text[at - 2 : at] == "\r\n")
        return _END.search(self.text, at).start()  # type: ignore[union-attr]


def _to_tagged_key(step: str | int) -> Any:
    return step if isinstance(step, int) else (_STR, step)


def _get_parent_data(whole: Any, path: KeyPath) -> Any:
    for step in path[:-1]:
        whole = whole[_to_tagged_key(step)]
    return whole


def _strip_string_tags(data: Any) -> Any:
    if isinstance(data, dict):
        return {key[1]: _strip_string_tags(value) for key, value in data.items()}
    if isinstance(data, list):
        return [_strip_string_tags(each) for each in data]
    return data[1] if data[0] == _STR else None if data == _NULL else data


def _to_tagged_data(value: Any) -> Any:
    root = _parse_first_document(yaml_text(value))
    return root.data() if root else _NULL


def _parse_first_document(text: str) -> _Node | None:
    """Parse the first YAML document into nodes, or return None if the text has no document. Raises ValueError."""
    import yaml

    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)(text)
    try:
        return _compose_document(loader)
    except yaml.YAMLError as error:
        # Not the parser's own words: they may quote the line, which may be a key.
        mark = getattr(error, "problem_mark", None)
        raise ValueError(f"line {mark.line + 1} is not valid YAML" if mark else "not valid YAML") from None
    finally:
        loader.dispose()


def _compose_document(loader: Any) -> _Node | None:
    import yaml

    open_: list[_Node] = [_Node("list", 0)]
    anchors: dict[str, _Node] = {}
    while not loader.check_event(yaml.DocumentEndEvent, yaml.StreamEndEvent):
        event = loader.get_event()
        if isinstance(event, yaml.CollectionEndEvent):
            open_.pop().end = event.end_mark.index  # type: ignore[union-attr]
        elif isinstance(event, yaml.NodeEvent):
            node = _build_node(loader, event, anchors)
            open_[-1].inner.append(node)
            if event.anchor and node.kind != "alias":
                anchors[event.anchor] = node
            if node.kind in ("list", "map"):
                open_.append(node)
    return open_[0].inner[0] if open_[0].inner else None


def _build_node(loader: Any, event: Any, anchors: dict[str, _Node]) -> _Node:
    import yaml

    start, end = event.start_mark.index, event.end_mark.index
    if isinstance(event, yaml.AliasEvent):
        if event.anchor not in anchors:
            raise ValueError("an alias (`*name`) would be left without its anchor (`&name`)")
        return _Node("alias", start, end, inner=[anchors[event.anchor]])
    if isinstance(event, yaml.CollectionStartEvent):
        kind = "map" if isinstance(event, yaml.MappingStartEvent) else "list"
        return _Node(kind, start, end, flow=bool(event.flow_style))
    tag = event.tag if event.tag not in (None, "!") else loader.resolve(yaml.ScalarNode, event.value, event.implicit)
    return _Node("scalar", start, end, meant=(tag, event.value))
