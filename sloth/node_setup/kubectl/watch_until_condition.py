"""Shell conditions that watch objects with one kubectl. Each start of kubectl costs a node more than the request does.

`kubectl wait` is no substitute for many objects: it takes a tenth of a second for each, and fails for a missing one.
The first list is not paged: above 500 objects, kubectl would print an event for each page in place of its objects.
"""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote

from sloth.node_setup.file_templates import HOSTING

READY = '{.object.status.conditions[?(@.type=="Ready")].status}'


def build_watch_condition(
    get: str, names: Sequence[str], *, fields: str = READY, test: str = '$3 == "True"', count: int = 0, seconds: int = 40
) -> str:
    """Return a shell condition that succeeds as soon as all `names`, or `count` of them, exist and pass `test` together.

    `get` is a `kubectl get` of one kind. `fields` is a JSONPath template for a watch event, and `test` an awk condition in which
    its words are $3, $4 and so on.

    The condition fails when the watch ends: after `seconds`, or with its API server. A `Wait` then starts the next one.
    """
    script = HOSTING.text(
        "watch.sh",
        GET=get,
        NAMES=quote(" ".join(names)),
        FIELDS=fields,
        TEST=test,
        COUNT=str(count or len(names)),
        SECONDS=str(seconds),
    )
    return f"(\n{script})"
