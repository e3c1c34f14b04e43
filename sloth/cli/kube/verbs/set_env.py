"""`sloth kube set env`: the environment variables of a workload's containers."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.env_list import REFERENCES, list_variables
from sloth.cli.kube.report_changed_objects import Results, name_of
from sloth.cli.kube.select_objects import Selection
from sloth.cli.kube.validate_argument_values import read_file, refuse_if, split_commas
from sloth.cli.kube.verbs.label import split_changes
from sloth.cli.kube.verbs.set import Containers, find_containers
from sloth.cli.kube.write_options import Local, WriteOptions, edit_objects
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

Words = Annotated[list[str] | None, Argument("KIND/NAME ... NAME=VALUE", "Objects, then the changes: NAME=VALUE, NAME-.")]
_HINT = "sloth kube set env --help"


class Variables(msgspec.Struct, OptionGroup, frozen=True):
    """The options that supply environment variables: --env, --from, --keys and --prefix."""

    pairs: Annotated[
        list[str] | None, Option("--env", "-e", metavar="NAME=VALUE", help="A change, or - for lines from stdin; repeatable.")
    ] = None
    source: Annotated[str, Option("--from", metavar="KIND/NAME", help="Take all keys of this ConfigMap or Secret.")] = ""
    keys: Annotated[list[str] | None, Option("--keys", metavar="A,B", help="Take only these keys with --from.")] = None
    prefix: Annotated[str, Option("--prefix", metavar="TEXT", help="Put this before the names of the variables.")] = ""

    def words(self, target: KubeTarget) -> Iterator[str]:
        for word in self.pairs or ():
            lines = target.shared("variables", lambda: read_file("-")).decode().splitlines() if word == "-" else None
            if lines is None:
                yield word
            else:
                yield from (text for line in lines if "=" in (text := line.partition("#")[0].strip()))

    def fetch_references(self, target: KubeTarget) -> list[Object]:
        """Return variables that refer to the keys of the ConfigMap or Secret in --from. Raises UsageError, ApiError."""
        if not self.source:
            return []
        kind, _, name = self.source.partition("/")
        with target.client() as client:
            item = client.get(kind, name)
        keys, wanted = item.get("data") or {}, split_commas(self.keys)
        problems = {
            f"{self.source} is neither a ConfigMap nor a Secret": item["kind"] not in REFERENCES,
            f"{self.source} has no key {', '.join(key for key in wanted if key not in keys)}": set(wanted) - set(keys),
        }
        refuse_if(problems, _HINT)
        return [
            {
                "name": re.sub(r"[^a-zA-Z0-9_]", "_", key).upper(),
                "valueFrom": {REFERENCES[item["kind"]]: {"name": name, "key": key}},
            }
            for key in wanted or sorted(keys)
        ]


@verb(
    "set env", "sloth kube set env deploy/web LOG_LEVEL=debug OLD-", "sloth kube set env deploy/web --from secret/db", many=True
)
def set_env(
    target: KubeTarget,
    words: Words = None,
    *,
    containers: Containers = "*",
    given: Variables,
    overwrite: Annotated[bool, Option("--overwrite/--no-overwrite", help="Replace variables that are set (default).")] = True,
    listed: Annotated[bool, Option("--list", help="Print the variables; change nothing.")] = False,
    resolve: Annotated[bool, Option("--resolve", help="With --list: print the values of references, also of Secrets.")] = False,
    local: Local = False,
    selection: Selection,
    writing: WriteOptions,
) -> Outcome:
    """Set or remove environment variables of containers: NAME=VALUE, NAME-."""
    what, positional = split_changes(words or (), _HINT)
    stray, changes = split_changes([*given.words(target)], _HINT)
    changes |= positional
    problems = {
        "--env takes NAME=VALUE or NAME-": stray,
        "name variables as NAME=VALUE or NAME-, or use --from or --list": not (changes or given.source or listed),
        "--keys needs --from": given.keys and not given.source,
        "--from needs a cluster, so it does not go with --local": given.source and local,
        "--resolve needs --list and a cluster": resolve and (local or not listed),
        "--list does not go with --output": listed and writing.form,
    }
    refuse_if(problems, _HINT)
    plain = [{"name": name, **({"value": value} if value else {})} for name, value in changes.items() if value is not None]
    variables = [{**each, "name": given.prefix + each["name"]} for each in (*plain, *given.fetch_references(target))]
    removed = {name for name, value in changes.items() if value is None}

    def edit(item: Object) -> str:
        found = find_containers(item, containers)
        if not found:
            target.say(f"Warning: {name_of(item)} has no container {containers}")
        changed = [_update_container_env(container, variables, removed, overwrite=overwrite) for container in found]
        return "env updated" if any(changed) else ""

    if not listed:
        return edit_objects(target, what, selection, writing, edit, hint=_HINT, local=local)
    results = Results(target)

    def list_one(item: Object, client: Client | None = None) -> None:
        edit(item)
        for container in find_containers(item, containers):
            list_variables(item, container, results, client if resolve else None)

    if local:
        results.for_each(selection.read_local_objects(target, what, _HINT, on_server=writing.on_server), list_one)
    else:
        with target.client() as client:
            results.for_each(selection.objects(target, client, what, results, _HINT), lambda item: list_one(item, client))
    return results.outcome()


def _update_container_env(container: Object, variables: Sequence[Object], removed: Collection[str], *, overwrite: bool) -> bool:
    """Update the container's variables, and return whether they changed.

    Existing variables keep their position; new variables come last, so that $(NAME) can refer to the others.
    """
    old = container.get("env") or []
    wanted = {each["name"]: each for each in variables}
    taken = [each["name"] for each in old if wanted.get(each["name"], each) != each]
    if taken and not overwrite:
        raise UsageError("kube/has-value", f"container {container['name']} already has {taken[0]}", hint="use --overwrite")
    new: list[Object] = []
    for each in [*old, *wanted.values()]:
        name = each["name"]
        if name not in removed and not (name in wanted and wanted[name] in new):
            new.append(wanted.get(name, each))
    if new != old:
        container["env"] = new
    return bool(new != old)
