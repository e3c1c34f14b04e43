"""Rules for workloads that a backup has stopped. `sloth/backup/hold.sh` writes their labels."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.health.finding_constructors import critical, healthy, unknown
from sloth.health.rule_input_types import HOLDS, View
from sloth.model.finding import Finding

_LABEL = r".metadata.labels.sloth\.dev/backup"
_FIELDS = (".metadata.namespace", ".kind", ".metadata.name", f"{_LABEL}-replicas", f"{_LABEL}-until")
_END = "end"


def build_holds_query(kubectl: str) -> str:
    """Return the command that lists the stopped workloads."""
    columns = '{"\\t"}'.join(f"{{{field}}}" for field in _FIELDS)
    template = "{range .items[?(@.spec.replicas==0)]}" + columns + '{"\\n"}{end}'
    listing = f"{kubectl} get deployments,statefulsets,replicasets -A -l sloth.dev/backup-hold -o jsonpath='{template}'"
    return f"{listing} 2>/dev/null && echo {_END} || echo failed"


def check_stopped_workloads(view: View) -> Iterator[Finding]:
    """Report each workload that a backup has stopped.

    The finding is critical once the time limit for the stop has passed, because a timer should have started the workload again.
    """
    answers = [text.strip().split("\n") for _, text in view.spoken(HOLDS)]
    complete = [lines[:-1] for lines in answers if lines[-1] == _END]
    if not complete:
        if answers:
            yield unknown(
                "backup",
                "",
                "no control-plane node could list the workloads that a backup stopped",
                "sloth health",
                code="api-not-read",
            )
        return
    for line in complete[0]:
        namespace, kind, name, replicas, until = line.split("\t")
        subject = f"{namespace}/{name}"
        if until.isdecimal() and int(until) >= view.cluster_now:
            yield healthy("backup", subject, f"{kind} {subject} is stopped for a backup")
        elif until == "restore":
            text = f"{kind} {subject} is stopped until `sloth volumes restore` has finished"
            yield critical("backup", subject, text, "sloth explain workload-held", code="workload-held")
        else:
            hint = f"sloth kube scale {kind.lower()}/{name} -n {namespace} --replicas {replicas or 1}"
            yield critical(
                "backup", subject, f"{kind} {subject} was stopped for a backup and not started again", hint, code="workload-held"
            )
