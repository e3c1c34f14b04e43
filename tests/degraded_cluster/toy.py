"""The toy distribution with every ability, and what its hosts do while some of them are away.

Like real ones, a host sees another only if that is on and each has the other as a peer. It refuses (exit 9) what would do harm.
"""

from __future__ import annotations

import json
import re

from sloth.certificates.service_account_key_type import TokenKeys
from sloth.mesh import client_and_link_setup_steps
from sloth.model.node_step_types import Ask, Do, Put, Wait
from sloth.operations.certificates.generate_keys import derive_public_key
from tests.unit.commands import restore_flow, toy, toy_nodes
from tests.unit.commands.restore_flow import API, DATA, MEMBER, UNPACKED, Saving

OLD, NEW = "v1.36.3", "v1.36.4"
VERSION = "/etc/toy.version"
FIRST, RESTORED = "first", "of the backup"  # names of etcd's data; a worker has the name of the data whose pods it runs
FIRST_KEYS = {"trusted": [FIRST], "signer": FIRST}  # for tokens of service accounts
KUBE = re.escape(toy_nodes.KUBECTL)


class Able(Saving):
    """What real distributions keep in files and processes is a fact of the host."""

    def versions(self):
        return (NEW, OLD)

    def prepare(self, node, cluster):
        return [*super().prepare(node, cluster), Put(path=VERSION, content=cluster.version)]

    def settle(self, server, cluster):
        yield Wait(title="all nodes Ready", until=f"toy ready {' '.join(node.name for node in cluster.answering)}")

    def upgrade(self, node, cluster, *, first):
        yield Do(title="upgrade", run=f"toy upgrade {cluster.version}")

    def certificates(self):
        return ()

    def renew(self, node, cluster):
        yield Do(title="renew", run="toy restart with certificates new")

    renew_worker = renew

    def authorities(self):
        return {"ca": "/etc/toy/ca.crt"}

    def has_authorities(self, node, rotation):
        return (yield Ask(title="read the stage", run="toy tell authorities")).out == rotation.stage

    def apply_authorities(self, node, cluster, rotation):
        yield Do(title="apply the stage", run=f"toy restart with authorities {rotation.stage}")

    def spread_authorities(self, server, cluster, rotation):
        yield Do(title="spread", run="true")

    def read_token_keys(self):
        written, loaded = json.loads((yield Ask(title="read the keys", run="toy token keys")).out)
        return TokenKeys(trusted=frozenset(written["trusted"]), signer=written["signer"], is_loaded=written == loaded)

    def apply_token_keys(self, node, trusted, key):
        keys = {"trusted": sorted(trusted), **({"signer": derive_public_key(key)} if key else {})}
        yield Do(title="write token keys", run=f"toy write token keys {json.dumps(keys)}")
        yield Do(title="load token keys", run="toy load token keys")

    def renew_token_secrets(self):
        yield Do(title="renew Secrets", run="true")
        return ["the Secret default/ci has a new token"]

    def renew_pod_tokens(self, node, cluster):
        yield Do(title="renew", run="toy renew tokens")
        return []

    def restart_network_pods(self, node, *, waits):
        yield Do(title="restart pods", run="true")

    def revoke_tokens(self, server, cluster):
        yield Do(title="revoke", run="toy revoke")

    def encryption_applied(self, facts, cluster):
        return facts.get("kube.encryption") == _encryption(cluster)

    def apply_encryption(self, node, cluster):
        yield Do(title="apply the keys", run=f"toy restart with encryption {_encryption(cluster)}")

    def rewrite_secrets(self, server, cluster):
        yield Do(title="rewrite", run="true")

    def ctr(self):
        return "toy ctr"


def _encryption(cluster):
    from sloth.model.secrets_at_rest_key_rotation import parse

    return "+".join(parse(cluster.record.encryption).providers)


def data_of(host):
    """The name of the data that the host is a member of; "" if it is none."""
    return host.text(DATA) if host.has(DATA) else ""


def is_peer(host, other):
    """Whether `host` would let `other` into the mesh."""
    path = f"{host.mesh.peers}/{other.name}.conf"
    return host.has(path) and other.has(other.mesh.public_key) and other.text(other.mesh.public_key) in host.text(path)


def sees(host, other):
    return host is other or (host.world.is_on(other.name) and is_peer(host, other) and is_peer(other, host))


def fellows(host):
    """The nodes that run with the host's data and that it sees."""
    return [name for name, other in host.others().items() if data_of(other) == data_of(host) != "" and sees(host, other)]


def voters(host):
    return host.world.shared["etcd"].get(data_of(host), [])


def healthy(host):
    """The members of etcd that work, which none does without a quorum."""
    running = [name for name in voters(host) if name in fellows(host)]
    return running if len(running) > len(voters(host)) // 2 else []


def _is_server(host):
    return host.name.startswith("cp-")


def _registered(host):
    return host.world.shared["registered"].get(data_of(host), [])


def _may_stop(host):
    is_alone = voters(host) == [host.name]  # then no order of restarts avoids the outage
    return not _is_server(host) or is_alone or len(healthy(host)) - 1 > len(voters(host)) // 2


def _probe(host):
    if not host.has(MEMBER):
        return ["kube.state=none"]
    lines = ["kube.state=joined", f"kube.version={host.text(VERSION)}"]
    if _is_server(host):
        state = "ok" if healthy(host) else "down"
        ready = fellows(host)
        nodes = " ".join(f"{name}:{'Ready' if name in ready else 'NotReady'}" for name in _registered(host))
        lines += [f"kube.api={state}", f"kube.etcd={state}", f"kube.encryption={host.facts.get('encryption', '')}"]
        lines += [f"kube.nodes={nodes}"] if healthy(host) else []
    return lines


def _inspect(host, match):
    lines = [line for line in toy._inspect(host, match).splitlines() if not line.startswith("kube.")]
    applied = ["guests.applied=ok"] if host.has(client_and_link_setup_steps.SCRIPT) else []
    return "\n".join([*_probe(host), *applied, *lines])


def _check(host, match):
    lines = toy._check(host, match).splitlines()
    off = [f"peer {name} ok" for name in host.others() if not host.world.is_on(name)]
    if set(off) & set(lines):
        host.facts.pop("passed", None)
    return "\n".join(f"{line[:-3]} silent 0 never 0 0 none" if line in off else line for line in lines)


def _enter(host, data):
    shared = host.world.shared
    for table in ("registered", "etcd") if _is_server(host) else ("registered",):
        shared[table][data] = sorted({*shared[table].get(data, ()), host.name})
    if _is_server(host):
        host.write(API, toy.ADMIN, 0o600)
        host.write("/etc/toy/ca.crt", "authority")
    host.write(DATA, data)
    host.write(MEMBER, "yes")


def _servers(host):
    return [other for other in host.others().values() if _is_server(other) and sees(host, other) and healthy(other)]


def _join(host, _match):
    servers = _servers(host)
    if not servers or host.has(DATA) or host.name in voters(servers[0]):
        return 9
    return _enter(host, data_of(servers[0]))


def _restore(host, _match):
    """Refused while it would let a member with other data in, whether that is on or not."""
    others = [other for other in host.others().values() if _is_server(other) and other.has(DATA) and is_peer(host, other)]
    if others or host.has(DATA) or not host.has(UNPACKED):
        return 9
    shared = host.world.shared
    shared["etcd"][RESTORED] = []
    shared["registered"][RESTORED] = sorted(shared["registered"][FIRST])
    return _enter(host, RESTORED)


def _continue_alone(host, _match):
    host.world.shared["etcd"][data_of(host)] = [host.name]


def _revive(host, _match):
    servers = _servers(host)
    return _enter(host, data_of(servers[0])) if servers else 9


def _forget_others(host, match):
    kept = re.findall(r"node/(\S+)", match[0])
    host.world.shared["registered"][data_of(host)] = [name for name in _registered(host) if name in kept]


def dismiss(host, match):
    if not healthy(host):
        return 9
    for table in ("registered", "etcd"):
        names = host.world.shared[table][data_of(host)]
        names[:] = [name for name in names if name != match[1]]
    host.facts["nodes"].pop(match[1], None)
    return None


def _restart_with(host, match):
    if not _may_stop(host):
        return 9
    host.facts[match[1]] = match[2]
    return None


def token_keys(host, state="loaded"):
    return host.facts.get(f"{state} token keys", FIRST_KEYS)


def token_signer(host):
    """The key that has signed the tokens of the host's pods."""
    return host.facts.get("token signer", FIRST)


def _write_token_keys(host, match):
    host.facts["written token keys"] = {**token_keys(host, "written"), **json.loads(match[1])}


def _load_token_keys(host, _match):
    """Refused if an API server would then refuse another's tokens, or those of a node that `up` is not going to renew."""
    keys = token_keys(host, "written")
    servers = [keys, *(token_keys(other) for other in _servers(host) if other is not host)]
    record = host.world.state.load()
    in_use = {token_signer(other) for name, other in host.others().items() if not record.node(name).missed}
    in_use |= {server["signer"] for server in servers}
    if not _may_stop(host) or not all(in_use <= set(server["trusted"]) for server in servers):
        return 9
    host.facts["loaded token keys"] = keys
    return None


def _renew_tokens(host, _match):
    host.facts["token signer"] = token_keys(_servers(host)[-1])["signer"]


def _url(host, name, port):
    return f"https://{host.world.mesh_address(name)}:{port}"


def _member_id(name):
    return int(name[-1]) + 10 * (name.count("-") - 1)  # cp-1 and cp-big-1 differ


def _list_members(host, _match):
    rows = [
        f"a{_member_id(name)}, started, {name}, {_url(host, name, 2380)}, {_url(host, name, 2379)}, false"
        for name in voters(host)
    ]
    return "\n".join(rows) or 1


def _known(host, _match):
    members = [{"ID": _member_id(name), "name": name, "peerURLs": [_url(host, name, 2380)]} for name in voters(host)]
    return json.dumps({"members": members}) if members else 1


def _status(host, _match):
    leader = _member_id(healthy(host)[0]) if healthy(host) else 0
    well = healthy(host) or [name for name in voters(host) if name == host.name]  # without a quorum, only its own status
    status = {name: {"header": {"member_id": _member_id(name)}, "leader": leader, "dbSize": 1} for name in well}
    return json.dumps([{"Endpoint": _url(host, name, 2379), "Status": status[name]} for name in well]) if well else 1


def _each_member(key):
    return lambda host, _: "\n".join(json.dumps([{key: _url(host, name, 2379), "health": True}]) for name in healthy(host))


def _overview(host, _match):
    ready, hosts = fellows(host), host.others()
    lines = ["= nodes"]
    for name in _registered(host):
        node = toy_nodes.node(host, name)
        cordoned = "true" if node["unschedulable"] else ""
        lines.append("\t".join([name, hosts[name].text(VERSION), str(name in ready), cordoned, node["held"]]))
    lines += ["= servers", *(f"{host.world.mesh_address(name)} {hosts[name].text(VERSION)}" for name in healthy(host))]
    return "\n".join([*lines, "= budgets", "= workloads", "= snapshot", "= apis", "read"])


def _list_nodes(host, _match):
    ready = {name: host.others()[name].text(VERSION) for name in fellows(host)}
    rows = [(name, ready.get(name, OLD), "", f"Ready={'True' if name in ready else 'Unknown'}") for name in _registered(host)]
    return "\n".join(map("\t".join, rows))


def _are_ready(host, match):
    return 0 if set(match["names"].split()) <= set(fellows(host)) & set(_registered(host)) else 1


def _while_drained(fact):
    def change(host, _match):
        if not _may_stop(host) or not toy_nodes.node(host, host.name)["unschedulable"]:
            return 9
        host.facts[fact] = True
        return None

    return change


def _list_updates(host, _match):
    return f"updates.reboot=\nupdates.packages={'' if host.facts.get('updated') else 'openssl'}\nupdates.state=read"


def _list_images(host, _match):
    return "\n".join(["REF", *(f"{name} sloth.dev/loaded={mark}" for name, mark in host.facts.get("images", {}).items())])


def _import_image(host, match):
    from tests.degraded_cluster.world import IMAGES

    host.facts.setdefault("images", {})[IMAGES[host.read(match["path"])]] = match["mark"]
    host.files.pop(match["path"])


def _remove_image(host, match):
    for name in match[1].split():
        host.facts.get("images", {}).pop(name, None)


def _new_mesh_key(host, match):
    host.files.pop(host.mesh.private_key)
    toy._mesh_key(host, [match[0], host.mesh.private_key.rpartition("/")[0]])
    host.facts["mesh key"] = "new"


def _set_ssh_key(host, match):
    key = re.search(r"ssh-ed25519 [\w+/=]+", match[0])[0]
    keys = host.facts["ssh keys"]
    keys[:] = [each for each in keys if each != key] + ([key] if "echo >>" in match[0] else [])


def _yes(*_):
    return None


_OWN = [
    (r"cat toy-probe", lambda host, _: "\n".join(_probe(host))),
    (r"uname -s -r -m.*cat toy-probe.*", _inspect),
    (r"(?:test -x \S+ && )?PATIENCE=\$\(\(.*\)\) \S+/sloth-mesh check.*", _check),
    (r"toy found", lambda host, _: _enter(host, FIRST)),
    (r"toy join", _join),
    (r"toy restore", _restore),
    (r"toy alone", _continue_alone),
    (r"toy revive", _revive),
    (r"toy dismiss (\S+)", dismiss),
    (r"toy ready (?P<names>.*)", _are_ready),
    (r"toy restart with (\S+) (\S+)", _restart_with),
    (r"toy tell (\S+)", lambda host, match: host.facts.get(match[1], "")),
    (r"toy token keys", lambda host, _: json.dumps([token_keys(host, "written"), token_keys(host)])),
    (r"toy write token keys (.*)", _write_token_keys),
    (r"toy load token keys", _load_token_keys),
    (r"toy renew tokens", _renew_tokens),
    (r"toy revoke", lambda host, _: host.world.shared.update(tokens="revoked")),
    (r"toy upgrade \S+", _while_drained("upgraded")),
    (r"listed=.* get nodes -o name.*", _forget_others),
    (r"sh /etc/sloth/backup/backup", lambda host, _: host.world.backups.newer if healthy(host) else 1),
    (r"cat /var/lib/sloth/backup/spool/(\S+)", lambda host, match: (host.world.backups.spool / match[1]).read_text().rstrip()),
    (r"sh -c .*etcd=toy.*", lambda host, _: host.world.backups.content),
    (rf"{KUBE} get \S+ -A -l sloth.dev/addon .*|# Prints what the CIS controls .*", lambda *_: "end"),
    (r"umask 077; rm -rf \S+/verify .* -xzf (\S+) .*", lambda host, match: host.files.pop(match[1]) and None),
    (r"echo active .*", lambda *_: "active inactive"),
    (r"etcdctl put /sloth/lineage .*", _yes),
    (r"etcdctl get (/sloth/replaced\S+) .*", lambda host, match: int(match[1] not in host.world.shared)),
    (r"etcdctl put (/sloth/replaced\S+) .*", lambda host, match: host.world.shared.update({match[1]: "replaced"})),
    (r"etcdctl member list -w json .*", _known),
    (r"etcdctl endpoint status --cluster .*", _status),
    (r"etcdctl endpoint status -w simple .*", lambda *_: ""),
    (r".*xargs .*etcdctl endpoint health .*", _each_member("endpoint")),
    (r".*xargs .*etcdctl endpoint status .*", _each_member("Endpoint")),
    (r"(\{ )?etcdctl member list -w simple .*", _list_members),
    (r".*etcdctl snapshot save .*", lambda *_: "/var/lib/sloth/snapshots/saved.db"),
    (r"\(\nat=.*a snapshot needs.*", _yes),
    (r"echo '= nodes'.*", _overview),
    (rf"{KUBE} get nodes -o jsonpath=.*", _list_nodes),
    (rf"{KUBE} get --raw /readyz >/dev/null 2>&1", lambda host, _: 0 if healthy(host) else 1),
    (rf'\[ "\$\({KUBE} get nodes (?P<names>.*?) --no-headers .*', _are_ready),
    (rf"rows=\$\({KUBE} get deployments,statefulsets,daemonsets .*", _yes),
    (r"mkdir -p -m 0700 \S+ && echo unfinished >\S+/guests|[^\n]*systemctl [^\n]*sloth-guests.*", _yes),
    (r"sleep \d+", _yes),
    (r"mkdir -p /run/sloth && : >/run/sloth/mesh.due .*|rm -f /run/sloth/mesh.due", _yes),  # no toy session is cut
    (r"command timeout .*updates\.state.*", _list_updates),
    (r"# What the scripts .*--download-only.*|sleep 2 && systemctl .*", _yes),
    (r"# What the scripts .*systemd-run .*", _while_drained("updated")),
    (r"toy ctr images ls( \| grep -F \S+ \|\| true)?", _list_images),
    (r"toy ctr images ls name==(\S+) \| grep .*", lambda host, match: int(match[1] not in host.facts.get("images", {}))),
    (r"! toy ctr images ls -q name==(\S+) .*", lambda host, match: int(match[1] in host.facts.get("images", {}))),
    (r"toy ctr images import .*loaded=(?P<mark>\w+) (?P<path>\S+) .*", _import_image),
    (r'test "\$\(stat -c %f -- (\S+/images/\S+) .*', lambda host, match: int(not host.has(match[1]))),
    (r"toy ctr images rm (.*)", _remove_image),
    (r"umask 077; wg genkey .*", _new_mesh_key),
    (r"awk .* /etc/toy/ca.crt", lambda *_: "authority"),
    (r"\[ -z \"\$\{SUDO_USER:-\}\" \] .*; (! )?grep -qF [^;]*", lambda *_: 1),
    (r"\[ -z \"\$\{SUDO_USER:-\}\" \] .*authorized_keys.*", _set_ssh_key),
    (r"# shellcheck shell=sh\n# Removes a public key .*", _set_ssh_key),
    (r"# shellcheck shell=sh\n# Makes sshd refuse .*", _yes),
]
HANDLERS = [(re.compile(pattern, re.DOTALL), handler) for pattern, handler in (*_OWN, *restore_flow.HANDLERS)]
