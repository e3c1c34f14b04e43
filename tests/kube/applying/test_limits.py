"""Manifests that are too deep or too large are refused by name; work grows with their size and no faster."""

import copy
import json

import pytest

from sloth.errors import UsageError
from sloth.files import compose_limited_yaml
from sloth.files.compose_limited_yaml import MAX_BYTES, MAX_DEPTH, Composer
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.applying.field_diff import diff_objects
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.manifests import read_apply_sources
from sloth.manifests.read_apply_sources import Sources

COVERS = ("sloth/files/compose_limited_yaml.py", "sloth/manifests/read_apply_sources.py")

HEAD = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
JSON_HEAD = '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, '
EMOJI = '"note": "\\ud83d\\ude00", '  # valid in JSON only


def nest(levels, inner=""):
    return "[" * levels + inner + "]" * levels


def repeat_by_aliases(first, times):
    return f"a0: &a0 {first}\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n}, ' * 10}]\n" for n in range(times))


def refusal(work):
    with pytest.raises(UsageError) as refused:
        work()
    assert refused.value.code == "kube/too-large"
    return f"{refused.value.summary}: {refused.value.detail}"


TOO_LARGE = {
    "brackets": (f"{HEAD}data: {nest(100_000)}", "nested"),
    "dashes": (f"{HEAD}data:\n{'- ' * 100_000}x", "nested"),
    "keys": (f"{HEAD}data:\n {'? ' * 100_000}x", "nested"),
    "deep JSON": (f'{JSON_HEAD}"data": {nest(100_000)}}}', "nested"),
    "JSON that Python can read": (f'{JSON_HEAD}"data": {nest(MAX_DEPTH)}}}', "nested"),
    "JSON that is not YAML": (f'{JSON_HEAD}{EMOJI}"data": {nest(MAX_DEPTH)}}}', "nested"),
    "depth by aliases": (f"{HEAD}a: &a {nest(150)}\nb: {nest(150, '*a')}", "nested"),
    "values by aliases": (HEAD + repeat_by_aliases("[]", 9), "2,000,000 keys"),
    "text by aliases": (HEAD + repeat_by_aliases("x" * 10_000, 4), "64 MiB"),
    "wide JSON": (f'{JSON_HEAD}"data": [{"[]," * 2_100_000}1]}}', "2,000,000 keys"),
}


@pytest.mark.parametrize("case", TOO_LARGE)
def test_text_past_a_limit_is_refused(case):
    text, words = TOO_LARGE[case]
    message = refusal(lambda: parse_manifests([("big.yaml", text.encode())]))
    assert message.startswith("big.yaml:") and words in message


def test_deepest_object_can_be_processed():
    levels = MAX_DEPTH - 1
    (found,) = parse_manifests([("deep.yaml", f"{HEAD}data: {'{a: ' * levels}1{'}' * levels}".encode())])
    assert diff_objects(copy.deepcopy(found.object), found.object) == ()
    assert yaml_text(found.object).count("a:") > levels


def test_long_number_is_a_text():
    (found,) = parse_manifests([("a.yaml", f"{HEAD}data: {{a: {'9' * 5000}}}".encode())])
    assert found.object["data"]["a"] == "9" * 5000


def test_files_share_the_limits(tmp_path, monkeypatch):
    for name in "abc":
        (tmp_path / f"{name}.yaml").write_text(HEAD.replace("name: a", f"name: {name}"))
    monkeypatch.setattr(compose_limited_yaml, "MAX_VALUES", 20)
    assert "c.yaml" in refusal(lambda: parse_manifests(Sources(files=[str(tmp_path)]).read()))
    monkeypatch.setattr(read_apply_sources, "MAX_BYTES", 2 * len(HEAD))
    assert "c.yaml" in refusal(Sources(files=[str(tmp_path)]).read)


def test_huge_and_endless_files_are_refused(tmp_path):
    with (tmp_path / "dump.json").open("wb") as stream:
        stream.truncate(1000 * MAX_BYTES)
    assert "dump.json" in refusal(Sources(files=[str(tmp_path / "dump.json")]).read)
    assert "/dev/zero" in refusal(Sources(files=["/dev/zero"]).read)


@pytest.mark.parametrize(("between", "indent"), [("\n", 2), (" ", None)])
def test_stream_of_json_is_parsed_once_and_keeps_its_places(monkeypatch, between, indent):
    objects = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"c{n:03}"}} for n in range(200)]
    text = between.join(json.dumps(each, indent=indent) for each in objects)
    parsed, compose = [], Composer.compose
    monkeypatch.setattr(Composer, "compose", lambda self, text: parsed.append(len(text)) or compose(self, text))
    before = text[: text.rindex('"name"')]
    place = f"all.json:{before.count(chr(10)) + 1}:{len(before) - before.rfind(chr(10))}"
    assert parse_manifests([("all.json", text.encode())])[-1].place(("metadata", "name")) == place
    assert sum(parsed) <= 2 * len(text)
