"""`sloth kube get` in several clusters in parallel."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.cli.kube.choose_output_renderer import TABLES, choose_renderer
from sloth.cli.kube.cluster_and_user_options import Clusters, KubeTarget
from sloth.cli.kube.get_in_one_cluster import Answer, Question, query_cluster, render_objects
from sloth.cli.kube.multi_cluster import align_row, with_cluster_annotation
from sloth.cli.kube.resolve_clusters_option import resolve_cluster_names, with_cluster
from sloth.errors import ManyErrors, SlothError, flat, raise_all
from sloth.kube.plain_table import align_columns
from sloth.model.common_command_options import Outcome

MAX_PARALLEL_CLUSTERS = 16  # clusters at once


@dataclass(frozen=True)
class Result:
    """The answer of one cluster, or its failure."""

    name: str
    answer: Answer | None = None
    error: SlothError | ManyErrors | None = None


def get_from_all_clusters(target: KubeTarget, clusters: Clusters, question: Question) -> Outcome:
    """Query all selected clusters. A failure is reported and does not stop the others. The first failure sets the exit code.

    Raises SlothError if none answered.
    """
    from concurrent.futures import ThreadPoolExecutor

    if question.form not in TABLES:
        choose_renderer(question.form)  # a form that is none is said before anything is asked
    names = resolve_cluster_names(target, clusters)
    with ThreadPoolExecutor(min(MAX_PARALLEL_CLUSTERS, len(names)), "cluster") as pool:
        results = list(pool.map(lambda name: _get_from_cluster(target, name, question), names))
    failed = [each for each in results if each.error]
    if not any(each.answer for each in results):
        raise_all("no cluster responded", [each.error for each in failed if each.error])
    for each in failed:
        target.say(f"{each.name}: {_error_text(each.error)}")
    answers = [(each.name, each.answer) for each in results if each.answer]
    outcome = _merge_tables(answers, question) if question.form in TABLES else _merge_objects(answers, question)
    first = failed[0].error if failed else None
    return replace(outcome, exit=first.exit if first else 0)


def _get_from_cluster(target: KubeTarget, name: str, question: Question) -> Result:
    try:
        with with_cluster(target, name).client() as client:
            answer = query_cluster(client, question, target)
        if answer.errors and not any(part.pages or part.items for part in answer.parts):
            raise_all("no object could be read", answer.errors)
        return Result(name, answer, ManyErrors("some objects could not be read", answer.errors) if answer.errors else None)
    except (SlothError, ManyErrors) as error:
        return Result(name, error=error)


def _error_text(error: SlothError | ManyErrors | None) -> str:
    return "; ".join(f"{each.summary} ({each.code})" for each in flat([error] if error else []))


def _merge_tables(answers: Sequence[tuple[str, Answer]], question: Question) -> Outcome:
    """Merge the clusters' results into one table for each kind, with the columns of the first cluster."""
    texts = []
    kinds = list(dict.fromkeys(each.resource.full_name for _, answer in answers for each in answer.parts))
    for kind in kinds:
        parts = [(name, each) for name, answer in answers for each in answer.parts if each.resource.full_name == kind]
        rows: list[list[str]] = []
        for name, each in parts:
            found = each.rows(question, several=len(kinds) > 1)
            rows = rows or ([["CLUSTER", *found[0]]] if len(found) > 1 else [])
            rows += [[name, *align_row(row, found[0], rows[0][1:])] for row in found[1:]]
        if rows:
            texts.append(align_columns(rows if question.head else rows[1:]))
    return Outcome("KubeGet", text="\n\n".join(texts))


def _merge_objects(answers: Sequence[tuple[str, Answer]], question: Question) -> Outcome:
    if question.form == "name":
        rows = [[name, line] for name, answer in answers for line in answer.names(question)]
        return Outcome("KubeGet", text=align_columns(rows) if rows else "")
    items = [with_cluster_annotation(name, item) for name, answer in answers for item in answer.items(question)]
    return render_objects(question, items, single=False)
