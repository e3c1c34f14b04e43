"""The figures of docs/benchmarks.md and the README, from results.json: `python -m tools.bench.tables` rewrites them.

A page marks each generated part with `<!-- results: NAME -->` and `<!-- end -->`.
"""

from __future__ import annotations

import json
import re
import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from tools.bench.backup_rows import DIFFERENCES_HEADER, PAUSE_HEADER, list_difference_rows, list_pause_rows
from tools.bench.deploy_rows import DEPLOY_HEADER, TRIP_HEADER, list_deploy_rows, list_trip_rows
from tools.bench.everyday_rows import tabulate_audit, tabulate_commands, tabulate_server
from tools.bench.hardware import format_hardware
from tools.bench.mesh_rows import MESH_ROWS, TRUSTED_ROWS
from tools.bench.scale_rows import tabulate_scale
from tools.bench.server_rows import SERVER_HEADER, list_server_rows
from tools.bench.units import format_memory, format_seconds
from tools.bench.wal_rows import WAL_HEADER, list_wal_rows

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "docs/benchmarks/results.json"
PAGES = (ROOT / "docs/benchmarks.md", ROOT / "README.md")
_BLOCK = re.compile(r"(?P<start><!-- results: (?P<name>[\w-]+) -->\n).*?(?P<end><!-- end -->)", re.S)

Results = Mapping[str, Any]  # name of an entry -> its date, hardware and `result`
Row = tuple[str, Sequence[str]]  # name of the entry, and the cells


def render_page(text: str, results: Results) -> str:
    """The page with all its marked parts generated again."""
    return _BLOCK.sub(lambda block: f"{block['start']}\n{_RENDERERS[block['name']](results)}\n\n{block['end']}", text)


def update_pages() -> None:
    """Rewrite the pages from results.json."""
    results = json.loads(RESULTS.read_text())
    for page in PAGES:
        page.write_text(render_page(page.read_text(), results))


def _render_table(results: Results, header: Sequence[str], rows: Sequence[Row]) -> str:
    """A table with the date of each row, and below it the hardware of each date."""
    if not rows:
        return "Not measured yet."
    lines = [[*header, "measured"], *([*cells, results[name]["at"][:10]] for name, cells in rows)]
    head, *body = ("| " + " | ".join(cells) + " |" for cells in lines)
    dates: dict[str, set[str]] = {}
    for name, _ in rows:
        dates.setdefault(format_hardware(results[name]), set()).add(results[name]["at"][:10])
    hardware = [text if len(dates) == 1 else f"{text} on {', '.join(sorted(days))}" for text, days in dates.items()]
    return "\n".join([head, "|" + "---|" * len(lines[0]), *body, "", f"Hardware: {'; '.join(hardware)}."])


def _beside_floor(titles: Mapping[str, str]) -> Callable[[Results], str]:
    def format_cells(result: Mapping[str, float]) -> list[str]:
        memory = f", {format_memory(result['peak_mb'])}" if "peak_mb" in result else ""
        floor = [format_seconds(result["floor"]), f"{result['ratio']:.2f}"] if "floor" in result else ["", ""]
        return [format_seconds(result["wall"]) + memory, *floor]

    def render(results: Results) -> str:
        rows = [(name, [title, *format_cells(results[name]["result"])]) for name, title in titles.items() if name in results]
        return _render_table(results, ["work", "sloth", "floor", "ratio"], rows)

    return render


def _beside_tools(tools: Mapping[str, str], titles: Mapping[str, str], *, memory: bool = False) -> Callable[[Results], str]:
    def format_cell(figure: Mapping[str, float] | None) -> str:
        if figure is None:
            return ""
        return format_seconds(figure["wall"]) + (f", {format_memory(figure['peak'])}" if memory else "")

    def render(results: Results) -> str:
        rows = [
            (name, [title, *(format_cell(results[name]["result"].get(tool)) for tool in tools)]) for name, title in titles.items()
        ]
        return _render_table(results, ["work", *tools.values()], rows)

    return render


def _render_fleet(results: Results) -> str:
    def format_cells(runs: Mapping[str, Any]) -> Iterator[str]:
        for rounds in (runs["first"], runs["noop"]):
            yield ", ".join(format_seconds(statistics.median(each[key] for each in rounds)) for key in ("wall", "cpu"))
        yield format_memory(max(each["pss"] for each in (*runs["first"], *runs["noop"])))

    clients = results["fleet-200"]["result"]["runs"]
    rows = [("fleet-200", [client, *format_cells(clients[client])]) for client in ("sloth", "floor", "pyinfra")]
    return _render_table(results, ["client", "first run: time, CPU", "nothing to do: time, CPU", "memory (PSS)"], rows)


def _render_informer(results: Results) -> str:
    def format_cells(figures: Mapping[str, float]) -> list[str]:
        lag = f"{figures['lag-median-ms']:.0f} ms, {figures['lag-p99-ms']:.0f} ms"
        return [str(figures["lost"]), format_seconds(figures["cpu"]), lag, format_memory(figures["peak"])]

    result = results["kube-informer"]["result"]
    rows = [("kube-informer", [client, *format_cells(result[client])]) for client in ("sloth", "official")]
    return _render_table(results, ["client", "updates lost", "CPU", "lag: median, p99", "peak memory"], rows)


def _render_protobuf(results: Results) -> str:
    result = results["kube-protobuf"]["result"]
    rows = [
        ("kube-protobuf", [name, f"{each['bytes'] / 1e6:.1f} MB", format_seconds(each["cpu"])]) for name, each in result.items()
    ]
    return _render_table(results, ["encoding", "bytes, uncompressed", "CPU of the client"], rows)


def _render_service(results: Results) -> str:
    def format_cells(ours: float, theirs: float) -> list[str]:
        return [f"{ours * 1e6:,.0f} µs", f"{theirs * 1e6:,.0f} µs", f"{ours / theirs:.2f}"]

    result = results["micro-service"]["result"]
    rows = [
        [title, *format_cells(each["sloth"], each["FastAPI"]), *format_cells(each["sloth"], each["Litestar"])[1:]]
        for title, each in result["requests"].items()
    ]
    rows.append(
        [
            "the last of 2,000 routes; floor: the last of 10",
            *format_cells(result["routes"]["2,000"], result["routes"]["10"]),
            "",
            "",
        ]
    )
    return _render_table(
        results, ["request", "sloth", "floor", "ratio", "Litestar", "ratio"], [("micro-service", cells) for cells in rows]
    )


def _render_service_clients(results: Results) -> str:
    calls, moved = (results["micro-client"]["result"][key] for key in ("calls", "moved"))
    rows = [
        [name, f"{seconds * 1e6:,.0f} µs", f"{seconds / calls['httpx2 by hand']:.2f}"]
        for name, seconds in sorted(calls.items(), key=lambda item: item[1])
    ]
    table = _render_table(results, ["call", "CPU", "of httpx2's"], [("micro-client", cells) for cells in rows])
    times = f"{moved['median'] * 1e3:.0f} ms (median), {moved['worst'] * 1e3:.0f} ms (worst)"
    return f"{table}\n\nA moved endpoint is used after {times}."


def _render_gateway(results: Results) -> str:
    result = results["micro-gateway"]["result"]
    rows = [
        [title, f"{each['sloth'] * 1e6:,.0f} µs", f"{each['floor'] * 1e6:,.0f} µs", f"{each['sloth'] / each['floor']:.2f}"]
        for title, each in result["requests"].items()
    ]
    times = {
        "a moved endpoint is served, median": "move_median",
        "the same, worst of 20": "move_worst",
        "from an empty folder to a guarded answer": "first_run",
    }
    rows += [[title, format_seconds(result[key]), "", ""] for title, key in times.items()]
    return _render_table(results, ["work", "sloth", "floor", "ratio"], [("micro-gateway", cells) for cells in rows])


def _render_first_run(results: Results) -> str:
    result = results["first-run"]["result"]
    cells = ["from `git clone` to three nodes Ready", format_seconds(result["wall"]), format_seconds(result["cpu"])]
    table = _render_table(results, ["work", "time", "CPU"], [("first-run", cells)])
    slowest = results["first-run-slow"]["result"]["minutes"]
    return f"{table}\nThe first build took {slowest} minutes on a slower machine, whose hardware is not recorded."


def _render_ui(results: Results) -> str:
    def format_cells(figures: Mapping[str, float]) -> list[str]:
        times = [format_seconds(figures[key]) for key in ("first", "usable")]
        server = f"{format_memory(figures['peak_mb'])}, {figures['cpu_share']:.0%} of a core"
        return [*times, f"{figures['kb_per_second']:.1f} kB/s", format_memory(figures["heap_mb"]), server]

    if "ui-start" not in results:
        return "Not measured yet."
    commands = {"ui-start": "`sloth ui`", "ui-start-demo": "`sloth ui --demo`"}
    starts = [(name, [title, format_seconds(results[name]["result"]["wall"])]) for name, title in commands.items()]
    rows = [(f"ui-pods-{pods}", [f"{pods:,}", *format_cells(results[f"ui-pods-{pods}"]["result"])]) for pods in (5000, 50000)]
    header = ["pods", "first rows", "all rows", "to the tab", "heap of the tab", "server"]
    return f"{_render_table(results, ['command', 'to the first page'], starts)}\n\n{_render_table(results, header, rows)}"


def _render_search(results: Results) -> str:
    figures = results["search-50000"]["result"]
    cells = [format_seconds(figures[name]) for name in ("median", "slowest", "cpu", "reading")]
    header = ["objects", "median answer", "slowest answer", "CPU for an answer", "first reading of the names", "load average"]
    return _render_table(results, header, [("search-50000", ["50,000", *cells, f"{figures['load']:.0f}"])])


def _render_ask(results: Results) -> str:
    def format_cells(figures: Mapping[str, float]) -> list[str]:
        return [format_seconds(figures["wall"]), format_seconds(figures["cpu"]), format_memory(figures["peak_mb"])]

    if "ask-one" not in results:
        return "Not measured yet."
    questions = {"ask-one": "why is shop/web not ready", "ask-all": "what is wrong"}
    rows = [(name, [f'`sloth ask "{words}"`', *format_cells(results[name]["result"])]) for name, words in questions.items()]
    return _render_table(results, ["command", "time", "CPU", "memory"], rows)


def _render_trusted(results: Results) -> str:
    if "mesh-trusted" not in results:
        return "Not measured yet."
    figures = results["mesh-trusted"]["result"]
    rows = [
        ("mesh-trusted", [title, f"{figures[key]['megabits']:,} Mbit/s", f"{figures[key]['ratio']:.2f}", "0.90"])
        for key, title in TRUSTED_ROWS.items()
    ]
    return _render_table(results, ["beside", "its rate", "the pods' share", "aim"], rows)


def _render_mesh(results: Results) -> str:
    if "mesh" not in results:
        return "Not measured yet."
    figures = results["mesh"]["result"]
    rows = [("mesh", [title, form.format(figures[key]), aim]) for key, (title, form, aim) in MESH_ROWS.items() if key in figures]
    return _render_table(results, ["scene", "result", "aim"], rows)


def _render_home(results: Results) -> str:
    if "home" not in results:
        return "Not measured yet."
    result = results["home"]["result"]
    seconds = result["link-cut"]
    row = ["the announcing node's link goes down", f"{statistics.median(seconds):.1f} s", f"{max(seconds):.1f} s", "10 s"]
    table = _render_table(results, ["fault", "served again, median", "worst", "aim"], [("home", row)])
    return f"{table}\nRuns: {len(seconds)}. Load average: {result['load']:.0f}."


def _render_rounds(results: Results) -> str:
    if "rounds" not in results:
        return "Not measured yet."
    result = results["rounds"]["result"]
    parts = {"the node that does them": max(result["cpu"]), "all three nodes": sum(result["cpu"])}
    rows = [
        ("rounds", [where, f"{cpu / result['rounds']:.1f} s", f"{100 * cpu / result['seconds']:.2f} %", "1 %"])
        for where, cpu in parts.items()
    ]
    table = _render_table(results, ["idle rounds on", "CPU time of one", "of one core", "aim"], rows)
    return f"{table}\nRounds: {result['rounds']}. Load average: {result['load']:.0f}."


def _render_virtual_ip(results: Results) -> str:
    if "virtual-ip" not in results:
        return "Not measured yet."
    titles = {
        "api-stops": "the holder's API server is killed",
        "link-cut": "its link goes down",
        "split": "it is cut off from the other nodes, but not from the client",
    }
    runs = results["virtual-ip"]["result"]
    rows = [
        ("virtual-ip", [title, f"{statistics.median(runs[fault]):.1f} s", f"{max(runs[fault]):.1f} s", "5 s"])
        for fault, title in titles.items()
    ]
    table = _render_table(results, ["fault", "served again, median", "worst", "aim"], rows)
    return f"{table}\nRuns of each fault: {len(runs['split'])}. Load average: {runs['load']:.0f}."


def _render_swap(results: Results) -> str:
    if "swap" not in results:
        return "Not measured yet."
    found = results["swap"]["result"]
    rows = [
        ("swap", [", ".join(found[name]["nodes"]), str(found[name]["failed"]), f"{found[name]['requests']:,}", "0"])
        for name in ("spread", "packed")
    ]
    table = _render_table(results, ["the two replicas were on", "failed", "requests", "aim"], rows)
    return f"{table}\n`sloth up` took {found['seconds']:.0f} s. Load average: {found['load']:.0f}."


def _render_operator_line(results: Results) -> str:
    if "operator-line" not in results:
        return "Not measured yet."
    titles = {
        "control-plane": ("SSH with a control-plane node that downloads", "5 MB"),
        "worker": ("SSH with a worker that downloads", "5 MB"),
        "offline-worker": ("SSH with a worker without internet, which gets uploads", ""),
        "for-lock": ("downloads to this machine for a new `sloth.lock`, once", ""),
        "for-uploads": ("further downloads to this machine for those uploads, once", ""),
    }
    sizes = results["operator-line"]["result"]
    measured = {name: cells for name, cells in titles.items() if name in sizes}
    rows = [("operator-line", [title, f"{sizes[name] / 1e6:,.1f} MB", aim]) for name, (title, aim) in measured.items()]
    return _render_table(results, ["traffic", "bytes", "aim"], rows)


def _render_plan(results: Results) -> str:
    titles = {
        "plan-1000": "`sloth plan --output json`, 1,000 new nodes",
        "mesh-add-100": "one more node in a mesh of 100",
        "mesh-add-1000": "one more node in a mesh of 1,000",
        "mesh-remove-100": "one node less in a mesh of 100",
        "mesh-remove-1000": "one node less in a mesh of 1,000",
    }
    figures = {name: results[name]["result"] for name in titles}
    rows = [(name, [titles[name], format_seconds(x["cpu"]), format_memory(x["peak_mb"])]) for name, x in figures.items()]
    more, less = (figures[f"mesh-{verb}-1000"]["cpu"] / figures[f"mesh-{verb}-100"]["cpu"] for verb in ("add", "remove"))
    table = _render_table(results, ["work", "CPU", "memory"], rows)
    growth = f"one more takes {more:.1f} times the CPU, and one less {less:.1f} times"
    return f"{table}\nIn a mesh of ten times the nodes, {growth}. The aim is at most 12."


def _render_headline(results: Results) -> str:
    first = results["second-cluster"]["result"]["floor"]
    from_source = results["first-run"]["result"]["wall"]
    slowest = results["first-run-slow"]["result"]["minutes"]
    later = results["up-demo"]["result"]["wall"]
    return (
        f"On {results['up-demo']['cores']} cores, the first cluster takes {first:.0f} s plus download time, "
        f"and later clusters take {later:.0f} s.\n"
        f"If Kubernetes must be built from source, the first cluster takes {from_source / 60:.0f} to {slowest} minutes, "
        "depending on the machine ([benchmarks](docs/benchmarks.md))."
    )


def _render_differences(results: Results) -> str:
    found = results["differences"]["result"]
    table = _render_table(results, DIFFERENCES_HEADER, list_difference_rows(found, format_seconds))
    return f"{table}\n\nWith 1,500 backups, `volumes restore` makes {found['requests']} requests before the node begins."


def _render_pause(results: Results) -> str:
    found = results.get("pause")
    return _render_table(results, PAUSE_HEADER, list_pause_rows(found["result"])) if found else "Not measured yet."


def _render_volumes(results: Results) -> str:
    if "volumes" not in results:
        return "Not measured yet."
    sizes = results["volumes"]["result"]["sizes"]
    rows = []
    for work in ("backup", "restore"):
        for size in sorted(sizes, key=int):
            each = sizes[size][work]
            times = [format_seconds(each["wall"]), format_seconds(each["floor"]), f"{each['wall'] / each['floor']:.2f}"]
            memory = [format_memory(each["peak_mb"]), format_memory(each["node_peak_mb"])]
            rows.append(("volumes", [f"{work}, {int(size):,} MB", *times, f"{each['line_mb']:.1f} MB", *memory]))
    return _render_table(results, ["work", "sloth", "floor", "ratio", "operator's line", "sloth's memory", "a node's"], rows)


def _render_lost_writes(results: Results) -> str:
    if "lost-writes" not in results:
        return "Not measured yet."
    figures = [format_seconds(results["lost-writes"]["result"][name]) for name in ("median", "worst", "lost")]
    return _render_table(results, ["not in the bucket, median", "at most", "lost in the restore"], [("lost-writes", figures)])


_RENDERERS: dict[str, Callable[[Results], str]] = {
    "lost-server": lambda results: _render_table(results, SERVER_HEADER, list_server_rows(results)),
    "lost-writes": _render_lost_writes,
    "wal-replay": lambda results: _render_table(results, WAL_HEADER, list_wal_rows(results)),
    "deploys": lambda results: _render_table(results, DEPLOY_HEADER, list_deploy_rows(results)),
    "round-trips": lambda results: _render_table(results, TRIP_HEADER, list_trip_rows(results)),
    "headline": _render_headline,
    "local": _beside_floor(
        {
            "up-3": "`sloth up`, 1 + 2 new local nodes without addons; floor: kubeadm by hand (`tools/bench/floor_up.sh`)",
            "up-5": "the same with 3 + 2 nodes",
            "up-demo": "1 + 2 nodes with the default addons, as in the README; the same floor, which installs none",
            "up-safe-defaults": "the same; floor: with `safeDefaults: false`",
            "no-op-5": "`sloth up`, 5 nodes with the default addons, nothing to do; "
            "floor: `sloth validate` and one `ssh NODE true` per node in parallel",
            "second-cluster": "a second local cluster; floor: the first one, which builds the node image",
            "help": "`sloth --help`; floor: a minimal Typer program",
            "validate": "`sloth validate`; the same floor",
            "validate-sites": "`sloth validate` with 100 sites, in CPU time; floor: with one",
            "trace": "`sloth validate` with a trace; floor: without",
            "trace-lost": "the same while the collector is down",
        }
    ),
    "plan": _render_plan,
    "fleet": _render_fleet,
    "clouds": _beside_floor(
        {
            "cloud-300 first": "first `up`",
            "cloud-300 no-op": "plan with no changes",
            "cloud-300 plus-one": "one more server",
            "102 booting servers": "102 servers on three clouds; floor: the 30 s in which each boots",
            "3 clouds x 100, boot 30 s": "three clouds with 100 servers each, which boot in 30 s; floor: one such cloud",
            "3 clouds x 100, boot 0 s": "the same with servers that boot at once",
            "plan, 300 cloud servers": "the whole `sloth plan` of 300 new servers, with every step on every node",
            "up, 300 cloud servers": "`sloth up` of these, until the machines exist",
        }
    ),
    "lists": _beside_tools(
        {"sloth": "sloth", "lightkube": "lightkube", "official": "official client", "kr8s": "kr8s", "kubectl": "kubectl"},
        {
            "kube-first-list": "start, then list namespaces",
            "kube-pods-1000": "list 1,000 pods of 10 kB",
            "kube-pods-10000": "list 10,000 pods of 10 kB",
            "kube-get-pods-table": "`get pods`, 1,000 pods",
            "walk-10000": "page through 10,000 custom objects of 1 kB",
            "walk-100000": "the same with 100,000",
        },
        memory=True,
    ),
    "apply": _beside_tools(
        {"sloth": "sloth", "kubectl": "kubectl", "kubectl-server-side": "`kubectl apply --server-side`"},
        {"kube-apply-300-first": "apply 300 new objects", "kube-apply-300-unchanged": "apply 300 unchanged objects"},
    ),
    "copy": _beside_tools(
        {"sloth": "sloth", "client": "transfer only", "kubectl": "kubectl"},
        {"kube-cp-up-100MB": "to the pod", "kube-cp-down-100MB": "from the pod"},
    ),
    "informer": _render_informer,
    "service": _render_service,
    "gateway": _render_gateway,
    "service-clients": _render_service_clients,
    "protobuf": _render_protobuf,
    "operations": _beside_floor(
        {
            "backup-create": "`sloth backup create`, 3 + 1 nodes with 400 ConfigMaps",
            "backup-verify": "`sloth backup verify`",
            "backup-restore": "`sloth backup restore` onto 3 + 1 new machines",
            "upgrade-5": "upgrade 3 + 2 nodes from 1.35 to 1.36; floor: a shell script (`tools/bench/floor_upgrade.sh`)",
            "certs-rotate": "`sloth certs rotate`, 3 control-plane nodes",
            "certs-away": "meanwhile, the longest that an API server is not ready, in total; asked five times a second",
        }
    ),
    "volumes": _render_volumes,
    "differences": _render_differences,
    "pause": _render_pause,
    "ui": _render_ui,
    "search": _render_search,
    "everyday-commands": lambda results: _render_table(results, *tabulate_commands(results)),
    "everyday-audit": lambda results: _render_table(results, *tabulate_audit(results)),
    "everyday-server": lambda results: _render_table(results, *tabulate_server(results)),
    "ask": _render_ask,
    "swap": _render_swap,
    "virtual-ip": _render_virtual_ip,
    "home": _render_home,
    "rounds": _render_rounds,
    "operator-line": _render_operator_line,
    "mesh": _render_mesh,
    "mesh-trusted": _render_trusted,
    "scale": lambda results: _render_table(results, *tabulate_scale(results["scale"]["result"])),
    "first-run": _render_first_run,
}

if __name__ == "__main__":
    update_pages()
