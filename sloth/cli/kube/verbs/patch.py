"""`sloth kube patch`: change fields of objects by a patch."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any, Literal

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.selection import Selection
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.writing import Writing
from sloth.errors import UsageError
from sloth.model.options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
Patch = Annotated[str, Option("--patch", "-p", metavar="PATCH", help="The patch, as JSON or YAML.")]
PatchFile = Annotated[Path | None, Option("--patch-file", help="Read the patch from this file; - for stdin.")]
How = Annotated[
    Literal["strategic", "merge", "json"], Option("--type", help="Kind of patch. Custom resources take merge or json only.")
]
Part = Annotated[str, Option("--subresource", metavar="NAME", help="Subresource to patch: status, scale.")]
_HINT = "sloth kube patch --help"


@verb(
    "patch",
    """sloth kube patch deploy/web -p '{"spec": {"replicas": 3}}'""",
    "sloth kube patch widget/a --type merge --patch-file patch.yaml",
    many=True,
)
def patch(
    target: KubeTarget,
    what: What = None,
    *,
    text: Patch = "",
    file: PatchFile = None,
    how: How = "strategic",
    part: Part = "",
    selection: Selection,
    writing: Writing,
) -> Outcome:
    """Change fields of objects by a strategic merge patch, a JSON merge patch or a JSON patch."""
    from sloth.kube.merge_patch import patched

    if bool(text) == bool(file):
        raise UsageError("kube/patch", "give the patch with --patch or --patch-file", hint=_HINT)
    change = _read(target.shared("patch", lambda: _text(file)) if file else text, how)
    if writing.dry_run == "client" and how != "merge":
        raise UsageError("kube/patch", f"only the server can apply a {how} patch", hint="use --dry-run=server")
    done = []
    with writing.client(target) as client:
        for item in selection.objects(target, client, what or (), _HINT):
            meta, kind = item["metadata"], f"{item['apiVersion']}/{item['kind']}"
            if writing.dry_run == "client":
                new = patched(item, change)
            else:
                new = client.patch(
                    kind, meta["name"], change, meta.get("namespace"), how=how, subresource=part, dry_run=writing.on_server
                )
            same = new["metadata"].get("resourceVersion") == meta.get("resourceVersion") and not writing.on_server
            done.append((new, "patched (no change)" if same else "patched"))
        return writing.outcome(done)


def _text(file: Path) -> str:
    import sys

    try:
        return sys.stdin.read() if str(file) == "-" else file.read_text(encoding="utf-8")
    except (OSError, UnicodeDecodeError) as error:
        raise UsageError("kube/no-file", f"cannot read {file}", detail=str(error), hint=f"ls {file}") from error


def _read(text: str, how: str) -> Any:
    """The patch. Raises UsageError."""
    import yaml

    try:
        found = yaml.safe_load(text)
    except yaml.YAMLError as error:
        raise UsageError("kube/patch", "the patch is neither JSON nor YAML", detail=str(error), hint=_HINT) from error
    if not isinstance(found, list if how == "json" else dict):
        wanted = "a list of operations" if how == "json" else "an object"
        raise UsageError("kube/patch", f"a {how} patch is {wanted}", hint=_HINT)
    return found
