"""Retention: what stays, for every set of backups and every policy."""

from hypothesis import example, given
from hypothesis import strategies as st

from sloth.backup.retention import DAY, HOUR, WEEK, find_misordered_backups, select_backups_to_keep
from sloth.backup.state_entries import find_future_dated

COVERS = ("sloth/model/backup_settings.py",)

TIMES = st.lists(st.integers(0, 60 * WEEK), unique=True, max_size=40)
POLICY = st.fixed_dictionaries({name: st.integers(0, 6) for name in ("last", "hourly", "daily", "weekly")})


@st.composite
def situations(draw):
    taken = {f"shop-{number:03d}": at for number, at in enumerate(draw(TIMES))}
    return taken, draw(st.sets(st.sampled_from(sorted(taken)))) if taken else set(), draw(POLICY)


def newest(names, taken):
    return max(names, key=lambda name: taken[name])


@given(situations())
@example(({"old": 1, "middle": 2, "new": 3}, {"old", "middle"}, {"last": 1}))
def test_the_newest_and_the_newest_verified_one_always_stay(situation):
    taken, verified, policy = situation
    kept = select_backups_to_keep(taken, verified, policy)
    assert kept <= set(taken)
    if taken:
        assert newest(taken, taken) in kept
    if verified:
        assert newest(verified, taken) in kept


@given(situations())
def test_pruning_twice_is_pruning_once(situation):
    taken, verified, policy = situation
    kept = select_backups_to_keep(taken, verified, policy)
    again = {name: taken[name] for name in kept}
    assert select_backups_to_keep(again, verified & kept, policy) == kept


@given(situations())
def test_never_more_than_asked_for(situation):
    taken, verified, policy = situation
    if any(policy.values()):
        assert (
            len(select_backups_to_keep(taken, verified, policy))
            <= max(1, policy["last"]) + 1 + policy["hourly"] + policy["daily"] + policy["weekly"]
        )


@given(situations(), st.integers(1, 6))
def test_a_larger_policy_keeps_no_less(situation, more):
    taken, verified, policy = situation
    if any(policy.values()):
        larger = {**policy, "daily": policy["daily"] + more, "last": policy["last"] + more}
        assert select_backups_to_keep(taken, verified, policy) <= select_backups_to_keep(taken, verified, larger)


def test_no_policy_keeps_everything():
    taken = {"a": 1, "b": 2, "c": 3}
    assert select_backups_to_keep(taken, (), {"last": 0, "hourly": 0, "daily": 0, "weekly": 0}) == set(taken)


def test_one_of_each_hour_day_and_week_the_newest_of_it():
    monday = 4 * DAY  # 1970-01-05
    taken = {
        "monday-early": monday + HOUR,
        "monday-late": monday + 23 * HOUR,
        "sunday-noon": monday + 6 * DAY + 12 * HOUR,
        "sunday-after": monday + 6 * DAY + 12 * HOUR + 60,
        "next-monday": monday + WEEK,
    }
    none = {"last": 0, "hourly": 0, "daily": 0, "weekly": 0}
    assert select_backups_to_keep(taken, (), {**none, "hourly": 2}) == {"next-monday", "sunday-after"}
    assert select_backups_to_keep(taken, (), {**none, "daily": 3}) == {"next-monday", "sunday-after", "monday-late"}
    assert select_backups_to_keep(taken, (), {**none, "weekly": 2}) == {"next-monday", "sunday-after"}
    assert select_backups_to_keep(taken, ("monday-early",), {**none, "last": 2}) == {
        "next-monday",
        "sunday-after",
        "monday-early",
    }


@given(st.permutations(range(12)))
def test_only_those_that_stand_out_of_order_are_told(order):
    """By definition: somebody younger holds an earlier state."""
    taken = {str(at): at for at in range(12)}
    revision = {str(at): order[at] for at in range(12)}
    expected = {a for a in taken if any(taken[b] > taken[a] and revision[b] < revision[a] for b in taken)}
    assert find_misordered_backups(taken, revision) == expected


def test_what_lies_ahead_by_more_than_clocks_differ():
    assert find_future_dated({"old": 0, "now": 1000, "soon": 1300, "never": 5000}, 1000) == {"never"}


def test_nothing_stays_for_a_rule_that_the_policy_lacks():
    taken = {str(week): week * WEEK for week in range(5)}
    assert select_backups_to_keep(taken, {"0", "1"}, {"last": 1}) == {"4", "1"}
