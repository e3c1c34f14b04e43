"""`sloth kube wait`: waits until objects are ready, have a condition or a value, exist, or are deleted."""

from __future__ import annotations

import time
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.report_changed_objects import Printing, Results
from sloth.cli.kube.select_objects import Seconds, Selection
from sloth.errors import KubernetesError
from sloth.kube.workloads.wait_conditions import CREATE, DELETE, READY, parse_wait_condition
from sloth.model.common_command_options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
For = Annotated[
    list[str] | None,
    Option("--for", help="condition=NAME[=VALUE], jsonpath=PATH[=VALUE], create or delete; repeatable. Default: ready."),
]
POLL_INTERVAL = 1.0  # seconds between two looks
_HINT = "sloth kube wait deploy/web"


@verb("wait", "sloth kube wait deploy/web --timeout 5m", "sloth kube wait pod/web-0 --for delete", many=True)
def wait(
    target: KubeTarget,
    what: What = None,
    *,
    until: For = None,
    timeout: Seconds = 300.0,
    selection: Selection,
    printing: Printing,
) -> Outcome:
    """Wait until objects are ready (rolled out, bound, complete), or meet all conditions of --for."""
    conditions = sorted(until or [""], key=lambda text: parse_wait_condition(text).word != CREATE)
    words = {parse_wait_condition(text).word for text in conditions}
    results, deadline = Results(target, printing), time.monotonic() + timeout
    with target.client() as client:
        found = selection.resolve(target, client, what or (), results, _HINT)
        while not found and not results.errors and CREATE in words and time.monotonic() < deadline:
            time.sleep(POLL_INTERVAL)
            found = selection.resolve(target, client, what or (), results, _HINT)
        if not found and not results.errors and words != {DELETE}:
            raise KubernetesError("kube/nothing-there", "no objects found to wait for", hint="sloth kube get")
        for text in conditions:
            word, left = parse_wait_condition(text).word, max(0, round(deadline - time.monotonic()))
            condition = "" if word == READY else "delete" if word == DELETE else text.strip()
            client.wait_many([each.place for each in found], until=condition, seconds=left, every=POLL_INTERVAL)
        current = client.look_up([each.place for each in found]) if printing.form else [None] * len(found)
    for each, item in zip(found, current, strict=True):
        results.add(item or each.stub, "condition met")
    if not found and not results.errors:
        target.say("No resources found")
    return results.outcome()
