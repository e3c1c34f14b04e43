"""One request's whole way at each cloud: from the visitor, through the load balancer and Traefik, to the application."""

import http.client
import shlex
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from sloth import registry
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.model.node_step_types import Put
from sloth.model.spec import OpenPort
from sloth.phases.hosts.update_nat_rule import nat_steps
from tests.request_path.hosts import Host
from tests.request_path.worker import PASSING, PROXIES, PUBLIC, VISITOR, wait_for

CLOUDS = [name for name in registry.names("providers") if find_cloud(name)]
SHAPES = (PROXIES[0], PASSING[0])
SERVED = f"200 shop {VISITOR} 0"


def post_during(worker, action):
    """Count the responses to a steady stream of requests."""
    responses = Counter()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(action)
        while not running.done():
            responses[worker.post()] += 1
            time.sleep(0.02)
        running.result()
    return responses


@pytest.mark.parametrize("cloud", CLOUDS)
def test_the_application_sees_the_visitors_address(worker):
    assert [worker.post(port=port) for port in (80, 443)] == [SERVED, SERVED]


@pytest.mark.parametrize("cloud", PROXIES + PASSING)
def test_a_second_service_on_port_80_gets_its_own_requests(worker):
    worker.deploy("second", type="LoadBalancer")
    assert worker.post("second").startswith("200 second ")


@pytest.mark.parametrize("cloud", PROXIES + PASSING)
def test_no_request_fails_while_traefik_restarts(worker):
    assert set(post_during(worker, worker.roll_out)) == {SERVED}
    assert worker.post() == SERVED


@pytest.mark.parametrize("cloud", SHAPES)
def test_an_upload_outlasts_traefiks_own_limit_of_a_minute(worker):
    with ThreadPoolExecutor() as pool:
        responses = set(pool.map(lambda port: worker.post(port=port, seconds=65), (80, 443)))
    assert responses == {f"200 shop {VISITOR} 65000"}


@pytest.mark.parametrize("cloud", ["aws"])
def test_a_further_argument_overrides_the_default(worker):
    spec = worker.cluster.spec
    values = {"additionalArguments": ["--entrypoints.web.transport.respondingtimeouts.readtimeout=2s"]}
    addons = [replace(entry, values={**entry.values, **values}) if entry.name == "traefik" else entry for entry in spec.addons]
    worker.roll_out(replace(spec, addons=tuple(addons)))
    assert [worker.post(port=port, seconds=5).startswith("200") for port in (80, 443)] == [False, True]


@pytest.mark.parametrize("cloud", ["hcloud"])
def test_the_nodes_own_ports_follow_the_firewall(worker):
    spec = worker.cluster.spec
    worker.roll_out(replace(spec, access=replace(spec.access, ports=(OpenPort(port=80), OpenPort(port=443)))))
    wait_for(lambda: worker.post() == SERVED)
    assert [worker.post(None, port) for port in (80, 443)] == [SERVED, SERVED]
    assert set(post_during(worker, worker.roll_out)) == {SERVED}
    assert "ConnectionRefusedError" in worker.post(None)


@pytest.mark.parametrize("cloud", ["hcloud"])
def test_a_node_with_older_user_data_is_fixed_at_each_boot_and_still_forwards(worker, tmp_path):
    older = Path(__file__).with_name("forward-0.3.0.txt").read_text()
    script, unit = (step for step in nat_steps(worker.node, worker.cluster) if isinstance(step, Put))
    (tmp_path / "script").write_text(script.content)
    command = unit.content.partition("ExecStart=")[2].splitlines()[0].replace(script.path, str(tmp_path / "script"))
    without_nft = older.replace("command -v nft", "false")  # at the first boot, until the packages are installed
    for boot in ([without_nft, older], [older]):
        for text in boot:
            worker.host.run("sh", "-c", text, "sh", str(worker.network))
        assert worker.post() == f"200 shop {worker.node.lease.pod_cidr.replace('0/24', '1')} 0"
        worker.host.run(*shlex.split(command))
        assert worker.post() == SERVED

    private = Host(worker.stack)
    private.connect("inner", f"{worker.network[10]}/30", worker.host, f"{worker.network[9]}/30")
    private.shell(f"ip route add default via {worker.network[9]}")
    with private.entered(), closing(http.client.HTTPConnection(VISITOR, 8000, timeout=10)) as connection:
        connection.request("POST", "/")
        assert connection.getresponse().read().decode() == f"internet {PUBLIC} 0"
