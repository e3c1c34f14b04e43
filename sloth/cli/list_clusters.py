"""`sloth list`: the clusters that the state knows."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import typer

from sloth.errors import SlothError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand


def register(app: typer.Typer) -> None:
    """Register the `sloth list` command."""

    @subcommand(app, "list")
    def list_(options: Options) -> Outcome:
        """List your clusters: nodes, version, provider and the spec's folder. Reads the state, and asks no node."""
        from sloth.runtime.find_spec_files import is_cluster_selected
        from sloth.runtime.load_spec_and_state import list_cluster_names

        warnings: list[str] = []
        rows = [_describe_cluster(options, name, warnings) for name in list_cluster_names(options)]
        for warning in warnings:
            options.user.warn(warning)
        text = _format_table(rows) if rows else f"no clusters yet\nnext: sloth {'up' if is_cluster_selected(options) else 'init'}"
        return Outcome("ClusterList", data={"clusters": rows}, text=text, warnings=tuple(warnings))


def _describe_cluster(options: Options, name: str, warnings: list[str]) -> dict[str, Any]:
    from sloth.model.saved_cluster_state import Record
    from sloth.runtime.load_spec_and_state import find_spec_folder, state_of

    folder = str(find_spec_folder(options, name) or "")
    row: dict[str, Any] = {"name": name, "nodes": None, "version": "", "providers": [], "folder": folder, "error": ""}
    try:
        record = state_of(options, name).load() or Record(cluster=name)
    except SlothError as error:
        warnings.append(f"{name}: {error.summary} [{error.code}]")
        return {**row, "error": error.code}
    pools = record.nodes_document.get("spec", {}).get("pools", ())
    providers = {lease.provider for lease in record.leases} or {pool["provider"] for pool in pools}
    nodes = len(record.leases)
    if record.founded and not nodes:  # a managed cluster's nodes are the service's
        nodes = sum(pool["count"] for pool in pools)
    return {**row, "nodes": nodes, "version": record.kubernetes_version, "providers": sorted(providers)}


def _format_table(rows: list[dict[str, Any]]) -> str:
    from sloth.kube.plain_table import align_columns

    table = [["NAME", "NODES", "VERSION", "PROVIDER", "FOLDER"]]
    for row in rows:
        facts = ["?"] * 3 if row["error"] else [str(row["nodes"]), row["version"], ",".join(row["providers"])]
        table.append([cell or "-" for cell in (row["name"], *facts, _shorten_home(row["folder"]))])
    return align_columns(table, gap=2)


def _shorten_home(folder: str) -> str:
    home = os.path.expanduser("~")
    return str("~" / Path(folder).relative_to(home)) if home != os.sep and Path(folder).is_relative_to(home) else folder
