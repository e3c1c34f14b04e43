"""The realistic lab with what a public site needs: DNS, an ACME server, and a mirror with Traefik and cert-manager."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from sloth.files.data_and_cache_directories import cache_dir
from tests.e2e.postgres_image import write_official_archive
from tests.home.mirror import fill_mirror
from tests.home.neighbour import Neighbour
from tests.mirrored import mirror
from tests.realistic_lab.lab import Lab, realistic_lab
from tests.realistic_lab.network import run
from tests.realistic_lab.registry import Registry

_ADDONS = ("cert-manager", "traefik")


class Site:
    """Starts with empty hosts, of which the spec names the first. Only names that `point_name` was given resolve."""

    def __init__(self, lab: Lab, hosts: Sequence[str]) -> None:
        self.lab = lab
        self.laptop = lab.laptop
        self._hosts = hosts
        self.registry: Registry | None = None
        self.neighbour = Neighbour(lab.containers["neighbour"], lab.hosts.addresses["neighbour"], lab.folder / "neighbour")
        resolver = f"echo nameserver {self.neighbour.address} | tee /etc/resolv.conf"
        for host in lab.containers:
            lab.inside(host, resolver)
        run("docker", "exec", "--user=root", self.laptop.container, "sh", "-c", resolver)
        self.neighbour.start()
        self.authority = self.neighbour.read_root()
        self.laptop.write("pebble.crt", self.authority)
        self.offer_image(write_official_archive(lab.folder))
        self.write_spec(hosts[:1], "- name: traefik\n")
        with self.laptop.line.lift_download_limit():
            self.laptop.type("sloth mirror create && rm -f sloth.lock")
        self.write_spec(hosts[:1])

    def describe_acme(self) -> dict[str, object]:
        """Return the addon's entry that selects Pebble."""
        values = {key: value for key, value in self.neighbour.describe_acme().items() if key != "email"}
        return {"name": "cert-manager", "values": values}

    def write_spec(self, hosts: Sequence[str], entries: str = "") -> None:
        """Write sloth.yaml, with Pebble in place of Let's Encrypt. `entries` is YAML that continues the list of addons."""
        registries = {"kubernetes": self.registry.describe()} if self.registry else {}
        self.lab.write_spec(hosts, {}, **registries, addons=[self.describe_acme()])
        with (self.laptop.home / "sloth.yaml").open("a") as spec:
            spec.writelines(f"  {line}\n" for line in entries.splitlines())

    def start_registry(self) -> Registry:
        """Start a registry, which later specs name."""
        self.registry = Registry(self.neighbour)
        return self.registry

    def point_name(self, name: str, host: str) -> None:
        """Make the name resolve to this host only."""
        self.neighbour.remove_name(name)
        self.neighbour.add_name(name, self.lab.hosts.addresses[host])

    def offer_image(self, archive: Path) -> None:
        """Stand in for a registry, on all hosts."""
        self.lab.offer_image(archive, self._hosts)


@contextmanager
def site_lab(hosts: Sequence[str], releases: int = 1) -> Iterator[Site]:
    """Create the lab with hosts of these names, and delete it afterwards. An earlier sloth needs two `releases` of each addon."""
    # The image of Traefik is not upstream's, so it must not get into this machine's mirror.
    with tempfile.TemporaryDirectory(prefix="site-", dir=cache_dir()) as folder:
        artifacts = shutil.copytree(mirror(), Path(folder) / "mirror", copy_function=os.link)
        fill_mirror(artifacts, [], _ADDONS, releases)
        with realistic_lab([*hosts, "neighbour"], artifacts) as lab:
            yield Site(lab, hosts)
