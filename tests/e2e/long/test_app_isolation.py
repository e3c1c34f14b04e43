"""Two applications and a tenant on two real nodes, with kube-router and Traefik. The tests of a class build on each other."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab.miniflux import Visitor
from tests.realistic_lab.pipeline_site import DOMAIN, IMAGE, PIPELINE, write_image
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
HOSTS = ("server", "worker")
RELEASE = "da5bc58e"  # 0.4.0
SECOND_DOMAIN = "store.example.test"
REFERENCE = Path(__file__).parents[3] / "addons/app/README.md"
TARGETS = {"shop": ("shop", 8000), "shop-db": ("shop", 5432), "blog": ("blog", 8000), "portal": ("agency", 8000)}
SOURCES = ("shop", "blog", "portal", "Traefik", "Prometheus")
# Without the isolation, only the tenant's own policies refuse anything.
OPEN = {(source, target): (source == "portal") == (target == "portal") for source in SOURCES for target in TARGETS}
# One attempt for each address, as migration tools make it.
CONNECT = 'IO::Socket::INET->new(PeerAddr => $_, Timeout => 3) or die "$_: $!\\n" for @ARGV; print "connected\\n"'
LEVEL = r"--output=jsonpath={.metadata.labels.pod-security\.kubernetes\.io/enforce}"


def connect(*addresses):
    return ["perl", "-MIO::Socket::INET", "-e", CONNECT.replace("$", "$$"), *addresses]


def place(kind, name, node):
    """Return a patch that puts the pods on a node, so that connections cross both nodes."""
    spec = {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": node}}}}
    spec |= {"minReadySeconds": 0} if kind == "Deployment" else {}
    return {"kind": kind, "name": name, "patch": {"spec": {"jobTemplate": {"spec": spec}} if kind == "CronJob" else spec}}


def describe_entries(**shop):
    def entry(name, namespace, node, *patches, **values):
        patches = [place("Deployment", name, node), *patches]
        return {
            "name": name,
            "use": "app",
            "namespace": namespace,
            "values": {"image": f"{IMAGE}:1", **values},
            "patches": patches,
        }

    def with_database(name, *others):
        addresses = (f"{name}-db:5432", *others)
        job = {"schedule": "0 0 29 2 *", "command": connect(*addresses, f"{name}:8000")}
        return {"port": 8000, "database": "postgres", "migrate": connect(*addresses), "jobs": {"check": job}}

    placed = [place("StatefulSet", "shop-db", "control-h1"), place("Job", "shop-migration", "work-h2")]
    return [
        entry("cache", "shop", "work-h2", port=8000),
        entry("shop", "shop", "work-h2", *placed, **{**with_database("shop", "cache:8000"), "domain": DOMAIN, **shop}),
        entry("blog", "blog", "control-h1", ports={"tcp": {"port": 8000, "public": 2222}}),
        entry("portal", "agency", "work-h2", **with_database("portal"), user=1000),
    ]


def write_spec(site, entries, **fields):
    control, worker = ({"name": f"h{number}", **site.lab.describe_host(host)} for number, host in enumerate(HOSTS, 1))
    pools = [
        {"name": "control", "role": "control-plane", "provider": "ssh", "schedulable": True, "hosts": [control]},
        {"name": "work", "role": "worker", "provider": "ssh", "hosts": [worker]},
    ]
    addons = [site.describe_acme(), {"name": "metrics-server", "enabled": False}, *entries]
    site.lab.write_spec(HOSTS, {}, pools=pools, kubernetes=site.registry.describe(), addons=addons, **fields)


@contextmanager
def create_cluster(release=""):
    """Yield a cluster with the spec of 0.4.0, which this checkout or an earlier release has created."""
    with site_lab(HOSTS) as site:
        registry = site.start_registry()
        for tag in "12":
            registry.push(write_image(site.lab.folder, tag), "shop", tag)
        for domain in (DOMAIN, SECOND_DOMAIN):
            site.point_name(domain, "server")
        command = site.laptop.install_release(release) if release else "sloth"
        write_spec(site, describe_entries(), **({} if release else {"isolateApplications": False}))
        site.laptop.type(f"{command} up --yes")
        site.lab.kubectl("label", "namespace", "agency", "sloth.dev/tenant=agency")
        site.laptop.type(f"{command} tenants create agency")
        site.lab.kubectl("create", "namespace", "monitoring")
        run = ("run", "prometheus", "--namespace=monitoring", f"--image={IMAGE}:1", "--labels=app=prometheus")
        eventually(lambda: site.lab.kubectl(*run))
        site.lab.kubectl("wait", "pod/prometheus", "--namespace=monitoring", "--for=condition=Ready", "--timeout=300s")
        yield site


def read(site, *words):
    return json.loads(site.lab.kubectl("get", *words, "--output=json"))


def can_connect(site, source, address):
    if source == "Traefik":  # its image has no other program
        command = f"nsenter --net --target $(pidof -s traefik) timeout 3 bash -c '</dev/tcp/{address.replace(':', '/')}'"
        return site.lab.inside("server", f"{command} && echo yes || echo no") == "yes"
    namespace, pod = ("monitoring", "prometheus") if source == "Prometheus" else (TARGETS[source][0], f"deployment/{source}")
    script = 'print IO::Socket::INET->new(PeerAddr => $ARGV[0], Timeout => 3) ? "yes" : "no"'
    return site.lab.kubectl("exec", f"--namespace={namespace}", pod, "--", *connect()[:3], script, address) == "yes"


def assert_connections(site, wanted):
    addresses = {
        name: f"{read(site, 'service', name, f'--namespace={namespace}')['spec']['clusterIP']}:{port}"
        for name, (namespace, port) in TARGETS.items()
    }

    def compare():
        with ThreadPoolExecutor(4) as pool:
            found = pool.map(lambda pair: can_connect(site, pair[0], addresses[pair[1]]), wanted)
            assert dict(zip(wanted, found, strict=True)) == wanted

    eventually(compare, 90)


def read_documented_table():
    head, _, *rows = re.search(r"^\| From \|.*\n(\|.*\n)+", REFERENCE.read_text(), re.MULTILINE)[0].replace("`", "").splitlines()
    targets = re.findall(r"to (\S+)", head)
    cells = ([cell.strip() for cell in row.strip("|").split("|")] for row in rows)
    return {(source, to): word == "yes" for source, *words in cells for to, word in zip(targets, words, strict=True)}


def assert_public(site, domain):
    address = site.lab.hosts.addresses["server"]
    eventually(lambda: Visitor(domain, address, site.authority).request("/"), 180, every=2)
    eventually(lambda: site.laptop.type(f"curl --fail --silent --max-time 5 http://{address}:2222/"))


def run_jobs(site, namespace, name, count, *, waits=True):
    """Run the scheduled job, and return how many runs have succeeded. Each run has exactly one pod."""
    spec = read(site, "cronjob", f"{name}-check", f"--namespace={namespace}")["spec"]["jobTemplate"]["spec"]
    if not waits:
        del spec["template"]["spec"]["initContainers"]
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"generateName": "trial-", "namespace": namespace}, "spec": spec}

    def run(_number):
        created, status = site.lab.kubectl("create", "--filename=-", "--output=name", stdin=json.dumps(job)), {}

        def has_ended():
            status.update(read(site, created, f"--namespace={namespace}")["status"])
            assert status.get("succeeded", 0) + status.get("failed", 0) == 1

        eventually(has_ended, 180, every=2)
        site.lab.kubectl("delete", created, f"--namespace={namespace}")
        return status.get("succeeded", 0)

    with ThreadPoolExecutor(2) as pool:
        succeeded = sum(pool.map(run, range(count)))
    print(f"{name}: {succeeded} of {count} jobs succeeded {'with' if waits else 'without'} the wait", flush=True)
    return succeeded


def list_containers(site):
    pods = [pod for namespace in ("shop", "blog", "agency") for pod in read(site, "pods", f"--namespace={namespace}")["items"]]
    # cert-manager deletes its solver by itself once the certificate is issued.
    pods = [pod for pod in pods if "acme.cert-manager.io/http01-solver" not in pod["metadata"]["labels"]]
    return {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0]["containerID"] for pod in pods}


def list_open(site):
    findings = json.loads(site.laptop.type("sloth scan --output json 2>/dev/null", code=None, quiet=True))["data"]["findings"]
    return {each["subject"] for each in findings if each["check"] == "exposure/open-application"}


@pytest.fixture(scope="class")
def site(request):
    with create_cluster(request.cls.release) as made:
        yield made


class TestNewCluster:
    release = ""

    def test_a_spec_that_opts_out_keeps_every_connection_and_scan_says_so(self, site):
        assert_connections(site, OPEN)
        assert {"shop/shop", "shop/shop-db", "shop/cache", "blog/blog"} <= list_open(site)

    def test_the_line_gives_the_documented_connections(self, site):
        write_spec(site, describe_entries(allowFrom=["blog"], domain=[DOMAIN, SECOND_DOMAIN]), isolateApplications=True)
        assert "the pods of shop are replaced, because they drop" in site.laptop.type("sloth plan")
        site.laptop.type("sloth up --yes")
        table = read_documented_table()
        assert table.keys() == OPEN.keys()
        assert_connections(site, table)
        assert site.lab.kubectl("get", "namespace", "shop", LEVEL) == "baseline"
        status = site.lab.kubectl("exec", "--namespace=shop", "deployment/shop", "--", "cat", "/proc/1/status")
        assert not int(re.search(r"CapBnd:\s+(\w+)", status)[1], 16) & 1 << 13  # CAP_NET_RAW
        assert list_open(site) == set()
        site.laptop.type("sloth plan --exit-code")

    def test_a_new_certificate_the_public_port_psql_and_backups_work(self, site):
        assert_public(site, SECOND_DOMAIN)
        assert "42" in site.laptop.type("sloth app psql shop -- -c 'select 6 * 7'")
        site.laptop.type("sloth backup create")

    def test_ask_names_the_value_that_allows_a_connection(self, site):
        answer = site.laptop.type("sloth ask 'why can blog/blog not reach shop/shop-db'", code=None)
        assert "add `blog` to the value `database.allowFrom` of shop" in " ".join(answer.split())

    def test_twenty_jobs_succeed(self, site):
        run_jobs(site, "shop", "shop", 4, waits=False)  # for the log: how often the delay matters on this machine
        assert run_jobs(site, "shop", "shop", 20) == 20
        assert run_jobs(site, "agency", "portal", 4) == 4

    def test_twenty_deploys_and_commands_succeed(self, site):
        site.laptop.type("sloth app grant shop --user ci > ci.kubeconfig")
        for number in range(20):
            deploy = f"{PIPELINE} deploy --kubeconfig ../ci.kubeconfig" if number % 5 else "sloth app deploy"
            site.laptop.type(f"{deploy} shop {IMAGE}:{2 - number % 2}")
        command = f"run shop --kubeconfig ../ci.kubeconfig -- perl -MIO::Socket::INET -e '{CONNECT}' shop-db:5432 cache:8000"
        assert "connected" in site.laptop.type(f"{PIPELINE} {command}")
        for tag in "21":
            site.laptop.type(f"sloth app deploy portal {IMAGE}:{tag}")
        site.laptop.type("sloth plan --exit-code")

    def test_opting_out_opens_all_again(self, site):
        write_spec(site, describe_entries(domain=[DOMAIN, SECOND_DOMAIN]), isolateApplications=False)
        site.laptop.type("sloth up --yes")
        assert_connections(site, OPEN)
        levels = {name: site.lab.kubectl("get", "namespace", name, LEVEL) for name in ("blog", "shop", "agency")}
        assert levels == {"blog": "", "shop": "baseline", "agency": "baseline"}  # a credential and a tenant need the level


class TestReleasedCluster:
    release = RELEASE

    def test_up_isolates_and_keeps_every_container(self, site):
        assert_connections(site, OPEN)
        before = list_containers(site)
        assert "lose access to shop" in site.laptop.type("sloth plan")
        assert "migration" not in site.laptop.type("sloth up --yes")
        assert list_containers(site) == before
        assert_connections(site, read_documented_table() | {("blog", "shop"): False})
        assert_public(site, DOMAIN)

    def test_a_call_in_the_spec_is_allowed(self, site):
        entries = describe_entries()
        entries[2]["values"]["env"] = {"SHOP_URL": "http://shop.shop:8000"}
        write_spec(site, entries)
        site.laptop.type("sloth up --yes")
        assert_connections(site, read_documented_table())

    def test_a_tenant_s_jobs_and_deploys_succeed(self, site):
        site.lab.kubectl("label", "namespace", "agency", "--overwrite", "pod-security.kubernetes.io/enforce=restricted")
        assert run_jobs(site, "agency", "portal", 4) == 4
        site.laptop.type(f"sloth app deploy portal {IMAGE}:2")
        site.laptop.type("sloth plan --exit-code")
