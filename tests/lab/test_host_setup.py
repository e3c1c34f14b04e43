"""`spec.host` on a real, lived-in host with real apt and dpkg, without Kubernetes. Each test leaves the host as it found it."""

import json
import secrets
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster.initial_up_and_restore_phases import machine_phases
from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import wrap_for_dry_run
from sloth.engine.phase_runner import run_phases
from sloth.errors import StepError
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.node_setup.track_and_undo_host_changes import UNINSTALL
from sloth.operations.health.phase_drift import HostSetupDrift
from sloth.phases import apply_custom_host_setup
from sloth.phases.apply_custom_host_setup import SetUpMembers, SetUpNewHosts
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.mesh.configure import Mesh
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context
from tests.contract.test_host_setup import load_spec
from tests.e2e.cluster import Bed
from tests.lab import lived_in
from tests.lab.mesh_lab import Lab, LogIn, docker
from tests.lab.test_inventory import Tiny, down, view
from tests.tools import debian_archives

pytestmark = pytest.mark.lab
OLD_KEY = f"ssh-ed25519 AAAA{'b' * 64} old"
NEW_KEY = f"no-pty ssh-ed25519 AAAA{'c' * 64} it's $HOME \\n"
PASSWORD = "correct-horse-battery"
# A container cannot load modules, so this modprobe keeps one in a file.
FURNISH = rf"""
cd /srv/packages
package() {{
  mkdir -p $1/DEBIAN $1/etc && echo default >$1/etc/$1.conf && echo /etc/$1.conf >$1/DEBIAN/conffiles
  printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: test\n%s\n' "$1" "$2" |
    grep . >$1/DEBIAN/control
  dpkg-deb --build $1 >/dev/null
}}
mkdir -p database/DEBIAN
printf '#!/bin/sh\n[ "$1" != purge ] || rm -f /srv/rows\n' | install /dev/stdin database/DEBIAN/postrm
package library; package tool 'Depends: library'; package other 'Depends: library'; package mine; package database
package server 'Provides: virtual (= 1)'
dpkg -i mine.deb tzdata_*.deb >/dev/null
for file in library.deb tool.deb other.deb mine.deb database.deb server.deb; do
  dpkg-deb --field $file
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $file $(stat -c %s $file) $(sha256sum <$file | cut -c-64)
done >>Packages
mkdir -p /root/.ssh && echo 'from="192.0.2.1" {OLD_KEY}' >/root/.ssh/authorized_keys
ln -s mine.conf /etc/link.conf
install /dev/stdin /usr/local/sbin/modprobe <<'END'
#!/bin/sh
case $* in
'-nv toy_module') [ -e /opt/loaded ] || echo insmod ;;
toy_module) touch /opt/loaded ;;
'-qr toy_module') rm -f /opt/loaded ;;
*) exit 1 ;;
esac
END
"""
ALL = {
    "packages": ["tool", "mine", "virtual"],
    "files": [
        {"path": "/etc/tool.conf", "content": "it's $(ours)\n", "onChange": "cat /etc/tool.conf >>/tmp/seen"},
        {"path": "/etc/link.conf", "content": "", "mode": "0640", "owner": "0:adm"},
        {"path": "/opt/new/deep/secret", "content": {"env": "PASSWORD"}},
        {"path": "/etc/tiny/beside", "content": "in a folder that the node uses too"},
    ],
    "sysctl": {"net.ipv4.ip_local_port_range": "20000  60000", "net.ipv4.ip_local_reserved_ports": 9, "net.ipv4.ip_forward": 1,
               "net.ipv4.conf.all.route_localnet": 1},
    "modules": ["toy-module"],
    "authorizedKeys": [OLD_KEY, NEW_KEY],
    "timezone": "Asia/Tokyo",
    "commands": [
        {"run": "echo late >>/opt/data/log", "when": "after-join", "undo": "rm /opt/data/log"},
        {"run": "mkdir /opt/data # a comment", "unless": "test -d /opt/data", "undo": "rmdir /opt/data"},
        {"run": "touch /etc/mine.conf", "unless": "test -e /etc/mine.conf", "undo": "rm /etc/mine.conf"},
    ],
}  # fmt: skip
SETTINGS = "cat /root/.ssh/authorized_keys; sysctl -a -r 'ip_local_|all.route_localnet'"


class Member(Tiny):
    def probe(self):
        return "if [ -e /usr/local/bin/kubeadm ]; then echo kube.state=joined; else echo kube.state=none; fi"


class Configure:
    """A phase that gives the cluster its set-up, and perhaps lets the container pass for a machine with its own kernel."""

    title = "Configure"

    def __init__(self, setup):
        self.setup = load_spec(setup).host

    def run(self, cluster):
        (node,) = cluster.nodes
        profile = replace(node.machine.profile, shared_kernel="toy-module" not in self.setup.modules)
        node = replace(node, machine=replace(node.machine, profile=profile))
        return replace(cluster, spec=replace(cluster.spec, host=self.setup), nodes=(node,))
        yield


class Host:
    def __init__(self, lab):
        self.lab = lab
        self.container = lab.container("n-1")

    def sh(self, text):
        return self.lab.inside("n-1", text)

    def describe(self):
        lines = [*lived_in.describe(self.container), *self.sh(SETTINGS).splitlines()]
        return set(lines)

    def flow(self, setup):
        tools = SimpleNamespace(login_for=None)
        return [LogIn(), Inspect(Member()), Configure(setup), Mesh(), SetUpNewHosts(tools), Prepare(Tiny()), SetUpMembers(tools)]

    def up(self, setup):
        """Returns the titles of the steps that changed something."""
        self.lab.events.clear()
        self.lab.phases(view(self.lab), *self.flow(setup))
        return [event.title for event in self.lab.events if event.kind == "step-finished" and event.changed]

    def plan(self, setup):
        real = Adapters(transport=self.lab.transport, state=self.lab.state, machines=None, emit=self.lab.events.append)
        adapters, rehearsal = wrap_for_dry_run(real)
        rehearsal.existing.add("n-1")
        run_phases(self.flow(setup), view(self.lab), adapters)
        return [line.title for line in rehearsal.changes]

    def drift(self, setup):
        found = []
        self.lab.phases(view(self.lab), LogIn(), Inspect(Member()), Configure(setup), HostSetupDrift(found.append))
        return [drifted.what for drifted in found]

    def refusal(self, setup):
        with pytest.raises(StepError) as caught:
            self.up(setup)
        return caught.value.detail.split("\n", 1)[-1]  # without the command

    def kept(self):
        return [event.title.split(": ")[1] for event in self.lab.events if event.title.startswith("n-1: kept")]


@pytest.fixture(scope="module")
def furnished():
    lab = Lab()
    try:
        lab.cluster(1)
        host = Host(lab)
        lived_in.furnish(host.container, with_docker=False)
        docker("cp", f"{debian_archives('tzdata')}/.", f"{host.container}:/srv/packages")
        docker("exec", host.container, "sh", "-ec", FURNISH)
        yield host
    finally:
        lab.close()


@pytest.fixture
def host(furnished, monkeypatch):
    monkeypatch.setenv("PASSWORD", PASSWORD)
    before = furnished.describe()
    yield furnished
    down(furnished.lab)
    assert furnished.describe() ^ before == set()


def test_everything_is_planned_applied_once_and_undone_by_down(host):
    before = host.describe()
    planned = host.plan(ALL)
    assert host.describe() == before
    assert {title for title in host.up(ALL) if not title.startswith("begin")} <= set(planned)
    assert PASSWORD not in repr(host.lab.events)
    assert host.sh("cat /etc/tool.conf /etc/mine.conf /opt/data/log /opt/loaded; date +%Z") == "it's $(ours)\ndefault\nlate\nJST"
    assert host.sh("stat -c '%a %G' /etc/link.conf /opt/new/deep/*; cat /opt/new/deep/*") == f"640 adm\n600 root\n{PASSWORD}"
    assert host.sh("cat /root/.ssh/authorized_keys").splitlines() == [f'from="192.0.2.1" {OLD_KEY}', NEW_KEY]
    assert (host.up(ALL), host.plan(ALL), host.drift(ALL)) == ([], [], [])
    assert down(host.lab) == []


def test_drift_is_named_and_corrected_and_the_owner_can_uninstall(host):
    host.up(ALL)
    host.sh(
        "dpkg -r server; chmod 644 /opt/new/deep/secret; rm /opt/loaded; sysctl net.ipv4.ip_local_reserved_ports=8; "
        "ln -sf /usr/share/zoneinfo/UTC /etc/localtime; sed -i /no-pty/d /root/.ssh/authorized_keys"
    )
    drift = host.drift(ALL)
    assert [title.split()[0] for title in drift] == ["install", "write", "load", "set", "set", "let"]
    assert set(drift) <= set(host.plan(ALL)) & set(host.up(ALL))
    assert host.drift(ALL) == []
    host.sh(UNINSTALL)
    host.sh("test ! -e /var/lib/sloth/inventory")


def test_entries_that_leave_the_spec_are_undone_on_a_member(host):
    host.up({})
    before = host.describe()
    host.sh("rm -f /tmp/seen")
    host.up(ALL)
    assert "restore or remove /etc/link.conf" in set(host.drift({})) & set(host.plan({}))
    host.up({})
    assert host.kept() == []
    assert [line for line in host.describe() ^ before if "/var/lib/sloth/" not in line] == []
    assert host.sh("cat /tmp/seen") == "it's $(ours)\ndefault"
    assert (host.up({}), len(host.lab.trips("n-1"))) == ([], 1)


def test_what_others_need_or_changed_stays_and_is_named(host):
    files = [{"path": "/etc/mine.conf", "content": "ours"}]
    host.up({"packages": ["tool", "library", "database", lived_in.MISSING], "files": files, "authorizedKeys": [NEW_KEY]})
    host.sh("dpkg -i /srv/packages/other.deb; touch /srv/rows; echo edited >/etc/mine.conf; sed -i.all 1d /root/.ssh/*_keys")
    host.up({})
    assert sorted(host.kept()) == [
        "kept /etc/mine.conf",
        "kept the key it's $HOME \\n",
        f"kept the package {lived_in.MISSING}",
        "kept the package library",
        "kept the settings and data of the package database",
    ]
    assert host.sh("test ! -e /etc/tool.conf && cat /srv/rows /etc/mine.conf /etc/library.conf") == "edited\ndefault"
    host.sh("mv /var/backups/sloth-*/mine.conf /etc && dpkg -P other database && cd /root/.ssh && head -1 *.all >authorized_keys")


def test_a_package_on_hold_stays_so(host):
    host.up({"packages": ["tool", "server"]})
    host.sh("apt-mark hold tool server")
    host.up({"packages": ["tool"]})
    held = host.sh("apt-mark showhold; apt-mark unhold tool server >/dev/null").split()
    assert (held, host.kept()) == (["server", "tool"], ["kept the package server"])


def test_plan_and_drift_run_no_text_that_was_not_applied(host):
    for mark in ("/tmp/new", "/tmp/edited"):
        setup = {"commands": [{"name": "one", "run": "false", "unless": f"touch {mark}"}]}
        assert "run the command one" in set(host.plan(setup)) & set(host.drift(setup))
        host.sh(f"test ! -e {mark}")
        host.up(setup)
        assert (host.plan(setup), host.drift(setup)) == ([], [])
        host.sh(f"rm {mark}")


def test_a_failed_entry_says_why_and_blocks_nothing_once_it_is_removed(host):
    leaking = {"run": 'echo "is $WORD" >&2; false; true', "env": {"WORD": {"env": "PASSWORD"}}, "undo": "rm /etc/mine.conf"}
    host.up({})
    for setup, evidence in [
        ({"packages": ["tool", "othe."]}, "Unable to locate package"),
        ({"files": [{"path": "/etc/apt", "content": ""}]}, "not a regular file"),
        ({"files": [{"path": "/opt/a/b", "content": "", "owner": "nemo:root"}]}, "invalid user"),
        ({"files": [{"path": "/opt/a/b", "content": "", "onChange": "echo broken; false"}]}, "broken"),
        ({"sysctl": {"net.ipv4.nothing": 1}}, "No such file"),
        ({"sysctl": {"net.ipv4.ip_local_reserved_ports": "1,2,3"}}, "is 1-3"),
        ({"sysctl": {"vm.nothing": 1}}, "shares the kernel"),
        ({"modules": ["nothing"]}, "shares the kernel"),
        ({"timezone": "Mars/Olympus"}, "not found"),
        ({"commands": [leaking]}, "is ***"),
        ({"commands": [{"run": "true", "unless": "false"}]}, "still fails"),
        ({"commands": [{"run": "sleep 600", "timeout": "1s"}]}, "timed out"),
    ]:
        assert evidence in host.refusal(setup)
        assert host.drift(setup)
    host.up({})
    assert host.drift({}) == []


def test_a_reboot_outlasts_an_interruption_and_a_useless_one_is_not_repeated(furnished, monkeypatch):
    host = furnished  # not compared afterwards: Docker gives a restarted container other links and rules
    reboots = []

    def reboot(node, cluster, login_for):
        reboots.append(node.name)
        if len(reboots) == 1:
            raise StepError("step/failed", "interrupted", hint="sloth up")
        docker("restart", host.container)
        host.lab.booted("n-1")
        return cluster
        yield

    monkeypatch.setattr(apply_custom_host_setup, "reboot_new_host", reboot)
    command = {"name": "boot", "run": "echo ran >>/srv/runs", "unless": "test -e /run/booted", "reboot": True}
    host.refusal({"commands": [command]})
    assert "still fails" in host.refusal({"commands": [command]})
    assert "not repeated" in host.refusal({"commands": [command]})
    assert (len(reboots), host.sh("cat /srv/runs")) == (2, "ran")

    command |= {"run": "echo f /run/booted >/etc/tmpfiles.d/boot.conf", "undo": "rm /etc/tmpfiles.d/boot.conf"}
    setup = {"sysctl": {"net.ipv4.ip_local_reserved_ports": 9}, "commands": [command, {"run": "test -e /run/booted"}]}
    host.up(setup)
    assert (host.up(setup), len(reboots)) == ([], 3)
    down(host.lab)
    host.sh("test ! -e /etc/tmpfiles.d/boot.conf")


def test_a_new_machine_is_rebooted_over_ssh_and_its_user_data_has_no_secret(tmp_path, monkeypatch):
    bed = Bed(tmp_path, f"t{secrets.token_hex(3)}")
    boot = {"run": "echo f /run/booted >/etc/tmpfiles.d/boot.conf", "unless": "test -e /run/booted", "reboot": True}
    setup = {"files": [{"path": "/etc/token", "content": {"env": "PASSWORD"}}], "sysctl": {"net.core.somaxconn": 5000}}
    bed.write(control=1, workers=1, extra=f"  host: {json.dumps({**setup, 'commands': [boot]})}\n")
    monkeypatch.setenv("PASSWORD", PASSWORD)
    monkeypatch.setenv("SLOTH_DATA_DIR", bed.env["SLOTH_DATA_DIR"])
    options = Options(files=(bed.spec,))
    try:
        with run_context(options, load(options), Command("test")) as context:
            tools = replace(context.tools, distribution=Tiny())
            cluster = context.run([*machine_phases(tools), Mesh(), SetUpNewHosts(tools)], context.cluster())
        assert bed.inside("work-1", "cat /run/booted /proc/sys/net/core/somaxconn /etc/token") == f"5000\n{PASSWORD}"
        assert bed.inside("work-1", f"grep -rls {PASSWORD} /var/lib/cloud /var/lib/sloth /var/log; true") == ""
        assert not any(PASSWORD.encode() in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
        bed.inside("work-1", f"ping -c 1 -w 60 {cluster.control_plane[0].mesh_address}")
    finally:
        bed.destroy()
