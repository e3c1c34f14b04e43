"""What sloth writes is read by Kubernetes' own readers as what sloth meant: each value, each key, at each place."""

import re
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.files.go_safe_yaml_writer import format_editable_yaml, format_yaml_line, yaml_text

COVERS = ("sloth/files/go_safe_yaml_writer.py", "sloth/files/parse_yaml_like_go.py")

ROOT = Path(__file__).resolve().parents[2]
LIKE_NUMBERS = [
    "098765432109", "0123", "08", "00", "0_9", "1_000", "1e3", "1E3", "12e5", "1e400", ".5", "5.", "+1", "-0", "0o17",
    "0O7", "0b101", "0B1", "0x1F", "0X1f", "0x1p-2", "-0o7", "1_0e3", "190:20:30", "1:2", ".inf", "-.Inf", "+.INF",
    ".nan", ".NaN", "infinity", "Inf", "nan",
]  # fmt: skip
LIKE_WORDS = [
    "y", "n", "Y", "N", "yes", "No", "on", "OFF", "true", "False", "null", "Null", "~", "=", "<<", "-", "--", "---",
    "...", "?", ":", "&", "*", "!", "%", "@", "`", "#", "|", ">", "{}", "[]", ",", "a:b", "a:", ":a", "#a",
]  # fmt: skip
LIKE_DAYS = [
    "2001-01-02", "2001-1-2", "2001-12-14T21:59:43Z", "2001-12-14 21:59:43", "2024-02-30", "12:30",
]  # fmt: skip
BLANKS = [
    "", " ", " a", "a ", "\ta", "a\t", "a\t# b", "a\r", "\r\n", "\n", "\na", "a\n", "a\n\n", " a\n  b\n", "a \nb",
    "a\n b\n\nc",
]  # fmt: skip
RARE = [
    "\x85", "a\u2028b", "\u2029", "\ufeffa", "a\ufeff", "\x00", "\x07", "\x1b[1m", "\x7f", "\x9f", "\xa0", "\xe9",
    "\u2603", "😀", "😀\n", "\ufffe",
]  # fmt: skip
LONG = ["x" * 5000, "word " * 1000, "a: b, " * 300, "line\n" * 900, "é" * 700 + " #"]
HARD = [*LIKE_NUMBERS, *LIKE_WORDS, *LIKE_DAYS, *BLANKS, *RARE, *LONG]

letters = st.characters(exclude_categories=["Cs"])
nasty = st.text(st.sampled_from("-+.~=<&*!%@`#|>{}[],:? '\"\\09178abefxXoOBTZyYnN_\t\r\n\x85\u2028\ufeff"), max_size=12)
texts = st.sampled_from(HARD) | nasty | st.text(letters, max_size=20)
numbers = st.integers(-(2**63), 2**64 - 1) | st.floats(allow_nan=False, allow_infinity=False)
values = st.recursive(
    st.none() | st.booleans() | numbers | texts,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(texts, inner, max_size=4),
    max_leaves=8,
)


def told(value):
    """The value with its types, as 1, 1.0 and True are equal in Python."""
    if isinstance(value, dict):
        return {key: told(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [told(inner) for inner in value]
    return ("number", float(value)) if isinstance(value, (int, float)) and not isinstance(value, bool) else (type(value), value)


def same(go_yaml, text, meant):
    found, why = go_yaml.read(text)
    assert [told(each) for each in found] == [told(meant)] * 3, (text, why)


@pytest.mark.parametrize("text", HARD, ids=lambda text: ascii(text)[:20])
def test_a_text_stays_a_text(go_yaml, text):
    for meant in ({"a": text}, {text: "a"}, {"a": [text, {"b": text}]}, {"a": {"b": {text: [text]}}}):
        same(go_yaml, yaml_text(meant), meant)
    same(go_yaml, f"a:   {format_yaml_line(text)}  # default\n", {"a": text})


@given(values, st.sampled_from([80, 1000]))
def test_whatever_is_written_is_read_as_it_was_meant(go_yaml, value, width):
    same(go_yaml, yaml_text({"a": value}, width=width), {"a": value})
    line = format_yaml_line(value)
    assert "\n" not in line
    same(go_yaml, f"a: {line}", {"a": value})


@given(values, st.text(st.sampled_from("a#\t \n😀"), max_size=6))
def test_editable_text_keeps_its_lines_and_its_meaning(go_yaml, value, line):
    meant = {"a": value, "b": [f"{line}\n{line}"], "file": "a \n\tb"}
    text = format_editable_yaml(meant)
    assert "\nb:\n- |" in text and text.endswith("file: |-\n  a \n  \tb\n")
    same(go_yaml, text, meant)


def test_ordinary_texts_are_plain_and_several_lines_stay_lines():
    meant = {"version": "v1.36.3", "address": "10.0.0.1", "size": "512Mi", "at": "nyc1", "file": "a b\nc\n"}
    assert yaml_text(meant) == "version: v1.36.3\naddress: 10.0.0.1\nsize: 512Mi\nat: nyc1\nfile: |\n  a b\n  c\n"


def test_there_is_one_yaml_writer():
    code = [path for folder in ("sloth", "providers", "distributions", "addons") for path in (ROOT / folder).rglob("*.py")]
    dumps = re.compile(r"yaml\.(?:safe_)?(?:dump|serialize|emit)")
    assert [path.name for path in code if dumps.search(path.read_text("utf-8"))] == ["go_safe_yaml_writer.py"]
