"""`sloth kube config`: the contexts of the kubeconfig."""

from __future__ import annotations

import base64
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from sloth.cli.kube.arguments import GROUPS, Argument, Option, verb
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.files.yaml_edit import Edited
    from sloth.kube.kubeconfig import Kubeconfig

Name = Annotated[str, Argument("CONTEXT", "Name of the context.")]
Maybe = Annotated[str, Argument("CONTEXT", "Only this context.")]
New = Annotated[str, Argument("NEW_NAME", "The new name.")]
Minify = Annotated[bool, Option("--minify", help="Only what the current context uses.")]
Raw = Annotated[bool, Option("--raw", help="Show tokens, passwords and keys.")]
Flatten = Annotated[
    bool, Option("--flatten", help="Also put the contents of key and certificate files into the output: a portable kubeconfig.")
]
Form = Annotated[str, Option("--output", "-o", metavar="FORMAT", help="yaml, json or jsonpath=...")]
NameForm = Annotated[str, Option("--output", "-o", metavar="name", help="Print names only.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
Current = Annotated[bool, Option("--current", help="Change the current context.")]
User = Annotated[str, Option("--user", metavar="NAME", help="User of the context.")]
_HIDDEN = {
    **dict.fromkeys(("certificate-authority-data", "client-certificate-data", "client-key-data"), "DATA+OMITTED"),
    **dict.fromkeys(("token", "password"), "REDACTED"),
}
_FILES = ("certificate-authority", "client-certificate", "client-key")

GROUPS["config"] = "Show and switch the contexts of the kubeconfig."


@verb("config view", "sloth kube config view --minify", "sloth kube config view -o 'jsonpath={.contexts[*].name}'")
def view(
    target: KubeTarget, *, minify: Minify = False, raw: Raw = False, flatten: Flatten = False, form: Form = "yaml"
) -> Outcome:
    """Show the merged kubeconfig, without its secrets."""
    from sloth.cli.kube.query import Question, rendered

    found = _load(target)
    names = _used(found, target.context) if minify else None
    document: dict[str, Any] = {"apiVersion": "v1", "kind": "Config"}
    for section, inner, entries in (
        ("clusters", "cluster", found.clusters),
        ("contexts", "context", found.contexts),
        ("users", "user", found.users),
    ):
        chosen = {name: each for name, each in entries.items() if names is None or name in names[section]}
        document[section] = [
            {"name": name, inner: _shown(each, raw=raw, flatten=flatten)} for name, each in sorted(chosen.items())
        ]
    document["current-context"] = target.context if minify and target.context else found.current
    return rendered(Question((), form=form), [document], single=True)


@verb("config get-contexts", "sloth kube config get-contexts")
def get_contexts(target: KubeTarget, name: Maybe = "", *, form: NameForm = "", no_headers: NoHead = False) -> Outcome:
    """List the contexts."""
    from sloth.kube.plain_table import aligned, cell

    found = _load(target)
    chosen = {name: _context(found, name)} if name else found.contexts
    if form == "name":
        return Outcome("KubeContexts", text="\n".join(sorted(chosen)))
    if form:
        raise UsageError("kube/output", f"unknown output format `{form}`", hint="-o name")
    rows = [["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"]]
    for each, entry in sorted(chosen.items()):
        words = (each, *(entry.get(key, "") for key in ("cluster", "user", "namespace")))
        rows.append(["*" if each == found.current else "", *map(cell, words)])
    return Outcome("KubeContexts", text=aligned(rows[1:] if no_headers else rows))


@verb("config current-context", "sloth kube config current-context")
def current_context(target: KubeTarget) -> Outcome:
    """Print the name of the current context."""
    found = _load(target)
    if not found.current:
        raise UsageError("kube/unknown-context", "no current context is set", hint="sloth kube config get-contexts")
    return Outcome("KubeContext", text=found.current)


@verb("config use-context", "sloth kube config use-context shop")
def use_context(target: KubeTarget, name: Name) -> Outcome:
    """Make a context the current one."""
    _context(_load(target), name)
    _change(target, "", lambda document: document.put(("current-context",), name))
    return Outcome("KubeContext", text=f'Switched to context "{name}".')


@verb("config set-context", "sloth kube config set-context --current --namespace shop")
def set_context(target: KubeTarget, name: Maybe = "", *, current: Current = False, user: User = "") -> Outcome:
    """Create or change a context: its --namespace, --cluster and --user."""
    found = _load(target)
    if bool(name) == current or (current and not found.current):
        raise UsageError("kube/unknown-context", "name a context, or use --current", hint="sloth kube config set-context --help")
    name = name or found.current
    given = {"cluster": target.options.cluster, "user": user, "namespace": target.namespace}
    wanted = {key: value for key, value in given.items() if value}

    def edit(document: Edited) -> None:
        from sloth.runtime.kubeconfig_merge import place_of

        at, there = place_of(document, "contexts", name), document.get("contexts")
        if at < 0:
            entry = {"name": name, "context": wanted}
            if document.empty:
                document.fill({"apiVersion": "v1", "kind": "Config", "contexts": [entry]})
            else:
                document.put(("contexts", len(there)) if there else ("contexts",), entry if there else [entry])
        elif not document.get("contexts", at, "context"):
            document.put(("contexts", at, "context"), wanted)
        else:
            for key, value in wanted.items():
                document.put(("contexts", at, "context", key), value)

    _change(target, name, edit)
    return Outcome("KubeContext", text=f'Context "{name}" {"modified" if name in found.contexts else "created"}.')


@verb("config rename-context", "sloth kube config rename-context admin@shop shop")
def rename_context(target: KubeTarget, name: Name, new: New) -> Outcome:
    """Rename a context."""
    found = _load(target)
    _context(found, name)
    if new in found.contexts:
        raise UsageError("kube/unknown-context", f"there is already a context {new}", hint="choose another name")

    def edit(document: Edited) -> None:
        from sloth.runtime.kubeconfig_merge import place_of

        document.put(("contexts", place_of(document, "contexts", name), "name"), new)

    _change(target, name, edit)
    if found.current == name:
        _change(target, "", lambda document: document.put(("current-context",), new))
    return Outcome("KubeContext", text=f'Context "{name}" renamed to "{new}".')


@verb("config delete-context", "sloth kube config delete-context old")
def delete_context(target: KubeTarget, name: Name) -> Outcome:
    """Delete a context. Its cluster and user stay in the kubeconfig."""
    found = _load(target)
    _context(found, name)

    def edit(document: Edited) -> None:
        from sloth.runtime.kubeconfig_merge import place_of

        document.drop(("contexts", place_of(document, "contexts", name)))

    path = _change(target, name, edit)
    if found.current == name:
        target.say("this was the current context: choose another one with `sloth kube config use-context`")
    return Outcome("KubeContext", text=f"deleted context {name} from {path}")


def _load(target: KubeTarget) -> Kubeconfig:
    from sloth.kube import kubeconfig

    return kubeconfig.load(target.kubeconfig)


def _context(found: Kubeconfig, name: str) -> dict[str, Any]:
    """The entry of a context. Raises UsageError if there is none."""
    if name not in found.contexts:
        raise UsageError(
            "kube/unknown-context",
            f"the kubeconfig has no context `{name}`",
            detail=f"known: {', '.join(sorted(found.contexts)) or 'none'}",
            hint="sloth kube config get-contexts",
        )
    return found.contexts[name]


def _used(found: Kubeconfig, context: str) -> dict[str, set[str]]:
    name = context or found.current
    entry = _context(found, name)
    return {"contexts": {name}, "clusters": {entry.get("cluster", "")}, "users": {entry.get("user", "")}}


def _shown(entry: dict[str, Any], *, raw: bool, flatten: bool) -> dict[str, Any]:
    found = dict(entry)
    for key in _FILES if flatten else ():
        if key in found:
            found[f"{key}-data"] = base64.b64encode(Path(found.pop(key)).read_bytes()).decode()
    return found if raw or flatten else {key: _HIDDEN.get(key, value) for key, value in found.items()}


def _change(target: KubeTarget, context: str, edit: Callable[[Edited], None]) -> Path:
    """Edit the file that has this context, else the one for new entries. Raises StateError."""
    from sloth.kube.kubeconfig import paths
    from sloth.runtime import kubeconfig_merge

    files = [path for path in paths(target.kubeconfig) if path.exists()]

    def has(path: Path) -> bool:
        return kubeconfig_merge.place_of(kubeconfig_merge.read(path, context), "contexts", context) >= 0

    path = next(filter(has, files if context else ()), target.kubeconfig or kubeconfig_merge.target())
    for note in kubeconfig_merge.change(path, context, edit):
        target.say(note)
    return path
