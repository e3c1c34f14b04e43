"""The rows of the mesh's table: figure -> its title, format and aim."""

_SECONDS, _LOST, _RATIO = "{:.1f} s", "{:.0f} lost", "{:.2f}"

MESH_ROWS = {
    "two_strict_nats.connected": ("two NATs with random ports: from a cold start until pods talk", _SECONDS, "10 s"),
    "two_ordinary_nats.connected": ("two ordinary NATs: the same", _SECONDS, "10 s"),
    "two_ordinary_nats.direct": ("until their way is direct", _SECONDS, "20 s"),
    "relay_dies.silence": ("the relay in use dies", _SECONDS, "6 s"),
    "spare_behind_dead_relay.silence": ("the same while the spare relay is reached through it", _SECONDS, "6 s"),
    "udp_blocked.silence": ("UDP is blocked in a pair", _SECONDS, "6 s"),
    "one_direction_blocked.silence": ("the same in one direction", _SECONDS, "6 s"),
    "udp_blocked.back": ("back to the direct way, from a relay 40 ms away", _SECONDS, "0.5 s"),
    "idle_host_moves.silence": ("an idle host gets another address", _SECONDS, "3 s"),
    "nat_moves.silence": ("its NAT gets another address", _SECONDS, "12 s"),
    "names.silence": ("a name points to another address (TTL 0)", _SECONDS, "10 s"),
    "forgetful_nat.lost": ("a NAT forgets after 15 s", _LOST, "0"),
    "changes_under_traffic.lost": ("a node joins, then the watchers are killed", _LOST, "0"),
    "narrow_path.mtu": ("a path of 1280 bytes without fragments: its MTU after `up`", "{:.0f}", "TCP works"),
    "clock_goes_back.up": ("a clock goes back behind NAT: the `up` that heals it", _SECONDS, "healed"),
    "new_key.lost": ("a new key", _LOST, "3"),
    "new_key.pause": ("its pause, for a direct pair", _SECONDS, "1 s"),
    "new_key.pause_relayed": ("for a relayed pair", _SECONDS, ""),
    "lossy_path.changes": ("20 % loss for 60 s: changes of the way", "{:.0f}", "2"),
    "upgrade_from_47d5082.lost": ("the first `up` on a mesh from before relays", _LOST, "0"),
    "tcp.direct": ("TCP beside plain WireGuard: direct", _RATIO, "0.95"),
    "tcp.relayed": ("relayed, with the relay on the same cores", _RATIO, "0.30"),
    "size.digests": ("CPU at 1,000 nodes beside 100: `up` compares all nodes' peers", "{:.1f} times", "15"),
    "size.probe": ("health reads a node's handshakes", "{:.1f} times", "3"),
}

# What pods on a trusted network are compared with.
TRUSTED_ROWS = {
    "1gbit": "their hosts, on a link limited to 1 Gbit/s",
    "10gbit": "the same at 10 Gbit/s",
    "unlimited": "the same without a limit",
    "routed": "pods with plain routes and no mesh, without a limit",
}
