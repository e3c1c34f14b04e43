"""Sets up what sloth needs to run on a control-plane node: a state store, the spec's directory and the secrets.

The workspace is recreated in memory from the node's state replica. The workspace therefore cannot diverge from the replica,
follows a restore, and needs no disk space.
"""

from __future__ import annotations

import json
import os
import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from sloth.backup.state_entries import get_keyring, with_merged_keys
from sloth.config.load import Loaded, load_recorded_spec
from sloth.contracts.resolve_secret_references import use_supplied
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.node_setup.proxy_and_certificates import list_no_proxy_entries
from sloth.node_setup.state_copy import STATE_FILE, format_spec_archive_name
from sloth.runtime.load_spec_and_state import data_root, state_address, state_of
from sloth.runtime.pulumi import write_pulumi_state
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.state.export_file import Export


def enter_node_workspace(copies: Path, secrets: Path, folder: Path) -> tuple[Options, Loaded] | None:
    """Fill the empty `folder` from the state replica, and configure this process.

    Return None if the node has no applied spec yet. Raises SlothError.
    """
    copy = _read_state_replica(copies / STATE_FILE)
    if copy is None or not copy.record.nodes_document:
        return None
    _write_applied_files(_read_state_replica(copies / format_spec_archive_name(copy.record.applied_files)), folder / "spec")
    os.chdir(folder / "spec")
    record = _load_secrets(secrets, copy.record)
    loaded = load_recorded_spec(record.nodes_document)
    _set_proxy_variables(loaded)
    options = Options(cluster=record.cluster, state=(folder / "state").as_uri())
    state = state_of(options, record.cluster)
    state.lock("maintain")
    try:
        if copy.stacks:
            write_pulumi_state(record.cluster, data_root(options), state_address(options, record.cluster), copy.stacks)
        state.save(record)
    finally:
        state.unlock()
    if not record.upgrade:  # each patch of Kubernetes would leave its files for ever
        for name in ("blobs", "mirror"):
            shutil.rmtree(cache_dir() / name, ignore_errors=True)
    return options, loaded


def load_without_state(file: Path, secrets: Path) -> Loaded:
    """Load a spec from JSON, and give this process the secrets and the proxy. Raises SlothError, OSError or ValueError."""
    _load_secrets(secrets, Record(cluster=""))
    loaded = load_recorded_spec(json.loads(file.read_bytes()))
    _set_proxy_variables(loaded)
    return loaded


def _set_proxy_variables(loaded: Loaded) -> None:
    if proxy := loaded.spec.network.proxy:
        url = proxy.url.value.reveal()
        os.environ.update(http_proxy=url, https_proxy=url, no_proxy=",".join(list_no_proxy_entries(loaded.spec)))


def _read_state_replica(file: Path) -> Export | None:
    try:
        return unpack_replica(file.read_bytes().rstrip().rpartition(b"\n")[2], str(file))
    except FileNotFoundError:
        return None


def _write_applied_files(applied: Export | None, folder: Path) -> None:
    folder.mkdir()
    for name, content in (applied.files if applied else {}).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def _load_secrets(folder: Path, record: Record) -> Record:
    """Set references and variables, and return the record with the backups' private keys, if the node has them."""
    found: dict[str, dict[str, str]] = {"references": {}, "variables": {}, "backup_keys": {}}
    for file in sorted(folder.glob("*")):
        with suppress(FileNotFoundError, ValueError):  # `up` is writing it; whoever needs the value says so
            content = json.loads(file.read_bytes())
            for kind, values in found.items():
                values.update(content.get(kind, {}))
    use_supplied(found["references"])
    os.environ.update(found["variables"])
    private = found["backup_keys"]
    ring = [replace(keys, key=Secret(private[keys.certificate])) for keys in get_keyring(record) if keys.certificate in private]
    return with_merged_keys(record, ring)
