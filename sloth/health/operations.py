"""Rules for operations that have begun and are not finished."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from sloth.backup.names import cluster_of
from sloth.health.finding import warning
from sloth.health.nodes import known_to_kubernetes
from sloth.health.view import RESTORING, View
from sloth.model.finding import Finding
from sloth.model.gone_node import REFRESH
from sloth.model.missed import describe_missed
from sloth.model.words import name_some


def check_unfinished(view: View) -> Iterator[Finding]:
    """Name each operation that is half done, and what silent nodes have missed."""
    for error in view.unfinished:
        yield warning("operations", "", error.summary, error.hint, code="operation-unfinished")
    for name in view.record.nodes:
        if waiting := describe_missed(view.record, name):
            yield warning("operations", name, f"waiting for it: {'; '.join(waiting)}", "sloth up", code="operation-unfinished")
    unrecorded = set(known_to_kubernetes(view)) - {lease.name for lease in view.record.leases} if not view.managed else ()
    if unrecorded and view.is_unchecked_import:
        summary = f"the imported record may be outdated: it lacks {name_some(sorted(unrecorded))}"
        yield warning("operations", "", summary, REFRESH, code="operation-unfinished")


def ask_for_restores(kubectl: str) -> str:
    """Return the command that prints `NAMESPACE=BACKUP` for each namespace that is half restored."""
    backup = r".metadata.annotations.sloth\.dev/restoring"
    return f"{kubectl} get namespaces -o jsonpath='{{range .items[?(@{backup})]}}{{.metadata.name}}={{{backup}}} {{end}}'"


def check_restores(view: View) -> Iterator[Finding]:
    """Name each namespace whose restore is not finished. Its hint continues with the same backup."""
    for word in next((text for _, text in view.spoken(RESTORING)), "").split():
        namespace, _, backup = word.partition("=")
        if cluster_of(backup):
            summary = f"the restore of this namespace from {backup} is not finished"
            hint = shlex.join(["sloth", "backup", "restore", "--namespace", namespace])
            yield warning("operations", namespace, summary, hint, code="operation-unfinished")
