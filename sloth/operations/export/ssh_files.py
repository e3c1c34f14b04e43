"""Writes what OpenSSH needs to log in to the nodes: private keys, known hosts and a configuration that names both."""

from __future__ import annotations

from pathlib import Path

from sloth.errors import UsageError
from sloth.model.node import Login
from sloth.operations.export.render_node_inventories import Cluster, SshFiles, render_ssh_config


def write_ssh_files(folder: Path, cluster: Cluster) -> SshFiles:
    """Write the SSH files with mode 0600 to `folder`, with mode 0700, replacing those of an earlier run. Raises UsageError."""
    from sloth.files.atomic_write import replace_file
    from sloth.files.directory_helpers import private

    logins = cluster.logins()
    keys = {login.key: "" for login in logins.values() if login.key}
    files = {key: folder / f"{cluster.name}-{number}.key" for number, key in enumerate(keys, 1)}
    made = SshFiles(folder, cluster.name, {name: files[login.key] for name, login in logins.items() if login.key})
    known = [line for login in logins.values() for line in _list_known_hosts(cluster, login)]
    try:
        private(folder)
        for key, path in files.items():
            replace_file(path, key.reveal().encode())
        replace_file(made.known_hosts, "".join(known).encode())
        replace_file(made.config, render_ssh_config(cluster, made).encode())
    except OSError as error:
        raise UsageError(
            "usage/export-folder", f"cannot write to {folder}: {error.strerror}", where=str(folder), hint=f"ls -ld {folder}"
        ) from None
    return made


def _list_known_hosts(cluster: Cluster, login: Login) -> list[str]:
    name = cluster.host_key_alias(login)
    marked = (("", login.host_keys), ("@cert-authority ", login.host_authorities), ("@revoked ", login.revoked_keys))
    return [f"{marker}{name} {key}\n" for marker, keys in marked for key in keys]
