"""Checks state from a node or a backup before this computer uses it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import reduce
from typing import Any

import yaml

from sloth.config.merge_yaml_trees import merge
from sloth.config.renamed_fields import apply_renames
from sloth.config.yaml_reader import parse_spec_file
from sloth.config.yaml_tree_with_positions import Mark, build_tree
from sloth.contracts.read_user_ssh_config import DEFAULT_KEYS, Destination, find_files, read_config
from sloth.errors import ConfigError, StateError
from sloth.model.common_command_options import Options
from sloth.model.lost_node_hints import REFRESH
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.text_formatting import make_printable
from sloth.runtime.collect_spec_for_export import find_cluster_spec
from sloth.runtime.confirmation import confirm
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.pulumi import read_pulumi_state
from sloth.runtime.state_sync.inspect_pulumi_state import list_stack_effects, list_stack_problems
from sloth.runtime.state_sync.list_spec_local_actions import Effect, list_spec_effects, select_values
from sloth.state.export_file import Export

_NAME = re.compile(r"(\w[\w.+-]*)?")
_ESCAPING = re.compile(r"^/|(^|/)\.\.(/|$)")
# Addresses and users reach a shell through `Match exec` of the user's ssh_config.
_SHELL_SYNTAX = re.compile(r"""(^| )-|['"`;&<>|(){}\x00-\x1f]""")
_KUBECONFIG_FIELDS = {
    "server", "certificate-authority-data", "tls-server-name", "client-certificate-data", "client-key-data", "token",
}  # fmt: skip


def require_consent(options: Options, copy: Export, own: Record, *, asks: bool) -> None:
    """Return only if the replica does nothing new on this computer, or if the user accepts that.

    Raises StateError or UsageError.
    """
    effects = list_new_effects(options, copy, own)
    if not effects:
        return
    summary = f"the newer state of {own.cluster} acts on this computer in ways that your spec does not"
    lines = [f"last change: {copy.record.history.describe()}", *effects]
    if options.takes_cluster_state:
        options.user.warn("\n  ".join([f"{summary}:", *lines]))
        return
    if not asks and copy.record.document.get("spec", {}).get("state") and not state_address(options, own.cluster):
        # A refresh would make a second record beside the shared one.
        summary = f"the state of {own.cluster} has moved, and your spec does not say where"
        raise StateError("state/unapproved", summary, detail="\n".join(lines), hint="get the newer spec, as with `git pull`")
    if not asks:
        lines.append("If a colleague has changed the spec, `git pull` and run the command again. To be asked instead:")
        raise StateError("state/unapproved", summary, detail="\n".join(lines), hint=REFRESH)
    confirm(options.user, "\n  ".join([f"{summary}:", *lines]) + "\nAllow that?")


def list_new_effects(options: Options, copy: Export, own: Record) -> list[str]:
    """Describe, one per line, the actions that a state replica would newly cause on this computer.

    Actions that the local state and spec already cause are omitted. No reference is resolved. Raises StateError for a replica
    that sloth cannot have written.
    """
    try:
        problems = sorted(set(_list_replica_problems(copy, own.cluster)))
        new = set() if problems else set(_list_effects(copy))
    except (ConfigError, yaml.YAMLError, TypeError, AttributeError, KeyError, ValueError, RecursionError):
        problems, new = ["a value of the wrong form"], set()
    if problems:
        summary = f"a state replica of {own.cluster} has what sloth never writes, and was not used"
        raise StateError(
            "state/refused", summary, detail="\n".join(map(make_printable, problems)), hint="sloth explain state/refused"
        )
    if get_local_node_name():  # the copy is this computer's own
        return []
    new -= set(_list_effects(Export(record=own)))
    if new and (loaded := find_cluster_spec(options, own.cluster)):
        new -= set(list_spec_effects(loaded.raw))
    if new and copy.stacks:
        for name, data in read_pulumi_state(own.cluster, data_root(options), state_address(options, own.cluster)).items():
            new -= set(list_stack_effects(name, data))
    return [str(effect) for effect in sorted(new)]


def _list_effects(copy: Export) -> Iterator[Effect]:
    record = copy.record
    for document in _list_documents(copy):
        yield from list_spec_effects(document)
    # In the form of a spec, so that the same field of the user's own covers them.
    pools = [{"provider": lease.provider} for lease in record.leases]
    hosts = [login.get("notes") for login in _list_logins(record)]
    yield from list_spec_effects({"spec": {"pools": [*pools, {"hosts": hosts}]}})
    for login in _list_logins(record):
        yield from (Effect.of("a recorded host", "logs in with the key", file) for file in _list_used_key_files(login))
    for name, data in copy.stacks.items():
        yield from list_stack_effects(name, data)


def _list_documents(copy: Export) -> list[Any]:
    record = copy.record
    recorded = [record.document, record.goal.document if record.goal else {}]
    trees = [apply_renames(build_tree(document, Mark("", 1, 1)))[0] for document in recorded if document]
    if copy.spec:
        trees.append(reduce(merge, [apply_renames(parse_spec_file(copy.files[name], name))[0] for name in copy.spec]))
    return [tree.plain() for tree in trees]


def _list_logins(record: Record) -> list[Mapping[str, Any]]:
    logins = [login for node in record.nodes.values() for login in (node.host, node.machine) if login]
    for login in logins:  # also those that are added
        logins += select_values(login, "jump")
    return logins


def _list_used_key_files(login: Mapping[str, Any]) -> list[str]:
    """List the recorded key files that this computer would read.

    Most are in a colleague's home directory and do not exist here.
    """
    noted = select_values(login, "notes.keyFiles.*", "notes.jumps.*.keyFiles.*")
    files = [file for file in noted if os.access(file, os.R_OK) and file not in find_files(DEFAULT_KEYS)]
    if files:
        with suppress(ConfigError):  # while the user's own alias means this host, the notes are not used
            notes = login["notes"]
            named = {field: login[field] for field in ("user", "port") if field in notes["inSpec"]}
            alias = read_config(Destination(notes["name"], **named))
            if (alias.address, alias.port) == (login["address"], login["port"]):
                return []
    return files


def _list_replica_problems(copy: Export, cluster: str) -> Iterator[str]:
    record, documents = copy.record, _list_documents(copy)
    owners = [record.cluster, *select_values(documents, "*.metadata.name")]
    yield from (f"the name of another cluster: {name}" for name in owners if name != cluster)

    names = [*record.nodes, *record.providers, *record.addons, *record.client_files, *record.components, *copy.stacks]
    names += [record.applied_files, record.kubernetes_version, *select_values(record.upgrade, "to", "from")]
    names += [name for lease in record.leases for name in (lease.name, lease.pool)]
    names += select_values(record.backup, "*.name", "*.id", "*.cluster", "volumes.*.copy.file")
    names += select_values(record.links, "*.name")
    names += select_values(documents, "*.spec.pools.*.name", "*.spec.pools.*.hosts.*.name", "*.spec.addons.*.name")
    yield from (f"a path in place of a name: {name}" for name in names if not _NAME.fullmatch(str(name)))
    versions = [*record.addons.values(), *select_values(record.components, "*.*")]
    versions += select_values(documents, "*.spec.kubernetes.version", "*.spec.addons.*.version", "*.spec.addons.*.ref")
    yield from (f"a path in place of a version: {version}" for version in versions if _ESCAPING.search(str(version)))

    logins = [*_list_logins(record), *select_values(documents, "*.spec.pools.*.hosts.*", "*.spec.providers.*.bastion")]
    logins += list(select_values(logins, "*.notes.jumps.*"))
    words = [*select_values(logins, "*.address", "*.user", "*.other_user", "*.port", "*.notes.name")]
    words += select_values(documents, "*.spec.providers.ssh.user")
    yield from (f"shell syntax in a login: {word}" for word in words if _SHELL_SYNTAX.search(str(word)))

    for kubeconfig in filter(None, [record.kubeconfig, *select_values(record.backup, "*.kubeconfig")]):
        yield from _list_kubeconfig_problems(kubeconfig, cluster)
    for name, data in copy.stacks.items():
        yield from (f"{problem} in Pulumi's {name}" for problem in list_stack_problems(data))


def _list_kubeconfig_problems(kubeconfig: Secret, cluster: str) -> Iterator[str]:
    document = yaml.safe_load(kubeconfig.reveal())
    fields = {field for entry in select_values(document, "clusters.*.cluster", "users.*.user") for field in entry}
    yield from (f"`{field}` in the kubeconfig" for field in fields - _KUBECONFIG_FIELDS)
    # Merged into the user's file, another name would replace or borrow the entry of another cluster.
    names = set(select_values(document, "*.*.name", "contexts.*.context.cluster", "contexts.*.context.user", "current-context"))
    yield from (f"the entry {name} in the kubeconfig" for name in names - {cluster, f"{cluster}-admin"})
