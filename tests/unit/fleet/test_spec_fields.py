"""Who may change which field of a spec."""

import pytest
import yaml

from sloth.config.merge_yaml_trees import merge
from sloth.config.schema_assembly import resolve_ref
from sloth.config.validate_spec import build_published_schema
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import UsageError
from sloth.fleet.plans.spec_permissions import (
    OPEN,
    can_change_field,
    check_edit_permissions,
    check_editable_fields,
    explain_owner_only_field,
)
from sloth.model.change import EditSpec

COVERS = ("sloth/fleet/plans/spec_permissions.py", "sloth/config/schema", "sloth/config/merge_yaml_trees.py")

SPEC = b"""
metadata: {name: demo}
spec:
  providers: {hcloud: {token: {env: CLOUD}}}
  backup: {to: "s3://bucket", accessKey: {env: ID}, secretKey: {env: KEY}}
  pools:
    - {name: cp, role: control-plane, provider: hcloud}
    - {name: work, role: worker, provider: hcloud, count: 1}
"""


def walk_schema(document, node, path=()):
    """Yield the path and the schema of every field."""
    node = resolve_ref(document, node)
    below = [((*path, name), inner) for name, inner in node.get("properties", {}).items()]
    below += [
        ((*path, "any"), inner) for inner in (node.get("additionalProperties"), *node.get("patternProperties", {}).values())
    ]
    below.append(((*path, "any" if path in (("spec", "pools"), ("spec", "addons")) else 0), node.get("items")))
    below += [(path, inner) for word in ("allOf", "anyOf", "oneOf") for inner in node.get(word, ())]
    addon = node.get("if", {}).get("properties", {}).get("name", {}).get("const")
    below += [((*path[:-1], addon) if addon else path, node.get(word)) for word in ("then", "else")]
    below = [(place, inner) for place, inner in below if isinstance(inner, dict)]
    if node.get("x-secret") or (not below and ("type" in node or "enum" in node)):
        yield path, node
    for place, inner in below:
        yield from walk_schema(document, inner, place)


@pytest.fixture(scope="module")
def fields():
    document = build_published_schema()
    found = walk_schema(document, document)
    return [(path, node) for path, node in found if path != ("spec", "addons", "any")]  # short for its `name`


def nest(path, value):
    for length in range(len(path), 0, -1):
        step = path[length - 1]
        if length == 3 and path[1] in ("pools", "addons"):
            value = [{"name": step, **value}]
        else:
            value = [value] if step == 0 else {step: value}
    return value


def overlay(text):
    return merge(parse_spec_file(SPEC, "base"), parse_spec_file(f"spec: {{{text}}}".encode(), "over")).plain()


def test_every_field_of_the_schema_is_open_or_closed_for_a_reason(fields):
    assert len(fields) > 500
    assert {
        path for path, _ in fields if not can_change_field(path, by_owner=False) and not explain_owner_only_field(path)
    } == set()


def test_open_fields_exist_and_take_no_reference_or_script(fields):
    opened = [(path, node) for path, node in fields if can_change_field(path, by_owner=False)]
    assert not [
        path for path, node in opened if node.get("x-secret") or node.get("type") == "object" or node.get("format") == "shell"
    ]
    named = {word for pattern in OPEN for word in pattern.replace("|", ".").split(".")}
    assert named - {step for path, _ in fields for step in path} == {"*", "#", "quota-backend-bytes"}


def test_closed_fields_are_refused_by_editor_and_assistant_alike(fields):
    for path in {path for path, _ in fields if path[0] == "spec" and not can_change_field(path, by_owner=False)}:
        for before, after in ((nest(path, "a"), nest(path, "b")), ({}, nest(path, "a")), (nest(path, "a"), {})):
            check_edit_permissions(before, after, by_owner=True)
            with pytest.raises(UsageError):
                check_edit_permissions(before, after, by_owner=False)
        with pytest.raises(UsageError):
            check_editable_fields(EditSpec(values={".".join(map(str, path[1:])): "a"}))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", "pools: [{name: work, count: 3, size: cx33, labels: {example.org/tier: web}}]"),
        ("", "pools: [{name: more, role: worker, provider: hcloud, location: [fsn1, hel1]}]"),
        ("pools: [{name: more, role: worker, provider: hcloud}]", ""),
        ("", "backup: {volumes: {}, keep: {last: 3}}"),
        ("backup: {schedule: a}", "backup: {schedule: b}"),
        ("backup: {nodeAccessKey: {env: N}}", "backup: {nodeAccessKey: {env: N}, schedule: b}"),
        ("addons: [{name: db, path: db}]", "addons: [{name: kured, values: {days: su}}, {name: db, path: db}]"),
        ("addons: [monitoring]", "addons: [{name: monitoring, values: {retention: 3d}}]"),
    ],
)
def test_daily_edits_are_open(before, after):
    check_edit_permissions(overlay(before), overlay(after), by_owner=False)


@pytest.mark.parametrize(
    ("before", "after", "field"),
    [
        ("", "later: 1", "spec.later"),
        ("", "providers: {aws: {}}", "providers.aws"),
        ("", "pools: [{name: work, size: {env: CLOUD}}]", "size.env"),
        ("", "pools: [{name: work, location: [example.org/]}]", "location[0]"),
        ("", "pools: [{name: work, size: ../other}]", "size"),
        ("", "pools: [{name: work, role: control-plane}]", "role"),
        ("", "pools: [{name: more, role: worker}]", "more.provider"),
        ("", "backup: {schedule: b}", "schedule"),
        ("", "backup: {secretKey: {env: CLOUD}}", "secretKey.env"),
        ("", "addons: [external-dns]", "enabled"),
        ("addons: [{name: db, path: db, enabled: false}]", "addons: [{name: db, path: db}]", "enabled"),
        ("addons: [{name: db, path: db}]", "addons: [{name: db, path: other}, {name: db, path: db}]", "[0].path"),
        ("addons: [{name: db, path: db}]", "addons: [{name: other, path: db}]", "other.path"),
        ("upgrade: {pause: &a 1s}, git: {branch: *a}", "upgrade: {pause: &a 2s}, git: {branch: *a}", "git.branch"),
    ],
)
def test_indirect_ways_are_closed(before, after, field):
    with pytest.raises(UsageError) as caught:
        check_edit_permissions(overlay(before), overlay(after), by_owner=False)
    assert f"{field}: " in caught.value.detail


def test_nobody_renames_a_cluster():
    with pytest.raises(UsageError, match="another cluster"):
        check_edit_permissions(yaml.safe_load(SPEC), yaml.safe_load(SPEC.replace(b"demo", b"prod")), by_owner=True)
