"""Completes the names of clusters, nodes, pools, addons, templates and providers, from files on this computer only."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Any, Literal

from typer._click.shell_completion import CompletionItem
from typer._completion_shared import get_completion_script

from sloth.cli.find_command_in_arguments import CommandLine, split_command_line
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.runtime.find_spec_files import find_spec_files, peek_document, peek_spec
from sloth.runtime.load_spec_and_state import data_root, peek_local_record

Source = Callable[[Options], Iterable[str]]
_MAX_NODES = 5000  # of a cluster, in Kubernetes


def render_completion_script(shell: str) -> str:
    """Return the script that sets up tab completion in this shell."""
    return get_completion_script(prog_name="sloth", complete_var="_SLOTH_COMPLETE", shell=shell)


def prepare_completion(root: Any, line: CommandLine) -> list[str]:
    """Give the command's parameters their completers, and return the words that Typer shall parse."""
    # Typer knows no options of groups and of `kube`, so another command completes this one.
    if (line.is_group and line.rest in (["-c"], ["--cluster"])) or (line.name == "kube" and line.rest[-1:] == ["--cluster"]):
        line = CommandLine(root.commands["status"], ["status"], line.common, line.rest[-1:])
    for parameter in line.command.params:
        source = partial(_list_help_topics, root, line) if parameter.name == "words" and line.name == "help" else None
        if found := source or _find_completion_source(line.name, parameter):
            parameter.shell_complete = partial(_list_completions, found)
    return [*line.path, *(() if line.is_group else line.common), *line.rest]


def _find_completion_source(command: str, parameter: Any) -> Source | None:
    if (parameter.metavar or "").strip("[].") == "NODE":
        return _list_nodes
    if parameter.param_type_name == "argument":
        return _ARGUMENTS.get(command) or (_list_cluster_addons if command.startswith("addons ") else None)
    return _OPTIONS.get(f"{command} {parameter.opts[0]}") or _OPTIONS.get(parameter.opts[0])


def _list_completions(source: Source, ctx: Any, incomplete: str) -> list[CompletionItem]:
    given = ctx.params
    options = Options(
        files=tuple(map(Path, given.get("files") or ())),
        env=given.get("env") or "",
        cluster=given.get("cluster") or "",
        state=given.get("state") or "",
        state_dir=Path(given["state_dir"]) if given.get("state_dir") else None,
    )
    try:
        names = set(source(options)) - set(given.get("names") or ())
    except (SlothError, OSError):  # the command itself reports it
        return []
    # Bash puts a name on the command line unquoted, and the spec has not been checked.
    return [CompletionItem(name) for name in sorted(names) if name.startswith(incomplete) and re.fullmatch(r"[\w.-]+", name)]


def _list_clusters(options: Options) -> list[str]:
    from sloth.runtime.spec_location import list_spec_locations
    from sloth.state.backends import list_clusters_at

    root = data_root(options)
    return [*list_clusters_at(options.state if options.state.startswith("file://") else "", root), *list_spec_locations(root)]


def _get_cluster_name(options: Options) -> str:
    return options.cluster or peek_spec(find_spec_files(options), options.env).name


def _list_named_entries(holder: Any, key: str) -> list[dict[str, Any]]:
    """Return the named items of a list in an unchecked spec."""
    listed = holder.get(key) if isinstance(holder, dict) else None
    entries = [each if isinstance(each, dict) else {"name": each} for each in listed] if isinstance(listed, list) else []
    return [entry for entry in entries if isinstance(entry.get("name"), str)]


def _list_spec_entries(options: Options, key: str) -> list[dict[str, Any]]:
    files = find_spec_files(options)
    if options.cluster and not peek_spec(files, options.env).may_select(options.cluster):
        return []
    return _list_named_entries(peek_document(files, options.env).get("spec"), key)


def _list_nodes(options: Options) -> list[str]:
    if record := peek_local_record(options, _get_cluster_name(options)):
        return [lease.name for lease in record.leases]
    names = []
    for pool in _list_spec_entries(options, "pools"):  # the state may be in a bucket
        count = pool.get("count", 1)
        ordinals = range(1, min(count, _MAX_NODES) + 1) if isinstance(count, int) else range(0)
        endings = [host["name"] for host in _list_named_entries(pool, "hosts")] or list(ordinals)
        names += [f"{pool['name']}-{ending}" for ending in endings]
    return names


def _list_pools(options: Options) -> list[str]:
    return [pool["name"] for pool in _list_spec_entries(options, "pools")]


def _list_cluster_addons(options: Options) -> list[str]:
    record = peek_local_record(options, _get_cluster_name(options))
    return [*(addon["name"] for addon in _list_spec_entries(options, "addons")), *(record.addons if record else ())]


def _list_all_addons(options: Options) -> list[str]:
    return [*_list_plugins("addons", options), *(addon["name"] for addon in _list_spec_entries(options, "addons"))]


def _list_plugins(kind: Literal["addons", "providers", "distributions"], _options: Options) -> Iterable[str]:
    from sloth import registry

    return registry.names(kind)


def _list_templates(_options: Options) -> Iterable[str]:
    from sloth.config.starter_specs import list_spec_templates

    return list_spec_templates()


def _list_overlays(options: Options) -> list[str]:
    return [path.stem for spec in find_spec_files(options)[:1] for path in spec.parent.glob("sloth.d/*.yaml")]


def _list_help_topics(root: Any, line: CommandLine, _options: Options) -> Iterable[str]:
    return list(getattr(split_command_line(root, line.rest).command, "commands", ()))


_ARGUMENTS: dict[str, Source] = {
    "nodes add": _list_pools,
    "nodes update": _list_nodes,
    "mesh check": _list_nodes,
    "addons add": _list_all_addons,
    "addons show": _list_all_addons,
    "providers show": partial(_list_plugins, "providers"),
}
_OPTIONS: dict[str, Source] = {
    "--cluster": _list_clusters,
    "--share": _list_clusters,
    "--env": _list_overlays,
    "--pool": _list_pools,
    "--provider": partial(_list_plugins, "providers"),
    "--distribution": partial(_list_plugins, "distributions"),
    "init --template": _list_templates,
}
