"""Health rules for conditions that work now and may be intended, but would not survive a failure or the next `up`."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.health.finding_constructors import UP, Repair, build_repair, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.text_formatting import format_short_list, pluralize

# A kubelet that cannot take its lock at logind only logs that (kubernetes#107043).
SHUTDOWN_PROBE = """if grep -qs '^shutdownGracePeriod: [1-9]' /etc/sloth/kubelet.d/10-sloth.conf \\
  /var/lib/rancher/*/agent/etc/kubelet.conf.d/10-sloth.conf; then
  timeout 3 systemd-inhibit --list 2>/dev/null | grep -qw kubelet || echo shutdown=abrupt
fi
"""


def check_control_plane_count(view: View) -> Iterator[Finding]:
    """Warn if there are so few control-plane nodes that one failure would cost etcd its quorum.

    A cluster on one machine gets no warning, because additional nodes would fail together.
    """
    if 0 < len(view.servers) < 3 and not view.runs_here:
        summary = f"with {pluralize(len(view.servers), 'control-plane node')}, one failure costs the quorum"
        pool = view.servers[0].pool
        count = 3 - len(view.servers)
        add = build_repair(
            f"sloth nodes add {pool} --count {count}", "Add control-plane nodes", "nodes-add", pool=pool, count=count
        )
        yield warning("quorum", "", summary, add, code="few-control-planes")


def check_file_drift(view: View) -> Iterator[Finding]:
    """Report the nodes on which somebody has changed files that sloth manages."""
    for name in view.names:
        stages = [stage for stage, said in view.fact(name).below("stamp.").items() if said.endswith(" drift")]
        if stages:
            summary = f"files that sloth manages were changed ({', '.join(stages)})"
            yield warning("drift", name, summary, Repair("sloth status --drift", UP.fix), code="files-changed")


def check_graceful_shutdown(view: View) -> Iterator[Finding]:
    """Report the nodes whose running kubelet is configured for graceful shutdown, but would not be notified of a shutdown."""
    running = [name for name in view.names if not {"inactive", "failed"} & set(view.fact(name).below("unit.").values())]
    if names := [name for name in running if view.fact(name).get("shutdown") == "abrupt"]:
        summary = f"a shutdown of {format_short_list(names)} would not wait for pods: the kubelet holds no lock at systemd-logind"
        yield warning("host", "", summary, f"sloth ssh {names[0]} -- systemctl status systemd-logind", code="abrupt-shutdown")
