"""A cluster with addons from a mirror alone: with an empty cache, nothing else is asked but this machine's name server."""

import json
import re
import subprocess
import sys
from ipaddress import ip_address, ip_network
from pathlib import Path

from tests.e2e import traefik
from tests.e2e.cluster import docker

# Runs `sloth`, and notes the hosts that it asks and the programs that it starts.
WATCHED = """
import sys
notes = open("asked", "w", buffering=1)

def hook(event, given):
    if event in ("socket.connect", "socket.sendto") and isinstance(given[1], tuple):
        notes.write(f"host {given[1][0]}\\n")
    elif event in ("socket.getaddrinfo", "socket.gethostbyname"):
        notes.write(f"host {given[0]}\\n")
    elif event == "subprocess.Popen":
        notes.write(f"program {given[0]}\\n")

sys.addaudithook(hook)
from sloth.cli.main import run
run()
"""
ADDONS = "  addons: [traefik]\n"  # an image and files, besides the defaults
INSIDE = ("127.0.0.0/8", "::1/128", "10.42.0.0/15", "10.90.0.0/16", "224.0.0.0/24")  # the last: multicast on the link
INSIDE += ("169.254.53.53/32", "0.0.0.0/32")  # the DNS relay on the loopback of a node; no address


def test_nothing_but_the_mirror_is_needed(bed, tmp_path, request):
    request.addfinalizer(traefik.forget)
    mirror = bed.folder / "mirror"
    bed.write()
    bed.sloth("mirror", "create", timeout=3600)
    bed.write(extra=f"{ADDONS}  artifacts: {{mirror: {traefik.mirror(tmp_path)}}}\n")
    bed.sloth("mirror", "create", "--directory", str(mirror))
    pinned = json.loads((bed.folder / "sloth.lock").read_text())
    assert {"traefik", "local-path", "metrics-server", "network-policy"} == pinned["addons"].keys()
    assert all((mirror / file).is_file() for each in pinned["addons"].values() for file in each["artifacts"])

    bed.write(extra=f"{ADDONS}  artifacts: {{source: mirror, mirror: {mirror}}}\n")
    bed.env = {name: value for name, value in bed.env.items() if not name.lower().endswith("proxy")}
    bed.env |= {"SLOTH_CACHE_DIR": str(bed.folder / "cache"), "GOPROXY": "off"}
    command = [sys.executable, "-c", WATCHED, "up"]
    done = subprocess.run(command, cwd=bed.folder, env=bed.env, capture_output=True, text=True, timeout=1200, check=False)
    assert done.returncode == 0, done.stderr
    assert json.loads((bed.folder / "sloth.lock").read_text()) == pinned

    network = docker("network", "ls", "-q", "--filter", f"label=sloth.cluster={bed.name}")
    inside = [*INSIDE, *docker("network", "inspect", "-f", "{{range .IPAM.Config}}{{.Subnet}} {{end}}", network).split()]
    inside += re.findall(r"^nameserver (\S+)", Path("/etc/resolv.conf").read_text(), re.M)  # CoreDNS checks its upstream
    asked = (bed.folder / "asked").read_text()
    assert {Path(each).name for each in re.findall("program (.*)", asked)} <= {"docker", "ip"}
    hosts = set(re.findall("host (.*)", asked))
    assert hosts
    for node in ("control-1", "work-1"):
        hosts |= set(re.findall(r"dst=(\S+)", bed.inside(node, "conntrack -L")))
        log = bed.inside(node, "journalctl -u containerd --no-pager")
        assert "RunPodSandbox" in log
        assert "PullImage" not in log
    assert [host for host in hosts if not any(ip_address(host) in ip_network(each) for each in inside)] == []

    bed.sloth("addons", "apply")  # waits until all of them work
    bed.kubectl("get", "ingressroutes,gateways")
