"""Restarts CoreDNS once, after sloth has added its DNS relay to nodes that sloth 0.4.0 or earlier set up.

A pod keeps the upstream servers with which it was created.
"""

from __future__ import annotations

from sloth.model.node_step_types import Do
from sloth.node_setup.install_pod_dns_relay import OUTDATED_MARK, RELAY_SCRIPT, RESOLVER_HEADER
from sloth.node_setup.labels_taints_kubelet_config import RESOLVER
from sloth.node_setup.migrations.migration_type import NodeMigration, Restart

# If a firewall would keep new pods from reaching the relay, the running pods, which still work, must stay.
_PROBE_RELAY = Do(
    title="query the DNS relay from CoreDNS's network",
    run="for comm in $(grep -lsx coredns /proc/[0-9]*/comm); do "
    f'nsenter --net="${{comm%comm}}ns/net" {RELAY_SCRIPT} probe || exit; done',
    hint="sloth kube get networkpolicies --namespace kube-system",
)


def _restart_coredns(kubectl: str) -> Do:
    """Return the step that starts CoreDNS's rollout, for which the phase `ClusterServices` waits."""
    rollout = f"{kubectl} rollout restart deployment -n kube-system -l k8s-app=kube-dns"
    return Do(title="restart CoreDNS", run=rollout, hint="sloth up")


OUTDATED_DNS = NodeMigration(
    fact="dns.outdated",
    condition=f"[ -e {OUTDATED_MARK} ] || grep -LsF '{RESOLVER_HEADER}' {RESOLVER} | grep -q .",
    build_step=lambda _node: Do(title="record that CoreDNS is current", run=f"rm -f {OUTDATED_MARK}"),
    restart=Restart(
        notice="CoreDNS restarts once, so that it follows the hosts' resolvers",
        checks=[_PROBE_RELAY],
        build_step=_restart_coredns,
    ),
)
