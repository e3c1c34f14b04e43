"""Forecasts and anomalies on series whose truth is known."""

import math
import random

import pytest

from sloth.analytics.anomalies import find_anomalies
from sloth.analytics.eviction_and_etcd_thresholds import find_eviction_limit, list_eviction_thresholds
from sloth.analytics.forecast_time_to_limit import forecast_time_to_limit
from sloth.analytics.parse_usage_history import DAY, HOUR, History, NodeHistory, Series
from tests.assistant import series
from tests.assistant.series import NOW


def build(days, value, noise=0.2, seed=0):
    """Hourly, and every five minutes in the last day. `value` is a function of the day, which is 0 now."""
    rng = random.Random(seed)
    agos = (*range(days * DAY - HOUR, DAY, -HOUR), *range(DAY - 300, -1, -300))
    return [(NOW - ago, value(-ago / DAY) + rng.gauss(0, noise)) for ago in agos]


def test_ranges_hold_and_false_alarms_are_rare_beside_least_squares():
    ours, least_squares = (each.rates for each in series.score(series.PUBLISHED[:40])["all"])
    answered, held, width, alarms = ours
    assert held >= 0.85 and alarms <= 0.02
    assert answered >= 0.8 and width <= 0.3, "silence and wide ranges would meet those two as well"
    assert least_squares[1] < held and least_squares[3] > alarms


def test_steady_growth_has_a_narrow_range():
    found = forecast_time_to_limit(build(21, lambda day: 49 + day), 85, NOW)
    assert 33 <= found.early <= 35.5 <= found.late <= 39
    assert found.per_day == pytest.approx(1, abs=0.05)


@pytest.mark.parametrize(
    ("points", "state", "why"),
    [
        ([], "unknown", "too little history: 0 of 7 days"),
        (build(3, lambda day: 50 + 3 * day), "unknown", "too little history: 3 of 7 days"),
        (
            [each for each in build(21, lambda day: 50 + day) if each[0] < NOW - 6 * DAY],
            "unknown",
            "no samples in the last 6 days",
        ),
        (build(21, lambda day: 50, noise=0), "steady", "no clear growth"),
        (build(21, lambda day: 40 + 25 * (day > -2)), "steady", "no clear growth"),
        (build(21, lambda day: 50 + day / 10, noise=0.05), "steady", "not full within 90 days"),
        (
            build(21, lambda day: 60 + 10 * math.sin(day * 0.3) + 5 * math.sin(day * 2.2)),
            "unknown",
            "it varies too much to see a trend",
        ),
        (build(2, lambda day: 90), "full", ""),
    ],
)
def test_silence_has_a_reason(points, state, why):
    found = forecast_time_to_limit(points, 85, NOW)
    assert (found.state, found.why, found.likely) == (state, why, None)


@pytest.mark.parametrize("days", range(8, 16))
def test_a_weekly_clean_up_is_no_alarm_even_before_its_rhythm_is_known(days):
    for phase in range(7):
        assert (
            forecast_time_to_limit(build(days, lambda day, phase=phase: 50 + 2 * ((day + phase) % 7)), 85, NOW).state != "filling"
        )


@pytest.mark.parametrize("age", [0.14, 0.5, 2])
@pytest.mark.parametrize("is_new", [False, True])
def test_a_runaway_gets_its_own_date_also_on_a_first_day(age, is_new):
    points = build(28, lambda day: 73 + 0.3 * day + 12 * max(-age, day), noise=0.05)
    found = forecast_time_to_limit([point for point in points if not is_new or point[0] > NOW - age * DAY], 85, NOW)
    assert found.state == "filling" and found.hours == pytest.approx(23.4, rel=0.15)
    assert found.early <= found.hours / 24 <= found.late


def test_a_runaway_after_one_clean_up_is_seen_below_the_old_peak():
    assert forecast_time_to_limit(build(28, lambda day: 84 if day < -1 else 60 + 100 * max(day, -0.1)), 85, NOW).hours < 7


@pytest.mark.parametrize(
    "value",
    [
        lambda day: 50 + 25 * (day > -0.02),
        lambda day: 50 + 25 * (day > -0.1),
        lambda day: 50 + 30 * ((day - 0.1) % 1),
        lambda day: 60 + 15 * math.sin(2 * math.pi * day),
        lambda day: 80 + 30 * min(max(day, -2), -0.3),
        lambda day: 80 + 30 * max(day, -2) - 40 * (day > -0.005),
    ],
    ids=["a new file", "an older file", "nightly clean-up", "busy hours", "it has ended", "just cleaned up"],
)
def test_what_does_not_go_on_is_no_runaway(value):
    for seed in range(10):
        assert forecast_time_to_limit(build(5, value, seed=seed), 85, NOW).hours is None


def test_old_samples_show_no_runaway():
    assert forecast_time_to_limit(build(1, lambda day: 73 + 12 * day), 85, NOW + 2 * HOUR).state == "unknown"


def test_growth_in_steps_is_growth():
    found = forecast_time_to_limit(build(35, lambda day: 50 + 4 * (day // 4)), 85, NOW)
    assert found.early <= 36 <= found.late


@pytest.mark.parametrize(
    ("kubelet", "version", "key", "limit"),
    [
        ({}, "v1.36.0", "disk:/", 850),
        ({}, "v1.36.0", "inodes:/", 950),
        ({}, "v1.36.0", "disk:/data", 1000),
        ({}, "v1.36.0+k3s1", "disk:/", 950),
        ({"evictionHard": {"nodefs.available": "30", "imagefs.available": "20"}}, "v1.36.0", "disk:/", 970),
        ({"evictionHard": {"memory.available": "1"}}, "v1.36.0", "disk:/", 850),
        ({"evictionSoft": {"nodefs.available": "20%"}}, "v1.36.0", "disk:/", 800),
    ],
)
def test_full_is_where_the_kubelet_evicts(kubelet, version, key, limit):
    assert find_eviction_limit(key, NodeHistory({key: Series(total=1000)}), list_eviction_thresholds(kubelet, version)) == limit


def test_of_two_sources_the_longer_series_counts():
    short, long = Series([(0, 1), (DAY, 1)]), Series([(0, 2), (9 * DAY, 2)])
    own = History({"a": NodeHistory({"cpu": short, "memory": long})})
    merged = own.merge(History({"a": NodeHistory({"cpu": long, "memory": short}), "b": NodeHistory({"cpu": short})}))
    assert {name: each.series for name, each in merged.nodes.items()} == {"a": {"cpu": long, "memory": long}, "b": {"cpu": short}}
    assert own.nodes["a"].series["cpu"] is short


def busy(start, hours):
    return lambda day: 20 + 10 * math.sin(2 * math.pi * day) + 40 * (start <= day * 24 < start + hours)


def test_a_time_far_above_the_week_before_is_an_anomaly_from_the_third_day():
    (found,) = find_anomalies(build(3, busy(-3.01, 0.5)), NOW, 10)
    assert (found.start, found.end) == (NOW - 3 * HOUR, NOW - 3 * HOUR + 1500)
    assert 20 < found.peak - found.usual < 26


@pytest.mark.parametrize(
    "points",
    [
        build(2, busy(-3.01, 0.5)),
        build(21, lambda day: 20 + 40 * (day % 1 > 0.9)),
        build(28, lambda day: 20 + 40 * (day % 7 > 6.5)),
        build(28, lambda day: 60 + 2 * day),
        build(28, lambda day: 50, noise=5),
    ],
    ids=["too little history", "nightly", "weekly", "steady growth", "noise"],
)
def test_what_is_usual_is_no_anomaly(points):
    assert not list(find_anomalies(points, NOW, 10))
