"""Applies the spec to the nodes after the data and the etcd members are restored, and records the applied parts."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.operations.backup.forget_lost_nodes_on_restore import ForgetLostNodes
from sloth.operations.backup.phase_record_restored_addons import describe_differences
from sloth.operations.backup.restore_flow import post_restore_phases, restored_addon_phases
from sloth.runtime.applied_spec import with_addons_of
from sloth.runtime.run_context import RunContext
from sloth.runtime.state_sync.store_keys_beside_backups import store_backup_keys


@dataclass(frozen=True)
class AlignmentResult:
    """How far the restored cluster follows the spec."""

    cluster: Cluster
    notes: Sequence[str]
    differences: Sequence[str]  # what is left for `up`
    failure: SlothError | ManyErrors | None

    def with_errors(self, errors: Sequence[SlothError]) -> AlignmentResult:
        """Return a copy of the result with errors that occurred later.

        The command still reports the restored data, and then fails with the first error.
        """
        notes = [*self.notes, *(error.summary for error in errors)]
        return replace(self, notes=notes, failure=self.failure or next(iter(errors), None))


def align_with_spec(context: RunContext, cluster: Cluster) -> AlignmentResult:
    """Run the later phases of `up`, and compare the addons. A failure is returned, because PVCs still wait for their data."""
    forget = ForgetLostNodes(context.tools.login_for)
    cluster = replace(cluster, record=context.record, changed=frozenset(), fresh=frozenset())
    failure = None
    try:
        cluster = context.run(post_restore_phases(context.tools, forget), cluster)
    except (SlothError, ManyErrors) as error:
        failure = _redirect_hints_to_up(error)
        context.record = context.adapters.state.load() or context.record
    differences = [*forget.kept, *_compare_addons(context)]
    if failure:
        differences.append("the data is restored, but the nodes do not have all of the spec; `sloth up` finishes that")
    else:
        context.remember_document(build_applied_spec(context, context.record.rolled_back_addons))
        context.save(replace(context.record, goal=None))
    store_backup_keys(context)
    return AlignmentResult(cluster, forget.dropped, differences, failure)


def _redirect_hints_to_up(failure: SlothError | ManyErrors) -> SlothError | ManyErrors:
    """Replace hints that would repeat the restore with `sloth up`. Raises `failure` if it is an interruption."""
    errors = flat([failure])
    if any(isinstance(error, Interrupted) for error in errors):
        raise failure
    for error in errors:
        if "the same command" in error.hint:
            error.hint = "sloth up"
    return failure


def _compare_addons(context: RunContext) -> list[str]:
    """Describe the addons that differ from the spec.

    A failure only gives a note: the data is restored even if a chart's server or a webhook does not respond.
    """
    if not (context.loaded.spec.addons or context.record.addons):
        return []
    try:
        cluster = context.attempt(restored_addon_phases(context.tools), context.cluster())
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        context.record = context.adapters.state.load() or context.record
        return [f"addons are as in the backup, and were not compared with the spec: {flat([error])[0].summary}"]
    return describe_differences(cluster)


def build_applied_spec(context: RunContext, unapplied: Collection[str] | None = None) -> Mapping[str, Any]:
    """Return the spec's document, with the `unapplied` addons as in the state. By default, all enabled addons are unapplied."""
    whole, recorded = context.loaded.raw, context.record.document
    if unapplied is None:
        unapplied = [each.name for each in context.loaded.spec.addons if each.enabled]
    return with_addons_of(whole, recorded, unapplied) if recorded and unapplied else whole
