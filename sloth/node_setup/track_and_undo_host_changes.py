"""Keeps the inventory of an existing host: the owning cluster, sloth's changes, and the host's previous contents.

A stage records its paths before changing them. `files/inventory.sh` stores these records on the host and undoes exactly the
recorded changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from shlex import quote

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Step, Upload
from sloth.model.saved_cluster_state import EMPTY
from sloth.model.secret import Secret
from sloth.node_setup.file_templates import HOSTING

FOLDER = "/var/lib/sloth/inventory"
LIST = f"{FOLDER}/list"
SCRIPT = f"{FOLDER}/sloth-host"
SETUP_FOLDER = f"{FOLDER}/setup"  # sloth.node_setup.custom.undo_log
UNINSTALL = f"sh {SCRIPT} uninstall"
_NODE_FILES = f"{FOLDER}/node-files"
# Shell text for before and after a command that empties the node's folders. The script of earlier releases has no `set-aside`.
SET_ASIDE = f"{{ [ ! -e {_NODE_FILES} ] || sh {SCRIPT} set-aside; }}"
PUT_BACK = f"{{ [ ! -e {LIST} ] || sh {SCRIPT} put-back; }}"
# Shell condition: the host has a containerd of its own, such as Docker's, or the data of one.
HAS_CONTAINERD = (
    "command -v containerd >/dev/null || command -v dockerd >/dev/null || [ -S /run/containerd/containerd.sock ] || "
    "[ -e /etc/containerd/config.toml ] || [ -d /var/lib/containerd/io.containerd.metadata.v1.bolt ]"
)
# What sloth, the kubelet and kube-proxy set.
_SYSCTL = (
    "net.ipv4.ip_forward net.ipv4.conf.all.route_localnet net.bridge.bridge-nf-call-iptables fs.inotify.max_user_instances "
    "vm.overcommit_memory vm.panic_on_oom kernel.panic kernel.panic_on_oops kernel.keys.root_maxkeys kernel.keys.root_maxbytes "
    "net.netfilter.nf_conntrack_max net.netfilter.nf_conntrack_tcp_timeout_established "
    "net.netfilter.nf_conntrack_tcp_timeout_close_wait"
)


def format_owner_line(node: Node, cluster: Cluster) -> str:
    """Return the host's owner line, `CLUSTER NODE ID`.

    The id distinguishes clusters with the same name, such as a colleague's cluster with another record.
    """
    seed = cluster.record.mesh_seed.reveal() if cluster.record.mesh_seed else ""
    return f"{cluster.spec.name} {node.name} {hashlib.sha256(f'owner {seed}'.encode()).hexdigest()[:16]}"


def begin_inventory_steps(
    stage: str, node: Node, cluster: Cluster, paths: Iterable[str], stop: Sequence[Do], *, digests: Mapping[str, str] = EMPTY
) -> list[Step]:
    """Return the steps that add `paths` to the host's inventory before a stage changes the paths.

    The `stop` steps stop whatever the stage starts, if the host's owner uninstalls by hand. `digests` maps each file that the
    stage will write to its SHA-256. The digests are recorded beforehand, so they are valid even if the stage is interrupted.
    """
    if not node.machine.existing:
        return []
    stop_text = "".join(f"( {step.unless or 'false'} ) >/dev/null 2>&1 || (\n{step.run}\n) || exit\n" for step in stop)
    added, mounts = HOSTING.text("added-files.sh"), HOSTING.text("mounts.sh")
    script = HOSTING.text("inventory.sh", SYSCTL=_SYSCTL, CONTAINERD=HAS_CONTAINERD, ADDED=added, MOUNTS=mounts)
    return [
        Put(path=f"{FOLDER}/owner", content=f"{format_owner_line(node, cluster)}\n", mode=0o600),
        Put(path=SCRIPT, content=script, mode=0o700),
        Put(path=_NODE_FILES, content=HOSTING.text("node-files.txt"), mode=0o600),
        Put(path=f"{FOLDER}/stop-{stage}", content=stop_text, mode=0o600),
        Put(path=f"{FOLDER}/pods", content=f"{cluster.spec.network.pods}\n", mode=0o600),
        *add_paths_to_inventory(stage, node, paths, digests),
    ]


def add_paths_to_inventory(stage: str, node: Node, paths: Iterable[str], digests: Mapping[str, str] = EMPTY) -> list[Step]:
    """Return the step that adds `paths` to the inventory, for a later stage that starts only units, which `undo` stops itself."""
    # Folders first: what lies in a new one needs no note.
    ordered = " ".join(map(quote, sorted(set(paths), key=lambda path: (path.count("/"), path))))
    run = f"sh {SCRIPT} note {stage} {ordered}"
    if digests:
        run += " <<'END'\n" + "".join(f"{digest} {path}\n" for path, digest in sorted(digests.items())) + "END"
    return [Do(title="record the host's existing files", run=run)] if node.machine.existing else []


def add_volumes_to_inventory(paths: Sequence[str]) -> list[Step]:
    """Return the step that adds volume directories to the inventory, so that restoring the host may delete them."""
    # In the list, a line break or `*` would mean something else. Such a folder stays.
    words = " ".join(path for path in sorted(set(paths)) if quote(path) == path)
    return [Do(title="record the node's volumes", run=f"sh {SCRIPT} volumes {words}")] if words else []


def hash_written_files(steps: Iterable[Step]) -> dict[str, str]:
    """Return the SHA-256 of each file that the steps write, by path. Secrets are omitted: a digest would help to guess them."""
    digests = {}
    for step in steps:
        if isinstance(step, Upload):
            digests[step.path] = step.sha256
        elif isinstance(step, Put) and not isinstance(step.content, Secret):
            content = step.content.encode() if isinstance(step.content, str) else step.content
            digests[step.path] = hashlib.sha256(content).hexdigest()
    return digests


def list_written_paths(steps: Iterable[Step]) -> list[str]:
    return [step.path for step in steps if isinstance(step, (Put, Upload))]


def ask_installed_packages(node: Node, cluster: Cluster) -> Ask:
    """Return a step that prints the packages that restoring the host removes unless they are in use.

    It prints nothing on a host of another cluster.
    """
    is_ours = f"grep -qxF {quote(format_owner_line(node, cluster))} {FOLDER}/owner"
    return Ask(
        title="list the packages that sloth installed",
        run=f"{is_ours} && cat {LIST} {SETUP_FOLDER}/packages | sed -En 's/^(package|reinstalled) //p'",
        check=False,
    )


def restore_host_step() -> Do:
    """Return the step that restores the host to its state before sloth. The step prints a line for each thing that stays."""
    return Do(
        title="remove what sloth installed, restore what was there",
        run=f"if [ -e {SCRIPT} ]; then sh {SCRIPT} undo; else rm -rf {FOLDER}; fi",
        timeout=900.0,
        hint="sloth down",
    )
