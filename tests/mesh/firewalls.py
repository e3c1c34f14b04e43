"""Debian's ufw and firewalld for a host of the lab. They are only unpacked, and see nothing but that host's namespaces."""

from __future__ import annotations

from tests import tools
from tests.mesh.lab import Host, until

_ROOT = "/run/firewalls/root"
_BUS = """<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen><auth>EXTERNAL</auth>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""
# What the packages' scripts would do. ufw's sysctls are left out, because not all of them belong to a namespace.
_PREPARE = """mkdir -p /run/firewalls; cd /run/firewalls; mkdir root upper work
mount -t overlay none -o lowerdir={packages},upperdir=upper,workdir=work root; cd root
mkdir -p proc dev tmp run/dbus var/log; mount -t proc none proc; mount --rbind /dev dev
ln -s ../run var/run; cp /etc/passwd /etc/group /etc/protocols /etc/services etc
cp usr/share/ufw/iptables/*.rules usr/share/ufw/ufw.conf etc/ufw; sed -i /^IPT_SYSCTL/d etc/default/ufw"""


def unpack_firewalls(host: Host) -> None:
    """Give the host the commands of both, with neither enabled."""
    packages = tools.debian_root("firewalld", "ufw", "dbus-daemon", "dash", "coreutils", "grep", "sed", "procps")
    host(_PREPARE.format(packages=packages))
    for program in ("ufw", "firewalld", "firewall-cmd", "dbus-daemon"):
        host.put(f"/usr/local/sbin/{program}", f'#!/bin/sh\nexec chroot {_ROOT} {program} "$@"\n', 0o755)


def start_firewalld(host: Host, backend: str = "nftables") -> None:
    """Start firewalld on a bus of its own."""
    host.put(f"{_ROOT}/etc/bus.conf", _BUS)
    host(f"sed -i s/^FirewallBackend=.*/FirewallBackend={backend}/ {_ROOT}/etc/firewalld/firewalld.conf")
    host("dbus-daemon --config-file /etc/bus.conf --fork")
    host.start("exec firewalld --nofork --nopid")
    until(lambda: host("firewall-cmd --state", check=False) == "running")
