"""`python -m tools.bench.timeline sloth up --yes`: run a command, then print its trace as a time line."""

from __future__ import annotations

import argparse
import os
import subprocess
import sys

from tests.observe.collector import collecting


def main() -> None:
    """Print start, duration and name of each span. Exits as the command did."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--min", type=float, default=0.5, metavar="SECONDS", help="leave out shorter spans")
    parser.add_argument("command", nargs=argparse.PARSER)
    arguments = parser.parse_args()
    with collecting() as collector:
        done = subprocess.run(arguments.command, env=os.environ | {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url}, check=False)
    spans = sorted((span.start_time_unix_nano / 1e9, path, span.end_time_unix_nano / 1e9) for path, span in collector.paths())
    for start, path, end in spans:
        if end - start >= arguments.min:
            print(f"{start - spans[0][0]:7.1f} {end - start:7.1f}{'  ' * len(path)}{path[-1]}")
    sys.exit(done.returncode)


if __name__ == "__main__":
    main()
