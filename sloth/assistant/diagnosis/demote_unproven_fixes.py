"""Lists the reasons why a cause is only possible and not proven, and keeps the fix of such a cause from becoming a plan."""

from __future__ import annotations

from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause

SYMPTOM = "this is the symptom; what lies behind it was not found"
MAY_BE_HARMLESS = "Kubernetes sees no failure, so this may be harmless"
GOES_ON = "the program goes on after this error"
MAY_BE_MEANT = "it may be meant so"
EARLIER_RUN = "the event is of an earlier run; Kubernetes drops most events of a pod that has had many"
REPLACED = "that pod has been replaced"
UNPROBED = "the ports on which ready pods listen: ask about one workload"
UNDECLARED = "a program may listen on ports that it does not declare"
# Codes that are never proved. A rule whose proof depends on the case sets `Cause.doubt` itself.
DOUBTS = {
    **dict.fromkeys((
        "call-failed", "image-pull-failed", "init-running", "job-failed", "name-not-resolved", "no-metrics", "not-scheduled",
        "pod-not-ending", "pod-stuck", "probe-failing", "rollout-stalled", "unschedulable", "volume-pending",
    ), SYMPTOM),
    "exits-at-once": "its log does not say why it ends",
    "probe-refused": "the status does not say what is wrong with the request",
    "probe-timeout": "the program may be slow, or hang",
    "slow-start": "the program may also never listen on that port",
}  # fmt: skip


def demote_uncertain_fix(cause: Cause) -> Cause:
    """Turn the fix of a possible cause into a guess, which is only shown."""
    if cause.doubt and cause.fix:
        return replace(cause, fix=None, guess=cause.fix.title)
    return cause
