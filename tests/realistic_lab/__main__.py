"""Start a lab with realistic conditions for a trial by hand. Ctrl-C or SIGTERM deletes it."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import signal
import sys
from contextlib import ExitStack
from functools import partial

from tests.e2e.database import describe_workloads, write_archive
from tests.mirrored import find_newest, newest
from tests.realistic_lab import gitea
from tests.realistic_lab.autoscaled import Autoscaled
from tests.realistic_lab.hetzner import hetzner_lab
from tests.realistic_lab.lab import Lab, realistic_lab
from tests.realistic_lab.laptop import Laptop
from tests.realistic_lab.line import MBIT
from tests.realistic_lab.miniflux import NEW, OLD, REPOSITORY, write_image
from tests.realistic_lab.registry import NAME as REGISTRY
from tests.realistic_lab.site import Site, site_lab
from tests.runner import services

IMAGE = "sloth.test/postgres:1"
DOMAIN = "shop.example.com"
_READY = "The lab is ready. Ctrl-C or SIGTERM deletes it."
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def describe_lab(lab: Lab) -> str:
    """Return the instructions for the trial."""
    laptop = lab.laptop
    hosts = "\n".join(f"  {name}: {json.dumps(lab.describe_host(name))}" for name in lab.containers if name != "neighbour")
    return f"""
Act as the operator, who is not root and has {MBIT} Mbit/s, sloth and kubectl:
  docker exec -it {laptop.container} bash
  docker exec {laptop.container} sloth up --yes
Their home is {laptop.home} on this machine:
  sloth.yaml     names {", ".join(lab.members)}, the mirror, and the bucket, whose keys are in their environment
  id             the SSH key of root on all hosts
  postgres.json  a database that is written to: sloth images load /lab/postgres.tar && sloth kube apply -f postgres.json
The hosts are empty, and have no route out:
{hosts}
The nodes' key may only add backups of the cluster {lab.name} to {lab.bucket.place}
On this machine:
  lose a host      docker rm --force --volumes sloth-{lab.name}-HOST
  cut the line     ip link set {laptop.line.device} down    (and: up)
  count its bytes  ip -s link show {laptop.line.device}"""


def describe_site(site: Site) -> str:
    """Return the further instructions for a trial with `--site`."""
    dns = f"docker exec {site.neighbour.container} curl -fsS http://127.0.0.1:8055"
    return f"""\
  add a DNS record {dns}/add-a -d '{{"host": "NAME", "addresses": ["ADDRESS"]}}'
  delete it        {dns}/clear-a -d '{{"host": "NAME"}}'
{DOMAIN} points at {site.lab.members[0]}. Keep the entry cert-manager in sloth.yaml: it puts Pebble in place of Let's Encrypt.
Add your application below it, as in docs/guide/publish.md. All hosts get PostgreSQL's image, and a feed reader's:
  image: {REPOSITORY}:{OLD}, port: 8080, health: /healthcheck, database: postgres, migrate: miniflux -migrate
  its next version is {NEW}
The registry {REGISTRY} is at {site.registry.url}. It has gitea:{OLD} and gitea:{NEW}: see tests/realistic_lab/gitea.py.
The operator visits it with: curl --cacert pebble.crt https://{DOMAIN}"""


def serve_hetzner() -> None:
    """Start the fake Hetzner, and obey what is written to its console."""
    with hetzner_lab() as lab:
        Autoscaled(lab).write_spec()
        add_kubectl(lab.laptop)
        cloud, console = lab.cloud, lab.laptop.programs.with_name("console")
        actions = {
            "off": partial(cloud.switch, on=False),
            "on": partial(cloud.switch, on=True),
            "delete": cloud.lose,
            "quota": lambda count: setattr(cloud.faults, "quota", int(count)),
        }
        os.mkfifo(console)
        print(f"""
Act as the operator, who is not root and has sloth, kubectl and HCLOUD_TOKEN:
  docker exec -it {lab.laptop.container} bash
Their home is {lab.laptop.home} on this machine. Keep `artifacts`, `host` and the name in its sloth.yaml.
Servers have no route out. They get the image sloth.test/probe:1, which serves HTTP on port 8080.
On this machine, act in the cloud's console: echo 'off NODE' > {console}    (or: on NODE, delete NODE, quota SERVERS)
{_READY}""", flush=True)  # fmt: skip
        while True:
            line = console.read_text()
            try:
                verb, argument = line.split()
                actions[verb](argument)
            except (ValueError, KeyError, StopIteration):
                print(f"not done: {line}", flush=True)


def add_kubectl(laptop: Laptop) -> None:
    shutil.copy(newest("kubectl"), laptop.programs / "kubectl")
    (laptop.programs / "kubectl").chmod(0o755)


def _stop(_number: int, _frame: object) -> None:
    for number in _SIGNALS:  # a second one must not cut the cleaning up short
        signal.signal(number, signal.SIG_IGN)
    sys.exit(0)


def main() -> None:
    """Run until a signal comes."""
    parser = argparse.ArgumentParser(prog="python -m tests.realistic_lab", description=__doc__)
    parser.add_argument("--hosts", type=int, choices=range(1, 6), default=3, help="hosts in the spec; as many are spare")
    parser.add_argument("--release", metavar="COMMIT", help="also give the operator the command sloth-COMMIT")
    parser.add_argument("--site", action="store_true", help="add DNS, an ACME server and an application, for guide/publish.md")
    parser.add_argument("--hetzner", action="store_true", help="a fake Hetzner in place of hosts, for autoscaling")
    asked = parser.parse_args()
    if os.geteuid() or not services.is_docker_running() or not find_newest("kubectl"):
        parser.error("the lab needs root, Docker and the mirror: sloth doctor --fix && sloth mirror create")
    for number in _SIGNALS:
        signal.signal(number, _stop)
    if asked.hetzner:
        serve_hetzner()
    names = [f"{kind}{number + 1}" for kind in ("h", "spare") for number in range(asked.hosts)]
    with ExitStack() as stack:
        if asked.site:
            site = stack.enter_context(site_lab(names))
            lab = site.lab
            registry = site.start_registry()
            site.write_spec(names[: asked.hosts])
            site.point_name(DOMAIN, names[0])
            for tag in (OLD, NEW):
                site.offer_image(write_image(lab.folder, tag))
                registry.push(gitea.write_image(lab.folder, tag), "gitea", tag)
        else:
            lab = stack.enter_context(realistic_lab(names))
            lab.write_spec(names[: asked.hosts], {})
        add_kubectl(lab.laptop)
        write_archive(lab.folder, IMAGE).rename(lab.laptop.programs / "postgres.tar").chmod(0o644)
        lab.laptop.write("postgres.json", json.dumps(describe_workloads(IMAGE), indent=2))
        if asked.release:
            lab.laptop.install_release(asked.release)
        print(describe_lab(lab))
        if asked.site:
            print(describe_site(site))
        print(_READY, flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
