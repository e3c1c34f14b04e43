"""Eighteen kinds of clusters that people run with other tools stay valid as specs."""

from pathlib import Path

import pytest
import yaml

from sloth.config.load import load
from sloth.files.go_safe_yaml_writer import yaml_text

CLUSTERS = yaml.safe_load(Path(__file__).with_name("clusters_in_use.yaml").read_text())


@pytest.mark.parametrize("name", CLUSTERS)
def test_the_spec_is_valid_without_warnings(name, tmp_path):
    spec = CLUSTERS[name]["spec"]
    kubernetes = {"version": "1.36", **spec.get("kubernetes", {})}
    file = tmp_path / "sloth.yaml"
    file.write_text(yaml_text({"metadata": {"name": "shop"}, "spec": {**spec, "kubernetes": kubernetes}}))
    assert load([file]).warnings == ()
