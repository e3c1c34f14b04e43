"""Fields as other tools name them."""

import pytest

from sloth.errors import ConfigError
from tests.unit.autoscaler.test_spec import SPEC, spec_of

COVERS = ("sloth/config/schema_errors.py",)


@pytest.mark.parametrize(("written", "meant"), [("instance_count: 1", "count"), ("instance_type: cx23", "size")])
def test_hint_names_our_field(written, meant):
    with pytest.raises(ConfigError) as caught:
        spec_of(SPEC.replace("count: 1", written))
    assert [problem.hint for problem in caught.value.problems or [caught.value]] == [f"did you mean `{meant}`?"]
