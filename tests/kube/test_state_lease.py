"""The Lease between computers, taken by state-copy.sh with the real kubectl at a real API server."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from sloth.kube import Client
from sloth.model.timeout_factor import override_timeout_factor
from tests.unit.commands.test_state_script import caller, make_node, run_on

pytestmark = pytest.mark.kube


def test_computers_that_share_no_node_exclude_each_other(real_server, kubectl_path, tmp_path):
    kubectl = (
        f"{kubectl_path} --kubeconfig {os.devnull} --cache-dir {tmp_path}/cache --server {real_server.connection.server} "
        f"--insecure-skip-tls-verify --token {real_server.token}"
    )
    nodes = {name: make_node(tmp_path / name) for name in "abc"}

    def call(name, action="take_lease", **more):
        return run_on(nodes[name], caller(name, kubectl=kubectl, **more).call(action))

    with override_timeout_factor("10"), ThreadPoolExecutor(len(nodes)) as pool, Client(real_server.connection) as client:
        for _ in ("creates the Lease", "replaces it"):
            reports = dict(zip(nodes, pool.map(call, nodes), strict=True))
            (winner,) = (name for name, report in reports.items() if report.has_lease)
            loser = min(nodes.keys() - {winner})
            assert reports[loser].holder.startswith(f"{winner} on ")
            call(loser, "free_lease")
            assert call(loser).holder and call(winner).has_lease
            call(winner, "free_lease")

        assert call("a").has_lease and call("b", evicts=True).has_lease
        lease = client.get("leases", "sloth", "kube-system")
        client.replace({**lease, "spec": {**lease["spec"], "renewTime": "2020-01-01T00:00:00.000000Z"}})
        assert call("c").has_lease
