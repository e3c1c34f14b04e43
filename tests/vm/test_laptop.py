"""Provider `local` as on a user's Linux laptop: cgroup v2, privileged containers, and `br_netfilter` not loaded.

sloth itself runs in the guest, as a user in the group `docker`. Its artifacts and the node image are made outside.
"""

import json
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from sloth.config.load import load
from sloth.runtime.fetch_node_artifacts import mirror_dir, prepare_delivery, with_default_addons
from sloth.runtime.kubernetes_version import choose_cluster_version
from tests.doctor_on_apt import fix_docker
from tests.e2e.cluster import docker, eventually
from tests.unit.providers.local.conftest import part
from tests.vm import debian, network
from tests.vm.machine import PATIENCE, TIMEOUT_FACTOR, USER, Machine

pytestmark = pytest.mark.timeout(4 * PATIENCE)
ROOT = Path(__file__).parents[2]
HOME = f"/home/{USER}"
SLOTH = f"SLOTH_TIMEOUT_FACTOR={TIMEOUT_FACTOR} /usr/local/bin/sloth"
ADDONS = """  addons:
    - {name: metrics-server, enabled: false}
    - {name: local-path, enabled: false}
    - {name: network-policy, enabled: false}
"""


def install_sloth(guest):
    """This checkout as a wheel, with its pinned dependencies, in /opt/sloth."""
    guest.chroot("python3 -m venv --without-pip /opt/sloth")
    [site] = guest.root.glob("opt/sloth/lib/python*/site-packages")
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", guest.folder], cwd=ROOT, check=True)
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--no-deps", "--only-binary=:all:"]
    pip += ["--target", site, "--python-version", site.parent.name.removeprefix("python")]
    for source in (["--requirement", ROOT / "requirements/runtime.txt"], guest.folder.glob("*.whl")):
        subprocess.run([*pip, *source], check=True, umask=0o022)
    guest.write({"/usr/local/bin/sloth": "#!/opt/sloth/bin/python\nfrom sloth.cli.entry import run\nrun()\n"})
    guest.chroot("chmod +x /usr/local/bin/sloth; python3 -m compileall -q /opt/sloth/lib")


def copy_artifacts(guest, delivery):
    """Fill the user's cache, as an earlier run would have."""
    mirror = guest.root / "srv/mirror"
    files = ["index.json", *(each.file for each in (*delivery.artifacts, *delivery.files))]
    mirror.mkdir()
    subprocess.run(["cp", "--parents", *files, mirror], cwd=mirror_dir(), check=True)
    guest.chroot(f"chmod -R a+rX /srv/mirror; usermod --append --groups docker {USER}")
    guest.chroot(f"cd {HOME}; chown {USER} sloth.yaml; runuser --user {USER} -- env {SLOTH} mirror create")


@contextmanager
def run_engine(data):
    """A Docker engine of this machine that keeps its images in that folder; yields the option that selects it."""
    with tempfile.TemporaryDirectory(prefix="sloth-") as folder:
        host = f"--host=unix://{folder}/socket"
        config = {"data-root": str(data), "exec-root": folder, "pidfile": f"{folder}/pid", "storage-driver": "overlay2"}
        config |= {"bridge": "none", "iptables": False, "ip-forward": False, "containerd-namespace": "sloth-vm"}
        Path(folder, "config").write_text(json.dumps(config))
        command = ["setpriv", "--pdeathsig", "TERM", "unshare", "--mount", "dockerd", host, f"--config-file={folder}/config"]
        with subprocess.Popen([*command, "--log-level=error"]) as engine:

            def answers():
                assert subprocess.run(["docker", host, "version"], capture_output=True, check=False).returncode == 0

            try:
                eventually(answers)
                yield host
            finally:
                engine.terminate()


def load_node_image(guest, delivery):
    """Bake it here and put it into the guest's Docker. The image notes whether its engine can run privileged containers."""
    image = part("image").NodeImage(part("docker").Docker(), lambda _: None, delivery)
    image.ensure()
    label = f"LABEL {part('labels').MODE}={part('profile').PRIVILEGED}"
    with run_engine(guest.root / "var/lib/docker") as host:
        subprocess.run(["sh", "-c", f"docker save {image.ref} | docker {host} load --quiet"], check=True)
        container = docker(host, "create", image.ref)
        docker(host, "commit", "--change", label, container, image.ref)
        docker(host, "rm", "--volumes", container)


@pytest.fixture(scope="module")
def laptop(bed):
    bed.write(workers=0, extra=ADDONS)
    loaded = with_default_addons(load([bed.spec]), None)
    delivery = prepare_delivery(loaded, choose_cluster_version(loaded.spec), lambda _: None, fetching=True)
    image = debian.build(("python3", *fix_docker(debian.RELEASE, bed.folder / "apt").requested))
    with Machine(bed.folder / "guest", image, "198.51.100.11", cpus=2, memory=4096, own_time=True) as guest:
        install_sloth(guest)
        bed.write(workers=0, extra=f"{ADDONS}  artifacts: {{source: mirror, mirror: /srv/mirror}}\n")
        guest.write({f"{HOME}/sloth.yaml": bed.spec.read_text()})
        copy_artifacts(guest, delivery)
        with network.isolate():
            load_node_image(guest, delivery)
            guest.pack()
            guest.start()
            guest.run("systemctl start docker")
            # Docker before 27.3.1 loads it at its start (github.com/moby/moby, pull request 48492).
            guest.run("modprobe --remove br_netfilter")
            yield guest


def test_node_becomes_ready(laptop, bed):
    assert laptop.run("docker info --format '{{.CgroupVersion}}'") == "2"
    laptop.run("test ! -e /proc/sys/net/bridge")
    laptop.run(f"{SLOTH} up --yes", user=USER, timeout=3 * PATIENCE)
    nodes = json.loads(laptop.run(f"{SLOTH} kube get nodes --cluster {bed.name} --output json", user=USER))["items"]
    assert [each["status"] for node in nodes for each in node["status"]["conditions"] if each["type"] == "Ready"] == ["True"]
    assert laptop.run("docker inspect --format '{{.HostConfig.Privileged}}' $(docker ps --quiet)") == "true"


def test_down_removes_containers(laptop):
    laptop.run(f"{SLOTH} down --yes", user=USER)
    assert laptop.run("docker ps --all --quiet; docker volume ls --quiet") == ""
