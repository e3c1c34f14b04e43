"""No secret of a full run is in any log, journal, JSON output, error, process argument, or file that others may read."""

import json
import stat
import subprocess


def record_secrets(bed):
    """Every secret in the record."""
    from sloth.model.secret import known_values
    from sloth.state.file_store import StateFile
    from sloth.state.passphrase import passphrase

    root = bed.folder / "data"
    before = known_values()
    record = StateFile(root, bed.name, lambda: passphrase(root)).load()
    assert record.kubeconfig
    assert record.ssh_key
    assert record.mesh_seed
    return {value for value in known_values() - before if len(value) > 15}


def node_secrets(bed, node):
    """Mesh keys, preshared keys, join tokens and private keys of Kubernetes, as they are on a node."""
    found = bed.inside(node, "cd /etc/wireguard/sloth && cat private.key && sed -n 's/^PresharedKey *= *//p' peers.d/*").split()
    found += bed.inside(node, "cat /etc/kubernetes/pki/*.key 2>/dev/null | grep -v -- ----- ; true").split()
    if node.startswith("control"):
        tokens = bed.inside(node, "kubeadm token list -o json 2>/dev/null --kubeconfig /etc/kubernetes/admin.conf")
        found += (
            [item["token"] for item in map(json.loads, tokens.replace("}\n{", "}\0{").split("\0")) if "token" in item]
            if tokens
            else []
        )
    return {text for text in found if len(text) > 15}


def support_file(bed):
    """Name and text of everything in a support file."""
    from sloth.model.secret import Secret
    from sloth.operations.support.write_and_unpack_bundle import unpack_bundle

    made = bed.json("support", "create", "help.sloth", "--lines", "100000")["data"]
    unpack_bundle(bed.folder / "help.sloth", Secret(made["passphrase"], known=False), bed.folder)
    return {name: (bed.folder / "help" / name).read_text() for name in made["contents"]}


def test_no_secret_is_anywhere(bed, creation):
    said, watch = [creation.done.stdout, creation.done.stderr], creation.watch
    for words in (["up", "--output", "json"], ["status", "--output", "json"], ["plan", "--output", "json"], ["nodes", "list"]):
        done = bed.sloth(*words, code=None)
        said += [done.stdout, done.stderr]
    bed.inside("work-1", "systemctl stop ssh")
    try:
        for failed in (bed.sloth("up", "--yes", "--debug", code=13), bed.sloth("ssh", "nobody", code=None)):
            said += [failed.stdout, failed.stderr]
    finally:
        bed.inside("work-1", "systemctl start ssh")
    bed.up()
    watch.stop()
    secrets = record_secrets(bed) | node_secrets(bed, "control-1") | node_secrets(bed, "work-1")
    assert len(secrets) > 10
    arguments = b"\n".join(watch.seen).decode(errors="replace")
    assert b"kubeadm" in b"\n".join(watch.seen), "the watch saw nothing of the run"
    opened = support_file(bed)
    assert opened["nodes/control-1/services.log"] and "control-1" in opened["nodes/control-1/cluster.txt"]
    files = opened | {
        str(path): path.read_text(errors="replace")
        for path in (bed.folder / "data").rglob("*")
        if path.is_file() and path.name != "key"
    }
    for secret in secrets:
        assert not any(secret in text for text in said), "in an output"
        assert secret not in arguments, "in a process argument"
        assert [name for name, text in files.items() if secret in text] == []
    open_to_others = [str(p) for p in (bed.folder / "data").rglob("*") if p.is_file() and stat.S_IMODE(p.stat().st_mode) & 0o077]
    assert open_to_others == []
    on_node = bed.inside("control-1", "journalctl -o cat --no-pager; cat /var/log/cloud-init*.log")
    assert not any(secret in on_node for secret in secrets), "in a node's log"
    shown = subprocess.run(["docker", "inspect", bed.container("control-1")], capture_output=True, text=True, check=True).stdout
    assert not any(secret in shown for secret in secrets), "in the container's settings"
