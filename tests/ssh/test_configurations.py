"""OpenSSH is the judge: sloth logs in where `ssh HOST true` does, as the same users, and nowhere else."""

import pwd
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from sloth.config.load import load_recorded_spec
from sloth.errors import ConfigError, SlothError
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.user_interaction import User
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.create import Machines
from sloth.runtime.run_context import run_context
from sloth.ssh.connect import Connector
from tests.ssh.conftest import ONE_TRY, make_document, make_login, run_as_root
from tests.ssh.lab import make_key, read_public

PLACE = "HostName 127.0.0.1; Port {port}"
KEY = "IdentityFile {lab}/user"
RACK = f"Host rack1; {PLACE}; User free; {KEY}"
JUMPS = f"Host gate; {PLACE}; User jump; {KEY}; Host far; {PLACE}; User hop; {KEY}"
AT_PORT = "[127.0.0.1]:{port}"
# name: configuration, known_hosts (None = the host is in it), the users that get in or the error's words
TABLE = {
    "alias": (RACK, None, ["free"]),
    "first value wins": (f"Host rack?; User admin; {RACK}; Host *; User guest; Port 1", None, ["admin"]),
    "local user": (f"Host rack1; {PLACE}; {KEY}", None, ["alice"]),
    "match": (f"Host rack1; {PLACE}; Match host 127.0.0.1 exec true; User second; {KEY}", None, ["second"]),
    "tokens in a key's path": (f"Host rack1; {PLACE}; User free; IdentityFile %d/.ssh/%n-%r", None, ["free"]),
    "second key": (f"Host *; IdentityFile {{lab}}/stranger; IdentityFile ~/none; IdentityFile ~/passwd; {RACK}", None, ["free"]),
    "wrong key": (f"Host rack1; {PLACE}; IdentityFile {{lab}}/stranger", None, "rejected the login of alice and of root"),
    "jump host": (f"{RACK}; ProxyJump gate; {JUMPS}", None, ["jump", "free"]),
    "chain": (f"{RACK}; ProxyJump gate,guest@far:{{other_port}}; {JUMPS}", None, ["jump", "guest", "free"]),
    "jump host with its own": (f"{RACK}; ProxyJump far; {JUMPS}; ProxyJump gate", None, ["jump", "hop", "free"]),
    "jump address": (f"{RACK}; ProxyJump ssh://jump@127.0.0.1:{{port}}; Host *; {KEY}", None, ["jump", "free"]),
    "tokens in a jump": (f"{RACK}; ProxyJump %r@%h:{{port}}; Host *; {KEY}", None, ["free", "free"]),
    "no jump": (f"{RACK}; ProxyJump none; Host *; ProxyJump gate", None, ["free"]),
    "proxy command": (f"{RACK}; ProxyCommand ssh -W '[%h]:%p' gate; {JUMPS}", None, ["jump", "free"]),
    "failing proxy command": (f"{RACK}; ProxyCommand ls /no-tunnel-to-%n", None, "no-tunnel-to-rack1"),
    "host key alias": (f"{RACK}; HostKeyAlias Shelf", "shelf {host_key}", ["free"]),
    "host key alias hides the address": (f"{RACK}; HostKeyAlias shelf", None, "is unknown"),
    "host key without port": (RACK, "127.0.0.1 {host_key}", ["free"]),
    "other known hosts": (f'{RACK}; UserKnownHostsFile ~/none "~/.ssh/more hosts"', "", ["free"]),
    "unknown host key": (RACK, "", "is unknown"),
    "changed host key": (RACK, f"{AT_PORT} {{stranger}}", "is not the expected one"),
    "revoked host key": (RACK, f"{AT_PORT} {{host_key}}; @revoked * {{host_key}}", "is revoked"),
    "authority": (RACK, "@cert-authority * {authority}", ["free"]),
    "authority and alias": (f"{RACK}; HostKeyAlias certified", "@cert-authority cert* {authority}", ["free"]),
    "certificate for another name": (f"{RACK}; HostKeyAlias shelf", "@cert-authority * {authority}", "not the expected one"),
    "other authority": (RACK, "@cert-authority * {stranger}", "not the expected one"),
    "other authority, known key": (RACK, f"@cert-authority * {{stranger}}; {AT_PORT} {{host_key}}", ["free"]),
    "revoked authority": (RACK, "@cert-authority * {authority}; @revoked * {authority}", "is unknown"),
    "certified but revoked": (RACK, "@cert-authority * {authority}; @revoked * {host_key}", "is revoked"),
    "misspelt option": (f"{RACK}; Usr admin", None, "Bad configuration option: usr"),
}


def log_in(login):
    connector = Connector(ONE_TRY)
    connector.connect(login).end()
    connector.release(login)


def assert_same_as_ssh(host, alice, expected, name="rack1"):
    users = expected if isinstance(expected, list) else []
    before = len(host.list_logins())
    assert alice.can_log_in(name) == bool(users)
    assert host.list_logins()[before:] == users
    if users:
        log_in(make_login(name))
    else:
        with pytest.raises(SlothError) as caught:
            log_in(make_login(name))
        assert expected in f"{caught.value.summary} {caught.value.detail}"
    assert host.list_logins(at_least=before + 2 * len(users))[before:] == users * 2


@pytest.mark.parametrize(("config", "known", "expected"), TABLE.values(), ids=TABLE)
def test_sloth_logs_in_where_ssh_does(host, alice, config, known, expected):
    alice.write("config", config)
    alice.copy_key(host.key, "rack1-free")
    shutil.copy(alice.ssh / "known_hosts", alice.ssh / "more hosts")
    if known is not None:
        alice.write("known_hosts", known)
    assert_same_as_ssh(host, alice, expected)


def test_default_key_hashed_known_hosts_and_an_included_alias(host, alice):
    alice.write("config", "Include racks")
    alice.write("racks", f"Host rack_1; {PLACE}; User free")
    alice.write("known_hosts", f"{AT_PORT} {{host_key}}")
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", alice.ssh / "known_hosts"], check=True, capture_output=True)
    alice.copy_key(host.key, "id_ed25519")
    assert_same_as_ssh(host, alice, ["free"], "rack_1")


@pytest.mark.parametrize(
    ("options", "strangers", "expected"),
    [
        ("IdentityAgent ~/agent", 0, ["free"]),
        ("IdentityAgent $LAB_AGENT", 0, ["free"]),
        ("IdentityAgent none", 0, "no private key"),
        ("IdentityAgent ~/agent; IdentitiesOnly yes; IdentityFile {lab}/stranger", 0, "rejected the login"),
        ("IdentityAgent ~/agent; IdentitiesOnly yes; IdentityFile {lab}/user.pub", 7, ["free"]),
    ],
)
def test_agents(host, alice, agent, monkeypatch, options, strangers, expected):
    agent(*(make_key(alice.home / f"key-{number}") for number in range(strangers)), host.key)
    monkeypatch.setenv("LAB_AGENT", str(alice.home / "agent"))
    if "none" in options:
        monkeypatch.setenv("SSH_AUTH_SOCK", str(alice.home / "agent"))
    alice.write("config", f"Host rack1; {PLACE}; User free; {options}")
    assert_same_as_ssh(host, alice, expected)


@pytest.mark.parametrize(("has_other_key", "expected"), [(True, ["free"]), (False, "the SSH agent did not sign with SHA256:")])
def test_a_key_that_the_agent_does_not_sign_with_is_passed_over(host, alice, agent, has_other_key, expected):
    agent("-c", host.stranger)  # each use needs a confirmation, which nobody gives
    if has_other_key:
        agent(host.key)
    alice.write("config", f"Host rack1; {PLACE}; User free; IdentityAgent ~/agent")
    assert_same_as_ssh(host, alice, expected)


@pytest.mark.parametrize("kind", [("-t", "ed25519"), ("-t", "rsa", "-b", "2048")], ids=["ed25519", "rsa"])
@pytest.mark.parametrize("place", ["beside the key", "CertificateFile", "agent"])
def test_user_certificates(host, alice, agent, place, kind):
    key = make_key(alice.ssh / "signed", *kind)
    host.certify(key, "-n", "free")
    options = f"IdentityFile {key}"
    if place == "CertificateFile":
        options += f"; CertificateFile {(alice.ssh / 'signed-cert.pub').rename(alice.home / 'today.pub')}"
    if place == "agent":
        agent(key)
        agent("-d", "-k", key)  # leaves only the certificate, as tools for short-lived ones do
        options = "IdentityAgent ~/agent"
    alice.write("config", f"Host rack1; {PLACE}; User free; {options}")
    assert_same_as_ssh(host, alice, ["free"])


@pytest.mark.parametrize(
    ("options", "code", "words"),
    [
        ("StrictHostKeyChecking no", "connect/host-key-mismatch", "does not follow StrictHostKeyChecking"),
        ("StrictHostKeyChecking accept-new", "connect/host-key-mismatch", "does not follow StrictHostKeyChecking"),
        ("KnownHostsCommand /bin/true", "connect/host-key-mismatch", "does not follow KnownHostsCommand"),
        ("ProxyUseFdpass yes", "ssh/unsupported-option", "ProxyUseFdpass"),
        ("BindAddress 127.0.0.1", "ssh/unsupported-option", "BindAddress"),
        ("BindInterface lo", "ssh/unsupported-option", "BindInterface"),
        ("RevokedHostKeys /dev/null", "ssh/unsupported-option", "RevokedHostKeys"),
        ("Host *; ProxyJump 127.0.0.2:{port}; Host 127.0.0.2; HostName 127.0.0.1", "ssh/", "ump"),
    ],
)
def test_what_sloth_does_not_follow_is_named(host, alice, options, code, words):
    alice.write("config", f"{RACK}; {options}")
    alice.write("known_hosts", "")
    with pytest.raises(SlothError) as caught:
        log_in(make_login())
    assert caught.value.code.startswith(code)
    assert words in f"{caught.value.summary} {caught.value.detail}"
    assert not (alice.ssh / "known_hosts").read_text().strip()


def test_the_spec_wins(host, alice):
    alice.write("config", "Host rack1; HostName 127.0.0.1; Port 1; User guest; IdentityFile {lab}/stranger; ProxyCommand false")
    alice.write("known_hosts", "* {stranger}")
    host_key = read_public(host.host_key)
    bastion = {"address": "127.0.0.1", "port": host.port, "user": "jump", "hostKey": host_key}
    provider = {"user": "free", "key": {"file": str(host.key)}, "bastion": bastion}
    assert run_as_root(make_login(fields={"port": host.port, "hostKey": host_key}, provider=provider)) == "0 free"
    assert host.list_logins()[-2:] == ["jump", "free"]
    assert make_login(fields={"port": 22}).port == 22


def test_a_bastion_may_be_an_alias(host, alice):
    alice.write("config", f"{RACK}; {JUMPS}")
    assert run_as_root(make_login(provider={"bastion": {"address": "gate"}})) == "0 free"
    assert host.list_logins()[-2:] == ["jump", "free"]


def test_root_is_tried_where_nothing_names_a_user(host, alice):
    alice.copy_key(host.root_key, "id_ed25519")
    assert run_as_root(make_login("127.0.0.1", {"port": host.port})) == "0 root"


def test_default_keys_need_no_ssh(host, alice, monkeypatch):
    alice.copy_key(host.key, "id_ecdsa")
    monkeypatch.setenv("PATH", str(alice.ssh))
    assert run_as_root(make_login("127.0.0.1", {"port": host.port, "user": "free"})) == "0 free"


def test_a_configuration_is_not_ignored_without_ssh(alice, monkeypatch):
    alice.write("config", f"Host rack1; {PLACE}")
    monkeypatch.setenv("PATH", str(alice.ssh))
    with pytest.raises(ConfigError) as caught:
        make_login()
    assert caught.value.code == "ssh/config-unreadable" and "ssh is not installed" in caught.value.detail


@pytest.fixture
def nameless(monkeypatch):
    """Python finds no entry for the user in passwd."""
    monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)


def test_ssh_is_asked_for_a_user_that_only_ssh_knows(host, alice, nameless):
    alice.write("config", f"Host rack1; {PLACE}; User free; IdentityFile %d/.ssh/work")
    alice.copy_key(host.key, "work")
    assert run_as_root(make_login()) == "0 free"


def test_a_user_that_ssh_refuses_gets_defaults_only_without_a_configuration(host, alice, nameless):
    (alice.home / "passwd").write_text("")
    # systemd's NSS module would supply root.
    alice.program.write_text(alice.program.read_text().replace("exec unshare", "SYSTEMD_NSS_BYPASS_SYNTHETIC=1 exec unshare"))
    alice.copy_key(host.key, "id_ed25519")
    assert run_as_root(make_login("127.0.0.1", {"port": host.port, "user": "free"})) == "0 free"
    alice.write("config", f"Host rack1; {PLACE}")
    with pytest.raises(ConfigError) as caught:
        make_login()
    assert caught.value.code == "ssh/config-unreadable" and "No user exists for uid" in caught.value.detail


def test_a_home_that_passwd_does_not_name(host, alice, monkeypatch):
    other = alice.home / "other"
    other.mkdir()
    alice.write("config", f"Host rack1; {PLACE}; User free")
    alice.copy_key(host.key, "id_ed25519")
    alice.ssh.rename(other / ".ssh")
    monkeypatch.setenv("HOME", str(other))
    assert run_as_root(make_login()) == "0 free"


class Typist(User):
    can_answer = True

    def __init__(self, *answers):
        self.answers, self.questions = list(answers), []

    def ask_secret(self, question):
        self.questions.append(question)
        return self.answers.pop(0)


@pytest.fixture
def locked(host, alice):
    key = alice.copy_key(host.key, "id_ed25519")
    subprocess.run(["ssh-keygen", "-q", "-p", "-a", "1", "-N", "open sesame", "-f", key], check=True, capture_output=True)
    alice.write("config", f"Host rack1; {PLACE}; User free")
    return key


def test_a_passphrase_is_asked_for_once(locked):
    user = Typist("typo", "open sesame")
    assert [run_as_root(make_login(user=user)) for _ in range(2)] == ["0 free"] * 2
    assert user.questions == [f"Passphrase for the key {locked}:"] * 2


@pytest.mark.parametrize("user", [None, Typist("")], ids=["no terminal", "empty answer"])
def test_a_key_without_its_passphrase_is_named(locked, user):
    with pytest.raises(SlothError) as caught:
        log_in(make_login(user=user))
    assert (caught.value.code, caught.value.hint) == ("connect/no-key", f"ssh-add {locked}")
    assert "providers.ssh.key" in caught.value.detail


def test_no_passphrase_is_asked_for_while_another_key_works(host, alice, locked):
    alice.write("config", f"Host rack1; IdentityFile {locked}; {RACK}")
    assert run_as_root(make_login(user=Typist())) == "0 free"


def test_a_proxy_command_ends_with_its_connection(alice):
    script = "import os, sys; open(sys.argv[1], 'w').write(str(os.getpid())); os.execvp('ssh', ['ssh', *sys.argv[2:]])"
    (alice.home / "proxy.py").write_text(script)
    alice.write("config", f"{RACK}; ProxyCommand {sys.executable} -S ~/proxy.py ~/pid -W %h:%p gate; {JUMPS}")
    assert run_as_root(make_login(), "head -c 300000 /dev/zero | wc -c") == "300000"
    assert not Path("/proc", (alice.home / "pid").read_text()).exists()


@pytest.mark.parametrize(("key", "user"), [("key", "alice"), ("root_key", "root")])
def test_the_user_that_got_in_is_recorded(host, alice, key, user):
    alice.copy_key(getattr(host, key), "id_ed25519")
    loaded = load_recorded_spec(make_document({"name": "a", "address": "127.0.0.1", "port": host.port}))
    with run_context(Options(state_dir=alice.home / "data", log_file=False), loaded, LOOKUP) as context:
        tools = context.tools
        phases = [Leases(tools.make_key, tools.make_seed), Machines(tools.make_key, tools.login_for), Connect(tools.login_for)]
        cluster = context.run(phases, context.cluster())
    assert (cluster.record.node("rack-a").host["user"], cluster.nodes[0].machine.user) == (user, user)


def test_a_revoked_key_is_refused_although_the_spec_names_it(host, alice):
    alice.write("config", RACK)
    alice.write("known_hosts", "@revoked * {host_key}")
    (host_key,) = make_login().revoked_keys
    with pytest.raises(SlothError) as caught:
        log_in(make_login(fields={"hostKey": host_key}))
    assert "is revoked" in caught.value.summary
