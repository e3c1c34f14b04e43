"""`sloth kube config`: the contexts of the kubeconfig."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.cli.kube.edit_kubeconfig_entries import Entry, edit_kubeconfig_file, load_kubeconfig
from sloth.cli.kube.report_changed_objects import Printing
from sloth.errors import UsageError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.kubeconfig import Kubeconfig

Name = Annotated[str, Argument("CONTEXT", "Name of the context.")]
Maybe = Annotated[str, Argument("CONTEXT", "Only this context.")]
New = Annotated[str, Argument("NEW_NAME", "The new name.")]
Minify = Annotated[bool, Option("--minify", help="Only what the current context uses.")]
Raw = Annotated[bool, Option("--raw", help="Show tokens, passwords and keys.")]
Flatten = Annotated[
    bool, Option("--flatten", help="Also put the contents of key and certificate files into the output: a portable kubeconfig.")
]
NameForm = Annotated[str, Option("--output", "-o", metavar="name", help="Print names only.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
Current = Annotated[bool, Option("--current", help="Change the current context.")]
User = Annotated[str | None, Option("--user", metavar="NAME", help="User of the context.")]
Cluster = Annotated[str | None, Option("--cluster", metavar="NAME", help="Cluster of the context.")]
Namespace = Annotated[str | None, Option("--namespace", "-n", metavar="NAME", help="Namespace of the context.")]
_HIDDEN = {
    **dict.fromkeys(("certificate-authority-data", "client-certificate-data", "client-key-data"), "DATA+OMITTED"),
    **dict.fromkeys(("token", "password"), "REDACTED"),
}
_FILES = ("certificate-authority", "client-certificate", "client-key")

GROUPS["config"] = "Show and change the kubeconfig."


@verb("config view", "sloth kube config view --minify", "sloth kube config view -o 'jsonpath={.contexts[*].name}'")
def view(
    target: KubeTarget, *, minify: Minify = False, raw: Raw = False, flatten: Flatten = False, printing: Printing
) -> Outcome:
    """Show the merged kubeconfig, without its secrets."""
    found = load_kubeconfig(target)
    names = _list_entries_of_context(found, target.context) if minify else None
    document: dict[str, Any] = {"apiVersion": "v1", "kind": "Config"}
    for section, inner, entries in (
        ("clusters", "cluster", found.clusters),
        ("contexts", "context", found.contexts),
        ("users", "user", found.users),
    ):
        chosen = {name: each for name, each in entries.items() if names is None or name in names[section]}
        document[section] = [
            {"name": name, inner: _format_entry_for_view(each, raw=raw, flatten=flatten)} for name, each in sorted(chosen.items())
        ]
    document["current-context"] = target.context if minify and target.context else found.current
    return (printing if printing.form else Printing("yaml")).render([document])


@verb("config get-contexts", "sloth kube config get-contexts")
def get_contexts(target: KubeTarget, name: Maybe = "", *, form: NameForm = "", no_headers: NoHead = False) -> Outcome:
    """List the contexts."""
    from sloth.kube.plain_table import align_columns, format_cell

    found = load_kubeconfig(target)
    chosen = {name: _require_context(found, name)} if name else found.contexts
    if form == "name":
        return Outcome("KubeContexts", text="\n".join(sorted(chosen)))
    if form:
        raise UsageError("kube/output", f"unknown output format `{form}`", hint="-o name")
    rows = [["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"]]
    for each, entry in sorted(chosen.items()):
        words = (each, *(entry.get(key, "") for key in ("cluster", "user", "namespace")))
        rows.append(["*" if each == found.current else "", *map(format_cell, words)])
    return Outcome("KubeContexts", text=align_columns(rows[1:] if no_headers else rows))


@verb("config current-context", "sloth kube config current-context")
def current_context(target: KubeTarget) -> Outcome:
    """Print the name of the current context."""
    found = load_kubeconfig(target)
    if not found.current:
        raise UsageError("kube/unknown-context", "no current context is set", hint="sloth kube config get-contexts")
    return Outcome("KubeContext", text=found.current)


@verb("config use-context", "sloth kube config use-context shop")
def use_context(target: KubeTarget, name: Name) -> Outcome:
    """Make a context the current one."""
    _require_context(load_kubeconfig(target), name)
    edit_kubeconfig_file(target, lambda document: document.put(("current-context",), name))
    return Outcome("KubeContext", text=f'Switched to context "{name}".')


@verb("config set-context", "sloth kube config set-context --current --namespace shop")
def set_context(
    target: KubeTarget,
    name: Maybe = "",
    *,
    current: Current = False,
    cluster: Cluster = None,
    user: User = None,
    namespace: Namespace = None,
) -> Outcome:
    """Create or change a context. An empty value removes a field."""
    if bool(name) == current or (current and not load_kubeconfig(target).current):
        raise UsageError("kube/unknown-context", "name a context, or use --current", hint="sloth kube config set-context --help")
    name = name or load_kubeconfig(target).current
    entry, given = Entry(target, "contexts", name), {"cluster": cluster, "user": user, "namespace": namespace}
    entry.update({key: value for key, value in given.items() if value is not None})
    return Outcome("KubeContext", text=f'Context "{name}" {"modified" if entry.exists else "created"}.')


@verb("config rename-context", "sloth kube config rename-context admin@shop shop")
def rename_context(target: KubeTarget, name: Name, new: New) -> Outcome:
    """Rename a context."""
    found = load_kubeconfig(target)
    _require_context(found, name)
    if not new or new in found.contexts:
        raise UsageError("kube/unknown-context", f"the name `{new}` is empty or taken", hint="choose another name")
    Entry(target, "contexts", name).rename(new)
    if found.current == name:
        edit_kubeconfig_file(target, lambda document: document.put(("current-context",), new))
    return Outcome("KubeContext", text=f'Context "{name}" renamed to "{new}".')


@verb("config delete-context", "sloth kube config delete-context old")
def delete_context(target: KubeTarget, name: Name) -> Outcome:
    """Delete a context. Its cluster and user stay in the kubeconfig."""
    found = load_kubeconfig(target)
    _require_context(found, name)
    path = Entry(target, "contexts", name).delete()
    if found.current == name:
        target.say("this was the current context: choose another one with `sloth kube config use-context`")
    return Outcome("KubeContext", text=f"deleted context {name} from {path}")


def _require_context(found: Kubeconfig, name: str) -> dict[str, Any]:
    """The entry of a context. Raises UsageError if there is none."""
    if name not in found.contexts:
        raise UsageError(
            "kube/unknown-context",
            f"the kubeconfig has no context `{name}`",
            detail=f"known: {', '.join(sorted(found.contexts)) or 'none'}",
            hint="sloth kube config get-contexts",
        )
    return found.contexts[name]


def _list_entries_of_context(found: Kubeconfig, context: str) -> dict[str, set[str]]:
    name = context or found.current
    entry = _require_context(found, name)
    return {"contexts": {name}, "clusters": {entry.get("cluster", "")}, "users": {entry.get("user", "")}}


def _format_entry_for_view(entry: dict[str, Any], *, raw: bool, flatten: bool) -> dict[str, Any]:
    found = dict(entry)
    for key in _FILES if flatten else ():
        if key in found:
            found[f"{key}-data"] = base64.b64encode(Path(found.pop(key)).read_bytes()).decode()
    return found if raw or flatten else {key: _HIDDEN.get(key, value) for key, value in found.items()}
