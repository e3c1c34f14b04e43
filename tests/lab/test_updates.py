"""Updates of packages with the real apt, dpkg and systemd, on a host without Kubernetes and without a network."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from functools import partial
from types import SimpleNamespace

import pytest

from sloth.errors import StepError
from sloth.model.node_step_types import script_from_steps
from sloth.model.os_updates import Updates
from sloth.model.phase_and_request_types import Each
from sloth.node_setup.os_updates import (
    REFRESHED,
    UNIT,
    build_updates_query,
    download_updates,
    install_updates,
    list_updates,
    refresh_package_lists,
)
from sloth.phases.collect_health_data import HealthProbe
from tests.lab.apt_archive import ROOT, Archive
from tests.lab.mesh_lab import Bare, Lab, LogIn, docker, eventually

pytestmark = pytest.mark.lab
# A package's script that stands still until the test lets it go on.
STALL = "echo ran >>/srv/reached; until [ -e /srv/go ]; do sleep 0.2; done"
RESET = f"""touch /srv/go; rm -rf /etc/apt/preferences /etc/apt/apt.conf.d/99lab /run/reboot-required* /var/lib/sloth/stamps
dpkg-query -W -f '${{Package}}\\n' 'lab-*' kubelet | xargs -r dpkg --purge --force-hold --force-remove-reinstreq
apt-get clean; rm -f /srv/go /srv/reached {REFRESHED}"""


class Host:
    def __init__(self, lab):
        self.lab = lab
        self.cluster = lab.cluster(1)
        self.run = partial(lab.inside, "n-1")
        docker("network", "disconnect", lab.prefix, lab.container("n-1"))

    def execute(self, script):
        answers = {}

        def run(cluster):
            answers.update((yield Each(title="test", scripts={"n-1": script})))
            return cluster

        try:
            self.lab.phases(self.cluster, LogIn(), SimpleNamespace(title="Test", run=run))
        except StepError as error:
            error.add_note(error.detail)
            raise
        return answers["n-1"]

    def look(self):
        self.execute(script_from_steps(refresh_package_lists()))
        return self.execute(list_updates())

    def update(self):
        if self.look().packages:
            self.execute(script_from_steps(download_updates()))
        return self.execute(install_updates())

    def wait_for_stall(self):
        eventually(lambda: self.run("cat /srv/reached", check=False), timeout=120)


@pytest.fixture(scope="module")
def host():
    with closing(Lab()) as lab:
        yield Host(lab)


@pytest.fixture
def archive(host):
    host.run(RESET)
    return Archive(host.run)


def test_updates_are_installed_and_what_user_or_sloth_chose_is_kept(host, archive):
    archive.outdate("lab-ssl", suite="lab-security", files=["/etc/lab/changed", "/etc/lab/untouched"])
    archive.publish("lab-new", 1)
    archive.outdate("lab-security-tool", fields="Depends: lab-new")
    archive.outdate("lab-held", suite="lab-security")
    archive.outdate("lab-preferred")
    archive.outdate("lab-rival", fields="Conflicts: lab-preferred")
    archive.outdate("lab-cni", files=["/opt/cni/bin/lab"])
    archive.outdate("kubelet")
    host.run(r"""set -e; echo mine >/etc/lab/changed; apt-mark hold lab-held; apt-mark auto lab-preferred
        printf 'Package: lab-preferred\nPin: version 1\nPin-Priority: 900\n' >/etc/apt/preferences
        echo 'APT::Ignore-Hold true; APT::Get::AutomaticRemove true; Dpkg::Options {"--force-confnew";};' \
          >/etc/apt/apt.conf.d/99lab
        mkdir -p /var/lib/sloth/stamps; stat -c '%n %s' /opt/cni/bin/lab /etc/lab/changed >/var/lib/sloth/stamps/prepare""")
    before = host.look()
    assert before.packages == ("lab-new", "lab-security-tool", "lab-ssl")
    assert before.security == ("lab-held", "lab-ssl")
    assert before.kept == ("kubelet", "lab-cni", "lab-held", "lab-rival")
    after = host.update()
    assert (after.has_work, after.kept) == (False, before.kept)
    assert {archive.version(name) for name in (*before.kept, "lab-preferred", "lab-new")} == {"installed 1"}
    assert host.run("cat /etc/lab/changed /etc/lab/untouched; apt-mark showhold").split() == ["mine", "2", "lab-held"]


def test_lists_that_are_missing_old_or_damaged_prove_nothing(host, archive):
    assert "no package lists" in host.execute(list_updates()).error
    assert host.look().age < 86400
    host.run(f"touch -d '30 days ago' {REFRESHED} /var/lib/apt/lists/*security*Release; rm -r {ROOT}/dists/lab-security")
    with pytest.raises(StepError):
        host.look()
    assert host.execute(list_updates()).age >= 29 * 86400
    host.run("rm /var/lib/apt/lists/*security*")
    assert "not fetched" in host.execute(list_updates()).error
    host.run("echo nonsense >>/etc/apt/sources.list")
    assert "cannot read" in host.execute(list_updates()).error


def test_the_inspection_of_health_reads_the_same(host, archive):
    archive.outdate("lab-ssl", suite="lab-security")
    host.look()
    facts = host.lab.phases(host.cluster, LogIn(), HealthProbe(Bare(), more=build_updates_query(25))).fact("n-1")
    assert Updates.read(facts).security == ("lab-ssl",)
    assert facts.get("clock") and not facts.below("stamp.")


def test_a_package_asks_for_a_reboot(host, archive):
    archive.outdate("lab-bus", postinst="touch /run/reboot-required; echo lab-bus >/run/reboot-required.pkgs")
    assert host.update().reboot == "requested by lab-bus"


def test_a_service_that_runs_a_replaced_program_needs_a_reboot(host, archive):
    archive.outdate("lab-daemon", build="install -D /bin/sleep usr/bin/lab-daemon")
    host.run("systemd-run --unit lab-daemon /usr/bin/lab-daemon 600")
    assert "lab-daemon.service" in host.update().reboot
    host.run("systemctl stop lab-daemon")
    assert not host.look().has_work


def test_a_new_kernel_needs_a_reboot_except_in_a_container(host, archive):
    archive.outdate("lab-kernel", files=["/boot/vmlinuz-9.9.9"])
    assert not host.update().reboot
    host.run("ln -s /bin/false /usr/local/bin/systemd-detect-virt")
    reason = host.look().reboot
    host.run("rm /usr/local/bin/systemd-detect-virt")
    assert reason == "a kernel was installed"


def test_a_faulty_package_fails_until_its_fix_is_published(host, archive):
    archive.outdate("lab-faulty", postinst="echo it is faulty; exit 1")
    with pytest.raises(StepError) as caught:
        host.update()
    assert "it is faulty" in caught.value.detail
    assert host.look().unfinished
    archive.publish("lab-faulty", 3)
    assert not host.update().has_work
    assert archive.version("lab-faulty") == "installed 3"


def test_dpkg_outlives_the_step_that_started_it(host, archive):
    archive.outdate("lab-slow", postinst=STALL)
    host.look()
    put, start = next(install_updates())
    with pytest.raises(StepError):
        host.execute(script_from_steps([put, replace(start, timeout=5.0, exact=True)]))
    host.wait_for_stall()
    assert host.look().unfinished
    host.run(f"systemctl daemon-reexec; systemctl is-active {UNIT} && systemd-run sh -c 'sleep 3; touch /srv/go'")
    assert not host.execute(install_updates()).has_work
    assert (archive.version("lab-slow"), host.run("cat /srv/reached")) == ("installed 2", "ran")


def test_another_installation_is_waited_for(host, archive):
    archive.outdate("lab-ssl")
    host.look()
    host.run(f"systemd-run dpkg -i {archive.publish('lab-other', 1, postinst=STALL)}")
    host.wait_for_stall()
    host.run("systemd-run sh -c 'sleep 3; touch /srv/go'")
    assert not host.execute(install_updates()).has_work
    assert (archive.version("lab-ssl"), archive.version("lab-other")) == ("installed 2", "installed 1")


@pytest.mark.parametrize("script", ["preinst", "postinst"])
def test_dpkg_is_killed_and_the_next_run_finishes_its_work(host, archive, script):
    archive.outdate("lab-z", files=["/etc/lab/changed"], **{script: STALL})
    archive.outdate("lab-a", fields="Depends: lab-z (= 2)")
    archive.outdate("lab-held")
    host.run("echo mine >/etc/lab/changed; apt-mark hold lab-held")
    with ThreadPoolExecutor() as pool:
        first = pool.submit(host.update)
        host.wait_for_stall()
        host.run(f"systemctl kill -s KILL {UNIT}", check=False)
        assert isinstance(first.exception(), StepError)
    host.run("touch /srv/go")
    assert host.look().unfinished
    assert not host.update().has_work
    assert [archive.version(name) for name in ("lab-a", "lab-z", "lab-held")] == ["installed 2", "installed 2", "installed 1"]
    assert host.run("dpkg --audit; cat /etc/lab/changed") == "mine"
