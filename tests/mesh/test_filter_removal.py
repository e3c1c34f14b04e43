"""Nodes lose the early filter of 0.2.0, and nothing else. The released filter and its watcher run in the real kernel."""

from dataclasses import replace
from pathlib import Path

import pytest

from sloth.engine.shell import parse_batch_output, render_batch
from sloth.model.node_step_types import Ask
from sloth.node_setup.migrations.remove_old_ebpf_filter import EARLY_FILTER
from sloth.node_setup.network_cleanup import sweep_network
from sloth.node_setup.pod_network import pod_network_steps
from sloth.operations.scan.nodes import evaluate_node_results
from sloth.phases.host_requirements import list_firewall_warnings
from sloth.security.node_probe import build_probe_script
from tests.mesh import ebpf_programs, released, test_closed_hosts
from tests.mesh.test_closed_hosts import POD, PUBLISHED, SCRIPT, list_reached, with_network

hosts = test_closed_hosts.hosts
LOADER = "/usr/local/lib/sloth/early-filter.pl"


def run(host, steps):
    steps = [step for step in steps if "pod-dns" not in step.title]
    return parse_batch_output(steps, host.run(["sh", "-s"], render_batch(steps))[1])


def apply(host, steps):
    results = run(host, steps)
    assert all(result.ok for result in results), results
    return results


def install_release(host, *, has_tcx=True, kube_proxy=False):
    """Set the host up as 0.2.0 did, and return today's steps for it."""
    cluster = with_network(host.lab.cluster(), "cilium", kube_proxy=kube_proxy)
    steps = released.pod_network_steps(host.node, cluster, "320f558d")
    if not has_tcx:  # an older kernel answers to tcx as this one does to a hook that it does not know
        steps = [
            replace(step, content=step.content.replace("INGRESS => 46", "INGRESS => 999")) if LOADER in step.title else step
            for step in steps
        ]
    apply(host, steps[:-1])  # the last one only fails beside XDP
    return [*pod_network_steps(host.node, cluster), EARLY_FILTER.build_step(host.name)]


def call_programs(host, verb):
    return host(f"python3 - {verb} eth1", stdin=Path(ebpf_programs.__file__).read_text())


def list_attached(host):
    others = host("ip link show eth1; tc qdisc show dev eth1; tc filter show dev eth1 ingress")
    return call_programs(host, "list"), others


def list_traces(host):
    folders = "/usr/local/lib/sloth /run/sloth /etc/systemd/system/sloth*"
    return host(f"find {folders} -name 'early*'; grep -rlE 'early.filter|filter_early' {folders}", check=False).split()


def scan(host):
    [result] = apply(host, [Ask(title="scan", run=build_probe_script(None, "kubelet", control_plane=False))])
    findings = evaluate_node_results(host.lab.cluster(), None, {host.name: result}).report.findings
    return [finding for finding in findings if finding.check == "exposure/bypassed-firewall"]


@pytest.mark.parametrize("command", ["up", "down", "down after an interrupted up"])
@pytest.mark.parametrize(("has_tcx", "has_others"), [(True, True), (False, True), (False, False)])
def test_the_interface_is_left_as_it_was_before_the_filter(hosts, command, has_tcx, has_others):
    host, _ = hosts
    if has_others:
        call_programs(host, "attach")
    before = list_attached(host)
    steps = install_release(host, has_tcx=has_tcx)
    assert list_attached(host) != before
    host("touch /run/sloth/early-filter/999")  # of an interface that is gone
    if "interrupted" in command:
        apply(host, [step for step in steps if SCRIPT in step.title])
    apply(host, steps if command == "up" else [sweep_network()])
    assert list_attached(host) == before
    assert [path for path in list_traces(host) if command == "up" or "early" in path] == []


def test_up_warns_until_the_filter_is_gone_and_scan_goes_on(hosts):
    host, neighbour = hosts
    steps = install_release(host)
    assert list_reached(neighbour) == PUBLISHED
    [warning] = list_firewall_warnings(host.lab.phases())
    assert warning.startswith("`sloth up` removes the early filter from a,")
    assert "NetworkPolicies" in warning
    assert ["early filter" in finding.detail for finding in scan(host)] == [True]
    apply(host, steps)
    assert list_reached(neighbour) == {*PUBLISHED, POD}
    assert list_firewall_warnings(host.lab.phases()) == []
    assert not any(result.changed for result in apply(host, steps[:-1]))
    assert not host.lab.phases().fact(host.name).get(EARLY_FILTER.fact)
    [finding] = scan(host)
    assert "early filter" not in finding.detail
    assert "NetworkPolicies" in finding.mend


@pytest.mark.parametrize(("policy", "kube_proxy"), [("ACCEPT", False), ("DROP", True)])
def test_an_idle_filter_goes_without_a_word(hosts, policy, kube_proxy):
    host, _ = hosts
    host(f"iptables -P FORWARD {policy}")
    steps = install_release(host, kube_proxy=kube_proxy)
    assert LOADER in list_traces(host)
    assert host.lab.phases().fact(host.name).get(EARLY_FILTER.fact)
    assert list_firewall_warnings(host.lab.phases()) == scan(host) == []
    apply(host, steps)
    assert list_traces(host) == scan(host) == []


def test_a_node_that_was_off_boots_with_the_filter_and_is_cleaned(hosts):
    host, _ = hosts
    before = list_attached(host)
    steps = install_release(host)
    host(f"systemctl stop sloth-pod-network; {SCRIPT} down; rm -r /run/sloth")
    host("systemctl start sloth-pod-network")
    assert list_attached(host) != before
    assert len(list_firewall_warnings(host.lab.phases())) == 1
    apply(host, steps)
    assert (list_attached(host), list_traces(host)) == (before, [])


@pytest.mark.parametrize("program", ["tc", "perl"])
def test_a_failed_removal_keeps_the_loader_for_the_next_run(hosts, program):
    host, _ = hosts
    before = list_attached(host)
    steps = install_release(host, has_tcx=False)
    host.put(f"/usr/local/sbin/{program}", "#!/bin/sh\nexit 1\n", 0o755)
    [failure] = (result for result in run(host, steps) if not result.ok)
    assert "stays until the next reboot" in failure.err
    host(f"rm /usr/local/sbin/{program}")
    apply(host, steps)
    assert (list_attached(host), list_traces(host)) == (before, [])
