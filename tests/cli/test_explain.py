"""`sloth explain`: codes and fields, also those that are misspelled."""

import json

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.config.generate_spec_reference import render_spec_reference

COVERS = (
    "sloth/cli/explain_code_or_spec_field.py",
    "sloth/cli/help.py",
    "sloth/config/describe_field.py",
    "sloth/config/generate_spec_reference.py",
)


def explain(*words):
    done = CliRunner().invoke(app, ["explain", *words])
    return done.exit_code, done.stdout, done.stderr


def test_an_error_code():
    code, out, _ = explain("state/locked")
    assert code == 0 and out.startswith("state/locked\n\n") and len(out) > 100


@pytest.mark.parametrize("path", ["spec.pools.count", "pools.count", "spec.pools[].count", "spec.pools[0].count"])
def test_a_field(path):
    code, out, _ = explain(path)
    assert code == 0 and out.startswith("spec.pools.count (a whole number") and "Number of nodes" in out


def test_a_map_lists_its_fields():
    code, out, _ = explain("spec.kubernetes", "--output", "json")
    data = json.loads(out)["data"]
    assert code == 0 and data["type"] == "map"
    assert {"version", "distribution"} < data["fields"].keys()


def test_every_field_of_the_reference_can_be_explained():
    section, checked = "", 0
    for line in render_spec_reference().splitlines():
        if line.startswith("## "):
            section = line.split("`")[1] if "`" in line else ""
        elif line.startswith("| `"):
            name = line.split("`")[1]
            path = name if name.startswith(("spec.", "metadata.")) or not section.startswith("spec.") else f"{section}.{name}"
            assert explain(path)[0] == 0, path
            checked += 1
    assert checked > 100


@pytest.mark.parametrize(
    ("wrong", "right"),
    [
        ("state/loked", "state/locked"),
        ("spec.pools.coutn", "spec.pools.count"),
        ("kuberntes", "spec.kubernetes"),
        ("no/such", "state/locked"),
    ],
)
def test_a_misspelled_word_leads_to_the_right_one(wrong, right):
    code, _, err = explain(wrong)
    assert code == 2 and f"next: sloth explain {right}" in err
    assert explain(right)[0] == 0
