"""The control plane scales a pool at a cloud after the operator's home is deleted. The tests build on each other."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
import yaml

from sloth.node_setup.maintenance.install_and_remove_steps import SECRETS
from tests.e2e.cluster import eventually
from tests.lab.apt_archive import Archive
from tests.realistic_lab.autoscaled import CONTROL, SERVICE, Autoscaled
from tests.realistic_lab.hetzner import hetzner_lab

pytestmark = pytest.mark.timeout(3600)
RELEASE = f"tr '\\0' '\\n' </proc/$(systemctl show --value -p MainPID {SERVICE})/environ | grep PYTHONPATH"
LEFTOVERS = """find /etc /usr/local /var/lib/sloth /run/sloth* -name '*maintain*' -o -name 'sloth-autoscaler*' ! -name '*.d'
ss -Hltn 'sport = :622 or sport = :686'"""


def set_up(cluster):
    cluster.write_spec()
    cluster.type("sloth up --yes")
    cluster.deploy()


@pytest.fixture(scope="module")
def cluster():
    with hetzner_lab() as lab:
        made = Autoscaled(lab)
        set_up(made)
        with made.visited():
            yield made


def list_findings(cluster):
    findings = [finding for finding in cluster.read_json("status")["findings"] if finding["severity"] != "healthy"]
    print(*findings, sep="\n")
    return [finding["code"] for finding in findings]


def assert_empty_plan(cluster):
    plan = cluster.read_json("plan")
    assert {key: plan[key] for key in ("add", "remove", "machines", "objects", "steps", "addons") if plan[key]} == {}


def test_one_up_is_enough(cluster):
    cluster.wait_until(lambda: cluster.list_hosts("cluster-autoscaler"))
    assert "1 node, autoscaled from 1 to 2" in cluster.type("sloth status")
    assert cluster.cloud.list_ssh_sources() == [f"{cluster.lab.laptop.address}/32"]
    assert_empty_plan(cluster)
    cluster.print_memory()


def test_waiting_pods_bring_a_node_without_the_operators_home(cluster):
    cluster.delete_home()
    cluster.run_jobs(3)
    cluster.wait_until(lambda: "work-2" in cluster.cloud.containers)
    assert "operation-unfinished" not in list_findings(cluster)
    cluster.wait_for_growth()
    addresses = [cluster.lab.laptop.address, cluster.cloud.find_server(cluster.find_active())["ipv4Address"]]
    assert cluster.cloud.list_ssh_sources() == sorted(f"{address}/32" for address in addresses)
    cluster.print_memory()


def test_colleague_sees_the_max_and_an_empty_plan(cluster):
    assert list_findings(cluster) == ["pool-at-max"]
    assert_empty_plan(cluster)


def test_idle_node_is_deleted(cluster):
    cluster.run_jobs(0)
    cluster.wait_for_workers("work-1")
    assert cluster.list_hosts("site") == ["work-1"] * 2
    assert_empty_plan(cluster)  # from the state that still has the node
    assert cluster.failed_visits == []


def test_deploy_gets_the_node_that_it_needs(cluster):
    before = cluster.type("cat sloth.yaml")
    document, job = yaml.safe_load(before), cluster.get("deployment/job")["spec"]["template"]["spec"]["containers"][0]
    values = {"image": job["image"], "port": 8080, "cpu": job["resources"]["requests"]["cpu"], "replicas": 2}
    document["spec"]["addons"] = [{"name": "shop", "use": "app", "values": values}]
    cluster.lab.laptop.write("sloth.yaml", yaml.safe_dump(document, sort_keys=False))
    assert "the autoscaler may add nodes" in cluster.type("sloth up --yes")
    assert {pod["spec"]["nodeName"] for pod in cluster.get("pods -n shop -l app.kubernetes.io/component=web")["items"]} == {
        "work-1",
        "work-2",
    }
    assert_empty_plan(cluster)
    cluster.lab.laptop.write("sloth.yaml", before)
    cluster.type("sloth addons remove shop --yes && sloth up --yes")
    cluster.wait_for_workers("work-1")


def test_status_names_a_quota(cluster):
    cluster.cloud.faults.quota = len(CONTROL) + 1
    cluster.run_jobs(2)
    cluster.wait_until(lambda: "request failed: cloud/quota" in cluster.kubectl("logs -n autoscaler deploy/cluster-autoscaler"))
    assert "pool-cannot-grow" in list_findings(cluster)
    cluster.run_jobs(0)
    cluster.wait_for_workers("work-1")
    cluster.cloud.faults.quota = None


def test_request_outlasts_a_colleagues_up_with_another_sloth(cluster):
    releases = cluster.read_all(RELEASE)
    cluster.type('echo "# changed" >>"$(find "$(uv tool dir)" -path "*/sloth/__main__.py")"')
    with ThreadPoolExecutor() as pool:
        up = pool.submit(cluster.type, "sloth up --yes")
        cluster.wait_until(lambda: cluster.is_locked() or up.done())
        cluster.run_jobs(2)
        up.result()
    assert not set(releases) & set(cluster.read_all(RELEASE))
    cluster.wait_for_growth()
    assert cluster.failed_visits == []


def test_pool_shrinks_and_grows_while_the_serving_node_is_off(cluster):
    cluster.off = cluster.find_active()
    cluster.cloud.switch(cluster.off, on=False)
    cluster.run_jobs(0)
    cluster.wait_for_workers("work-1")
    cluster.run_jobs(2)
    cluster.wait_for_growth()
    assert "✗" not in cluster.lab.inside(cluster.find_active(), f"journalctl -u {SERVICE}")
    assert cluster.failed_visits == []


def test_plan_is_empty_after_that_node_has_returned(cluster):
    cluster.cloud.switch(cluster.off, on=True)
    cluster.off = ""
    peers = "wg show sloth0 peers"
    new_key = cluster.lab.inside("work-2", "wg show sloth0 public-key")
    cluster.wait_until(lambda: all(new_key in keys for keys in cluster.read_all(peers)))
    cluster.wait_for_workers("work-1", "work-2")
    cluster.delete_home()
    # If the node answered before its API server did, the server's next look, five minutes later, settles the cluster.
    eventually(partial(assert_empty_plan, cluster), 420 * cluster.lab.factor, every=30)
    assert list_findings(cluster) == []
    assert cluster.visits and cluster.failed_visits == []


def test_no_node_has_crashed_or_looked_for_an_outside_host(cluster):
    assert cluster.read_all(f"journalctl -u {SERVICE} | grep -A 40 Traceback || true") == [""] * 3
    assert cluster.lab.looked_up == set()


def test_window_updates_every_host_of_a_pool_at_its_min(cluster):
    cluster.run_jobs(0)
    cluster.wait_for_workers("work-1")
    cluster.kubectl("create pdb site --selector=app=site --max-unavailable=1")
    archives = [Archive(partial(cluster.lab.inside, node)) for node in (*CONTROL, "work-1")]
    for archive in archives:
        archive.outdate("lab-ssl", suite="lab-security")
    # A window begins with a backup, whose key a computer with only the replica must export first.
    cluster.type("echo a-passphrase-for-the-lab >phrase && sloth state export lab.sloth --passphrase-file phrase")
    with cluster.in_window():
        cluster.wait_until(
            lambda: cluster.hasten_maintenance() and all(x.version("lab-ssl") == "installed 2" for x in archives), 1200
        )
    assert cluster.failed_visits == []


def test_pause_removes_the_service_and_the_token(cluster):
    assert all(cluster.read_all(f"grep -l HCLOUD_TOKEN {SECRETS}/*"))
    assert "next: sloth up" in cluster.type("sloth addons remove autoscaler --yes")
    cluster.type("sloth up --yes")
    assert cluster.cloud.list_ssh_sources() == [f"{cluster.lab.laptop.address}/32"]
    assert cluster.read_all(LEFTOVERS) == [""] * 3
    assert "1 node, autoscaled from 1 to 2 (paused)" in cluster.type("sloth status")
    assert_empty_plan(cluster)


def test_replaced_server_has_its_former_address(cluster):
    before = cluster.cloud.find_server("control-3")
    cluster.type("sed -i 's/^\\( *\\)role: control-plane$/&\\n\\1keepAddresses: true/' sloth.yaml")
    cluster.type("sloth nodes replace control-3 --remove-first --yes")
    after = cluster.cloud.find_server("control-3")
    assert after.id != before.id
    assert after["ipv4Address"] == before["ipv4Address"]
    assert_empty_plan(cluster)
