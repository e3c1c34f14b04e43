"""Two people run a cluster on real hosts, and lose everything but the first day's export and an SSH key.

The tests build on each other.
"""

import json
import os
import shlex
import shutil
import tempfile
import threading
import time
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import pytest
import yaml

from sloth.files.data_and_cache_directories import cache_dir
from sloth.node_setup.state_copy import LOCK_FILE
from sloth.ssh.keys import generate_key_pair
from tests.e2e.cluster import eventually
from tests.home.mirror import fill_mirror
from tests.mirrored import mirror
from tests.realistic_lab.lab import realistic_lab
from tests.realistic_lab.laptop import HOME

pytestmark = pytest.mark.timeout(1800)
HOSTS = ("a", "b", "spare")
ADDONS = [{"name": name, "enabled": False} for name in ("metrics-server", "network-policy")]  # to save time
LOGIN = {"user": "root", "key": {"file": "~/.ssh/id_ed25519"}, "knownHosts": "~/.ssh/known_hosts"}
GREETING = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "greeting", "namespace": "default"}}
API_SERVER = "/etc/kubernetes/manifests/kube-apiserver.yaml"
DOMAIN = "shop.example.test"
# Like an application, the site has no token. A restart would stop its only pod. Traefik's image serves as a web server.
SITE = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      automountServiceAccountToken: false
      containers: [{name: web, image: IMAGE, imagePullPolicy: Never, args: [--ping]}]
"""


class Person:
    """A home on the lab's laptop. All homes share the cache of downloads, and nothing else."""

    def __init__(self, lab, name):
        self.lab, self.name = lab, name

    def move_in(self, key):
        laptop, hosts = self.lab.laptop, self.lab.hosts
        laptop.type(f"mkdir -p {self.name}/.ssh {self.name}/shop")
        laptop.write(f"{self.name}/.ssh/id_ed25519", key)
        laptop.write(f"{self.name}/.ssh/known_hosts", "".join(f"{hosts.addresses[x]} {hosts.keys[x].strip()}\n" for x in HOSTS))
        laptop.write(f"{self.name}/.gitconfig", f"[user]\nname = {self.name}\nemail = {self.name}@example.org\n")
        return self

    def type(self, line, code=0):
        variables = f"HOME={HOME}/{self.name} SLOTH_CACHE_DIR={HOME}/.cache/sloth SLOTH_EXPORT_PASSPHRASE='kept in the safe'"
        return self.lab.laptop.type(f"export {variables}; cd ~/shop || exit\n{line}", code)

    def ask(self, line):
        self.type(f"{line} --json >~/answer.json", code=None)
        return json.loads(self.type("cat ~/answer.json"))

    def list_errors(self, line):
        return {error["code"] for error in self.ask(line)["errors"]}

    def read_spec(self):
        return yaml.safe_load(self.type("cat sloth.yaml"))

    @contextmanager
    def change_spec(self):
        """Let the block edit the spec; then apply and push it."""
        document = self.read_spec()
        yield document["spec"]
        self.lab.laptop.write(f"{self.name}/shop/sloth.yaml", yaml.safe_dump(document, sort_keys=False))
        self.type("sloth up --yes && git add -A && git commit -qm change && git push -qu origin HEAD")

    @contextmanager
    def hold_lock(self):
        """Keep a changing command running during the block."""
        wait = shlex.quote("touch /run/held; while [ -e /run/held ]; do sleep 0.2; done")
        self.type(f"rm -f ~/exit; (sloth nodes exec --pool work -- {wait}; echo $? >~/exit) >~/held.log 2>&1 &")
        try:
            eventually(lambda: self.lab.inside("b", "test -e /run/held"), timeout=120, every=1)
            yield
        finally:
            self.lab.inside("b", "rm -f /run/held")
            eventually(lambda: self.type("cat ~/held.log; test -s ~/exit"), timeout=120, every=1)
        assert self.type("cat ~/exit").strip() == "0"


@pytest.fixture(scope="module")
def lab():
    # The image of Traefik is not upstream's, so it must not get into this machine's mirror.
    with tempfile.TemporaryDirectory(prefix="team-", dir=cache_dir()) as folder:
        artifacts = shutil.copytree(mirror(), Path(folder) / "mirror", copy_function=os.link)
        fill_mirror(artifacts, [], ["traefik"])
        with realistic_lab(HOSTS, artifacts) as made:
            yield made


@pytest.fixture(scope="module")
def alice(lab):
    person = Person(lab, "alice").move_in((lab.folder / "id").read_text())
    lab.write_spec(["a", "b"], {}, addons=ADDONS, providers={"ssh": LOGIN})
    person.type(f"git init -q --bare {HOME}/origin && git clone -q {HOME}/origin . && mv {HOME}/sloth.yaml .")
    with person.change_spec() as spec:
        for pool in spec["pools"]:
            del pool["hosts"][0]["hostKey"]  # reinstalled hosts have other keys, and need no edit then
    person.type(f"sloth state export {HOME}/first-day.sloth")
    return person


@pytest.fixture(scope="module")
def bob(lab, alice):
    key = generate_key_pair("bob")
    with alice.change_spec() as spec:
        spec["host"] = {"authorizedKeys": [key.public.strip()]}
    person = Person(lab, "bob").move_in(key.private.reveal())
    person.type(f"git clone -q {HOME}/origin .")
    return person


def read_lease_holder(lab):
    return lab.kubectl("get", "lease", "sloth", "-n", "kube-system", "-o", "jsonpath={.spec.holderIdentity}")


def read_secret(lab, name):
    return lab.kubectl("get", "secret", name, "-o", "go-template={{.data.word | base64decode}}")


def list_nodes(lab):
    return lab.kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}").split()


def assert_idle(person):
    data = person.ask("sloth up --yes")["data"]
    assert (data["changed"], list(data["round_trips"].values())) == (
        [],
        [2, 2],
    )  # the inspection, and the comparison of spec.host


def test_colleague_needs_the_repository_and_their_own_key(alice, bob):
    assert bob.type("id -u").strip() != "0"
    assert "work-h2" in bob.type("sloth kube get nodes")
    bob.type("rm -r ~/.local/share/sloth")
    assert len(bob.ask("sloth status")["data"]["nodes"]) == 2
    assert_idle(bob)
    assert_idle(alice)
    assert bob.type("git status --porcelain") == ""


def test_lease_keeps_the_second_computer_out(lab, alice, bob):
    with alice.hold_lock():
        assert "operator on laptop" in read_lease_holder(lab)
        assert bob.list_errors("sloth certs rotate --encryption-key --yes") == {"state/locked"}
    assert read_lease_holder(lab) == ""


def test_lock_file_does_so_while_the_api_is_down(lab, alice, bob):
    lab.inside("a", f"mv {API_SERVER} /etc/kubernetes/")
    try:
        eventually(lambda: lab.inside("a", "! grep -qsx kube-apiserver /proc/[0-9]*/comm"), timeout=180, every=2)
        with bob.hold_lock():
            assert "operator on laptop" in lab.inside("a", f"cat {LOCK_FILE}")
            assert alice.list_errors("sloth nodes exec true") == {"state/locked"}
    finally:
        lab.inside("a", f"mv /etc/kubernetes/kube-apiserver.yaml {API_SERVER}")
        eventually(lambda: lab.kubectl("get", "--raw", "/readyz"), timeout=300, every=2)
    eventually(lambda: alice.type("sloth up --yes"), timeout=300, every=5)


def test_commands_of_the_same_moment_do_not_overlap(alice, bob):
    line = "sloth nodes exec --pool work --json -- 'mkdir /run/alone && sleep 3 && rmdir /run/alone' >~/race.json"
    alice.type(f"{line} &\nexport HOME={HOME}/bob; cd ~/shop; {line}; wait")
    answers = [json.loads(person.type("cat ~/race.json")) for person in (alice, bob)]
    ends = {answer["errors"][0]["code"] if answer["errors"] else answer["data"]["worst"] for answer in answers}
    assert ends in ({0}, {0, "state/locked"})


def test_changes_in_turn_survive_an_old_copy_of_a_home(lab, alice, bob):
    lab.kubectl("create", "secret", "generic", "early", "--from-literal=word=first")
    lab.laptop.type("cp -a alice before-rotation && cp -a alice before-replacement")
    bob.type("sloth certs rotate --encryption-key --yes")
    assert "caught up" in Person(lab, "before-rotation").type("sloth up --yes")
    assert read_secret(lab, "early") == "first"
    with alice.change_spec() as spec:
        spec["pools"][1]["hosts"] = [{"name": "h3", "address": lab.hosts.addresses["spare"]}]
    assert Person(lab, "before-replacement").list_errors("sloth up"), "its old spec would take the new node away"
    assert (list_nodes(lab), read_secret(lab, "early")) == (["control-h1", "work-h3"], "first")
    bob.type("git pull -q && mkdir greeting")
    lab.laptop.write("bob/shop/greeting/map.yaml", yaml.safe_dump(GREETING))
    with bob.change_spec() as spec:
        spec["addons"].append({"name": "greeting", "path": "greeting"})
    alice.type("git pull -q && sloth up --yes")
    assert_idle(alice)
    assert_idle(bob)


@contextmanager
def visit_steadily(addresses):
    """Request the site at each address five times a second. Yields the results by address, as (time, success)."""
    results, ended = {address: [] for address in addresses}, threading.Event()

    def visit(address):
        while not ended.wait(0.2):
            results[address].append((time.monotonic(), is_served(address)))

    threads = [threading.Thread(target=visit, args=(address,)) for address in addresses]
    for thread in threads:
        thread.start()
    try:
        yield results
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def is_served(address):
    with closing(HTTPConnection(address, timeout=2)) as connection:
        try:
            connection.request("GET", "/ping", headers={"Host": DOMAIN})
            return connection.getresponse().status == 200
        except (OSError, HTTPException):
            return False


def list_serving_nodes(lab):
    """Start the site, and return the addresses at which the site answers."""
    pods = json.loads(lab.kubectl("get", "pods", "-A", "-o", "json"))["items"]
    proxies = [pod for pod in pods if pod["metadata"]["name"].startswith("traefik")]
    lab.kubectl("apply", "-f", "-", stdin=SITE.replace("IMAGE", proxies[0]["spec"]["containers"][0]["image"]))
    lab.kubectl("expose", "deployment", "site", "--port=8080")
    lab.kubectl("create", "ingress", "site", f"--rule={DOMAIN}/*=site:8080")
    addresses = [address for host, address in lab.hosts.addresses.items() if "traefik" in list_programs(lab, host)]

    def check():
        assert addresses and all(map(is_served, addresses))

    eventually(check, timeout=180, every=1)
    return addresses


def list_programs(lab, host):
    return lab.inside(host, "cat /proc/[0-9]*/comm 2>/dev/null || true").split()


def test_one_command_removes_a_colleague_and_continues_after_an_interruption(lab, alice, bob):
    key = generate_key_pair("carol@home")
    with alice.change_spec() as spec:
        spec["host"]["authorizedKeys"].append(key.public)
        spec["addons"].append({"name": "traefik"})
    carol = Person(lab, "carol").move_in(key.private.reveal())
    carol.type(
        f"git clone -q {HOME}/origin . && sloth kubeconfig >~/kubeconfig && sloth kube get nodes --kubeconfig ~/kubeconfig"
    )
    bob.type("git pull -q && sloth kubeconfig --merge")
    alice.type("sloth kubeconfig --merge && sloth backup create")
    addresses = list_serving_nodes(lab)
    site = lab.kubectl("get", "pods", "-l", "app=site", "-o", "name")
    assert carol.list_errors("sloth offboard carol --yes") == {"offboard/own-key"}
    plan = alice.type("sloth offboard carol --dry-run")
    assert f"these sites are interrupted: {DOMAIN}" in plan and "default/site" not in plan

    with visit_steadily(addresses) as results:
        alice.type(
            "sloth offboard carol --yes >~/first.log 2>&1 &\n"
            "while kill -0 $! && ! grep -q 'trust the old and the new' ~/first.log; do sleep 1; done\n"
            "kill -TERM $!; wait $! || true"
        )
        first, second = alice.type("cat ~/first.log"), alice.type("sloth offboard carol --yes")
    print(plan, first, second, sep="\n")
    for address, visits in results.items():
        failed = [round(at - visits[0][0]) for at, is_ok in visits if not is_ok]
        print(f"{address}: {len(failed)} of {len(visits)} requests failed, in the seconds {sorted(set(failed))}")
    assert "step 1 of 6: sloth certs rotate --ca" in second
    assert lab.kubectl("get", "pods", "-l", "app=site", "-o", "name") == site and all(map(is_served, addresses))
    assert "rejected the login" in carol.type("sloth nodes exec true", code=13)
    carol.type("! sloth kube get nodes --kubeconfig ~/kubeconfig")
    alice.type("sloth kube get nodes --kubeconfig ~/.kube/config && git commit -qam offboard && git push -q")
    bob.type("git pull -q && sloth status && sloth kubeconfig --merge && sloth kube get nodes --kubeconfig ~/.kube/config")
    assert_idle(bob)
    log = alice.type("sloth audit show --last 0")
    print(log)
    assert log.count("sloth offboard carol --yes") == 2
    assert "operator@laptop" in alice.type("sloth audit show --api --kind daemonsets.apps --last 1000")
    lab.kubectl("delete", "deployment,service,ingress", "site")


def test_removed_key_ends_the_access(alice, bob):
    with alice.change_spec() as spec:
        del spec["host"]
    assert bob.list_errors("sloth up --yes") == {"connect/auth-refused"}


def test_first_days_export_brings_back_the_last_day(lab, alice):
    lab.kubectl("create", "secret", "generic", "late", "--from-literal=word=last")
    alice.type("sloth backup create")
    last_spec = alice.read_spec()
    lab.laptop.type("cp -p alice/.ssh/id_ed25519 safe && rm -rf alice bob before-rotation before-replacement origin")
    lab.reinstall_hosts()
    heir = Person(lab, "heir").move_in((lab.folder / "id").read_text())
    heir.type(f"cp -p {HOME}/safe ~/.ssh/alice")  # `offboard` has replaced the export's backup key, so the key file must help
    heir.type(f"sloth state import {HOME}/first-day.sloth")
    known = heir.type("cat ~/.ssh/known_hosts")
    heir.type(f"sed -i 's|ssh-ed25519 .*|{generate_key_pair().public.strip()}|' ~/.ssh/known_hosts")
    assert "connect/host-key-mismatch" in heir.list_errors("sloth backup restore --yes")
    lab.laptop.write("heir/.ssh/known_hosts", known)
    said = heir.type("sloth backup restore --yes")
    assert "Kubernetes is unreachable" not in said and "certs rotate" not in said
    assert (heir.read_spec(), yaml.safe_load(heir.type("cat greeting/map.yaml"))) == (last_spec, GREETING)
    assert (list_nodes(lab), read_secret(lab, "early"), read_secret(lab, "late")) == (["control-h1", "work-h3"], "first", "last")
    assert "greeting" in lab.kubectl("get", "configmaps", "-o", "name")
    assert "greeting" in heir.ask("sloth status")["data"]["addons"]


def test_down_leaves_no_state_on_the_hosts(lab):
    lab.inside("a", "test -s /var/lib/sloth/state-copy/state")
    Person(lab, "heir").type("sloth down --yes")
    for host in HOSTS:
        assert lab.inside(host, "[ ! -e /var/lib/sloth ] || find /var/lib/sloth") == ""
