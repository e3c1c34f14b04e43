"""Finds the variables and arguments of a running application whose values would change without an edit of the spec.

Values can change because sloth 0.5.0 did not resolve `$` and dropped backslashes in single quotes. Such a change is dangerous if
the value is a key with which data was encrypted.
"""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Iterator
from functools import partial

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.variable_resolution import Variables, escape_for_pod_spec, list_processes
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.addon_plan import AddonLoss
from sloth.model.spec import AddonSpec

_KEEP_DOLLAR = "to keep its present value, which stored data may need, write `$$` for each `$`"
_KEEP_BACKSLASH = "to keep its present value, which stored data may need, write one backslash for each pair"


def list_unintended_changes(entry: AddonSpec, proposal: Proposal) -> list[AddonLoss]:
    """Return a loss for each variable or argument whose value would change without an edit. No loss quotes a value."""
    texts: list[str] = []
    for change in proposal.changes:
        if not (change.live and change.object):
            continue
        if change.entry.kind in ("Deployment", "CronJob"):
            live, wanted = (get_container(each["spec"].get("jobTemplate", each)) for each in (change.live, change.object))
            texts += _compare_variables(entry, live, wanted)
            if _changes_argument(entry, live, wanted):
                texts.append(f"an argument of {change.entry.name} changes, because `$` is resolved; {_KEEP_DOLLAR}")
        elif (change.entry.kind, change.entry.name) == ("Secret", f"{entry.name}-env"):
            texts += _compare_secrets(change.live, fold_string_data(change.object))
    loss = partial(AddonLoss, kind="Deployment", namespace=entry.namespace, name=entry.name, needs="lose-volumes")
    return [loss(text=text) for text in dict.fromkeys(texts)]


def _compare_variables(entry: AddonSpec, live: Object, wanted: Object) -> Iterator[str]:
    processes = [Variables(entry, None, own).written for own in list_processes(entry.values).values()]
    values = {item["name"]: item.get("value") for item in wanted.get("env", ())}
    for name, value in ((item["name"], item.get("value", "")) for item in live.get("env", ())):
        if "$$" not in value or value == values.get(name):
            continue
        if any(value == escape_for_pod_spec(str(written.get(name))) for written in processes):
            yield f"the variable {name} changes, because `$` is resolved; {_KEEP_DOLLAR}"
        elif re.fullmatch(r"\$\$\{\w+(:?[-?].*)?\}", value):  # whoever corrects such a line replaces the key too
            yield f"the variable {name} loses its value, an unresolved reference, which stored data may need as a key"


def _changes_argument(entry: AddonSpec, live: Object, wanted: Object) -> bool:
    written = list(entry.values.get("entrypoint", ()))
    for command in (own["command"] for own in list_processes(entry.values).values()):
        if not isinstance(command, str):
            written += command
        elif re.search(r"\$\$|'[^']*\$[{A-Za-z_][^']*'", command):  # a shell has resolved the other references
            written.append(command.strip())
    before, after = ({*container.get("command", ()), *container.get("args", ())} for container in (live, wanted))
    replaced = {word.replace("exec ", "") for word in before - after if "$" in word}
    return any(escape_for_pod_spec(word).replace("exec ", "") in replaced for word in written)


def _compare_secrets(live: Object, wanted: Object) -> Iterator[str]:
    for name, encoded in (wanted.get("data") or {}).items():
        value = b64decode(encoded)
        if b"\\\\" in value and b64decode((live.get("data") or {}).get(name, "")) == value.replace(b"\\\\", b"\\"):
            yield f"the secret variable {name} changes, because single quotes keep every backslash; {_KEEP_BACKSLASH}"
