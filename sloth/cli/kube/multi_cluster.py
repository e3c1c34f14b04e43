"""Runs one subcommand in several clusters in parallel: `sloth kube VERB --clusters a,b`, or `--all-clusters`.

Each cluster's output is shown under the cluster's name, and tables are merged into one table with the column CLUSTER. A failure
in one cluster is reported on stderr, and does not hide the results of the other clusters.
"""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

import msgspec

from sloth.cli.kube.add_cluster_to_error_hints import add_cluster_to_hints
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.resolve_clusters_option import with_cluster
from sloth.errors import ManyErrors, SlothError, flat
from sloth.kube.plain_table import align_columns
from sloth.kube.wire import Object
from sloth.model.common_command_options import Options, Outcome

MAX_PARALLEL_CLUSTERS = 16  # clusters at once
CLUSTER_ANNOTATION = "sloth.dev/cluster"  # annotation of whole objects: the cluster that they are from
Verb = Callable[[KubeTarget], Outcome]


@dataclass(frozen=True)
class Rows:
    """A table as the data of an outcome, header row first. `head` says whether to show the header row."""

    rows: Sequence[Sequence[str]]
    head: bool = True


@dataclass(frozen=True)
class _Result:
    name: str
    outcome: Outcome | None = None
    error: SlothError | ManyErrors | None = None


def build_table_outcome(kind: str, rows: Sequence[Sequence[str]], *, head: bool = True) -> Outcome:
    """Return an outcome with a table that can be merged with the tables of other clusters."""
    shown = rows if head else rows[1:]
    return Outcome(kind, data=Rows(rows, head), text=align_columns(shown) if shown else "")


def run_in_clusters(target: KubeTarget, names: Sequence[str], verb: Verb) -> Outcome:
    """Run a subcommand in all named clusters. The exit code is that of the first failure."""
    results: dict[str, _Result] = {}
    for each in _run_in_parallel(target, names, verb):
        results[each.name] = each
        if each.error:  # now, not at the end: other clusters may be followed until Ctrl-C
            msgspec.structs.replace(target, label=each.name).say(_error_text(each.error))
    ordered = [results[name] for name in names]
    outcomes = [(each.name, each.outcome) for each in ordered if each.outcome]
    codes = [*(each.error.exit for each in ordered if each.error), *(each.exit for _, each in outcomes)]
    return replace(_join_outcomes(outcomes), exit=next((code for code in codes if code), 0))


def _run_in_parallel(target: KubeTarget, names: Sequence[str], verb: Verb) -> Iterator[_Result]:
    """Yield each cluster's result as soon as it is ready.

    The threads are daemons, so Ctrl-C ends a subcommand that follows a stream.
    """
    results: queue.SimpleQueue[_Result | BaseException] = queue.SimpleQueue()
    left = iter(names)
    lock = threading.Lock()

    def work() -> None:
        while True:
            with lock:
                name = next(left, None)
            if name is None:
                return
            each = target
            try:
                each = msgspec.structs.replace(with_cluster(target, name), label=name)
                results.put(_Result(name, verb(each)))
            except (SlothError, ManyErrors) as error:
                add_cluster_to_hints(each, error)
                results.put(_Result(name, error=error))
            except BaseException as error:
                results.put(error)

    for number in range(min(MAX_PARALLEL_CLUSTERS, len(names))):
        threading.Thread(target=work, name=f"cluster-{number}", daemon=True).start()
    for _ in names:
        each = results.get()
        if isinstance(each, BaseException):
            raise each  # a defect, not a failure of a cluster
        yield each


def _error_text(error: SlothError | ManyErrors) -> str:
    lines: list[str] = []
    for each in flat([error]):
        lines += [f"{each.summary} ({each.code})", *(f"  {line}" for line in each.detail.splitlines()), f"  try: {each.hint}"]
    return "\n".join(lines)


def _join_outcomes(outcomes: Sequence[tuple[str, Outcome]]) -> Outcome:
    """Join the outcomes, in the order of the cluster names."""
    if all(isinstance(each.data, Rows) for _, each in outcomes):
        return _merge_tables([(name, each.data) for name, each in outcomes])

    def write(options: Options) -> None:
        import sys

        for at, (name, each) in enumerate(outcomes):
            sys.stdout.write(f"{chr(10) if at else ''}==> {name} <==\n")
            if each.show:
                each.show(options)
            elif each.text:
                sys.stdout.write(each.text.rstrip("\n") + "\n")

    return Outcome("KubeClusters" if any(each.kind for _, each in outcomes) else "", show=write)


def _merge_tables(tables: Sequence[tuple[str, Rows]]) -> Outcome:
    """Merge the clusters' tables into one table, with the columns of the first cluster."""
    titles = next((table.rows[0] for _, table in tables if table.rows), [])
    rows = [["CLUSTER", *titles]]
    for name, table in tables:
        rows += [[name, *align_row(row, table.rows[0], titles)] for row in table.rows[1:]]
    head = all(table.head for _, table in tables)
    shown = rows if head else rows[1:]
    return Outcome("KubeClusters", text=align_columns(shown) if len(rows) > 1 else "")


def align_row(row: Sequence[str], titles: Sequence[str], wanted: Sequence[str]) -> list[str]:
    """Return the cells of a row for the `wanted` columns. Servers of other versions may have other columns."""
    cells = dict(zip(titles, row, strict=True))
    return [cells.get(title, "") for title in wanted]


def with_cluster_annotation(name: str, item: Object) -> Object:
    """The object with an annotation that names its cluster."""
    meta = item.get("metadata") or {}
    return {**item, "metadata": {**meta, "annotations": {**(meta.get("annotations") or {}), CLUSTER_ANNOTATION: name}}}
