"""Reads version information from the spec's mirror. If the mirror fails, the later download reports the error."""

from __future__ import annotations

from dataclasses import replace

from sloth.artifacts.artifact_list_json_format import Entry
from sloth.artifacts.blob_store import Store
from sloth.artifacts.fetch_from_external_mirror import MIRROR_HTTP, ExternalMirror
from sloth.artifacts.find_newest_patch_release import TIMEOUT, is_version_check_enabled
from sloth.artifacts.http_download import tls_context
from sloth.contracts.provider import Emit
from sloth.errors import ConfigError, MachinesError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.progress_event_types import Activity, Event
from sloth.model.spec import ClusterSpec
from sloth.versions.load_release_data import FILE, MAX_BYTES, adopt_data, version_data


def uses_mirror(spec: ClusterSpec) -> bool:
    return bool(spec.artifacts.mirror) and spec.artifacts.source in ("auto", "mirror")


def read_mirror_index(spec: ClusterSpec) -> list[Entry]:
    """Return the index of the mirror; empty if there is none to read."""
    try:
        mirror = _open_mirror(spec)
        return mirror.index() if mirror else []
    except (ConfigError, MachinesError):
        return []


def adopt_mirror_data(spec: ClusterSpec, emit: Emit) -> None:
    """Take over the mirror's version data if it is newer."""
    try:
        mirror = _open_mirror(spec)
        adopted = mirror is not None and adopt_data(mirror.read(FILE, MAX_BYTES))
    except (ConfigError, MachinesError):  # older mirrors have no such file
        return
    except ValueError as error:
        emit(Event(kind="warning", title=f"{FILE} of the mirror is ignored: {error}"))
        return
    if adopted:
        emit(Event(kind="note", title=Activity(f"using the mirror's version data of {version_data().updated}")))


def _open_mirror(spec: ClusterSpec) -> ExternalMirror | None:
    address = spec.artifacts.mirror
    if not uses_mirror(spec) or ("://" in address and not is_version_check_enabled()):
        return None
    http = replace(MIRROR_HTTP, attempts=1, timeout=TIMEOUT, context=tls_context(spec.network.authorities_pem()))
    return ExternalMirror(address, Store(cache_dir()), lambda event: None, http=http)
