"""What the grammar makes of many wordings, and of sentences that must never become a plan."""

from pathlib import Path

import pytest

from sloth.assistant.english.all_rules_and_examples import EXAMPLES, RULES
from sloth.assistant.english.match_sentence_to_rules import MAX_SENTENCE_LENGTH, find_similar_examples, parse_sentence
from sloth.assistant.intents.handler_table import INTENTS

ALL_EXAMPLES = [each for group in EXAMPLES.values() for each in group]


def read_table():
    table = {}
    for line in Path(__file__).with_name("wordings.txt").read_text().splitlines()[1:]:
        if line.startswith(" "):
            table[next(reversed(table))].append(line.strip())
        else:
            table[line] = []
    return table


def is_change(text):
    """A request that is unsure of its name is planned only if its words spell an object exactly."""
    request = parse_sentence(text, RULES)
    return bool(request and request.changes and not request.unsure)


@pytest.mark.parametrize(("meaning", "wordings"), read_table().items(), ids=lambda each: each if isinstance(each, str) else "")
def test_wordings(meaning, wordings):
    intent, name, namespace, values = (each.strip() for each in f"{meaning}|||".split("|")[:4])
    wanted = (intent, name, namespace, dict(each.split("=", 1) for each in values.split()))
    found = {text: (x := parse_sentence(text, RULES)) and (x.intent, x.words, x.namespace, x.values) for text in wordings}
    assert {text: each for text, each in found.items() if each != wanted} == {}


def test_every_rule_has_an_intent_and_every_example_is_understood():
    assert {rule.intent for rule in RULES} - {"again"} == set(INTENTS)
    assert [text for text in ALL_EXAMPLES if not (request := parse_sentence(text, RULES)) or request.unsure] == []
    assert [text for text in EXAMPLES["Ask"] if is_change(text)] == []


@pytest.mark.parametrize(
    "frame",
    [
        "do not {}", "don't {}", "dont {}", "never {}", "please don't {}", "I do not want to {}", "should I {}?", "did you {}",
        "why did you {}", "what happens if I {}", "how do I {}", "who can {}", "is it safe to {}", "{} if it fails",
        "{} in 5 minutes", "{} unless it is busy", "{} but not now", "{}, no wait", "{} and delete cart", "{} except cart",
        "cancel {}", "{} at 5pm", "dnot {}", "{} tomorrow", "{} or not", "I {} yesterday",
    ],
)  # fmt: skip
def test_negations_questions_and_conditions_are_no_change(frame):
    orders = [each for each in EXAMPLES["Get a plan"] if not each.startswith("fix")]  # `fix` only diagnoses
    assert [text for order in orders if is_change(text := frame.format(order))] == []


@pytest.mark.parametrize(
    "text",
    [
        "scale web", "scale web up", "scale web to -1", "scale web to 2.5", "scale web to 3 or 4", "scale web by 2",
        "scale web to 50%", "scale web and cart to 3", "scale web to 3 to 5", "delete", "delete everything", "delete all pods",
        "delete pods", "delete pods in shop", "delete the cluster", "restart everything", "restart all deployments",
        "delete the logs of web", "remove web from work-1", "web restarted", "deleted web", "undelete web", "restore web",
        "update web to 5", "upgrade the cluster to 1.35", "raise the memory of web by 256Mi", "expose web to the internet",
        "add workers", "remove workers", "restart web -A", "stop restarting web", "restart web in shop in blog",
        "drain all nodes", "delete the backup of yesterday", "web needs 5 minutes", "is web scaled to 5",
        "list pods with label app=web", "restart it in blog", "restart all pods", "restart all the pods in shop",
    ],
)  # fmt: skip
def test_half_understood_is_no_change(text):
    assert not is_change(text)


def test_quoted_values_keep_their_spaces_and_case():
    request = parse_sentence('set GREETING="Hello, it\'s One" on web', RULES)
    assert (request.words, request.values["pairs"].replace("\ue000", " ")) == ("web", "GREETING=Hello, it's One")


@pytest.mark.parametrize(
    "text", ["", "?", "\x00\x1b[2J", "why " * 120, "a=b " * 120, "'" * MAX_SENTENCE_LENGTH, "ß" * 99, "x" * 10**6]
)
def test_odd_text_is_no_change(text):
    assert not is_change(text)


def test_nearest_examples_share_words():
    assert find_similar_examples("autoscale my thing somehow", ALL_EXAMPLES)[0].startswith("autoscale")
    assert find_similar_examples("scale web", ALL_EXAMPLES)[0] == "scale web to 5"
