"""Text that YAML turns into a key without a value is refused, not dropped."""

import pytest

from sloth.config.load import load
from sloth.config.load_ui_oidc_settings import load_oidc
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import ConfigError

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  pools: [{name: control, role: control-plane}]
  kubernetes:
    apiServer:
      args: {enable-admission-plugins: NodeRestriction,AlwaysPullImages}
"""


@pytest.mark.parametrize("text", ["{a: b,hidden}", "{a: b, hidden, c: d}", "{hidden:1}", "{a: b,hidden # why: so\n}", "{a: 1,2}"])
def test_bare_key_is_refused_without_its_text(text):
    with pytest.raises(ConfigError, match="a key without a value") as caught:
        parse_spec_file(text.encode(), "sloth.yaml", strict=True)
    assert "hidden" not in repr(vars(caught.value))


@pytest.mark.parametrize(
    "text", ['{a: "b,c"}', "a: b,c", "{a: , b: null,}", '{"a":1}', "a:\nb: # why\n  - c", "a: &x\nb: *x", "? a\n: b", "{a : []}"]
)
def test_key_with_a_colon_is_read(text):
    assert parse_spec_file(text.encode(), "sloth.yaml", strict=True) == parse_spec_file(text.encode(), "sloth.yaml")


def test_spec_is_refused_but_its_stored_copy_is_read(tmp_path):
    file = tmp_path / "sloth.yaml"
    file.write_text(SPEC)
    with pytest.raises(ConfigError, match="a key without a value"):
        load([file])
    assert parse_spec_file(file.read_bytes(), file.name).plain()["metadata"] == {"name": "demo"}


def test_login_file_of_the_web_ui_is_refused(tmp_path):
    file = tmp_path / "oidc.yaml"
    file.write_text("{issuer: 'https://login.example.com', clientId: sloth, usernameClaim:sub}")
    with pytest.raises(ConfigError, match="a key without a value"):
        load_oidc(file)
