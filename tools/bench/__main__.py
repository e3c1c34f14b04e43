"""`python -m tools.bench [GROUP…]`: run benchmarks, save their results in docs/benchmarks/results.json, and update the pages."""

from __future__ import annotations

import argparse
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
import traceback
import venv
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.runner import services
from tools.bench.tables import RESULTS, ROOT, update_pages

WITHOUT_NODES = (
    "cli",
    "traces",
    "plan",
    "kube",
    "informer",
    "protobuf",
    "fleet",
    "differences",
    "pause",
    "wal-replay",
    "clouds",
    "ui",
    "search",
    "everyday",
    "ask",
    "service",
    "gateway",
    "service-clients",
    "mesh",
    "mesh-trusted",
    "scale",
    "round-trips",
    "reading-trips",
)
WITH_NODES = (
    "clusters",
    "up",
    "safe-defaults",
    "demo",
    "no-op",
    "streams",
    "backup",
    "volumes",
    "lost-writes",
    "lost-server",
    "upgrade",
    "certificates",
    "swap",
    "virtual-ip",
    "home",
    "deploys",
    "rounds",
    "downloads",
)
_WITH_API = ("kube", "informer", "protobuf", "service-clients", "scale", "round-trips", "reading-trips", "everyday")
WITH_MIRROR = (*_WITH_API, *WITH_NODES)


def _install_wheel(folder: Path) -> tuple[str, str]:
    """`sloth` and `python` of a fresh environment with the wheel installed, as a user has it (compiled)."""
    venv.create(folder, with_pip=True)
    python = str(folder / "bin" / "python")
    pip = [python, "-m", "pip", "install", "--quiet"]
    subprocess.run([*pip, "--require-hashes", "-r", str(ROOT / "requirements" / "runtime.txt")], check=True)
    subprocess.run(
        [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)], cwd=ROOT, check=True, capture_output=True
    )
    subprocess.run([*pip, "--no-deps", str(next(folder.glob("*.whl")))], check=True)
    subprocess.run([python, "-m", "compileall", "-q", str(folder / "lib")], check=False)
    return str(folder / "bin" / "sloth"), python


def _run_fleet() -> dict[str, object]:
    with tempfile.NamedTemporaryFile(suffix=".json") as out:
        subprocess.run(
            [sys.executable, "-m", "tests.fleet.bench_fleet", "--hosts", "200", "--json", out.name], cwd=ROOT, check=True
        )
        return {"fleet-200": json.loads(Path(out.name).read_text())}


def _install_web(sloth: str, python: str) -> str:
    requirements = str(ROOT / "requirements" / "web.txt")
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--require-hashes", "-r", requirements], check=True)
    return sloth


def _load_groups(sloth: str, python: str) -> dict[str, Callable[[], Mapping[str, object]]]:
    os.environ["SLOTH_UNDER_TEST"] = sloth  # tests.e2e.cluster reads it when it is imported
    return _load_groups_without_nodes(sloth, python) | _load_groups_with_nodes(sloth, python)


def _load_groups_without_nodes(sloth: str, python: str) -> dict[str, Callable[[], Mapping[str, object]]]:
    from tools.bench import (
        ask,
        cli,
        clouds,
        differences,
        everyday,
        gateway,
        informer,
        kube,
        mesh,
        mesh_trusted,
        pause,
        plan,
        protobuf,
        round_trips,
        scale,
        search,
        service,
        service_clients,
        traces,
        ui,
        wal_replay,
    )

    return {
        "cli": lambda: cli.run(sloth, python),
        "traces": lambda: traces.run(str(Path(sys.executable).with_name("sloth"))),  # this one has the extra
        "plan": plan.run,
        "kube": lambda: kube.run(sloth, python),
        "informer": lambda: informer.run(python),
        "protobuf": protobuf.run,
        "mesh": mesh.run,
        "mesh-trusted": mesh_trusted.run,
        "scale": scale.run,
        "round-trips": round_trips.run,
        "reading-trips": round_trips.run_readings,
        "service": service.run,
        "gateway": gateway.run,
        "service-clients": service_clients.run,
        "fleet": _run_fleet,
        "differences": differences.run,
        "pause": pause.run,
        "wal-replay": wal_replay.run,
        "clouds": clouds.run,
        "ui": lambda: ui.run(_install_web(sloth, python)),
        "search": lambda: search.run(_install_web(sloth, python)),
        "everyday": lambda: everyday.run(_install_web(sloth, python)),
        "ask": lambda: ask.run(sloth),
    }


def _load_groups_with_nodes(sloth: str, python: str) -> dict[str, Callable[[], Mapping[str, object]]]:
    from tools.bench import (
        backup,
        certificates,
        clusters,
        deploys,
        downloads,
        home,
        lost_server,
        lost_writes,
        rounds,
        streams,
        swap,
        upgrade,
        virtual_ip,
        volumes,
    )

    return {
        "clusters": clusters.run,
        "up": clusters.run_up,
        "safe-defaults": clusters.safe_defaults,
        "demo": clusters.demo_beside_by_hand,
        "no-op": clusters.no_op_of_five,
        "streams": lambda: streams.run(sloth, python),
        "backup": backup.run,
        "volumes": volumes.run,
        "lost-writes": lost_writes.run,
        "lost-server": lost_server.run,
        "upgrade": upgrade.run,
        "certificates": certificates.run,
        "swap": swap.run,
        "virtual-ip": virtual_ip.run,
        "home": home.run,
        "deploys": deploys.run,
        "rounds": rounds.run,
        "downloads": downloads.run,
    }


def save_results(results: Mapping[str, object]) -> None:
    """Replace these entries, each with today's date and this machine's hardware."""
    model = re.search(r"^model name\s*: (.+)", Path("/proc/cpuinfo").read_text(), re.M)
    run = {
        "at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        "cores": os.cpu_count(),
        "cpu": model[1] if model else platform.machine(),
        "kernel": platform.release(),
        "python": platform.python_version(),
    }
    known = json.loads(RESULTS.read_text()) | {name: run | {"result": result} for name, result in results.items()}
    RESULTS.write_text(json.dumps(known, indent=1, sort_keys=True) + "\n")


def isolate(folder: Path) -> None:
    """Keep the benchmarks out of the developer's records, audit log, keyring and traces. Only built artifacts are shared."""
    for name in [name for name in os.environ if name.startswith(("SLOTH_", "OTEL_")) and name != "SLOTH_CACHE_DIR"]:
        del os.environ[name]
    os.environ.update(SLOTH_DATA_DIR=str(folder / "data"), KUBECACHEDIR=str(folder / "kubectl"))


def run_groups(groups: Mapping[str, Callable[[], Mapping[str, object]]], wanted: Sequence[str]) -> list[str]:
    """Save each group when it ends, and go on after a failure. Returns those that failed."""
    failed = []
    for name in wanted:
        print(f"=== {name} ({time.strftime('%X')})", flush=True)
        try:
            results = groups[name]()
        except Exception:
            traceback.print_exc()
            failed.append(name)
            continue
        print(json.dumps(results, indent=2), flush=True)
        save_results(results)
        update_pages()
    return failed


def main() -> None:
    """Exits with 1 if a group failed."""
    names = (*WITHOUT_NODES, *WITH_NODES)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=f"{', '.join(names)}; default: all")
    wanted = parser.parse_args().groups or names
    if unknown := [name for name in wanted if name not in names]:
        parser.error(f"unknown group {unknown[0]}; choose from {', '.join(names)}")
    with tempfile.TemporaryDirectory() as folder, ExitStack() as engine:
        isolate(Path(folder))
        if set(wanted) & set(WITH_MIRROR):
            engine.enter_context(services.docker())
        if failed := run_groups(_load_groups(*_install_wheel(Path(folder))), wanted):
            sys.exit(f"failed; to repeat: python -m tools.bench {' '.join(failed)}")


if __name__ == "__main__":
    main()
