"""From a fresh clone to a page over HTTPS, as the guides say, and a colleague's repair. The tests build on each other."""

import json
import re
import textwrap

import pytest
import yaml

from tests.e2e.cluster import eventually
from tests.e2e.long.addons.images import Image
from tests.e2e.long.addons.programs import MINIFLUX
from tests.e2e.pages import DOCS, commands, script
from tests.installed import ROOT
from tests.realistic_lab.laptop import HOME
from tests.realistic_lab.miniflux import OLD, PASSWORD, Visitor
from tests.realistic_lab.network import USER_ID, run
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
DOMAIN = "shop.example.com"
HOSTS = ("server", "worker", "spare")


def read_first_block(page):
    return textwrap.dedent(re.search(r"^ *```\w*\n(.*?)^ *```$", (DOCS / page).read_text(), re.M | re.S)[1])


def write_shop_image(folder):
    """Write Miniflux as the image that the guide names. It reads PORT and DATABASE_URL, and has /healthz."""
    login = f"CREATE_ADMIN=1 ADMIN_USERNAME=admin ADMIN_PASSWORD='{PASSWORD}'"
    files = {"/usr/bin/miniflux": MINIFLUX.build(OLD)}
    for name, line in {"serve": f"{login} exec miniflux", "migrate": "exec miniflux -migrate"}.items():
        files[f"/usr/bin/{name}"] = folder / name
        (folder / name).write_text(f"#!/bin/sh\n{line}\n")
    image = Image(files, "65534", packages=["busybox-static"], links={"/usr/bin/sh": "busybox"}, command=["serve"])
    return image.write("registry.example.com/shop:3", folder)


class Person:
    """A home on the lab's laptop with its own sloth, state and cache."""

    def __init__(self, site, name):
        self.laptop, self.name = site.laptop, name
        home = self.laptop.home / name
        run("git", "clone", "--quiet", "--depth=1", ROOT.as_uri(), home / "sloth")
        (home / "prod").mkdir()
        (home / ".ssh").mkdir(mode=0o700)
        run("chown", "-R", f"{USER_ID}:{USER_ID}", home)
        self.type(f"set -e; cd ~/sloth\n{read_first_block('install.md')}")
        assert "extras" not in self.type("uv tool list --show-extras")

    def type(self, line, code=0):
        start = f"export HOME={HOME}/{self.name}; unset UV_TOOL_DIR UV_TOOL_BIN_DIR UV_CACHE_DIR; cd ~/prod || exit"
        return self.laptop.type(f"{start}\n{line}", code)

    def write(self, name, text):
        self.laptop.write(f"{self.name}/{name}", text)


@pytest.fixture(scope="module")
def site():
    with site_lab(HOSTS) as made, made.laptop.line.lift_download_limit():
        made.offer_image(write_shop_image(made.lab.folder))
        made.point_name(DOMAIN, "server")
        yield made


@pytest.fixture(scope="module")
def visitor(site):
    return Visitor(DOMAIN, site.lab.hosts.addresses["server"], site.authority)


@pytest.fixture(scope="module")
def owner(site):
    """Has logged in to the server with `ssh`."""
    person, hosts = Person(site, "owner"), site.lab.hosts
    person.write(".ssh/id_ed25519", (site.lab.folder / "id").read_text())
    site.laptop.type("mkdir -m 700 .ssh")  # ssh takes this file from the account's home, whatever HOME is
    site.laptop.write(".ssh/known_hosts", f"{hosts.addresses['server']} {hosts.keys['server']}\n")
    return person


def reinstall_worker(lab):
    """Lose the worker with its disk. An empty host gets its address, its host key and its logins."""
    keys = lab.inside("worker", "tar -c /etc/ssh/ssh_host_* /root/.ssh | base64")
    lab.destroy_hosts("worker")
    route = lab.inside("spare", "ip route show default").partition(" dev ")[0]
    network, spare = f"sloth-{lab.name}", lab.containers["spare"]
    run("docker", "network", "disconnect", network, spare)
    run("docker", "network", "connect", f"--ip={lab.hosts.addresses['worker']}", network, spare)
    lab.inside("spare", f"base64 -d | tar -xC /; systemctl restart ssh; ip route replace {route}", keys)


def test_the_guide_gives_a_page_over_https(site, owner, visitor):
    spec = read_first_block("guide/publish.md").replace("192.168.1.11", visitor.address)
    # All that the lab adds: Pebble in place of Let's Encrypt, and a mirror in place of the internet.
    spec += f"    - {json.dumps(site.describe_acme())}\n  artifacts: {{source: mirror, mirror: '{site.lab.hosts.url}'}}\n"
    owner.write("prod/sloth.yaml", spec)
    up, *others = commands("guide/publish.md", "Deploy")
    assert f"https://{DOMAIN}" in owner.type(up)
    eventually(visitor.check_health)  # Traefik reads the certificate a moment after it is issued
    visitor.write_row()
    others = [line.removesuffix(" -f").replace("bin/console", "miniflux -version") for line in others]
    shown = "".join(owner.type(f"echo 'select title from categories' | {line}") for line in others)
    assert "Starting HTTP server" in shown and visitor.written[0] in shown


def test_a_colleague_with_an_empty_cache_recovers_a_lost_worker(site, owner, visitor):
    lab, colleague = site.lab, Person(site, "colleague")
    key = colleague.type("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub").strip()
    document = yaml.safe_load(owner.type("cat sloth.yaml"))
    pools = document["spec"]["pools"]
    pools[0]["hosts"][0] |= lab.describe_host("server")
    pools[0]["schedulable"] = True
    pools.append({"name": "work", "role": "worker", "provider": "ssh", "hosts": [{"name": "b", **lab.describe_host("worker")}]})
    document["spec"] |= {"host": {"authorizedKeys": [key]}, "providers": {"ssh": {"user": "root"}}}
    owner.write("prod/sloth.yaml", yaml.safe_dump(document))
    owner.type(f"sloth up --yes && cp sloth.yaml sloth.lock {HOME}/colleague/prod")
    colleague.type(script("guide/team.md", "Admit a colleague"))

    reinstall_worker(lab)
    assert colleague.type("mkdir -p ~/.cache/sloth && find ~/.cache/sloth -size +1M") == ""
    colleague.type("sloth recover --yes")

    lab.inside("spare", "systemctl is-active kubelet")
    page = colleague.type("sloth kube get nodes")
    assert re.findall(r"^(\S+) +Ready ", page, re.M) == ["node-a", "work-b"]
    eventually(Visitor(DOMAIN, lab.hosts.addresses["worker"], site.authority).check_health, 300, every=2)
    assert visitor.read_rows() == visitor.written
    owner.type("sloth plan --exit-code")
