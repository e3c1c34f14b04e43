"""Reads the clusters that a spec links to, from their records or from exported files. Never changes those clusters."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from sloth.errors import SlothError, UsageError
from sloth.mesh.export_cluster_for_linking import MAX_EXPORT_BYTES, parse_export, unusable_export_error
from sloth.model.common_command_options import Options
from sloth.model.linked_cluster import LinkedCluster
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import LinkSpec
from sloth.runtime.load_spec_and_state import list_cluster_names, load_selected_spec, state_of


def load_linked_record(options: Options, name: str) -> Record | None:
    """Load the record of another cluster. Return None if the cluster is unknown or has no applied spec. Raises SlothError."""
    record = state_of(options, name).load() if name in list_cluster_names(options) else None
    return record if record and record.document else None


def list_used_cidrs(options: Options, *, besides: str) -> list[str]:
    """The networks of all other clusters whose records can be read."""
    names: list[str] = []
    found: list[str] = []
    with suppress(SlothError):
        names = [name for name in list_cluster_names(options) if name != besides]
    for name in names:
        with suppress(SlothError):
            spec = load_selected_spec(replace(options, cluster=name)).spec
            aliases = [link.services_as for link in spec.mesh.links if link.services_as]
            found += [spec.network.pods, spec.network.services, spec.mesh.cidr, *aliases]
    return found


def read_link_export(folder: Path | None, link: LinkSpec) -> LinkedCluster:
    """Read the linked cluster from the file that `link` names, in the spec's directory. Raises ConfigError or UsageError."""
    if folder is None:
        raise UsageError("usage/no-spec", f"{link.file} lies beside the spec, whose file is not at hand", hint="sloth up")
    path = folder / link.file
    try:
        if not path.is_file():
            raise unusable_export_error(link.cluster, str(path), "there is no such file")
        with path.open("rb") as file:
            return parse_export(file.read(MAX_EXPORT_BYTES + 1), link.cluster, str(path))
    except OSError as error:
        raise unusable_export_error(link.cluster, str(path), error.strerror or str(error)) from None
