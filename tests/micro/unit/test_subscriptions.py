"""What a deploy says when it renames `mail.thank` to `mail.confirm`."""

from types import SimpleNamespace

import pytest

from sloth.errors import UsageError
from sloth.micro.kept_events import Answer, Waiting
from sloth.model.common_command_options import Options
from sloth.operations.micro.deployment import check_removed_event_handlers
from tests.micro.unit.test_own_broker import create_release, create_target

BACKLOG = Answer([Waiting("mail-thank-Paid", "Paid", 3)])
EXTERNAL, OWN = "nats://ann:secret@events?jetstream=true", "nats://jetstream-shop:4222?jetstream=true"


def check(monkeypatch, answer, *, url="nats://events?jetstream=true", has_nats=True, is_allowed=False):
    """Return the subscriptions that it warns of."""
    warnings = []
    variables = [{"name": "SLOTH_BROKER", "value": url}, {"name": "SLOTH_HANDLERS", "value": "mail.thank:Paid"}]
    deployment = {"spec": {"template": {"spec": {"containers": [{"env": variables}]}}}}
    target = SimpleNamespace(client=SimpleNamespace(list=lambda *_, **__: [deployment]), find=lambda *_: {"kind": "Service"})
    release = SimpleNamespace(
        project=SimpleNamespace(name="shop"),
        namespace="shop",
        has_nats=has_nats,
        services=[SimpleNamespace(handlers=[("mail.confirm", "Paid")])],
        options=Options(user=SimpleNamespace(warn=warnings.append)),
    )
    monkeypatch.setattr(check_removed_event_handlers, "query_broker_via_pod", lambda *_: answer)
    check_removed_event_handlers.check_subscriptions(release, target, is_allowed=is_allowed)
    return [text.split()[2] for text in warnings]


@pytest.mark.parametrize("answer", [BACKLOG, Answer(problem="broker")], ids=["backlog", "unknown"])
def test_events_that_may_wait_need_consent(monkeypatch, answer):
    with pytest.raises(UsageError, match="renames a handler"):
        check(monkeypatch, answer)
    assert check(monkeypatch, answer, is_allowed=True) == ["mail-thank-Paid"]
    assert check(monkeypatch, answer, url="nats://plain") == []


def test_only_our_own_abandoned_subscriptions_are_named(monkeypatch):
    counts = {"mail-thank-Paid": 0, "mail-confirm-Paid": 1, "books-note-Paid": 9, "_unclaimed-Sent": 2}
    waiting = [Waiting(name, "Paid", count) for name, count in counts.items()]
    answer = Answer([*waiting, Waiting("mail-tell-0a1b-Paid", "Paid", 1, temporary=True)])
    assert check(monkeypatch, answer) == ["mail-thank-Paid", "books-note-Paid"]
    assert check(monkeypatch, answer, has_nats=False) == ["mail-thank-Paid"]
    marked = Answer([Waiting(f"{owner}-note-Paid", "Paid", 1, owner=owner) for owner in ("shop", "bank")])
    assert check(monkeypatch, marked, has_nats=False) == ["shop-note-Paid"]


@pytest.mark.parametrize(
    ("before", "after", "answer", "count"),
    [
        (EXTERNAL, OWN, BACKLOG, "3 waiting"),
        (EXTERNAL, "nats://events", Answer(problem="broker"), "cannot be counted"),
        ("", OWN, BACKLOG, "3 waiting"),
        ("", "", BACKLOG, None),
        (EXTERNAL, EXTERNAL, BACKLOG, None),
        (OWN, EXTERNAL, BACKLOG, None),
        ("nats://plain", OWN, BACKLOG, None),
    ],
)
def test_leaving_an_external_jetstream_is_announced(monkeypatch, before, after, answer, count):
    def deployed(url):
        variables = [{"name": "SLOTH_BROKER", "value": url}, {"name": "SLOTH_HANDLERS", "value": "mail.thank:Paid"}]
        return [{"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"env": variables, "envFrom": [{}]}]}}}}]

    release = create_release()
    monkeypatch.setattr(check_removed_event_handlers, "query_broker_via_pod", lambda *_: answer)
    check_removed_event_handlers.warn_of_broker_change(release, create_target({"deployments": deployed(before)}), deployed(after))
    assert [count in text and "secret" not in text for text in release.warnings] == ([True] if count else [])


@pytest.mark.parametrize(
    ("before", "after", "count"), [(EXTERNAL, "", 2), ("", "", 2), ("", "none", 1), (OWN, "", 1), ("nats://a", "", 0)]
)
def test_a_chart_is_compared_with_the_one_that_it_replaces(before, after, count):
    release = create_release(broker=after, secrets=("events",))
    release.services = [SimpleNamespace(name="mail", handlers=[("mail.confirm", "Paid")])]
    earlier = f"- name: SLOTH_BROKER\n  value: {before}\n- name: SLOTH_HANDLERS\n  value: mail.thank:Paid\nenvFrom:\n"
    check_removed_event_handlers.warn_of_exported_changes(release, earlier)
    assert len(release.warnings) == count and "secret" not in str(release.warnings)
