"""Steps that add a host to the mesh: tools, key, script, unit and peers. Pure functions."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache
from importlib.resources import files
from shlex import quote

from sloth.mesh.interface_name_and_paths import OWN, Layout
from sloth.mesh.render_wireguard_config import PeerBundle, join_files
from sloth.model.node_step_types import Ask, Do, Put, Step
from sloth.model.secret import Secret
from sloth.node_setup.packages import install_packages
from sloth.node_setup.systemd_unit import build_enable_command

SCRIPT = "/usr/local/sbin/sloth-mesh"
UNIT = "/etc/systemd/system/sloth-mesh.service"
WATCHER = "/usr/local/sbin/sloth-mesh-watch"
WATCHER_UNIT = "/etc/systemd/system/sloth-mesh-watch.service"
MAX_SEPARATE_PEER_FILES = (
    8  # up to so many changed peers are sent as files of their own, so that a plan names them; more in one text
)
UNCHANGED = "unchanged"  # the first line of an answer of `read_peer_digests`
_PENDING = "peers.incoming"  # in such an answer: an interrupted run has left that file
_TOOLS = {"wg": "wireguard-tools", "ip": "iproute2", "ping": "iputils-ping", "flock": "util-linux"}  # command -> package
PACKAGES = tuple(_TOOLS.values())  # that `setup_steps` installs; machines at clouds are told so at boot
_ROUTE_TOOLS = {"nft": "nftables", "socat": "socat"}  # every distribution has them among its own packages
HAS_WIREGUARD = "{ [ -d /sys/module/wireguard ] || modprobe -qn wireguard || command -v wireguard-go; } >/dev/null 2>&1"
_APPLY_PENDING_MARKER = (
    "/run/sloth/mesh.due"  # exists while new files wait to be applied on a node that sloth reaches through the mesh
)
_APPLY_PENDING_POLLS = 1200  # of half a second; the run has ended by then
_FLUSH = "route flush type unreachable proto kernel metric 9090"
_STATE = ("/run/sloth", "/var/lib/sloth/mesh.met", "/var/lib/sloth/mesh.endpoints", "/var/lib/sloth/mesh.inputs")


@cache
def _read_template(name: str) -> str:
    return files("sloth.templates").joinpath("mesh", name).read_text(encoding="utf-8")


def managed_files(layout: Layout) -> tuple[str, ...]:
    """Return the paths of the files whose manual changes the node's stamp must detect."""
    return (SCRIPT, UNIT, WATCHER, WATCHER_UNIT, layout.settings, layout.private_key)


def host_paths(layout: Layout) -> tuple[str, ...]:
    """Return all paths that the mesh writes on a host."""
    files = (layout.settings, layout.private_key, layout.public_key, layout.peers, layout.incoming)
    return (SCRIPT, UNIT, WATCHER, WATCHER_UNIT, *_STATE, *((layout.folder,) if layout == OWN else files))


def _build_watcher(prefers_private: bool) -> str:
    """Return the watcher script. Only hosts with a private address get the `prefer-private` part, so no other node changes."""
    functions, _, start = _read_template("sloth-mesh-watch").rstrip("\n").rpartition("\n")
    parts = ["reset-connections", "prefer-private"] if prefers_private else ["reset-connections"]
    return "\n".join([functions, *map(_read_template, parts), start, ""])


def setup_steps(settings: str, layout: Layout, *, prefers_private: bool = False) -> list[Step]:
    """Return the setup steps that do not depend on peers. `settings` is the text of the node's configuration file."""
    return [
        install_packages("install the WireGuard tools", _TOOLS | _ROUTE_TOOLS, more=f"{HAS_WIREGUARD} || echo wireguard-go"),
        _generate_key_step(layout),
        Put(path=WATCHER, content=_build_watcher(prefers_private), mode=0o755),
        Put(path=WATCHER_UNIT, content=_read_template("sloth-mesh-watch.service")),
        Put(path=SCRIPT, content=_read_template("sloth-mesh"), mode=0o755),
        Put(path=UNIT, content=_read_template("sloth-mesh.service")),
        Put(path=layout.settings, content=settings, mode=0o600),
        Do(
            title="enable the mesh at boot",
            run=build_enable_command("sloth-mesh"),
            unless='systemctl is-enabled -q sloth-mesh && [ "$(systemctl show -P NeedDaemonReload sloth-mesh)" = no ]',
        ),
    ]


def _generate_key_step(layout: Layout) -> Do:
    """Generate the private key on the node, which it never leaves."""
    private, public = layout.private_key, layout.public_key
    return Do(
        title="generate the node's mesh key",
        unless=f"[ -s {private} ] && [ -s {public} ] && [ -d {layout.peers} ]",
        run=(
            f"umask 077; mkdir -p {layout.peers} && "
            f"{{ [ -s {private} ] || {{ wg genkey >{private}.new && mv -fT {private}.new {private}; }}; }} && "
            f"wg pubkey <{private} >{public}.new && mv -fT {public}.new {public}"
        ),
    )


def read_public_key(node: str, layout: Layout) -> Ask:
    """Return the step that reads the node's public key. A dry run yields a placeholder if the node has no key yet."""
    return Ask(title="read the node's public mesh key", run=f"cat {layout.public_key}", expected=f"<key of {node}>")


def read_peer_digests(layout: Layout, *, unless: str = "", only: Iterable[str] = ("*",)) -> Ask:
    """Return the step that lists the digest of each peer file.

    If the fact `mesh.files` still equals `unless`, the step prints UNCHANGED and lists just the peers in `only`.
    """
    run = f"sha256sum {layout.peers}/*.conf {layout.incoming} 2>/dev/null"
    if unless:
        same = f"cat {layout.settings} {layout.peers}/*.conf | sha256sum | grep -qxF -e {quote(f'{unless}  -')}"
        paths = " ".join(map(layout.peer, only))
        some = f" sha256sum {paths};" if paths else ""
        run = f"if [ ! -e {layout.incoming} ] && {same}; then echo {UNCHANGED};{some} else {run}; fi"
    return Ask(title="list peers", run=run, check=False)


def edit_peers(new: Mapping[str, str], gone: Sequence[str], layout: Layout) -> list[Step]:
    """Steps that write and remove these peers, and leave the others."""
    if len(new) + len(gone) > MAX_SEPARATE_PEER_FILES:
        text = "".join(f"#drop {name}\n" for name in gone) + join_files(new)
        return [Put(path=layout.incoming, content=Secret(text, known=False), mode=0o600)]
    return [
        *(Put(path=layout.peer(name), content=Secret(text, known=False), mode=0o600) for name, text in new.items()),
        *(Do(title=f"remove peer {name}", run=f"rm -f {layout.peer(name)}") for name in gone),
    ]


def replace_all_peers(wanted: Callable[[], Mapping[str, str]], layout: Layout) -> list[Step]:
    """Steps that write exactly these peers (name -> text of its file)."""
    return [Put(path=layout.incoming, content=PeerBundle(wanted), mode=0o600)]


def update_peer_files(wanted: Mapping[str, str], have: Mapping[str, str], layout: Layout) -> list[Step]:
    """Return the steps that change the node's peer files from `have` (name -> SHA-256) to `wanted` (name -> text)."""
    new = find_outdated_peer_files(wanted, have)
    gone = [name for name in have if name not in wanted]
    # A pending text must be replaced: the node would take it in last, with peers that have left since.
    if len(new) + len(gone) > MAX_SEPARATE_PEER_FILES or _PENDING in have:
        return replace_all_peers(lambda: wanted, layout)
    return edit_peers(new, gone, layout)


def find_outdated_peer_files(wanted: Mapping[str, str], have: Mapping[str, str]) -> dict[str, str]:
    """Return the wanted files that the node (name -> SHA-256) lacks, or has with another text."""
    return {name: text for name, text in wanted.items() if have.get(name) != hashlib.sha256(text.encode()).hexdigest()}


def apply_peers(layout: Layout, inputs: str) -> Do:
    """Return the step that applies the peer files.

    If the interface is up, the step uses `wg syncconf`, so that unchanged peers are not affected. `inputs` holds the digests that
    the node stores afterwards. A node that the autoscaler leaves alone may have the script of an older sloth, which cannot store
    the digests.
    """
    why = "{ systemctl --no-pager status sloth-mesh | head -n 5; journalctl -u sloth-mesh -n 15 --no-pager -o cat; } >&2"
    return Do(
        title="apply the peers",
        run=(
            f"if systemctl is-active -q sloth-mesh && ip link show {layout.interface} >/dev/null 2>&1; then {SCRIPT} sync; "
            f"else systemctl restart sloth-mesh || {{ {why}; false; }}; fi && {{ {SCRIPT} note 2>/dev/null || true; }}"
        ),
        env={"INPUTS": Secret(inputs, known=False)},
        hint="journalctl -u sloth-mesh -n 50",
    )


def apply_if_cut_off(relay_address: str) -> Do:
    """Return the step that makes a node apply its peer files by itself if the node loses contact with sloth's relay.

    When a key or port changes, the first node to apply the change disconnects the pair, so sloth's command could no longer reach
    the second node.
    """
    script = f"""for _ in $(seq {_APPLY_PENDING_POLLS}); do
  ping -n -q -c 1 -i 0.2 -w 2 {relay_address} || {{ rm {_APPLY_PENDING_MARKER} && {SCRIPT} sync; exit; }}
  sleep 0.5
  [ -e {_APPLY_PENDING_MARKER} ] || exit
done"""
    return Do(
        title="apply the peers if the mesh disconnects",
        run=f"mkdir -p /run/sloth && : >{_APPLY_PENDING_MARKER} && {build_detached_command(script)}",
    )


def stop_awaiting_cut() -> Do:
    """End the wait of `apply_if_cut_off`."""
    return Do(title="stop waiting for the mesh to disconnect", run=f"rm -f {_APPLY_PENDING_MARKER}")


def build_detached_command(script: str) -> str:
    """Build the shell text that starts a script which outlasts the SSH session. Descriptor 9 is the batch's lock."""
    return f"(cd / && setsid sh -c {quote(script)} </dev/null >/dev/null 2>&1 9>&- &)"


def parse_peers(output: str) -> dict[str, str]:
    """Parse the output of `read_peer_digests`: peer name -> SHA-256 of its file."""
    rows = (line.split() for line in output.splitlines() if line != UNCHANGED)
    return {path.rpartition("/")[2].removesuffix(".conf"): digest for digest, path in rows}


def stop_mesh(layout: Layout) -> Do:
    """Return the step that removes the mesh from the kernel. An interface with the same name but another key is left alone."""
    return Do(
        title="stop the mesh",
        run="systemctl stop sloth-mesh 2>/dev/null; "
        f"if {_own_interface_shell_test(layout)}; then ip link delete {layout.interface}; fi; "
        f"[ ! -x {WATCHER} ] || {WATCHER} clear; "
        f"ip -4 {_FLUSH} 2>/dev/null; true",
    )


def stop_after_removal(layout: Layout, folder: str) -> Do:
    """Like `stop_mesh`, but keep the interface until a few seconds after `folder` is deleted.

    sloth's session runs through the interface. Once the private key file is deleted, stopping the unit leaves the interface up.
    The `ip` process starts immediately, because its package may be removed later.
    """
    index = f"/sys/class/net/{layout.interface}/ifindex"
    script = f"""ours=$(cat {index}) || exit
is_there() {{ [ "$(cat {index})" = "$ours" ]; }}
{{
  while is_there && [ -e {folder} ]; do sleep 1; done
  sleep 5
  ! is_there || printf '%s\\n' 'link delete {layout.interface}' '{_FLUSH}'
}} | ip -4 -force -batch -"""
    return Do(
        title="stop the mesh once the host is clean",
        run=f"if {_own_interface_shell_test(layout)}; then {build_detached_command(script)} && rm -f {layout.private_key}; fi",
    )


def _own_interface_shell_test(layout: Layout) -> str:
    return f'key=$(wg show {layout.interface} public-key 2>/dev/null) && [ "$key" = "$(cat {layout.public_key})" ]'
