"""Manifests are read as kubectl reads them."""

import json
import os
import subprocess

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.errors import UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.files.parse_yaml_like_go import UnreadableYaml, decode_yaml_bytes, parse_documents
from sloth.kube.applying.parse_manifests import parse_manifests
from tests.kube.applying.readings import LOST, REFUSED, TAKEN, WORDS, A

COVERS = ("sloth/files/parse_yaml_like_go.py",)

HEAD = "apiVersion: sloth.test/v1\nkind: Words\nmetadata: {name: %s}\n"


def data(text):
    return text if isinstance(text, bytes) else text.encode()


def ours(text):
    return [each.object for each in parse_manifests([("f", data(text))])]


def same(one, other):
    """Equal as JSON, where 1 is not true, and 1.0 is 1."""
    if isinstance(one, dict) and isinstance(other, dict):
        return one.keys() == other.keys() and all(same(one[key], other[key]) for key in one)
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(map(same, one, other))
    return isinstance(one, bool) == isinstance(other, bool) and one == other


@pytest.fixture
def theirs(tmp_path, kubectl_path):
    """What kubectl makes of these texts: a list of objects for each. `--local` decodes and prints, and asks no server."""

    def made(texts, *, count=None):
        words = []
        for at, text in enumerate(texts):
            (tmp_path / f"{at:03}.yaml").write_bytes(data(text))
            words += ["-f", tmp_path / f"{at:03}.yaml"]
        command = [kubectl_path, "annotate", "--local", *words, "x=y", "-o", "json"]
        env = {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, env=env)
        if done.returncode:
            return done.stderr
        found = [item for item, _ in parse_documents(done.stdout)]
        for item in found:
            item["metadata"].pop("annotations")
        return found

    return made


def test_words_that_yaml_has_other_ideas_of():
    words = {
        "22:22": "22:22", "2026-01-31": "2026-01-31", "=": "=", "yes": True, "y": True, "off": False, "~": None, "0644": 420,
        "0o17": 15, "08": 8, "1_000": 1000, "1e3": 1000, "3.0": 3, "1.5": 1.5, "1e400": "1e400", "!!binary aGVsbG8=": "hello",
    }  # fmt: skip
    for word, value in words.items():
        (found,) = ours(f"{HEAD % 'w'}spec: {word}\n")
        assert (found["spec"], type(found["spec"])) == (value, type(value)), word


def test_a_byte_of_another_encoding_and_a_tab_have_their_place():
    for text, where in ((A.encode() + b"x: \xfc\n", "f:4:4"), (A + "x:\n\ty: 1\n", "f:5:1"), (A + 'x: "\x01"\n', "f:4:5")):
        with pytest.raises(UsageError) as caught:
            ours(text)
        assert caught.value.summary.startswith(f"{where} ")


@pytest.mark.parametrize("case", [*REFUSED, *LOST])
def test_what_is_refused_has_its_cause_and_no_value(case):
    text, why = {**REFUSED, **LOST}[case]
    with pytest.raises(UsageError) as caught:
        ours(text)
    assert why in caught.value.detail
    assert "abc" not in caught.value.detail


@pytest.mark.parametrize(
    ("meta", "why"),
    [
        ("{generateName: a-}", "generateName"), ("{name: 12}", "in quotes"), ("{name: a, namespace: no}", "in quotes"),
        ("{}", "`metadata.name` is missing"), ("[a]", "`metadata.name` is missing"),
    ],
)  # fmt: skip
def test_an_object_needs_a_name_that_is_text(meta, why):
    with pytest.raises(UsageError) as caught:
        ours(f"apiVersion: v1\nkind: ConfigMap\nmetadata: {meta}\n")
    assert why in caught.value.detail


def test_kubectl_reads_the_same_files(theirs):
    """Each file by itself here, all of them at once there: its start takes longer than all of its reading."""
    found = theirs(TAKEN.values())
    assert isinstance(found, list), found
    for case, text in TAKEN.items():
        mine = ours(text)
        there, found = found[: len(mine)], found[len(mine) :]
        assert same(mine, there), (case, mine, there)
    assert not found


def test_kubectl_reads_the_same_words(theirs):
    values = "".join(f"- {word}\n" for word in WORDS)
    keys = "".join(f"- {word} : v\n" for word in WORDS)
    texts = [f"{HEAD % 'values'}spec:\n{values}", f"{HEAD % 'keys'}spec:\n{keys}"]
    found = theirs(texts)
    assert isinstance(found, list), found
    for text, there in zip(texts, found, strict=True):
        (mine,) = ours(text)
        differ = [(w, a, b) for w, a, b in zip(WORDS, mine["spec"], there["spec"], strict=True) if not same(a, b)]
        assert not differ


@pytest.mark.parametrize("case", REFUSED)
def test_kubectl_refuses_the_same(theirs, case):
    assert isinstance(theirs([REFUSED[case][0]]), str)


JSON = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(), inner, max_size=4),
    max_leaves=12,
)


@given(JSON, JSON)
def test_json_is_read_as_json(one, other):
    items = [{"a": one}, {"b": other}]
    assert [value for value, _ in parse_documents("\n".join(map(json.dumps, items)))] == items


@given(JSON)
def test_what_sloth_writes_for_others_is_read_back(value):
    text = yaml_text({"value": value})
    try:
        ((found, _),) = parse_documents(decode_yaml_bytes(text.encode()))
    except (UnreadableYaml, UnicodeEncodeError):
        assert any(not letter.isprintable() for letter in json.dumps(value, ensure_ascii=False))
    else:
        assert same(found["value"], value)
