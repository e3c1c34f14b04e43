"""Measures round-trip times in the mesh, and CPU and memory usage.

No health rule checks these values. Measuring takes a second, so only servers request the values.
"""

from __future__ import annotations

import re

from sloth.health.rule_input_types import View
from sloth.mesh.query_addresses_and_guests import PING_SAMPLE_SIZE

# Prints `ping.PEER=LAST LINE OF PING`, `cpu.used=PERCENT` during that second, and `memory.available=MIB`.
# proc_stat(5): the first eight columns are all of the time; idle and iowait are the fourth and fifth.
PROBE = rf"""ticks() {{ awk '{{ for (n = 2; n <= 9; n++) all += $n; printf "%.0f %.0f\n", all, $5 + $6; exit }}' /proc/stat; }}
ls /etc/wireguard/sloth/peers.d/*.conf /etc/wireguard/peers.d/*.conf 2>/dev/null | shuf -n {PING_SAMPLE_SIZE} | {{
  while read -r path; do
    peer=$(sed -n 's/^AllowedIPs *= *\([^/]*\).*/\1/p' "$path")
    echo "ping.$(basename "$path" .conf)=$(LC_ALL=C ping -n -q -c 3 -i 0.2 -w 2 "$peer" 2>/dev/null | tail -n 1)" &
  done
  echo "$(ticks) $(sleep 1; ticks)" | awk '$3 > $1 {{ printf "cpu.used=%.1f\n", 100 - 100 * ($4 - $2) / ($3 - $1) }}'
  wait
}}
awk '$1 == "MemAvailable:" {{ print "memory.available=" int($2 / 1024) }}' /proc/meminfo
"""
_FASTEST = re.compile(r"min/avg/max\S* = (\d+(?:\.\d+)?)/")


def measure_round_trip(view: View, one: str, other: str) -> float | None:
    """Return the fastest ping from either node in milliseconds, because the first ping may have waited for a handshake."""
    found = (read_ping(view, one, other), read_ping(view, other, one))
    return min((each for each in found if each is not None), default=None)


def read_ping(view: View, node: str, peer: str) -> float | None:
    """Return the fastest ping from `node` to `peer` in milliseconds."""
    found = _FASTEST.search(view.fact(node).get(f"ping.{peer}"))
    return float(found[1]) if found else None
