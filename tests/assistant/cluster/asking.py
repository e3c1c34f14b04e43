"""Asks and approves as a user does: through the `sloth` command."""

from tests.e2e.cluster import eventually

IMAGE = "localhost:5000/shop/web:1.0"
PULLED = "localhost:5000/tools/pulled:3"  # while the kubelet pulls an image, other pods cannot use the copy on the node
PATIENCE = 400  # seconds, on a slow machine


def ask(bed, question):
    """The causes, each with the digest of its plan."""
    answer = bed.json("ask", "--no-model", question, code=None)
    assert answer["data"] and "causes" in answer["data"]["data"], answer
    return answer["data"]["data"]["causes"]


def ask_until_named(bed, question, *, proved=False, interim=()):
    """A fault takes a while to show. The first answer that names any cause, or a `proved` one, counts.

    Possible causes with an `interim` code are waited out.
    """
    causes = []

    def is_named():
        causes[:] = ask(bed, question)
        assert any(each["certainty"] == "proved" or not proved for each in causes), f"no cause for: {question}; {causes}"
        assert not all(each["doubt"] and each["code"] in interim for each in causes), causes

    eventually(is_named, timeout=PATIENCE, every=3)
    return causes


def approve(bed, cause):
    assert cause["plan"], cause
    bed.sloth("approve", cause["plan"], "--wait", "0")


def wait_until_nothing_is_wrong(bed, *, ignored=()):
    def is_silent():
        assert [cause for cause in ask(bed, "what is wrong") if cause["subject"] not in ignored] == []

    eventually(is_silent, timeout=PATIENCE, every=3)
