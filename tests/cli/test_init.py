"""`sloth init` and its templates, with the real providers."""

import pytest

from sloth.config.load import load
from sloth.config.starter_specs import list_spec_templates, render_starter_spec
from sloth.errors import UsageError

COVERS = ("sloth/cli/init.py", "sloth/config/starter_specs.py", "templates/specs")


@pytest.mark.parametrize("template", list_spec_templates())
def test_every_template_is_valid_with_any_name(template, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))  # the key that some name must be there
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/id_ed25519").touch()
    path = tmp_path / "sloth.yaml"
    path.write_text(render_starter_spec("on", template))
    assert load([path]).spec.name == "on"


def test_an_unknown_template_leads_to_a_similar_one():
    with pytest.raises(UsageError) as caught:
        render_starter_spec("shop", "multicloud")
    assert caught.value.hint == "sloth init shop --template multi-cloud"
    assert [line.split(": ")[0] for line in caught.value.detail.splitlines()] == sorted(list_spec_templates())


def test_what_lies_beside_the_templates_is_none(tmp_path, monkeypatch):
    (tmp_path / "specs").mkdir()
    (tmp_path / "specs/edge.yaml").write_text("# One small machine. More.\nname: x\n")
    (tmp_path / "specs/sloth.lock").write_text("written by `sloth up`")
    monkeypatch.setattr("sloth.config.starter_specs.files", lambda package: tmp_path)
    assert list_spec_templates() == {"edge": "One small machine"}


def test_the_help_names_every_template():
    from sloth.cli.init import Template

    assert all(name in Template.__metadata__[0].help for name in list_spec_templates())
