"""A host keeps the address, port and user with which it joined, whatever the real `ssh -G` says later."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.config.load import load_recorded_spec
from sloth.config.schema_formats import FORMATS
from sloth.contracts.read_user_ssh_config import Destination, read_config
from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import ConfigError, ManyErrors, flat
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.user_interaction import User
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.cluster_links import ReadLinks
from sloth.phases.machines.create import Machines
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec, state_of
from sloth.runtime.run_context import run_context
from sloth.runtime.spec_location import remember_spec_location
from sloth.ssh.keys import generate_key_pair, strip_key_comment
from sloth.state.record_json import parse_record
from tests.unit.mesh.test_links import export

COVERS = ("sloth/config/schema_formats.py",)

pytestmark = pytest.mark.needs("ssh")

# Written by the phases Leases and Machines of a checkout of c0d45f4c; then its nodes were marked as joined, and its keys removed.
RELEASED = parse_record(Path(__file__).with_name("record-c0d45f4c.json").read_bytes())
RELEASED_HOSTS = (
    {"name": "a", "address": "203.0.113.10"},
    {"name": "b", "address": "rack2"},
    {"name": "c", "address": "203.0.113.12", "user": "admin", "port": 2222},
)
RACK1 = {"name": "a", "address": "rack1"}
ALIAS = "Host rack1; HostName 203.0.113.10; Port 2201; User admin"
JOINED = ("203.0.113.10", 2201, "admin")
HOST_KEY = strip_key_comment(generate_key_pair().public)


def load(*hosts, **options):
    pool = {"name": "rack", "role": "control-plane", "provider": "ssh", "hosts": list(hosts)}
    spec = {"pools": [pool], **({"providers": {"ssh": options}} if options else {})}
    return load_recorded_spec({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "lab"}, "spec": spec})


class Operator(User):
    def __init__(self, home):
        self.home = home
        self.options = Options(state_dir=home / "data", user=self, log_file=False)
        self.state = state_of(self.options, "lab")
        self.warnings = []

    def make_listeners(self):
        return [self]

    def take(self, event):
        self.warnings += [event.title] if event.kind == "warning" and re.search("ssh|alias", event.title) else []

    def close(self):
        pass

    def up(self, config, *hosts, joins=True, **options):
        """Run the phases that find and record hosts, and return the first one's place."""
        (self.home / ".ssh/config").write_text(config.replace("; ", "\n"))
        with run_context(self.options, load(*hosts, **options), LOOKUP) as context:
            tools = context.tools
            self.cluster = context.run(
                [Leases(tools.make_key, tools.make_seed), Machines(tools.make_key, tools.login_for)], context.cluster()
            )
            self.logins = [context.login(node) for node in self.cluster.nodes]
            context.adapters.state.save(context.record.with_nodes({name: {"joined": joins} for name in context.record.nodes}))
        return self.logins[0].address, self.logins[0].port, self.logins[0].user


@pytest.fixture
def operator(tmp_path, monkeypatch):
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/known_hosts").write_text(f"shelf,[203.0.113.10]:2201,198.51.100.7 {HOST_KEY}\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    return Operator(tmp_path)


@pytest.mark.parametrize(
    "config",
    [
        "Host *; User bob; Port 2200; HostName 198.51.100.1; IdentitiesOnly yes; IdentityAgent none; BindInterface lo",
        "Host *; ProxyJump gate",
        "Nonsense yes",
    ],
)
def test_a_released_cluster_keeps_its_logins(operator, config):
    operator.state.lock("test")
    operator.state.save(replace(RELEASED, revision=0))
    operator.state.unlock()
    operator.up(config, *RELEASED_HOSTS)
    assert [
        (node.machine.id, login.address, login.port, login.user)
        for node, login in zip(operator.cluster.nodes, operator.logins, strict=True)
    ] == [
        ("203.0.113.10:22", "203.0.113.10", 22, "root"),
        ("rack2:22", "rack2", 22, "root"),
        ("203.0.113.12:2222", "203.0.113.12", 2222, "admin"),
    ]
    assert operator.cluster.record.nodes == RELEASED.nodes
    assert {(each.other_user, each.identities.only, each.identities.agent) for each in operator.logins} == {("", False, "")}
    assert all(each.direct_first for each in operator.logins if each.bastion)


@pytest.mark.parametrize(
    ("later", "warns"),
    [
        (ALIAS, False),
        ("", False),
        ("Host *; User bob; Port 22", False),
        ("Host rack1; HostName 198.51.100.1; Port 2201", True),
        ("Host rack1; HostName 203.0.113.10; Port 2202", True),
        ("Nonsense yes", True),
    ],
)
def test_a_joined_host_stays_where_it_is(operator, later, warns):
    key = operator.home / "rack-key"
    key.touch()
    assert operator.up(f"{ALIAS}; HostKeyAlias shelf; IdentityFile {key}", RACK1) == JOINED
    before = operator.state.load()
    (operator.home / ".ssh/known_hosts").write_text(f"[203.0.113.10]:2201 {HOST_KEY}" if later == ALIAS else "")
    assert operator.up(later, RACK1) == JOINED
    assert (operator.cluster.fresh, operator.cluster.plan.remove, operator.cluster.nodes[0].machine.id) == (
        frozenset(),
        (),
        "203.0.113.10:2201",
    )
    assert operator.logins[0].host_keys == (HOST_KEY,)
    assert len(operator.warnings) == warns
    if later != ALIAS:
        assert str(key) in operator.logins[0].identities.files
        assert operator.cluster.record.nodes == before.nodes


def test_a_colleague_gets_the_jump_hosts_but_no_command(operator):
    operator.up(f"{ALIAS}; ProxyJump gate; Host gate; HostName 198.51.100.7; User jump", RACK1)
    operator.up("", RACK1)
    jump = operator.logins[0].bastion
    assert (jump.address, jump.port, jump.user, jump.host_keys) == ("198.51.100.7", 22, "jump", (HOST_KEY,))
    operator.up(f"{ALIAS}; ProxyCommand tunnel --token=sesame %h", RACK1)
    assert operator.logins[0].proxy_command == "tunnel --token=sesame 203.0.113.10"
    assert "sesame" not in repr(operator.cluster.record)
    operator.up("", RACK1)
    assert (operator.logins[0].proxy_command, operator.logins[0].bastion) == ("", None)


def test_a_recorded_jump_host_is_offered_the_key_of_the_spec(operator):
    operator.up(f"{ALIAS}; ProxyJump jump@198.51.100.7", RACK1)
    key = operator.home / "pipeline-key"
    key.touch()
    operator.up("", RACK1, key={"file": str(key)})
    assert str(key) in operator.logins[0].bastion.identities.files


def test_a_colleague_s_own_account_is_tried_second(operator):
    operator.up(ALIAS, RACK1)
    assert operator.up(f"Host *; User bob; {ALIAS}", RACK1) == JOINED
    assert operator.logins[0].other_user == "bob"


@pytest.mark.parametrize(
    ("edit", "place"),
    [
        ({"user": "bob", "port": 22}, ("203.0.113.10", 22, "bob")),
        ({"address": "203.0.113.99"}, ("203.0.113.99", 2201, "admin")),
        ({"address": "same"}, JOINED),
        ({"address": "moved"}, ("203.0.113.99", 2209, "admin")),
    ],
)
def test_the_spec_moves_a_joined_host(operator, edit, place):
    config = f"{ALIAS}; Host same; HostName 203.0.113.10; Port 2201; Host moved; HostName 203.0.113.99; Port 2209"
    operator.up(config, RACK1)
    assert operator.up(config, RACK1 | edit) == place
    assert operator.up(config, RACK1 | edit) == place
    assert operator.warnings == []


@pytest.mark.parametrize(("real", "fields"), [("10.142.0.7", {}), ("203.0.113.10", {"privateAddress": "10.142.0.7"})])
def test_a_link_cannot_take_an_address_of_a_host_with_an_alias(operator, real, fields):
    (operator.home / ".ssh/config").write_text(f"Host rack1\nHostName {real}")
    document = load(RACK1 | fields).raw
    loaded = load_recorded_spec({**document, "spec": {**document["spec"], "mesh": {"links": [{"cluster": "west"}]}}})
    with run_context(operator.options, loaded, LOOKUP) as context, pytest.raises(ConfigError, match=r"the host 10\.142\.0\.7"):
        context.run([ReadLinks(lambda _: export())], context.cluster())


@pytest.mark.parametrize("place", ["provider", "host"])
def test_with_cluster_a_password_file_is_next_to_the_spec(operator, monkeypatch, place):
    for name in ("production", "staging"):
        (operator.home / name).mkdir()
        (operator.home / name / "password").write_text(name)
    option = {"sudoPassword": {"file": "password"}}
    document = (load(RACK1 | option) if place == "host" else load(RACK1, **option)).raw
    operator.state.lock("test")
    operator.state.save(replace(RELEASED, revision=0, document=document))
    operator.state.unlock()
    monkeypatch.chdir(operator.home / "staging")

    def read_password():
        loaded = load_selected_spec(replace(operator.options, cluster="lab"))
        assert loaded.raw == document
        return resolve(loaded.spec.pools[0].hosts[0].sudo_password or loaded.spec.providers["ssh"]["sudoPassword"]).reveal()

    assert read_password() == "staging"  # this machine has never seen the spec
    spec_file = operator.home / "production/sloth.yaml"
    spec_file.touch()
    remember_spec_location(data_root(operator.options), "lab", [str(spec_file)])
    assert read_password() == "production"


def test_a_port_that_leaves_the_spec_is_that_of_ssh(operator):
    operator.up(ALIAS, RACK1 | {"port": 2222})
    assert operator.up(ALIAS, RACK1) == JOINED


def test_an_alias_can_be_corrected_until_the_host_was_reached(operator):
    operator.up("Host rack1; HostName 198.51.100.1; User typo", RACK1, joins=False)
    assert operator.up(ALIAS, RACK1) == JOINED


@pytest.mark.parametrize(
    ("config", "address", "code"),
    [
        (f"{ALIAS}; Host two; HostName 203.0.113.10; Port 2201", "two", "config/duplicate-address"),
        (ALIAS, "no_alias", "ssh/no-address"),
        (f"{ALIAS}; Host two; HostName a$(id)", "two", "ssh/no-address"),
    ],
)
def test_a_refused_host_leaves_the_others_as_they_are(operator, config, address, code):
    operator.up(ALIAS, RACK1)
    with pytest.raises((ConfigError, ManyErrors)) as caught:
        operator.up(config, RACK1, {"name": "b", "address": address}, {"name": "c", "address": "203.0.113.12"})
    assert [error.code for error in flat([caught.value])] == [code]
    assert [name for name, node in operator.state.load().nodes.items() if node.host] == ["rack-a"]


@pytest.mark.parametrize("address", ["-oProxyCommand=id", "-V", "a b", "user@host", "a;id", "%h"])
def test_an_address_is_never_an_option_or_a_command(address):

    assert not FORMATS["ssh-host"](address)
    try:
        config = read_config(Destination(address))
    except ConfigError:
        return
    assert not config.proxy_command
