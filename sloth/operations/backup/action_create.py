"""The work of `sloth backup create`."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from sloth.backup.catalogue import place_of, require_mounted
from sloth.backup.keys import make_keys
from sloth.model.options import Options, Outcome
from sloth.operations.backup.fetch import download_backup
from sloth.operations.backup.flow import create
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.runtime.context import run_context
from sloth.runtime.spec import known_spec


def create_backup(options: Options) -> Outcome:
    """Create a backup and store it. Raises SlothError."""
    loaded = known_spec(options)
    place = place_of(options, loaded.spec)
    place.names()  # one that does not answer is told before a node works for it
    with run_context(options, loaded, "backup") as context:
        require_mounted(place, loaded.spec.name, context.record)
        made = CreatedBackup()
        cluster = context.run(create(context.tools, make_keys, made), context.cluster(as_recorded=True))
        manifest = download_backup(context, cluster, made, place)
        seconds = round(context.elapsed, 1)
    data = {
        "cluster": loaded.spec.name,
        "name": manifest.name,
        "place": place.address,
        "seconds": seconds,
        **_summarize(asdict(manifest)),
    }
    text = f"{manifest.name} is at {place.address}: revision {manifest.revision}, {manifest.keys} keys ({seconds} s)"
    return Outcome("Backup", data=data, text=f"{text}\nnext: sloth backup verify")


def _summarize(manifest: dict[str, Any]) -> dict[str, Any]:
    return {key: manifest[key] for key in ("node", "revision", "keys", "hash", "data_size", "archive_size")}
