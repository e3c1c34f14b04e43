"""Deprecations and `sloth config migrate`. No field has been renamed yet: these tests pretend that `count` was `replicas`."""

import json
import re

import pytest
import yaml

from sloth.config import renamed_fields
from sloth.config.load import load_recorded_spec

COVERS = (
    "sloth/config/migrate.py",
    "sloth/config/renamed_fields.py",
    "sloth/cli/show_and_migrate_spec.py",
    "sloth/model/deprecation.py",
)

OLD = """# Zoë's cluster: replicas stay in comments
---
metadata: {name: demo, labels: {replicas: few}}

spec:
  pools:
    - {name: cp, role: control-plane, "replicas": 1}
    - name: work    # for the shop
      replicas: 2   # enough
      role: 'worker'
"""
NEW = OLD.replace("---\n", "---\napiVersion: sloth.dev/v1\nkind: Cluster\n")
NEW = NEW.replace('"replicas"', '"count"').replace("replicas: 2", "count: 2")


@pytest.fixture(autouse=True)
def spec(world, monkeypatch):
    monkeypatch.setattr(
        renamed_fields, "RENAMES", (renamed_fields.Rename(parent="spec.pools", old="replicas", new="count", since="0.8"),)
    )
    monkeypatch.setattr(renamed_fields, "__version__", "0.8.0")
    world.spec.write_text(OLD)
    return world.spec


@pytest.mark.parametrize("version", ["0.8.0", "0.9.7"])
def test_an_old_name_works_and_warns_for_two_minors(sloth, monkeypatch, version):
    monkeypatch.setattr(renamed_fields, "__version__", version)
    warning = "sloth.yaml:9:7: `replicas` is deprecated since sloth 0.8 and will be removed in 0.10: use `count`"
    done = sloth("plan")
    assert "+ work-1, work-2" in done.stdout and done.stderr.count(warning) == 1
    done = sloth("validate", "-o", "json", "--log-format", "json")
    assert json.loads(done.stdout)["warnings"][1] == json.loads(done.stderr.splitlines()[1])["title"] == warning


def test_then_it_is_refused_but_migration_and_records_still_work(envelope, monkeypatch):
    monkeypatch.setattr(renamed_fields, "__version__", "0.10.0")
    code, document = envelope("validate")
    assert (code, [error["code"] for error in document["errors"]]) == (10, ["config/renamed"] * 2)
    assert envelope(*document["errors"][0]["hint"].split()[1:])[0] == envelope("validate")[0] == 0
    assert load_recorded_spec(yaml.safe_load(OLD)).spec.pools[1].count == 2


@pytest.mark.parametrize(("encoding", "ending"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")])
def test_migration_keeps_every_other_byte(sloth, spec, encoding, ending):
    spec.write_bytes(OLD.replace("\n", ending).encode(encoding))
    assert sloth("config", "migrate", "--check").exit_code == 3
    assert "sloth.yaml:9: replicas → count" in sloth("config", "migrate").stdout
    assert "already in the current format" in sloth("config", "migrate").stdout
    assert spec.read_bytes() == NEW.replace("\n", ending).encode(encoding)


def test_a_field_below_an_anchor_is_renamed_once(sloth, spec, monkeypatch):
    renames = [
        renamed_fields.Rename(parent="spec.pools.kubelet", old=old, new=new, since="0.8")
        for old, new in (("a", "b"), ("b", "maxPods"))
    ]
    monkeypatch.setattr(renamed_fields, "RENAMES", tuple(renames))
    text = NEW.replace('"count": 1', "kubelet: &shared {a: 50}") + "      kubelet: *shared\n"
    spec.write_text(text)
    sloth("config", "migrate")
    assert spec.read_text() == text.replace("{a: 50}", "{maxPods: 50}")


def test_json_stays_json(sloth, spec):
    spec.write_text(json.dumps(yaml.safe_load(OLD)))
    sloth("config", "migrate")
    assert json.loads(spec.read_text()) == yaml.safe_load(NEW)


def test_an_overlay_is_the_origin_of_its_values_and_is_migrated_too(sloth, spec):
    spec.write_text(NEW)
    overlay = spec.parent / "sloth.d/prod.yaml"
    overlay.parent.mkdir()
    overlay.write_text("spec:\n  pools: [{name: work, replicas: 9}]\n")
    shown = sloth("config", "show", "--env", "prod").stdout
    assert re.search(r"count: 1 +# sloth.yaml:9\n.*count: 9 +# sloth.d/prod.yaml:2\n", shown, re.S)
    sloth("config", "migrate", "--env", "prod")
    assert overlay.read_text() == "spec:\n  pools: [{name: work, count: 9}]\n"


@pytest.mark.parametrize(
    ("text", "code"),
    [
        (OLD + "      count: 3\n", "config/renamed"),
        (OLD.replace('"replicas"', '"\\x72eplicas"'), "config/not-editable"),
        (OLD.replace("- {name: cp", "- &cp {name: cp") + "      labels: *cp\n", "config/not-editable"),
        (OLD.replace("replicas: 2", "replicas: -2"), "config/range"),
    ],
)
def test_a_file_that_cannot_be_migrated_stays(envelope, spec, text, code):
    spec.write_text(text)
    assert envelope("config", "migrate")[1]["errors"][0]["code"] == code
    assert spec.read_text() == text


def test_a_removed_field_is_refused_until_migration_deletes_it_and_stored_specs_still_open(envelope, spec, monkeypatch):
    monkeypatch.setattr(
        renamed_fields, "RENAMES", (renamed_fields.Rename(parent="spec.pools", old="turbo", new="", since="0.8"),)
    )
    text = NEW.replace("      role: 'worker'", "      turbo: true\n      role: 'worker'").replace("cp,", "cp, turbo: false,")
    spec.write_text(text)
    code, document = envelope("validate")
    assert (code, [error["code"] for error in document["errors"]]) == (10, ["config/renamed"] * 2)
    assert envelope(*document["errors"][0]["hint"].split()[1:])[0] == envelope("validate")[0] == 0
    assert spec.read_text() == NEW
    assert load_recorded_spec(yaml.safe_load(text)).raw == load_recorded_spec(yaml.safe_load(NEW)).raw


def test_migration_does_not_turn_a_section_of_an_overlay_into_a_null(envelope, spec, monkeypatch):
    monkeypatch.setattr(renamed_fields, "RENAMES", (renamed_fields.Rename(parent="spec.mesh", old="turbo", new="", since="0.8"),))
    spec.write_text(NEW)
    overlay, text = spec.parent / "over.yaml", "spec:\n  mesh:\n    turbo: true\n"
    overlay.write_text(text)
    assert envelope("config", "migrate", "-f", str(spec), "-f", str(overlay))[1]["errors"][0]["code"] == "config/not-editable"
    assert overlay.read_text() == text


def test_standard_input_can_only_be_checked(sloth):
    assert sloth("config", "migrate", "-f", "-", input=OLD).exit_code == 2
    assert sloth("config", "migrate", "-f", "-", "--check", input=NEW).exit_code == 0
