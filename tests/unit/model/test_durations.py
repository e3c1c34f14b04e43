"""One grammar for durations in the spec, in services, in `sloth kube` and in the other commands."""

import json
import re
from importlib.resources import files

import pytest

from sloth.cli.kube.durations import parse_seconds
from sloth.micro import route_types_and_checks
from sloth.model.durations import parse_duration

COVERS = ("sloth/model/durations.py", "sloth/cli/kube/durations.py")

OBJECTS = []
json.loads(files("sloth.config").joinpath("schema/cluster.json").read_text(), object_hook=OBJECTS.append)
PATTERNS = [each["pattern"] for each in OBJECTS if str(each.get("x-rule")).startswith("a duration")]
VALID = {"0s": 0, "30s": 30, "1.5s": 1.5, "250ms": 0.25, "2m5s": 125, "1h30m": 5400, "1.5h": 5400, "2d": 172800, "1d12h": 129600}


@pytest.mark.parametrize(("text", "expected"), VALID.items())
def test_duration_is_accepted_everywhere(text, expected):
    assert parse_duration(text) == parse_seconds(text) == expected
    assert not expected or route_types_and_checks.parse_duration(text, days=2) == expected
    assert PATTERNS and all(re.search(pattern, text) for pattern in PATTERNS)


def test_plain_number_is_seconds():
    assert (parse_duration("90"), parse_duration(".5")) == (90, 0.5)


@pytest.mark.parametrize("text", ["", "m", ".", "-1", "5x", "1m30", "1m 5s", "1:30", "1e3", "inf", "\u0661s", "999999999d"])
def test_invalid_duration_is_refused(text):
    with pytest.raises(ValueError, match="invalid duration"):
        parse_duration(text)
    with pytest.raises(ValueError, match="not a duration"):
        route_types_and_checks.parse_duration(text)
    assert not any(re.search(pattern, text) for pattern in PATTERNS)


def test_services_still_take_min():
    assert (route_types_and_checks.parse_duration("5min"), route_types_and_checks.parse_rate("10/2min")) == (300, (10, 120))
