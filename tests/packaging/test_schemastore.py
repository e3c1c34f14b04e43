"""The draft-07 schema for editors judges specs as sloth's own schema does."""

import json
from contextlib import suppress
from pathlib import Path

import yaml
from jsonschema import Draft7Validator, Draft202012Validator

from integrations.schemastore import export
from sloth.config.validate_spec import build_published_schema
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import ConfigError

COVERS = ("integrations/schemastore", "sloth/config/schema")


def test_the_exported_examples_pass_and_fail_as_they_should(tmp_path):
    export.write(tmp_path)
    document = json.loads((tmp_path / "schemas/json/sloth-kubernetes.json").read_text())
    Draft7Validator.check_schema(document)
    valid = Draft7Validator(document).is_valid
    verdicts = {(path.parts[-3], valid(yaml.safe_load(path.read_text()))) for path in tmp_path.rglob("*.yaml")}
    assert verdicts == {("test", True), ("negative_test", False)}


def test_both_schemas_agree_on_the_golden_specs():
    ours, theirs = Draft202012Validator(build_published_schema()), Draft7Validator(export.editor_schema())
    verdicts = set()
    for path in Path(__file__).parents[1].glob("golden/specs/*.yaml"):
        with suppress(ConfigError):  # not YAML
            spec = parse_spec_file(path.read_bytes(), path.name).plain()
            verdicts.add(verdict := ours.is_valid(spec))
            assert theirs.is_valid(spec) == verdict, path.name
    assert verdicts == {True, False}
