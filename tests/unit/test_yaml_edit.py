"""A file is changed at one place: Kubernetes' own reader finds the new value there and everything else as before."""

import json

import pytest
import yaml
from hypothesis import assume, given
from hypothesis import strategies as st

from sloth.files.yaml_edit import YamlEditor

COVERS = ("sloth/files/yaml_edit.py", "sloth/files/compose_limited_yaml.py", "sloth/files/explain_yaml_paste_mistakes.py")

texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=8) | st.sampled_from(
    ["098", "1e3", "y", "a b", "- #", "a\nb\n", "😀", "\x7f\x85\u2028\ufeff"]
)
keys = st.sampled_from(["a", "b", "name", "y", "1e3", "ü"])
entries = st.dictionaries(keys, texts | st.dictionaries(keys, texts, max_size=3), min_size=1, max_size=4)
documents = st.dictionaries(keys, st.lists(entries, max_size=4) | entries | texts, min_size=1, max_size=4)
styles = st.sampled_from(["block", "indented", "flow", "json", "crlf", "comments"])


class Indented(yaml.SafeDumper):
    """Lists further in than their keys, as many editors have it."""

    def increase_indent(self, flow=False, indentless=False):
        return super().increase_indent(flow, False)


def written(document, style):
    if style == "json":
        return json.dumps(document, ensure_ascii=False, indent=2)
    dumper = Indented if style == "indented" else yaml.SafeDumper
    text = yaml.dump(document, Dumper=dumper, default_flow_style=style == "flow", allow_unicode=True, sort_keys=False, indent=4)
    if style == "crlf":
        return text.replace("\n", "\r\n")
    return (
        "".join(f"{line}  # why\n" if line[-1:] in "]}" else f"{line}\n" for line in text.splitlines())
        if style == "comments"
        else text
    )


def places(value, above=()):
    """Each key and item, and one after the last of each list and mapping."""
    if isinstance(value, (dict, list)):
        for step in value if isinstance(value, dict) else range(len(value)):
            yield (*above, step)
            yield from places(value[step], (*above, step))
        yield (*above, "new" if isinstance(value, dict) else len(value))


def inside(document, place):
    for step in place[:-1]:
        document = document[step]
    return document


def read(go_yaml, text):
    return go_yaml.read(text)[0][0]


@given(documents, styles, st.data(), texts | entries)
def test_a_value_is_put_where_it_belongs_and_nowhere_else(go_yaml, document, style, data, value):
    text = written(document, style)
    assume(read(go_yaml, text) == document)  # PyYAML writes some texts so that Go takes them for numbers
    place = data.draw(st.sampled_from(sorted(places(document), key=str)))
    edited = YamlEditor(text)
    edited.put(place, value)
    above = inside(document, place)
    if isinstance(above, list) and place[-1] == len(above):
        above.append(value)
    else:
        above[place[-1]] = value
    assert read(go_yaml, edited.text) == document


@given(documents, styles, st.data())
def test_what_is_dropped_is_gone_and_nothing_else(go_yaml, document, style, data):
    text = written(document, style)
    assume(read(go_yaml, text) == document)
    there = [place for place in places(document) if place[-1] != "new" and place[-1] != len(inside(document, place))]
    place = data.draw(st.sampled_from(sorted(there, key=str)))
    edited = YamlEditor(text)
    edited.drop(place)
    del inside(document, place)[place[-1]]
    found = read(go_yaml, edited.text)
    left = inside(found, (*place[:-1], "")) if found else None
    assert (left or None) == (inside(document, place) or None)
    assert {key: value for key, value in (found or {}).items() if key != place[0]} == {
        key: value for key, value in document.items() if key != place[0]
    }


@pytest.mark.parametrize("text", ["secret: [", "a: *secret", "secret\x00", "secret:\n\t- b\n\tc: d", "? {secret: b}\n: c\n"])
def test_what_cannot_be_read_is_refused_without_its_words(text):
    with pytest.raises(ValueError) as caught:
        YamlEditor(text).get()
    assert "secret" not in str(caught.value)
