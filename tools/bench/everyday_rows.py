"""The tables of everyday work. Each function returns a header and rows."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from tools.bench.units import format_memory, format_seconds

Table = tuple[list[str], list[tuple[str, list[str]]]]


def _with_load(results: Mapping[str, Any], name: str, header: Sequence[str], rows: Iterable[Sequence[str]]) -> Table:
    load = f"{results[name]['result']['load']:.0f}"
    return [*header, "load average"], [(name, [*cells, load]) for cells in rows]


def tabulate_commands(results: Mapping[str, Any]) -> Table:
    commands, rows = results["everyday-commands"]["result"]["commands"], []
    for each in commands:
        ratio, peer = each["sloth"] / commands[0]["sloth"], format_seconds(each["kubectl"]) if each["kubectl"] else ""
        rows.append([f"`sloth {each['command']}`", format_seconds(each["sloth"]), f"{ratio:.1f}", peer])
    return _with_load(results, "everyday-commands", ["command", "CPU", "ratio to `kube logs`", "kubectl's CPU"], rows)


def tabulate_audit(results: Mapping[str, Any]) -> Table:
    logs = results["everyday-audit"]["result"]["logs"]
    rows = [[f"{each['deploys']:,}", format_seconds(each["cpu"]), format_memory(each["peak"])] for each in logs]
    return _with_load(results, "everyday-audit", ["deploys in the log", "CPU of `sloth audit show`", "peak memory"], rows)


def tabulate_server(results: Mapping[str, Any]) -> Table:
    found = results["everyday-server"]["result"]
    cells = [f"{found['pods']:,}", *(format_memory(found[key]) for key in ("idle", "peak", "kubectl"))]
    header = ["pods", "`sloth ui`, idle", "`sloth ui`, peak", "`kubectl get pods`, peak"]
    return _with_load(results, "everyday-server", header, [cells])
