"""What time does to a default cluster with one site. After each fault, only the commands that sloth prints are used."""

import base64
import re
from datetime import UTC, datetime, timedelta

import pytest
import yaml
from cryptography import x509

from tests import tools
from tests.e2e.cluster import eventually
from tests.e2e.long.addons.images import Image
from tests.e2e.long.image_disk import image_disk
from tests.e2e.test_existing_hosts import DRIVER
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
DOMAIN = "notes.example.test"
ENTRY = f"""\
- name: notes
  use: app
  values:
    image: sloth.test/notes:1
    command: busybox httpd -f -p 8000 -h /data
    port: 8000
    domain: {DOMAIN}
    volume: /data
"""
HOSTS = ("server", "worker")
LIST_CERTIFICATES = r"""find /etc/kubernetes /etc/sloth /var/lib/kubelet/pki -type f | while read -r file; do
  { cat "$file"; sed -n 's/^ *client-certificate-data: //p' "$file" | base64 -d; } | sed -n '/^-*BEGIN CERT/,/^-*END CERT/p' |
    { grep . >/run/found.pem && echo "$file $(base64 -w0 /run/found.pem)" || true; }
done"""
# The certificate that the kubelet would have if its node had been off for a year.
EXPIRE_KUBELET = """cd /var/lib/kubelet/pki
cat >/run/ca.pem
openssl pkey -in kubelet-client-current.pem >/run/key.pem
openssl req -new -key /run/key.pem -subj /O=system:nodes/CN=system:node:{node} |
  openssl x509 -req -CA /run/ca.pem -days -1 -set_serial 1 | cat - /run/key.pem >kubelet-client-old.pem
ln -sf "$PWD/kubelet-client-old.pem" kubelet-client-current.pem
rm /run/ca.pem /run/key.pem"""
# Runs a command that stores the administrator's certificate, as it was run more than a year ago.
YEAR_AGO = """"$(uv tool dir)/sloth-kubernetes/bin/python" -c 'import datetime, runpy
from sloth.certificates import admin_certificate
admin_certificate.LIFETIME = datetime.timedelta(seconds=30)
runpy.run_module("sloth", run_name="__main__")' """
# The lab's hosts share this machine's disk, so they usually evict nothing. Here they get sloth's own thresholds.
WITH_EVICTION = """\
kubelet = {key: value for key, value in profile.kubelet.items() if not key.startswith(("evictionHard", "imageGC"))}
profile = dataclasses.replace(profile, kubelet=kubelet | {"evictionPressureTransitionPeriod": "10s"})
from sloth.node_setup import labels_taints_kubelet_config as settings
hardened = settings.hardened_kubelet
settings.hardened_kubelet = lambda cluster: hardened(cluster) | settings.choose_disk_limits(cluster.fact("work-h2"), {})
original = type"""


@pytest.fixture(scope="module")
def site():
    with site_lab(HOSTS) as made, image_disk(made.lab.containers["worker"], 200) as made.disk:
        (made.laptop.programs / "driver.py").write_text(DRIVER.replace("original = type", WITH_EVICTION))
        made.point_name(DOMAIN, "worker")
        write_spec(made, "")
        made.laptop.type("sloth up --yes")
        load_image(made, "1")
        write_spec(made, ENTRY)
        made.laptop.type("sloth up --yes && sloth app exec notes -- sh -c 'printf only-copy >/data/index.html'")
        yield made


def load_image(site, tag):
    """Each tag has its own copy of the program, in a layer of its own."""
    busybox = next(tools.debian("busybox-static").rglob("bin/busybox"))
    image = Image({f"/v{tag}/busybox": busybox}, links={"/bin/busybox": f"/v{tag}/busybox", "/bin/sh": "busybox"}, command=["sh"])
    archive = image.write(f"sloth.test/notes:{tag}", site.laptop.programs)
    archive.chmod(0o644)
    site.laptop.type(f"sloth images load /lab/{archive.name}")


def write_spec(site, entries):
    site.write_spec(HOSTS, entries)
    document = yaml.safe_load((site.laptop.home / "sloth.yaml").read_text())
    del document["spec"]["backup"]
    site.laptop.write("sloth.yaml", yaml.safe_dump(document))


def require_site(site):
    def check():
        assert site.neighbour.get(f"https://{DOMAIN}", site.authority) == "only-copy"

    eventually(check, 600, every=3)


def await_advice(site, command):
    """Wait until `sloth status` leads to this command."""

    def check():
        assert command in site.laptop.type("sloth status", code=None)

    eventually(check, 300, every=5)


def read_expiry(site):
    user = yaml.safe_load(site.laptop.type("sloth kubeconfig 2>/dev/null", quiet=True))["users"][0]["user"]
    return x509.load_pem_x509_certificate(base64.b64decode(user["client-certificate-data"])).not_valid_after_utc


def test_every_certificate_on_the_nodes_outlasts_three_years(site):
    require_site(site)
    for host in HOSTS:
        files = dict(line.split() for line in site.lab.inside(host, LIST_CERTIFICATES).splitlines())
        certificates = {file: x509.load_pem_x509_certificates(base64.b64decode(text)) for file, text in files.items()}
        limit = datetime.now(UTC) + timedelta(days=9 * 365)
        short = [file for file, found in certificates.items() if any(each.not_valid_after_utc < limit for each in found)]
        assert len(files) >= (15 if host == "server" else 3)
        assert all("/kubelet-client-" in file for file in short), short
        assert "rotateCertificates: true" in site.lab.inside(host, "cat /var/lib/kubelet/config.yaml")
    assert f"kubeconfig expires on {read_expiry(site):%Y-%m-%d}" in site.laptop.type("sloth certs check")
    assert read_expiry(site) < datetime.now(UTC) + timedelta(days=366)


def test_image_without_a_shell_keeps_its_declared_directory(site, tmp_path):
    def check_page(text):
        assert site.neighbour.get("http://bare.example.test", site.authority) == text

    (tmp_path / "index.html").write_text("shipped")
    files = {"/httpd": next(tools.debian("busybox-static").rglob("bin/busybox")), "/data/index.html": tmp_path / "index.html"}
    image = Image(files, "65534", command=["/httpd", "-f", "-p", "8000", "-h", "/data"], volumes=["/data"])
    site.lab.import_image(image.write("sloth.test/bare:1", tmp_path))
    site.point_name("bare.example.test", "worker")
    entry = "- {name: bare, use: app, values: {image: sloth.test/bare:1, port: 8000, domain: bare.example.test}}\n"
    write_spec(site, ENTRY + entry)
    assert "keeps /data" in site.laptop.type("sloth up --yes")
    eventually(lambda: check_page("shipped"), 120, every=2)
    site.lab.inside("worker", "printf written >/opt/local-path-provisioner/*_bare-data/.folders/.image%data/index.html")
    site.laptop.type("sloth app restart bare")
    eventually(lambda: check_page("written"), 120, every=2)


def test_commands_work_after_the_kubeconfig_in_the_state_has_expired(site):
    site.laptop.type(f"{YEAR_AGO} state refresh && sleep 30")
    assert "notes-" in site.laptop.type("sloth kube get pods -n notes")
    assert read_expiry(site) > datetime.now(UTC) + timedelta(days=360)
    assert read_expiry(site) != read_expiry(site), "the state still has the expired certificate"
    site.laptop.type("sloth plan && sloth up --yes")
    assert read_expiry(site) == read_expiry(site) > datetime.now(UTC) + timedelta(days=360)


def test_up_renews_the_one_year_certificates_of_an_older_cluster(site):
    config = "sed /^certificateValidityPeriod/d /etc/kubernetes/sloth-kubeadm.yaml"
    site.lab.inside("server", f"kubeadm certs renew all --config <({config})")
    assert "enew certificates" in site.laptop.type("sloth plan")
    site.laptop.type("sloth up --yes")
    assert not re.search(r"apiserver .* 36[45] ", site.laptop.type("sloth certs check"))
    assert "enew certificates" not in site.laptop.type("sloth plan")
    require_site(site)


def test_kubelets_that_have_missed_their_renewal_log_in_again(site):
    authority = site.lab.inside("server", "cat /etc/kubernetes/pki/ca.crt /etc/kubernetes/pki/ca.key")
    for host, node in zip(HOSTS, ("control-h1", "work-h2"), strict=True):
        site.lab.inside(host, EXPIRE_KUBELET.format(node=node), authority)
        site.lab.inside(host, "systemctl restart kubelet")
    site.lab.inside("server", "pkill -KILL -x kube-apiserver; pkill -KILL -x etcd")  # as after a boot: nothing starts them
    await_advice(site, "sloth recover")
    assert "--replace" not in site.laptop.type("sloth recover --yes")
    eventually(lambda: site.laptop.type("sloth recover --dry-run"), 300, every=5)
    require_site(site)


@pytest.mark.parametrize("host", HOSTS)
def test_damaged_containerd_gets_its_images_back(site, host):
    database = "/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db"
    site.lab.inside(host, f"dd if=/dev/zero of={database} bs=8k count=1 conv=notrunc; systemctl restart containerd")
    await_advice(site, "sloth recover")
    assert "containerd's database is damaged" in site.laptop.type("sloth recover --yes")
    require_site(site)
    eventually(lambda: site.laptop.type("sloth recover --dry-run"), 300, every=5)
    assert site.lab.inside(host, "pgrep -cf '^busybox httpd|^etcd '") == "1", "the old process must have ended"


def test_loaded_image_survives_a_power_cut(site):
    load_image(site, "2")
    site.disk.cut_power()
    require_site(site)
    site.laptop.type("sloth app deploy notes sloth.test/notes:2 --yes")
    require_site(site)


def test_filling_disk_is_reported_before_pods_are_evicted(site):
    def find_disk_finding(percent):
        site.disk.leave_free(percent)
        return "".join(
            re.findall(r"(?m)^.*work-h2.*of the space of /var/lib/containerd", site.laptop.type("sloth status", code=None))
        )

    def check_eviction():
        assert "Pending" in site.lab.kubectl("get", "pods", "--namespace=notes")

    assert not find_disk_finding(14)  # 28 GiB
    assert "warning" in find_disk_finding(7)
    assert "warning" in find_disk_finding(3)
    require_site(site)
    assert "critical" in find_disk_finding(2)
    eventually(check_eviction, 180, every=3)
    site.disk.empty()
    require_site(site)


def test_damaged_etcd_on_the_only_server_leads_to_the_restore(site):
    site.laptop.type("sloth backup create")
    database = "/var/lib/etcd/member/snap/db"
    site.lab.inside("server", f"pkill -KILL -x etcd; dd if=/dev/zero of={database} bs=8k count=1 conv=notrunc")
    await_advice(site, "sloth recover")

    def check_advice():
        said = site.laptop.type("sloth recover --yes", code=None)
        assert "etcd member is damaged" in said and "next: sloth backup restore" in said

    eventually(check_advice, 300, every=5)
    site.laptop.type("sloth backup restore --yes")
    require_site(site)
