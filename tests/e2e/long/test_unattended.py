"""Three hosts look after themselves after the operator's home is deleted. The tests build on each other."""

import json
import time
from functools import partial

import pytest

from sloth.node_setup.maintenance.install_and_remove_steps import SECRETS
from tests.lab.apt_archive import Archive
from tests.realistic_lab.unattended import HOSTS, unattended_hosts

pytestmark = pytest.mark.timeout(3600)
CERTIFICATE = "/etc/kubernetes/pki/apiserver.crt"
CUT = """nft -f - <<END
table inet cut {
  chain in { type filter hook prerouting priority -500; iifname eth0 drop; }
  chain out { type filter hook postrouting priority -500; oifname eth0 drop; }
}
END"""
LEFTOVERS = """find /etc /usr/local /var/lib/sloth /run/sloth* -name '*maintain*' ! -name '*.service.d' 2>/dev/null || true
ss -Hltn 'sport = :622'"""


def set_up(hosts):
    for host in HOSTS:
        Archive(partial(hosts.lab.inside, host))
        hosts.lab.inside(host, "apt-get update")
    with hosts.edit_spec() as spec:
        spec["backup"]["keep"] = {"last": 1}
        spec["maintenance"]["prune"] = True
    hosts.create_cluster()
    hosts.deploy()


@pytest.fixture(scope="module")
def hosts():
    with unattended_hosts() as made:
        set_up(made)
        with made.visited():
            yield made


def read_all(hosts, script):
    return [hosts.lab.inside(host, script) for host in HOSTS]


def assert_empty_plan(hosts):
    assert json.loads(hosts.type("sloth plan --output json 2>/dev/null"))["data"]["steps"] == []


def test_rounds_go_on_without_the_operators_home(hosts):
    assert_empty_plan(hosts)
    hosts.delete_home()
    hosts.wait_for_rounds(1)
    assert hosts.messages == []


def test_stopped_kubelet_is_started(hosts):
    hosts.lab.inside("b", "systemctl stop kubelet")
    [message] = hosts.take_messages()
    assert "Repaired node-b" in message
    assert hosts.lab.inside("b", "systemctl is-active kubelet") == "active"


def test_certificate_with_five_days_is_renewed(hosts):
    request = f"openssl x509 -in {CERTIFICATE} -x509toreq -key apiserver.key -copy_extensions copy"
    sign = "openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy -days 5 -out short"
    shorten = f"{request} | {sign} && mv short {CERTIFICATE}"
    hosts.lab.inside("c", f"cd /etc/kubernetes/pki && {shorten}")
    [message] = hosts.take_messages()
    assert "Renewed the certificates of node-c" in message
    hosts.lab.inside("c", f"openssl x509 -in {CERTIFICATE} -checkend {300 * 86400}")


def test_window_backs_up_and_reboots_all_hosts_also_its_own(hosts):
    boots = read_all(hosts, "cut -d' ' -f22 /proc/1/stat")
    backups = hosts.lab.bucket.request("")
    for host in HOSTS:
        Archive(partial(hosts.lab.inside, host)).outdate("lab-ssl", suite="lab-security", postinst="touch /run/reboot-required")
    with hosts.edit_spec() as spec:
        spec["maintenance"]["window"] = time.strftime("%-M %-H * * *", time.gmtime())
    hosts.type("sloth up --yes")
    hosts.delete_home()
    [message] = hosts.take_messages()
    assert message.count("(rebooted)") == 3 and "\n" not in message
    assert read_all(hosts, "dpkg-query -W -f '${Version}' lab-ssl") == ["2"] * 3
    assert not set(boots) & set(read_all(hosts, "cut -d' ' -f22 /proc/1/stat"))
    assert hosts.lab.kubectl("get", "nodes", "-o", "name", "--field-selector", "spec.unschedulable=true") == ""
    assert hosts.lab.bucket.request("") != backups


def test_another_node_tells_of_the_one_that_did_the_rounds(hosts):
    node = hosts.read_round()["by"]
    hosts.lab.inside(node[-1], CUT)
    try:
        [message] = hosts.take_messages()
        assert f"{node}: it is unreachable" in message and "\n" not in message
        hosts.wait_for_rounds(1)
    finally:
        hosts.lab.inside(node[-1], "nft delete table inet cut")
    [message] = hosts.take_messages()
    assert f"Well again. It was: {node}" in message and "\n" not in message


def test_application_has_answered_and_a_colleagues_plan_is_empty(hosts):
    assert hosts.visits and hosts.failed_visits == []
    assert_empty_plan(hosts)
    assert hosts.messages == []


def test_stronger_keys_leave_with_their_field(hosts):
    find = f"grep -l -e 'PRIVATE KEY' -e {hosts.lab.bucket.owner_key.secret} {SECRETS}/* | wc -l || true"
    assert read_all(hosts, find) == ["2"] * 3
    with hosts.edit_spec() as spec:
        del spec["maintenance"]["prune"]
    hosts.type("sloth up --yes")
    assert read_all(hosts, find) == ["0"] * 3


def test_round_needs_no_api(hosts):
    read_all(hosts, "systemctl stop kubelet && kill -KILL $(pidof kube-apiserver)")
    [message] = hosts.take_messages()
    assert "Repaired" in message
    hosts.wait_for_rounds(1)


def test_everything_leaves_with_the_fields_and_with_down(hosts):
    with hosts.edit_spec() as spec:
        del spec["maintenance"], spec["notify"]
    hosts.type("sloth up --yes")
    assert read_all(hosts, LEFTOVERS) == [""] * 3
    with hosts.edit_spec() as spec:
        spec["maintenance"] = {"window": "0 0 29 2 *"}
    hosts.type("sloth up --yes")
    assert all(read_all(hosts, LEFTOVERS))
    hosts.type("sloth down --yes")
    assert read_all(hosts, LEFTOVERS) == [""] * 3
