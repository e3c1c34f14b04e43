"""Lists the files, secrets and images that a new machine needs in addition to a state export."""

from __future__ import annotations

from collections.abc import Iterator

from sloth import registry
from sloth.backup.state_entries import get_last_location
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.collect_spec_for_export import SpecFiles
from sloth.runtime.list_file_and_env_references import SpecReference, list_references

_SOURCES = {
    "env": "the variable {}",
    "file": "the file {}",
    "command": "the program {}",
    "vault": "access to {} in Vault",
    "sops": "the SOPS key for {}",
}


def list_export_prerequisites(record: Record, found: SpecFiles) -> tuple[str, ...]:
    """Return one line for each thing that is not in the export."""
    needs = list(found.left_out)
    if found.loaded:
        references = list_references(found.loaded.raw)
        needs += [_describe_reference(each) for each in references if each.is_secret_file or each.kind != "file"]
        needs += _list_external_prerequisites(found.loaded.spec, record)
    needs += [f"the image {name}: only its name is kept" for name in record.loaded_images]
    return tuple(dict.fromkeys(needs))


def _describe_reference(reference: SpecReference) -> str:
    return f"{_SOURCES[reference.kind].format(reference.target)}, for {'.'.join(map(str, reference.path))}"


def _list_external_prerequisites(spec: ClusterSpec, record: Record) -> Iterator[str]:
    if any(pool.hosts for pool in spec.pools):
        yield "your own SSH key for the hosts, ~/.ssh/config, and known_hosts for hosts without `hostKey`"
    for name in dict.fromkeys(pool.provider for pool in spec.pools):
        if isinstance(registry.provider(name), Cloud):
            yield f"your credentials for {name}"
    if spec.artifacts.mirror:
        yield f"the mirror {spec.artifacts.mirror}"
    if spec.backup.to.startswith("file:"):
        yield f"the backups in {spec.backup.to}: the directory must outlive this machine, and be mounted on the new one"
    elif spec.backup.to:
        yield f"credentials for the backups in {spec.backup.to.partition('?')[0]}"
    elif get_last_location(record):
        yield f"the backups in {get_last_location(record)}, which are lost with their machine: set spec.backup.to"
