"""Logs by time and pattern."""

from base64 import b64encode
from datetime import UTC, datetime, timedelta

import pytest

from sloth.assistant.tools.run_tool_calls import Toolbox
from sloth.testing import fake_kube_pod_logs
from tests.assistant.recorded import Recorded
from tests.assistant.unit.test_readings import say

VALUE, KEY_LINE = "quiet harbour lamp", "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7VJTUt9Us8cKj"


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    with Recorded(tmp_path_factory.mktemp("logs"), "crash") as made:
        data = {"phrase": b64encode(VALUE.encode()).decode()}
        made.put({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "crash", "name": "db"}, "data": data})
        made.state.logs.clear()
        key = [f"-----BEGIN {'PRIVATE'} KEY-----", KEY_LINE, "-----END PRIVATE KEY-----"]
        by_age = {
            9: ["ERROR: no table orders"],
            5: ["order 7 paid"],
            1: [f"sent {VALUE}", "password=xk29dm", *["ok"] * 300, *key],
        }
        for hours, lines in by_age.items():
            at = datetime.now(UTC) - timedelta(hours=hours)
            for pod in made.find("Pod", "web"):
                fake_kube_pod_logs.write_log_lines(made.state, pod["metadata"]["name"], *lines, namespace="crash", at=at)
        yield made


def read(kube, share=("logs",), **arguments):
    return kube.run(lambda scope: Toolbox(scope, share).call("logs", {"name": "web", **arguments})).text


@pytest.mark.parametrize(
    ("arguments", "lines"),
    [
        ({"pattern": "error|PAID"}, ["ERROR: no table orders", "order 7 paid"]),
        ({"pattern": "order", "lines": 1}, ["order 7 paid"]),
        ({"pattern": "order", "since": "7h"}, ["order 7 paid"]),
        ({"since": "7h", "until": "180m"}, ["order 7 paid"]),
        ({"since": "2020-01-01T00:00:00Z", "until": "7h"}, ["ERROR: no table orders"]),
        ({"pattern": "(.*)*["}, ["(no lines)"]),
        ({"pattern": "sent"}, ["sent ***"]),
    ],
)
def test_lines_of_a_workload_are_chosen_by_time_and_pattern(kube, arguments, lines):
    assert read(kube, **arguments).split("\n\n")[0].splitlines()[1:] == lines


@pytest.mark.parametrize("guess", ["sent q", "harbour", VALUE, "quiet h…", "password=x", KEY_LINE[:9]])
def test_a_pattern_tells_nothing_about_masked_text(kube, guess):
    assert read(kube, pattern=guess) == read(kube, pattern="nothing of the kind")


@pytest.mark.parametrize(("right", "wrong"), [("quiet h…", "quiet x…"), ("***lamp", "***lump")])
def test_an_argument_that_an_error_repeats_confirms_no_part_of_a_secret(kube, right, wrong):
    assert read(kube, container=right) == read(kube, container=wrong)


def test_a_private_key_is_masked_though_its_first_line_is_not_asked_for(kube):
    assert KEY_LINE not in read(kube, lines=2)


def test_refusals(kube):
    assert "does not share logs" in read(kube, share=(), pattern="order")
    assert "a time cannot be read" in read(kube, since="lunch")


def test_errors_above_the_last_lines_are_found(kube):
    assert say(kube, "show the errors in the logs of web").data[0]["lines"] == ["ERROR: no table orders"]


def test_events_keep_to_the_time_that_is_named(kube):
    for event in kube.find("Event"):
        event.update(lastTimestamp="2020-01-01T00:00:00Z", series=None, eventTime=None)
    assert say(kube, "events in crash").data["rows"] and not say(kube, "events in crash in the last hour").data["rows"]
