"""The installation of updates with the real apt and dpkg, in a private root with made-up kernels."""

import hashlib
import os
import re
import subprocess

import pytest

from sloth.node_setup.os_updates import install_updates
from tests.tools import require

COVERS = (
    "sloth/node_setup/files/update-kernels.sh",
    "sloth/node_setup/files/update-install.sh",
    "sloth/node_setup/os_updates.py",
)

RUNNING = os.uname().release  # apt asks the kernel itself
pytestmark = pytest.mark.skipif(not re.fullmatch(r"\d+\.\d+\.\d[a-z0-9.+-]*", RUNNING), reason="no package can have this name")
SETTINGS = """Dir "{root}/"; Dir::State::status "{root}/var/lib/dpkg/status"; Dir::Bin::dpkg "{root}/tools/dpkg";
APT::Sandbox::User "root"; APT::VersionedKernelPackages {{ "linux-.*"; ".*-modules"; }};
"""
FOLDERS = "tools boot archive etc/apt/apt.conf.d etc/apt/preferences.d var/lib/dpkg var/log/apt var/cache/apt/archives/partial"
# Fails if /boot has as many initramfs files as fit.
NEEDS_ROOM = '[ "$(ls "$DPKG_ROOT"/boot | grep -c initrd)" -lt "$(cat "$DPKG_ROOT"/room)" ] || { echo no space left; exit 1; }'


class Host:
    def __init__(self, root):
        self.root = root
        for folder in FOLDERS.split():
            (root / folder).mkdir(parents=True)
        options = f"--root={root} --log={root}/dpkg.log --force-script-chrootless,not-root,bad-path,unsafe-io"
        self.write("tools/dpkg", f'#!/bin/sh\nexec {require("dpkg")} {options} "$@"\n')
        self.write("tools/dpkg-query", f'#!/bin/sh\nexec {require("dpkg-query")} --admindir={root}/var/lib/dpkg "$@"\n')
        self.write("tools/sync", "#!/bin/sh\n")
        self.write("apt.conf", SETTINGS.format(root=root))
        self.write("etc/apt/sources.list", f"deb [trusted=yes] copy:{root}/archive ./\n")
        self.write("var/lib/dpkg/status", "")
        self.write("room", "99")
        self.entries = []

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        (self.root / path).chmod(0o755)

    def run(self, script, *, check=True):
        env = {"PATH": f"{self.root}/tools:/usr/bin:/bin:/usr/sbin:/sbin", "APT_CONFIG": f"{self.root}/apt.conf"}
        done = subprocess.run(["sh", "-c", script], cwd=self.root, env=env, capture_output=True, text=True, check=False)
        assert not (check and done.returncode), done.stdout + done.stderr
        return done

    def publish(self, name, version=1, depends="", **scripts):
        tree, deb = f"trees/{name}_{version}", f"archive/{name}_{version}.deb"
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: sloth\nDescription: test\n"
        control += f"Depends: {depends}\n" if depends else ""
        self.write(f"{tree}/DEBIAN/control", control)
        for script, text in scripts.items():
            self.write(f"{tree}/DEBIAN/{script}", f"#!/bin/sh\n{text}\n")
        self.run(f"chmod 755 {tree}/DEBIAN && dpkg-deb -Znone --build {tree} {deb}")
        data = (self.root / deb).read_bytes()
        digest = hashlib.sha256(data).hexdigest()
        self.entries.append(f"{control}Filename: {name}_{version}.deb\nSize: {len(data)}\nSHA256: {digest}\n")
        self.write("archive/Packages", "\n".join(self.entries))
        return deb

    def publish_kernel(self, number, release="", **scripts):
        """Publish an image, its modules and headers, and the meta package that depends on them."""
        release = release or f"6.1.0-{number}-lab"
        initramfs = f'"$DPKG_ROOT"/boot/initrd.img-{number}'
        usual = {"postinst": f'[ "$1" = configure ] || exit 0\n{NEEDS_ROOM}\ntouch {initramfs}', "postrm": f"rm -f {initramfs}"}
        return [
            self.publish(f"linux-modules-{release}", number),
            self.publish(f"linux-headers-{release}", number),
            self.publish(f"linux-image-{release}", number, f"linux-modules-{release}", **usual | scripts),
            self.publish("linux-image-lab", number, f"linux-image-{release}, linux-headers-{release}"),
        ]

    def install_kernels(self, count, running, release=RUNNING, **scripts_of_first):
        for number in range(1, count + 1):
            debs = self.publish_kernel(number, release if number == running else "", **(scripts_of_first if number == 1 else {}))
            self.run(f"dpkg -i {' '.join(debs)}")
        self.run("apt-mark auto $(apt-mark showmanual | grep '^linux-.*-[0-9]')")

    def update(self):
        """Return whether the installation has succeeded."""
        put, _ = next(install_updates())
        self.run("rm -f succeeded; apt-get -q update")
        self.said = self.run(put.content.replace("/run/sloth-update", str(self.root)), check=False)
        return (self.root / "succeeded").exists()

    def list_packages(self):
        """Map each name to dpkg's letters for what is wanted and what is."""
        lines = self.run("dpkg-query -W -f '${Package} ${db:Status-Abbrev}\n'").stdout.splitlines()
        return dict(line.split() for line in lines)

    def list_kernels(self):
        return sorted(int(path.name.rpartition("-")[2]) for path in self.root.glob("boot/initrd.img-*"))


@pytest.fixture
def host(tmp_path):
    require("apt-get")
    return Host(tmp_path)


def test_only_the_running_and_the_newest_kernel_are_kept(host):
    host.install_kernels(3, running=1)
    host.publish_kernel(4)
    assert host.update(), host.said
    kept = [f"linux-{part}-{release}" for part in ("image", "modules", "headers") for release in (RUNNING, "6.1.0-4-lab")]
    assert host.list_packages() == dict.fromkeys([*kept, "linux-image-lab"], "ii")


@pytest.mark.parametrize(("suffix", "setting"), [("-unsigned", ""), ("", "APT::Protect-Kernels false;")])
def test_running_kernel_is_kept_where_apt_would_remove_it(host, suffix, setting):
    host.install_kernels(4, running=1, release=RUNNING + suffix)
    host.write("etc/apt/apt.conf.d/own", setting)
    assert f"Remv linux-image-{RUNNING}{suffix} " in host.run("apt-get --simulate autoremove").stdout
    assert host.update(), host.said
    assert host.list_kernels()[0] == 1 and 2 not in host.list_kernels()


def test_held_manual_needed_and_other_packages_are_kept(host):
    host.install_kernels(5, running=4)
    others = [host.publish("driver", depends="linux-headers-6.1.0-3-lab"), host.publish("linux-base"), host.publish("tool-1.2.3")]
    host.run(f"dpkg -i {' '.join(others)} && apt-mark auto driver linux-base tool-1.2.3")
    host.run("apt-mark hold linux-image-6.1.0-1-lab && apt-mark manual linux-image-6.1.0-2-lab")
    host.write("etc/apt/apt.conf.d/own", "APT::Ignore-Hold true; APT::Get::Purge true;")
    before = host.list_packages()
    assert host.update(), host.said
    removed = {f"linux-{name}-lab" for name in ("headers-6.1.0-1", "headers-6.1.0-2", "image-6.1.0-3", "modules-6.1.0-3")}
    assert host.list_packages() == {name: state for name, state in before.items() if name not in removed}


def test_manual_kernel_is_kept_although_apt_would_fix_its_dependencies_by_removing_it(host):
    host.run(f"dpkg -i --force-depends {host.publish('linux-image-6.1.0-1-lab', depends='lost')}")
    host.update()
    assert host.list_packages() == {"linux-image-6.1.0-1-lab": "ii"}


@pytest.mark.parametrize("script", ["postinst", "preinst"], ids=["initramfs", "image"])
def test_full_boot_heals_after_a_kernel_that_did_not_fit(host, script):
    host.install_kernels(3, running=3)
    host.write("room", "3")
    host.run(f"dpkg -i {' '.join(host.publish_kernel(4, **({script: NEEDS_ROOM} if script == 'preinst' else {})))}", check=False)
    host.run("apt-mark auto $(apt-mark showmanual | grep '^linux-.*-[0-9]')")
    assert host.list_packages()["linux-image-lab"] == "iU"
    assert host.update(), host.said
    assert (host.list_kernels(), set(host.list_packages().values())) == ([3, 4], {"ii"})


def test_boot_with_room_for_two_kernels_is_enough(host):
    host.install_kernels(2, running=2)
    host.write("room", "2")
    for number in (3, 4):
        host.publish_kernel(number)
        assert host.update(), host.said
        assert host.list_kernels() == [2, number]


def test_update_fails_if_only_needed_kernels_fill_boot(host):
    host.install_kernels(1, running=1)
    host.write("room", "1")
    host.publish_kernel(2)
    assert not host.update()
    assert "no space left" in host.said.stderr and host.list_kernels() == [1]


@pytest.mark.parametrize("script", ["prerm", "postrm"])
def test_failed_removal_fails_no_update(host, script):
    host.install_kernels(3, running=3, **{script: "exit 1"})
    host.publish_kernel(4)
    assert host.update(), host.said
    assert host.list_kernels()[-2:] == [3, 4] and set(host.list_packages().values()) == {"ii"}


def test_interrupted_removal_is_finished(host):
    host.install_kernels(3, running=3, postrm='[ -e "$DPKG_ROOT"/killed ] || { touch "$DPKG_ROOT"/killed; kill -9 $PPID; }')
    host.run("dpkg --purge linux-image-6.1.0-1-lab", check=False)
    assert host.list_packages()["linux-image-6.1.0-1-lab"] == "pH"
    assert host.update(), host.said
    assert set(host.list_packages().values()) == {"ii"}
