"""Replaces the supervisor's five certificate authorities in stages (sloth.certificates.ca_rotation_stages).

`certificate rotate-ca` loads new ones into the datastore; a server reads them when it starts and renews every certificate signed
by another key; an agent fetches them and requests new certificates whenever it starts; servers come first, then agents
(docs.k3s.io "k3s certificate", docs.rke2.io "Certificate Management"; k3s-io/k3s pkg/daemons/control/deps and pkg/agent/config).
The old authorities cross-sign the new ones, and every certificate includes the whole chain, so components that only trust the old
ones accept the new certificates (the same page, "Rotating Self-Signed CA Certificates"). So the new ones sign from `trust` on,
`leaves` and `nodes` have nothing to do, and `drop` loads them again without the old ones. That needs no `--force`, because a
trusted root leads to them (pkg/server/handlers/cert.go, validateCA). A token names a bundle by the fingerprint of its root
(docs.k3s.io "k3s token", "Secure").
"""

from __future__ import annotations

from base64 import b64decode
from hashlib import sha256
from shlex import quote

from sloth.certificates.ca_rotation_stages import Authority, Rotation
from sloth.certificates.spread_rotated_cas_to_pods import published, restart_workloads
from sloth.k3s_family.node_membership_steps import build_ready_condition
from sloth.k3s_family.prepare_host_steps import build_restart_step
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, Wait, run_step
from sloth.node_setup.admin_kubectl_commands import WHY

_ETCD = "etcd"  # a folder
# An authority -> its files below server/tls, without endings.
_NAMES = {
    "server": "server-ca",
    "client": "client-ca",
    "request-header": "request-header-ca",
    "etcd-server": f"{_ETCD}/server-ca",
    "etcd-peer": f"{_ETCD}/peer-ca",
}
_ACTIVE_STAGES = ("trust", "drop")  # the stages in which something is done


def list_ca_paths(variant: K3sVariant, ending: str) -> dict[str, str]:
    """Return the file of each CA by name. `ending` is `crt` for certificates, or `key` for keys."""
    return {name: f"{variant.data}/server/tls/{file}.{ending}" for name, file in _NAMES.items()}


def has_ca_bundle(node: Node, rotation: Rotation, variant: K3sVariant) -> Script[bool]:
    """Return whether the node started with this stage's CA bundle, of which the node's agent keeps a copy."""
    if rotation.stage not in _ACTIVE_STAGES:
        return True
    seen = yield from run_step(
        Ask(title="read the node's CAs", run=_build_started_condition(node, rotation, variant), check=False, expected="")
    )
    return seen.ok


def apply_ca_bundle(node: Node, cluster: Cluster, rotation: Rotation, variant: K3sVariant) -> Script[None]:
    """Restart this node with the CA bundle of the current rotation stage.

    The first control-plane node loads the bundle for all nodes. Loading the bundle again is safe.
    """
    if rotation.stage not in _ACTIVE_STAGES:
        return
    if node.name == cluster.control_plane[0].name:
        check = Ask(
            title="read the installed CAs",
            run=_build_bundle_condition(rotation, list_ca_paths(variant, "crt")["server"]),
            check=False,
        )
        if not (yield from run_step(check)).ok:
            yield _build_load_ca_steps(rotation, variant)
    token = variant.server_token if node.is_control_plane else variant.agent_token
    renewal = [_renew_supervisor_cert(variant)] if node.is_control_plane else []
    restart = build_restart_step(node, variant, "the authorities")
    yield [
        _update_token_ca_hash(token, rotation.authorities["server"]),
        *renewal,
        restart,
        _wait_for_ca_bundle(node, rotation, variant),
    ]


def distribute_ca_bundle(rotation: Rotation, variant: K3sVariant) -> Script[None]:
    """Publish the new CA bundle to the namespaces, and restart the pods before the old CAs are removed."""
    if rotation.stage not in _ACTIVE_STAGES:
        return
    steps: list[Step] = [published(rotation.authorities["server"], rotation, variant.admin)]
    if rotation.stage == "trust":
        steps.append(restart_workloads(rotation, variant.admin))
    yield steps


def _build_ca_bundle(rotation: Rotation, name: str) -> str:
    """Return a CA's trusted certificates for this stage. The first one signs, even while the old ones are still trusted."""
    one = rotation.authorities[name]
    return one.new if rotation.stage == "drop" else one.chain


def _build_load_ca_steps(rotation: Rotation, variant: K3sVariant) -> list[Step]:
    """Load the CAs from a separate directory, because files in use must not be overwritten. The last stage keeps the keys."""
    at = f"{variant.data}/server/sloth-authorities"
    steps: list[Step] = [
        Put(path=f"{at}/tls/{file}.crt", content=_build_ca_bundle(rotation, name), mode=0o600) for name, file in _NAMES.items()
    ]
    if rotation.stage == "trust":
        keys = {file: rotation.authorities[name].key for name, file in _NAMES.items()}
        steps += [Put(path=f"{at}/tls/{file}.key", content=key, mode=0o600) for file, key in keys.items()]
    load = Do(
        title="load the CAs into the datastore",
        run=f"{variant.binary} certificate rotate-ca {variant.itself} --path={at} >/dev/null && rm -rf {at}",
        timeout=120.0,
        hint=f"journalctl -u {variant.server_unit} -n 50",
    )
    return [*steps, load]


def _update_token_ca_hash(token: str, server: Authority) -> Do:
    """Update the CA fingerprint in a token file. Tokens without a fingerprint stay unchanged."""
    name = f"K10{compute_root_fingerprint(server)}"
    return Do(
        title="update the token for the new CA",
        unless=f"! grep -q '^K10' {token} || grep -q '^{name}::' {token}",
        run=f"sed -i 's/^K10[0-9a-f]*::/{name}::/' {token}",
        hint=f"ls -l {token}",
    )


def _renew_supervisor_cert(variant: K3sVariant) -> Do:
    """Make the next start renew the certificate of the supervisor's port, which a new CA alone does not cause.

    `rotate-ca` leaves this file only on its own server (k3s-io/k3s#13006, pkg/cluster/https.go).
    """
    tls = f"{variant.data}/server/tls"
    return Do(
        title="request a new certificate for the supervisor", run=f"touch {tls}/dynamic-cert-regenerate", hint=f"ls -l {tls}"
    )


def compute_root_fingerprint(authority: Authority) -> str:
    """Return the SHA-256 of the CA's root, which is the last certificate in `authority.new`."""
    body = authority.new.split("-----BEGIN CERTIFICATE-----")[-1].partition("-----END")[0]
    return sha256(b64decode("".join(body.split()))).hexdigest()


def _wait_for_ca_bundle(node: Node, rotation: Rotation, variant: K3sVariant) -> Wait:
    return Wait(
        title=f"wait until {node.name} works with the CAs",
        until=f"{_build_started_condition(node, rotation, variant)} && {build_ready_condition(node, variant)}",
        timeout=420.0,
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- journalctl -u {variant.unit(server=node.is_control_plane)} -n 100; "
        "then sloth certs rotate --ca",
    )


def _build_started_condition(node: Node, rotation: Rotation, variant: K3sVariant) -> str:
    """Shell condition: the node has this stage's bundle, and a server is trusted without the old authority."""
    has_bundle = _build_bundle_condition(rotation, f"{variant.data}/agent/server-ca.crt")
    if not node.is_control_plane:
        return has_bundle
    url = f"https://127.0.0.1:{variant.supervisor_port}/ping"
    write = f'echo {quote(rotation.authorities["server"].new)} >"$new"'
    ask = f'curl -sf -m 5 -o /dev/null --cacert "$new" {url}'
    return f"""{has_bundle} && (new=$(mktemp) && trap 'rm -f "$new"' EXIT && {write} && {ask})"""


def _build_bundle_condition(rotation: Rotation, file: str) -> str:
    """Shell condition: the file contains this stage's bundle. The line with the serial number identifies a certificate."""
    one = rotation.authorities["server"]
    old, new = (text.splitlines()[1] for text in (one.old, one.new))
    gone = "" if rotation.stage == "trust" else f" && ! grep -qF '{old}' {file}"
    return f"grep -qF '{new}' {file}{gone}"
