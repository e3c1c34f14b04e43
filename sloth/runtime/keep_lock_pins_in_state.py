"""Keeps the pins of sloth.lock in the cluster's state, and uses them where a sloth.lock lacks pins.

A checkout can lack pins that the cluster runs with: a pipeline discards the sloth.lock that its job has written, and
maintenance installs patches without a checkout.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from sloth.files.path_exists import is_file
from sloth.model.node_binary_and_image_types import Need
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_version_lock_file import LOCK, lock_path

if TYPE_CHECKING:
    from sloth.config.load import Loaded


def collect_pins(record: Record, loaded: Loaded, *, is_whole_spec: bool) -> str:
    """Return the pins to store after a run. Raises StateError.

    A run that has applied only a part of the spec may come from an older checkout, so the other stored pins are kept.
    """
    from sloth.artifacts.artifact_list_json_format import dump_index, parse_index
    from sloth.artifacts.lock_file import read_lock

    path = lock_path(loaded)
    if not (path and is_file(path)):
        return record.pins
    own = read_lock(path)
    files = {pin.file for pin in own.entries}
    others = [pin for pin in parse_index(record.pins) if pin.file not in files] if record.pins and not is_whole_spec else []
    return dump_index([*own.entries, *others], own.images, own.more) if others else path.read_text(encoding="utf-8-sig")


@contextmanager
def with_cluster_pins(
    loaded: Loaded, record: Record | None, list_needs: Callable[[], Sequence[Need]], architectures: Sequence[str], *, writes: bool
) -> Iterator[Loaded]:
    """Yield the spec with a lock file that also has the state's pins for the needed artifacts.

    The user's lock file is changed only if `writes` is set.
    """
    from sloth.artifacts.artifact_list_json_format import dump_index, parse_index
    from sloth.artifacts.download_or_build_all import is_pinned
    from sloth.artifacts.lock_file import Lock, read_lock

    own, missing = Lock(None), []
    if record and record.founded and record.pins:
        own = read_lock(lock_path(loaded))
        files = {pin.file for pin in own.entries}
        missing = [pin for pin in parse_index(record.pins) if pin.file not in files]
    if missing and own.entries:  # a pin that the file has dropped, with its addon or its version, must not come back
        unpinned = {need.name for need in list_needs() if not all(is_pinned(need, own, each) for each in architectures)}
        missing = [pin for pin in missing if pin.name in unpinned]
    if not missing:
        yield loaded
    elif writes and own.path:
        own.add_missing_pins(missing)
        yield loaded
    else:
        with with_temporary_lock(loaded, dump_index([*own.entries, *missing], own.images, own.more)) as pinned:
            yield pinned


@contextmanager
def with_temporary_lock(loaded: Loaded, pins: str) -> Iterator[Loaded]:
    """Yield the spec beside a temporary sloth.lock with this content."""
    with TemporaryDirectory(prefix="sloth-") as folder:
        spec = Path(folder, "sloth.yaml")
        spec.touch()
        if pins:
            spec.with_name(LOCK).write_text(pins, encoding="utf-8")
        yield replace(loaded, files=(str(spec),))
