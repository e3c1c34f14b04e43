"""An `up` keeps what narrows the trust policy of sloth's roles, and removes what widens it."""

import json

import pytest

from sloth.api import with_trust_limits
from sloth.model.cloud_drift import Marks
from sloth.pulumi.decide_which_drift_to_undo import Policy, find_tolerated_drift
from sloth.pulumi.preserve_external_values import add_kept_to_properties
from sloth.pulumi.property_ownership import remove_kept_from_inputs
from tests.clouds.test_kept import declare
from tests.unit.pulumi.test_kept import preview

KEY = "assumeRolePolicy"
NAMESPACE, ACCOUNT = {"aws:RequestTag/kubernetes-namespace": "shop"}, {"aws:SourceAccount": "1"}
OWN = {
    "Effect": "Allow",
    "Action": ["sts:AssumeRole", "sts:TagSession"],
    "Principal": {"Service": "pods.eks.amazonaws.com"},
    "Condition": {"StringEquals": NAMESPACE},
}
NARROW = {**OWN, "Condition": {"StringEquals": NAMESPACE | ACCOUNT, "Bool": {"aws:SecureTransport": "true"}}}
SPLIT = [{**NARROW, "Action": "sts:AssumeRole"}, {**OWN, "Action": "sts:TagSession"}]
DENIAL = {"Effect": "Deny", "Action": "sts:*", "Principal": "*", "Condition": {"StringNotEquals": ACCOUNT}}
STRANGER = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "2"}}
# The statements at the cloud before and after `up`.
CASES = {
    "conditions": ([NARROW], [NARROW]),
    "a denial": ([DENIAL, OWN], [DENIAL, OWN]),
    "conditions for one action": (SPLIT, SPLIT),
    "a stranger": ([OWN, STRANGER], [OWN]),
    "conditions and a stranger": ([STRANGER, NARROW, DENIAL], [NARROW, DENIAL]),
    "a further principal": ([{**NARROW, "Principal": {**OWN["Principal"], "AWS": "2"}}], [NARROW]),
    "all actions": ([{**NARROW, "Action": "sts:*"}], [NARROW]),
    "a lost action": (SPLIT[:1], [NARROW]),
    "sloth's condition is gone": (
        [{**OWN, "Condition": {"StringEquals": ACCOUNT}}],
        [{**OWN, "Condition": {"StringEquals": NAMESPACE | ACCOUNT}}],
    ),
    "sloth's statement is gone": ([STRANGER, DENIAL], [OWN, DENIAL]),
    "no list": (NARROW, [NARROW]),
}


def role(statements):
    return {KEY: json.dumps({"Version": "2012-10-17", "Statement": statements})}


@pytest.mark.parametrize("case", CASES)
def test_limits_stay_and_further_access_goes(case):
    before, after = CASES[case]
    own, live = role([OWN]), role(before)
    report = preview(own, own, live)
    tolerated = find_tolerated_drift(report, Policy(marks={"it": Marks(merged={KEY: with_trust_limits})}))
    kept = tolerated.kept.get("it", ())
    sent = add_kept_to_properties(own, kept)
    is_ignored = tolerated.covers(report.changes["it"])
    assert (is_ignored, bool(kept)) == (before == after, after != [OWN])
    assert json.loads((live if is_ignored else sent)[KEY])["Statement"] == after
    assert remove_kept_from_inputs(sent, kept) == own


def test_every_role_of_eks_is_marked():
    items, marks = declare("eks")
    roles = [item.name for item in items if item.token.endswith(":Role")]
    assert roles
    assert all(KEY in marks[name].merged for name in roles)
