"""The wait for restarted nodes, in a real shell. Its jsonpath meets a real API server in tests/e2e/test_ha.py."""

import subprocess
from dataclasses import replace

import pytest

from sloth.model.node_inspection_facts import Facts
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.distributions.kubeadm.run import run

BEFORE, BOOT, AFTER = (f"2030-01-01T10:0{minute}:00Z" for minute in range(3))
SHOP = cluster(1, 2, facts={name: Facts(values={"booted": BOOT}) for name in ("work-1", "work-2")})
SHELL = 'kubectl() { printf %s "$LISTED"; }; sleep() { echo waits; exit; }; '


def waits(shop):
    return [step for step in run(KUBEADM.settle(shop.nodes[0], shop), {}).steps if "restarted" in step.title]


def test_new_nodes_and_those_that_kept_running_need_none():
    assert waits(replace(SHOP, fresh=frozenset({"control-1"}))) == []


@pytest.mark.parametrize(
    ("listed", "said"),
    [
        (f"work-1  {AFTER} \nproxy-a work-1  {AFTER}\nstopped work-1  \npending   \n", ""),
        (f"work-1  {AFTER} \nwork-2  {BEFORE} \nproxy-b work-2  {BEFORE}\n", ""),
        (f"work-1  {BEFORE} \n", "waits\n"),
        (f"work-1  {AFTER} \nproxy-a work-1  {AFTER} {BEFORE}\n", "waits\n"),
        ("", "waits\n"),
    ],
)
def test_what_a_node_reported_before_its_restart_does_not_count(listed, said):
    [step] = waits(replace(SHOP, fresh=frozenset({"work-1"})))
    env = {"LISTED": listed, "PATH": "/usr/bin:/bin"}
    assert subprocess.check_output(["sh", "-c", SHELL + step.run], env=env, text=True) == said
