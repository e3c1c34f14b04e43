"""The rotation of the cluster's SSH key, judged by the real sshd."""

from contextlib import closing
from dataclasses import replace
from shlex import quote

import pytest

from sloth.errors import SlothError
from sloth.model.node import Login
from sloth.model.node_step_types import Do
from sloth.model.phase_and_request_types import UseLogins
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.operations.certificates.phase_rotate_tokens_mesh_ssh import RotateSshKey
from sloth.runtime.build_ssh_logins import generate_ssh_key
from sloth.ssh.connect import ConnectTimeouts
from sloth.ssh.step_batch_session import SshTransport
from tests.ssh.lab import Host, read_public
from tests.unit.phases.driving import Driver, cluster, node

ACCOUNTS = ("free", "root", "guest")  # sloth logs in as the first
# The lab has no systemd, and its sshd is process 1. The last line of each authorized_keys has no end.
AS_AT_A_CLOUD = r"""
printf '#!/bin/sh\nkill -HUP 1\n' >/usr/bin/systemctl && chmod +x /usr/bin/systemctl
printf 'auth sufficient pam_rootok.so\nsession required pam_permit.so\n' >/etc/pam.d/runuser
sed -i -e '1i Include /etc/ssh/sshd_config.d/*.conf' /etc/ssh/sshd_config
sed -i 's|^AuthorizedKeysFile.*|& .ssh/authorized_keys|' /etc/ssh/sshd_config
for user in free root guest; do
  mkdir /home/$user/.ssh && printf 'no-pty %s\n# mine' "$key" >/home/$user/.ssh/authorized_keys
  chmod 600 /home/$user/.ssh/authorized_keys && chown -R $user: /home/$user
done
systemctl reload ssh
"""


class Killed(Exception):
    pass


class Machine(Driver):
    """Runs each step of a rotation in a new connection."""

    def __init__(self, host):
        self.host = host
        self.first_key, self.first_public = generate_ssh_key("sloth-c")
        self.node = node("a-1")
        super().__init__(Record(cluster="c", leases=(self.node.lease,), ssh_key=self.first_key, ssh_public_key=self.first_public))
        self.shell(f"key={quote(self.first_public)}{AS_AT_A_CLOUD}")

    def login(self, user, key):
        keys = (read_public(self.host.host_key),)
        return Login(
            node="a-1", address="127.0.0.1", port=self.host.port, user=user, key=key, host_keys=keys, sudo=user == "free"
        )

    def run(self, login, step):
        with closing(SshTransport(ConnectTimeouts(total=30, auth=0)).open(login)) as session:
            (result,) = session.run([step])
        if not result.ok:
            raise RuntimeError(f"{step.title}: {result.err}")
        return result

    def shell(self, text):
        return self.run(self.login("root", Secret(self.host.root_key.read_text())), Do(title="arrange", run=text)).out

    def opens(self, key, user):
        try:
            SshTransport(ConnectTimeouts(total=30, auth=0)).open(self.login(user, key)).close()
        except SlothError as error:
            return error.code != "connect/auth-refused"
        return True

    def list_opened(self, key):
        return [user for user in ACCOUNTS if self.opens(key, user)]

    def rotate(self, killed_after=""):
        self._killed_after = killed_after
        self._login = self.login("free", self.record.ssh_key)
        phase = RotateSshKey(generate_ssh_key, lambda _, record: self.login("free", record.ssh_key))
        self.follow(phase.run(cluster([self.node], record=self.record, facts={"a-1": {"x": "y"}})))

    def _do(self, order):
        if isinstance(order, UseLogins):
            self._login = replace(self._login, key=order.logins[0].key)
        return super()._do(order)

    def _result(self, node, step):
        result = self.run(self._login, step)
        if step.title.split()[0] == self._killed_after:
            raise Killed
        return result


@pytest.fixture
def machine(tmp_path):
    with closing(Host(tmp_path)) as host:
        yield Machine(host)


def test_no_old_key_opens_any_account_even_if_it_is_written_back(machine):
    assert machine.list_opened(machine.first_key) == list(ACCOUNTS)
    for step in ("add", "log", "revoke", "remove"):
        with pytest.raises(Killed):
            machine.rotate(killed_after=step)
    machine.rotate()
    machine.rotate()
    files = " ".join(f"/home/{user}/.ssh/authorized_keys" for user in ACCOUNTS)
    assert machine.shell(f"grep -h '' {files}").splitlines() == ["# mine", machine.record.ssh_public_key, "# mine", "# mine"]
    assert machine.shell(f"stat -c %U:%a {files}").split() == [f"{user}:600" for user in ACCOUNTS]
    machine.shell(f"printf '\\n%s\\n' {quote(machine.first_public)} | tee -a {files}")
    assert machine.list_opened(machine.first_key) == []
    assert machine.list_opened(machine.record.ssh_key) == ["free"]


def test_the_old_key_is_revoked_without_an_include(machine):
    config = "/etc/ssh/sshd_config"
    machine.shell(f"sed -i -e /^Include/d -e '$a Match User nobody' {config} && chmod 600 {config} && systemctl reload ssh")
    before = machine.shell(f"cat {config}")
    machine.shell(f"mount --bind {config} {config}")  # nothing can replace it
    with pytest.raises(RuntimeError, match="sshd does not use the list"):
        machine.rotate()
    assert machine.opens(machine.record.ssh_key, "free")
    machine.shell(f"umount {config}")
    machine.rotate()
    machine.rotate()
    assert machine.shell(f"stat -c %a {config}; cat {config}") == f"600\nRevokedKeys /etc/ssh/sloth-revoked-keys\n{before}"
    machine.shell(f"printf '\\n%s\\n' {quote(machine.first_public)} | tee -a /home/*/.ssh/authorized_keys")
    assert machine.list_opened(machine.first_key) == []
    assert machine.list_opened(machine.record.ssh_key) == ["free"]


def test_the_owners_revocations_stay_in_force(machine):
    machine.shell("echo 'RevokedKeys /lab/user.pub' >>/etc/ssh/sshd_config; systemctl reload ssh")
    machine.rotate()
    assert machine.list_opened(machine.first_key) == []
    assert not machine.opens(Secret(machine.host.key.read_text()), "free")


def test_the_record_keeps_the_old_key_if_sshd_does_not_read_the_new_one(machine):
    machine.shell(
        "cp -a /home/free/.ssh/authorized_keys /home/free/.ssh/managed && "
        "sed -i 's| .ssh/authorized_keys$| .ssh/managed|' /etc/ssh/sshd_config && systemctl reload ssh"
    )
    with pytest.raises(SlothError):
        machine.rotate()
    assert machine.opens(machine.record.ssh_key, "free")


@pytest.mark.parametrize("file", ["sloth-revoked-keys", "authorized_keys"])
def test_a_write_that_does_not_reach_the_disk_locks_nobody_out(machine, file):
    machine.rotate()
    # As after a power cut, a new file has only its beginning. What is appended to does not lose its earlier lines.
    cut = f'case $1 in *{file}*) grep -q "{machine.record.ssh_public_key}" "$1" || {{ truncate -s 20 "$1"; exit 1; }};; esac'
    script = quote(f"#!/bin/sh\n{cut}\n")
    machine.shell(f"printf %s {script} >/usr/bin/sync.new && chmod 755 /usr/bin/sync.new && mv /usr/bin/sync.new /usr/bin/sync")
    with pytest.raises(RuntimeError, match="the old key"):
        machine.rotate()
    assert machine.opens(machine.record.ssh_key, "free")


def test_a_full_disk_does_not_lock_sloth_out(machine):
    machine.shell(
        "cd /home/free && cp -a .ssh kept && mount -t tmpfs -o size=4k full .ssh && cp -a kept/authorized_keys .ssh",
    )
    with pytest.raises(RuntimeError, match=r"remove the old key: .*No space"):
        machine.rotate()
    assert machine.list_opened(machine.first_key) == []
    assert machine.list_opened(machine.record.ssh_key) == ["free"]
