"""Steps that put a host on the tailnet and take it off. Pure functions."""

from __future__ import annotations

import hashlib
from shlex import quote
from typing import Literal

from sloth.contracts.artifact_install_steps import deliver
from sloth.mesh.tailscale import release
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.packages import install_packages
from sloth.node_setup.proxy_and_certificates import list_no_proxy_entries
from sloth.node_setup.systemd_unit import Unit

Mode = Literal["on", "standby", "handover"]  # explained in files/sloth-tailnet

INTERFACE = "tailscale0"
SCRIPT = "/usr/local/sbin/sloth-tailnet"
_FOLDER = "/etc/sloth/tailnet"
_SETTINGS, _ENVIRONMENT, _PEERS = (f"{_FOLDER}/{name}" for name in ("settings", "environment", "peers"))
_STATE = "/var/lib/sloth/tailscale"  # exists only where the daemon is sloth's
_DAEMON, _COMMAND = (f"{release.FOLDER}/{name}" for name in ("tailscaled", "tailscale"))
_TEXTS = Texts(__package__)
_TAILSCALED = Unit(name="sloth-tailscaled", reads=(_ENVIRONMENT,), binary=_DAEMON, when=f"[ -d {_STATE} ]", texts=_TEXTS)
_RULES = Unit(name="sloth-tailnet", reads=(_SETTINGS,), binary=SCRIPT, texts=_TEXTS)
MANAGED_FILES = (SCRIPT, _SETTINGS, _ENVIRONMENT, _DAEMON, _COMMAND, _TAILSCALED.path, _RULES.path)
HOST_PATHS = (_FOLDER, _STATE, release.FOLDER, _TAILSCALED.path, _RULES.path, SCRIPT)


def install_steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that install `tailscaled` and `tailscale`."""
    delivery, names = cluster.at(node.name).delivery, {need.name for need in release.list_needed_artifacts()}
    return [step for each in delivery.artifacts if each.name in names and each.path for step in deliver(each, delivery)]


def setup_steps(node: Node, spec: ClusterSpec) -> list[Step]:
    """Return the remaining setup steps that do not depend on other nodes."""
    script = _TEXTS.text("sloth-tailnet", FOLDER=_FOLDER, STATE=_STATE, COMMAND=_COMMAND)
    return [
        install_packages("install the tools of the mesh", {"ip": "iproute2", "ping": "iputils-ping", "nft": "nftables"}),
        Do(
            title="use sloth's Tailscale, since the host has none",
            run=f"mkdir -p -m 0700 {_STATE}",
            unless=f"[ -d {_STATE} ] || command -v tailscaled >/dev/null",
        ),
        Put(path=_SETTINGS, content=_render_settings(node, spec), mode=0o600),
        Put(path=_ENVIRONMENT, content=_render_daemon_environment(spec), mode=0o600),
        Put(path=SCRIPT, content=script, mode=0o755),
        *_RULES.steps(SCRIPT=SCRIPT),
        *_TAILSCALED.steps(STATE=_STATE, ENVIRONMENT=_ENVIRONMENT, DAEMON=_DAEMON),
    ]


def _render_settings(node: Node, spec: ClusterSpec) -> str:
    values = {"NAME": device_name(spec, node.name), "ADDRESS": node.mesh_address, "PODS": node.lease.pod_cidr}
    values |= {"MESH": spec.mesh.cidr, "ALL_PODS": spec.network.pods}
    values |= {"SERVER": spec.mesh.tailscale.server, "TAGS": ",".join(tags_of(spec))}
    return "".join(f"{name}={quote(value)}\n" for name, value in values.items())


def _render_daemon_environment(spec: ClusterSpec) -> Secret:
    """Render the daemon's environment file.

    A change of the file restarts the daemon, so the file also names the inputs that the daemon reads only at start.
    """
    lines = [f"# {release.VERSION} {hashlib.sha256(spec.network.authorities_pem().encode()).hexdigest()}"]
    if spec.network.proxy:
        lines += [f"HTTPS_PROXY={spec.network.proxy.url.value.reveal()}", f"NO_PROXY={','.join(list_no_proxy_entries(spec))}"]
    return Secret("".join(f"{line}\n" for line in lines), known=False)


def device_name(spec: ClusterSpec, node: str) -> str:
    return f"{spec.name}-{node}"[-63:].strip("-")


def tags_of(spec: ClusterSpec) -> tuple[str, ...]:
    return spec.mesh.tailscale.tags or (f"tag:sloth-{spec.name}",)


def build_required_policy(spec: ClusterSpec) -> dict[str, object]:
    """Return the entries that the tailnet's policy must contain, in the syntax that Tailscale and headscale share."""
    tags, ranges = list(tags_of(spec)), [spec.mesh.cidr, spec.network.pods]
    return {
        "tagOwners": {tag: [] for tag in tags},
        "acls": [{"action": "accept", "src": [*tags, *ranges], "dst": [f"{each}:*" for each in (*tags, *ranges)]}],
        "autoApprovers": {"routes": dict.fromkeys(ranges, tags)},
    }


def render_peers_file(cluster: Cluster) -> str:
    """Render the list of peers, which is the same on all nodes."""
    return "".join(sorted(f"{node.name} {node.mesh_address} {node.lease.pod_cidr}\n" for node in cluster.nodes))


def put_peers(text: str) -> Put:
    return Put(path=_PEERS, content=text)


def read_tailnet_state() -> Ask:
    """Return the step that reads Tailscale's state, after waiting for a new daemon to learn whether it is logged in."""
    settled = f"{SCRIPT} show | grep -qE '^tailnet.state=(Running|Needs|Stopped)'"
    return Ask(
        title="ask Tailscale", run=f"test -x {SCRIPT} && for _ in $(seq 20); do {settled} && break; sleep 1; done; {SCRIPT} show"
    )


def restart_daemon() -> Do:
    """Return the step that restarts sloth's daemon, which learns only at start that its device was deleted.

    A host's own daemon is never restarted.
    """
    return Do(title="restart sloth-tailscaled", run="systemctl restart sloth-tailscaled", unless=f"[ ! -d {_STATE} ]")


def login(key: Secret) -> Do:
    return Do(
        title="log in to the tailnet",
        run=f'key=$AUTH_KEY; unset AUTH_KEY; printf "%s\\n" "$key" | {SCRIPT} login',
        env={"AUTH_KEY": key},
        hint="check spec.mesh.tailscale.server, and that authKey is reusable and has not expired",
    )


def advertise_routes(node: Node) -> Do:
    title = f"advertise the routes {node.mesh_address}/32 and {node.lease.pod_cidr}, and accept those of the tailnet"
    return Do(title=title, run=f"{SCRIPT} advertise && {SCRIPT} show")


def set_mode(mode: Mode) -> Do:
    titles = {
        "on": "send the cluster's traffic through Tailscale",
        "standby": "send the cluster's traffic through WireGuard",
        "handover": "keep the cluster's traffic on Tailscale while WireGuard is tested",
    }
    return Do(title=titles[mode], run=f"{SCRIPT} mode {mode}")


def leave_tailnet() -> Do:
    """Return the step that leaves the tailnet. The step prints what the user must know."""
    paths = " ".join(("/var/lib/sloth/stamps/tailnet", "/var/lib/sloth/artifacts/tailscale*", *HOST_PATHS[1:], _FOLDER))
    return Do(title="leave the tailnet", run=f"{SCRIPT} leave && rm -rf {paths}", unless=f"test ! -e {SCRIPT}")
