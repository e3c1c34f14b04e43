"""A guest that has had a life before sloth, in the ways that only a kernel of its own can show."""

from __future__ import annotations

from tests.vm.machine import Machine

INSTALLED = ("nftables", "wireguard-tools")
AVAILABLE = ("conntrack", "ethtool", "haproxy", "iptables", "runc", "socat")  # sloth installs them
_FILES = {
    "/etc/systemd/system/var-swap.swap": "[Swap]\nWhat=/var/swap\n[Install]\nWantedBy=swap.target\n",
    "/etc/sysctl.d/99-hardening.conf": "net.ipv4.ip_forward = 0\n",
}
_SETUP = """
printf '/swapfile none swap sw 0 0\\ntmpfs /tmp tmpfs noexec,nosuid,nodev 0 0\\n' >>/etc/fstab
systemctl --quiet enable nftables var-swap.swap wg-quick@wg0
touch /home/admin/.sudo_as_admin_successful
umask 077
for file in /swapfile /var/swap; do
    yes | head -c 8M >$file  # not zeros, which become holes in the disk: swapon refuses those
    mkswap --quiet $file
done
cd /etc/wireguard
wg genkey >private.key
cat >wg0.conf <<END
[Interface]
PrivateKey = $(cat private.key)
Address = 192.0.2.1/24
ListenPort = 51821
[Peer]
PublicKey = $(wg genkey | wg pubkey)
AllowedIPs = 192.0.2.2/32
END
"""
# Name -> a script that prints that part of the host.
_STATE = {
    "files": (
        "find /etc /opt /usr/local /root /home ! -type d -printf '%p %m %u %l\\n' -o -printf '%p/ %m %u\\n';"
        "find /var/lib /var/log -mindepth 1 -maxdepth 1 -type d"
    ),
    # Without backups such as /etc/passwd-, which adduser writes for a package's user.
    "contents": "find /etc /opt /usr/local -type f ! -name '*-' -exec md5sum {} +",
    "packages": "dpkg-query --show --showformat '${Package} ${db:Status-Status}\\n'",
    "services": "systemctl list-units --type=service,swap --state=running,failed --plain --no-legend | cut -d' ' -f1",
    "processes": "ps -N --ppid 2 -o comm= | grep -E 'kube|containerd|haproxy|pause|busybox' || true",
    "interfaces": "ip -brief link | cut -d' ' -f1",
    "routes": "ip -4 route",
    # iptables leaves its tables and built-in chains behind, empty.
    "rules": (
        "nft --stateless list ruleset | "
        r"grep -Ev '^\s*(table ip6? (filter|mangle|nat) |chain [A-Z]+ |type .* policy accept;|[}#]|$)'"
    ),
    "mounts": "findmnt --raw --noheadings --output TARGET | grep -E 'kube|containerd|netns/' || true",
    "swap": "swapon --show=NAME --noheadings",
    "settings": "sysctl net.ipv4.ip_forward",
    "vpn": "wg showconf wg0; ip -brief -4 address show wg0",
}


def move_in(machine: Machine) -> None:
    """Give it a VPN on `wg0`, Debian's firewall, swap in fstab and in a unit, a late sysctl file and a noexec /tmp."""
    machine.write(_FILES)
    machine.chroot(_SETUP)


def read_state(machine: Machine, *parts: str) -> dict[str, set[str]]:
    """The lines that describe these parts of the host, or all parts."""
    names = parts or tuple(_STATE)
    output = machine.run("; echo @@@; ".join(_STATE[name] for name in names))
    return {name: set(text.strip().splitlines()) for name, text in zip(names, output.split("@@@"), strict=True)}
