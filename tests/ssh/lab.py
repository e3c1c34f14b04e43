"""Debian's sshd, PAM and sudo on loopback, in a root folder of their own; and an operator with a home of their own."""

from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import time
from pathlib import Path

from tests.tools import debian_root, missing, require

PASSWORD = "corr'ect \"horse$ 100% ü"  # of admin; `second` has another, and the others need none
SECOND_PASSWORD = "battery staple"
USERS = ("admin", "second", "free", "alice", "jump", "hop", "guest")
_PACKAGES = ("openssh-server", "sudo", "dash", "bash", "coreutils", "util-linux", "grep", "sed", "libc-bin", "mount")
_BOOT = """
mount -t tmpfs lab "$2" && mkdir "$2/upper" "$2/work" "$2/root"
mount -t overlay lab -o "lowerdir=$3:$1,upperdir=$2/upper,workdir=$2/work" "$2/root"
cd "$2/root" && mkdir -p dev proc tmp run/sshd var/run/faillock lab root && chmod 1777 tmp && chmod 755 . etc
mount --rbind /dev dev && mount -t proc proc proc && mount --bind "$4" lab
exec chroot . /bin/sh -ec '
for user in $(cut -d: -f1 /etc/passwd); do mkdir -p /home/$user; done
chpasswd -c SHA256 -s 1000 </etc/passwords
exec /usr/sbin/sshd -D -e'
"""
_SSHD = """
ListenAddress 127.0.0.1:{0}
ListenAddress 127.0.0.1:{1}
ListenAddress 127.0.0.2:{0}
HostKey /lab/host
HostCertificate /lab/host-cert.pub
AuthorizedKeysFile /lab/authorized/%u
TrustedUserCAKeys /lab/authority.pub
StrictModes no
UsePAM no
PasswordAuthentication no
KbdInteractiveAuthentication no
KexAlgorithms curve25519-sha256,curve25519-sha256@libssh.org
MaxStartups 100
PidFile none
"""
# As pam_faillock(8) sets it up; it writes a record for each failure.
_PAM = """
auth [success=1 default=bad] pam_unix.so nodelay
auth [default=die] pam_faillock.so authfail deny=100 nodelay
auth required pam_permit.so
account required pam_permit.so
session required pam_permit.so
"""
_SUDOERS = "Defaults !fqdn, use_pty\nadmin,second ALL=(ALL) ALL\nfree,alice ALL=(ALL) NOPASSWD: ALL\n"


def make_key(path: Path, *options: str) -> Path:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", *options, "-f", path], check=True)
    return path


def read_public(key: Path) -> str:
    return Path(f"{key}.pub").read_text().strip()


class Host:
    """Listens on 127.0.0.1 at `port` and `other_port`, and on 127.0.0.2 at `port`. `key` lets in every user but root."""

    def __init__(self, folder: Path) -> None:
        if os.geteuid() or subprocess.run([require("unshare"), "-mpf", "true"], check=False).returncode:
            missing("needs root and mount namespaces")
        self.folder = folder / "lab"
        (self.folder / "authorized").mkdir(parents=True)
        self.key, self.root_key, self.stranger, self.authority, self.host_key = (
            make_key(self.folder / name) for name in ("user", "root", "stranger", "authority", "host")
        )
        self.certify(self.host_key, "-h", "-n", "127.0.0.1,certified")
        for user in USERS:
            self.authorize(user, self.key)
        self.authorize("root", self.root_key)
        with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as two:
            self.port, self.other_port = one.getsockname()[1], two.getsockname()[1]
        self._write_etc(folder / "files/etc")
        (folder / "mount").mkdir()
        self._log = folder / "sshd.log"
        places = [debian_root(*_PACKAGES), folder / "mount", folder / "files", self.folder]
        with self._log.open("w") as log:
            command = ["unshare", "-mpf", "--kill-child", "sh", "-ec", _BOOT, "sh", *places]
            self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=log)
        while self._log.read_text().count("Server listening") < 3:
            assert self._process.poll() is None, self._log.read_text()
            time.sleep(0.02)

    def authorize(self, user: str, key: Path) -> None:
        with (self.folder / "authorized" / user).open("a") as file:
            file.write(f"{read_public(key)}\n")

    def certify(self, key: Path, *options: str) -> None:
        subprocess.run(["ssh-keygen", "-q", "-s", self.authority, "-I", "lab", *options, f"{key}.pub"], check=True)

    def list_logins(self, at_least: int = 0) -> list[str]:
        """The users that sshd has let in, in order. Waits for that many: the client may hear of a login before the log does."""
        until = time.monotonic() + 30
        while True:
            users = re.findall(r"Accepted publickey for (\S+)", self._log.read_text())
            if len(users) >= at_least or time.monotonic() > until:
                return users
            time.sleep(0.02)

    def close(self) -> None:
        self._process.kill()
        self._process.wait()

    def _write_etc(self, etc: Path) -> None:
        ids = {"root": 0, "sshd": 100, **{user: 1000 + at for at, user in enumerate(USERS)}}
        files = {
            "passwd": "".join(f"{user}:x:{uid}:{uid}::/home/{user}:/bin/bash\n" for user, uid in ids.items()),
            "shadow": "".join(f"{user}:*:20000::::::\n" for user in ids),
            "group": "".join(f"{user}:x:{uid}:\n" for user, uid in ids.items()),
            "passwords": f"admin:{PASSWORD}\nsecond:{SECOND_PASSWORD}\nguest:{PASSWORD}\n",
            "hosts": f"127.0.0.1 localhost {socket.gethostname()}\n",
            "nsswitch.conf": "passwd: files\ngroup: files\nshadow: files\nhosts: files\n",
            "ssh/sshd_config": _SSHD.format(self.port, self.other_port),
            "pam.d/sudo": _PAM,
            "pam.d/sudo-i": _PAM,
            "pam.d/other": "",
            "sudoers": _SUDOERS,
        }
        for name, text in files.items():
            (etc / name).parent.mkdir(parents=True, exist_ok=True)
            (etc / name).write_text(text, encoding="utf-8")


class Operator:
    """A user named alice. Their `ssh` is the real one, which finds their home in a passwd of its own."""

    def __init__(self, home: Path, host: Host) -> None:
        self.home, self._host = home, host
        self.ssh = home / ".ssh"
        self.ssh.mkdir(parents=True, mode=0o700)
        (home / "passwd").write_text(f"alice:x:0:0::{home}:/bin/sh\n")
        self.program = home / "bin/ssh"
        self.program.parent.mkdir()
        enter = f'mount --bind {home}/passwd /etc/passwd && exec {require("ssh")} "$@"'
        self.program.write_text(f"#!/bin/sh\nexec unshare -m sh -c '{enter}' sh \"$@\"\n")
        self.program.chmod(0o755)

    def write(self, name: str, text: str) -> None:
        """Write a file in ~/.ssh. The text may name the lab's ports, keys and folder in braces."""
        host = self._host
        keys = {"host_key": read_public(host.host_key), "authority": read_public(host.authority)}
        words = {"port": host.port, "other_port": host.other_port, "lab": host.folder, "home": self.home, **keys}
        (self.ssh / name).write_text(text.format(**words, stranger=read_public(host.stranger)).replace("; ", "\n") + "\n")

    def copy_key(self, key: Path, name: str) -> Path:
        return Path(shutil.copy(key, self.ssh / name))

    def can_log_in(self, name: str) -> bool:
        done = subprocess.run([self.program, "-o", "BatchMode=yes", name, "true"], stdin=subprocess.DEVNULL, check=False)
        return done.returncode == 0
