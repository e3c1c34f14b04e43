"""What a plan shows of a chart that generates passwords."""

import pytest

from sloth.addon_manager.describe_addon_changes import describe_changes
from sloth.kube.applying.field_diff import Field
from sloth.kube.applying.plan_types import Change, build_inventory_entry

VALUES = {"podAnnotations": {"example.com/team": "shop"}, "service": {"port": 81}, "user": "admin", "password": "hunter2"}


def change(kind, *fields):
    return Change("change", build_inventory_entry({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}}), fields)


@pytest.mark.parametrize(
    ("path", "value", "is_shown"),
    [
        ("metadata.annotations.example.com/team", "shop", True),
        ("spec.template.metadata.annotations", '{"example.com/team": "shop"}', True),
        ("spec.ports[web].port", "81", True),
        ("spec.template.metadata.annotations", '{"example.com/team": "shop", "seed": "drawn"}', False),
        ("data.settings", '{"user": "drawn", "user": "admin"}', False),
        ("metadata.annotations.example.com/team", "shop-drawn", False),
        ("data.word", "admin", False),
        ("data.password", "hunter2", False),
    ],
)
def test_only_what_stands_openly_in_the_spec_is_shown(path, value, is_shown):
    def show(*others):
        changes = [change("Service", Field(path, "earlier", value)), *others]
        return describe_changes(changes, confidential=True, open_values=VALUES)[0].fields[0][1:]

    assert show() == ("***", value if is_shown else "***")
    assert show(change("Secret")) == ("***", "***")
