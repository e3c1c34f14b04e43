"""`sloth kube api-resources`: the kinds that a cluster has."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.cli.kube.validate_argument_values import split_commas
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.resource import Resource

Namespaced = Annotated[
    bool | None, Option("--namespaced/--no-namespaced", help="Only namespaced kinds; --no-namespaced for the others.")
]
Group = Annotated[str | None, Option("--api-group", help='Only kinds of this API group; "" for the core group.')]
Verbs = Annotated[list[str] | None, Option("--verbs", help="Only kinds that support these verbs: list,watch.")]
Categories = Annotated[list[str] | None, Option("--categories", help="Only kinds of these categories: all.")]
Form = Annotated[Literal["text", "wide", "name"], Option("--output", "-o", help="Output format.")]
Sort = Annotated[Literal["", "name", "kind"], Option("--sort-by", help="Sort by this column.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]


@dataclass(frozen=True)
class Only:
    """A filter that selects which kinds are listed."""

    namespaced: bool | None = None
    group: str | None = None
    verbs: frozenset[str] = frozenset()
    categories: frozenset[str] = frozenset()

    def takes(self, each: Resource) -> bool:
        """Return whether the kind `each` passes the filter."""
        return (
            self.namespaced in (None, each.namespaced)
            and self.group in (None, each.group)
            and self.verbs <= set(each.verbs)
            and self.categories <= set(each.categories)
        )


@verb("api-resources", "sloth kube api-resources --api-group apps", many=True)
def api_resources(
    target: KubeTarget,
    *,
    namespaced: Namespaced = None,
    api_group: Group = None,
    verbs: Verbs = None,
    categories: Categories = None,
    output: Form = "text",
    sort: Sort = "",
    no_headers: NoHead = False,
) -> Outcome:
    """List the kinds that the cluster supports."""
    only = Only(namespaced, api_group, frozenset(split_commas(verbs)), frozenset(split_commas(categories)))
    return list_kinds(target, only, output, sort, head=not no_headers)


def list_kinds(target: KubeTarget, only: Only, form: str = "text", sort: str = "", *, head: bool = True) -> Outcome:
    """List the cluster's kinds that pass the filter `only`, for `sloth kube api-resources`. Raises SlothError."""
    from sloth.cli.kube.multi_cluster import build_table_outcome
    from sloth.kube.resource import select_preferred_versions

    with target.client() as client:
        kinds = [each for each in select_preferred_versions(client.resources()) if only.takes(each)]
    if sort:
        kinds.sort(key=lambda each: each.kind if sort == "kind" else each.plural)
    if form == "name":
        return Outcome("KubeKinds", text="\n".join(each.full_name for each in kinds))
    return build_table_outcome("KubeKinds", _build_kind_rows(kinds, wide=form == "wide"), head=head)


@verb("api-versions", "sloth kube api-versions", many=True)
def api_versions(target: KubeTarget) -> Outcome:
    """List the API versions that the cluster supports."""
    with target.client() as client:
        return Outcome("KubeKinds", text="\n".join(sorted({each.api_version for each in client.resources()})))


def _build_kind_rows(kinds: Iterable[Resource], *, wide: bool) -> list[list[str]]:
    rows = [["NAME", "SHORT", "API", "NAMESPACED", "KIND", *(["VERBS", "CATEGORIES"] if wide else [])]]
    for each in kinds:
        words = [each.plural, ",".join(each.short), each.api_version, str(each.namespaced).lower(), each.kind]
        rows.append([*words, *([",".join(each.verbs), ",".join(each.categories)] if wide else [])])
    return rows
