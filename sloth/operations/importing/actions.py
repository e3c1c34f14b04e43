"""Recognizes another tool's file, and writes the spec and the report."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from sloth.config.detect_spec_or_plan_file import find_file_kind
from sloth.config.load import STDIN, load
from sloth.config.yaml_tree_with_positions import Mark, build_tree, format_path
from sloth.errors import ConfigError
from sloth.files.docker_compose_file_hint import COMPOSE_ADVICE, COMPOSE_HINT
from sloth.files.go_safe_yaml_writer import format_editable_yaml
from sloth.operations.importing import common_kubernetes_settings
from sloth.operations.importing.ansible.ini import is_ini
from sloth.operations.importing.ansible.read_inventory_files import is_yaml_inventory, list_inventory_files, read_inventory
from sloth.operations.importing.draft_spec import Draft
from sloth.operations.importing.drop_invalid_draft_values import make_draft_valid
from sloth.operations.importing.formats import eksctl, hetzner_k3s, k0sctl, k3s_ansible, kind, kubespray
from sloth.operations.importing.omitted_settings_report import Report, build_report
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.substitute_env_variables import Variables
from sloth.operations.importing.yaml_reader import read_documents, read_text, unreadable_file_error

NEW_CLUSTER = "`sloth up` creates a new cluster; it does not take over the running one."
_DOCUMENTS = {"k0sctl": k0sctl, "kind": kind, "hetzner-k3s": hetzner_k3s, "eksctl": eksctl}
_INVENTORIES = {"kubespray": kubespray, "k3s-ansible": k3s_ansible}
_PLACEHOLDER = re.compile(rf".*\.invalid|(vpc|subnet)-0+|{re.escape(common_kubernetes_settings.NO_ACCESS_CIDR)}")
_ORDER = ("protect", "kubernetes", "providers", "access", "network", "pools", "addons")


@dataclass(frozen=True)
class ImportedSpec:
    """A valid spec, with the report as comments at its end."""

    tool: str
    text: str
    report: Report


def import_spec(file: str, name: str | None, environment: Mapping[str, str], default_name: str = "") -> ImportedSpec:
    """Convert a file, or the folder of an inventory. `name` also chooses among several clusters. Raises ConfigError."""
    tool, draft = _convert_source(file, name, environment)
    document = make_draft_valid(draft)
    if default_name and not draft.is_named:
        document["metadata"]["name"] = default_name
    _note_placeholders(draft, document)
    report = build_report(draft)
    spec = document["spec"]
    document["spec"] = {key: spec[key] for key in (*_ORDER, *spec) if key in spec}
    text = f"# From a configuration of {tool}. The differences are listed at the end.\n# {NEW_CLUSTER}\n"
    text += format_editable_yaml(document)
    text += "\n" + "".join(f"# {line}\n" for line in report.list_lines(whole=True))
    load(["the new spec"], texts={"the new spec": text.encode()})  # the text has limits of its own, such as its size
    return ImportedSpec(tool, text, report)


def _convert_source(file: str, name: str | None, environment: Mapping[str, str]) -> tuple[str, Draft]:
    if Path(file).is_dir():
        texts = {str(path): read_text(str(path)) for path in list_inventory_files(Path(file))}
        return _convert_inventory(file, texts, name, environment)
    text = read_text(file)
    if text.startswith("$ANSIBLE_VAULT"):
        raise unreadable_file_error(file, 1, "it is encrypted; decrypt it with ansible-vault first")
    if is_ini(text):
        return _convert_inventory(file, {file: text}, name, environment)
    variables = Variables(environment)
    documents = read_documents(text, file, variables)
    clusters = [
        (tool, document) for document in documents for tool, module in _DOCUMENTS.items() if module.matches_format(document)
    ]
    if not clusters and any(map(is_yaml_inventory, documents)):
        return _convert_inventory(file, {file: text}, name, environment)
    if not clusters:
        raise _unknown_format_error(file)
    tool, chosen = next((pair for pair in clusters if _read_cluster_name(pair[1]) == name), clusters[0])
    draft = _start_draft(documents, name)
    draft.from_environment = variables.used
    draft.lose("it is another cluster: choose it by its name", *(other for _, other in clusters if other is not chosen))
    others = [other for other in documents if other is not chosen and not k0sctl.is_k0s_config(other)]
    draft.lose("it does not describe the cluster; manifests can be an addon with `path`", *others)
    draft.put(("kind",), "Cluster", chosen["apiVersion"], chosen["kind"])
    _DOCUMENTS[tool].convert_to_draft(draft, chosen)
    return tool, draft


def _convert_inventory(file: str, texts: dict[str, str], name: str | None, environment: Mapping[str, str]) -> tuple[str, Draft]:
    folder = Path(file) if Path(file).is_dir() else Path(file).parent
    inventory = read_inventory(texts, None if file == STDIN else folder, kubespray.add_playbook_groups)
    tool = next((tool for tool, module in _INVENTORIES.items() if module.matches_format(inventory)), None)
    if tool is None:
        raise _unknown_format_error(file)
    draft = _start_draft([*(host.mention for host in inventory.hosts.values()), *inventory.definitions, *inventory.unread], name)
    _INVENTORIES[tool].convert_to_draft(draft, inventory, environment)
    if file == STDIN or not (folder / "group_vars").is_dir():
        draft.note("no directory group_vars was found beside the inventory")
    return tool, draft


def _start_draft(roots: list[Setting], name: str | None) -> Draft:
    draft = Draft(roots)
    draft.put(common_kubernetes_settings.NAME, name, restricts=True)
    return draft


def _read_cluster_name(document: Setting) -> str:
    return (document["metadata.name"] or document["name"] or document["cluster_name"]).text


def _note_placeholders(draft: Draft, document: dict[str, Any]) -> None:
    for path, tree in build_tree(document, Mark("", 1, 1)).walk():
        if isinstance(tree.value, str) and _PLACEHOLDER.fullmatch(tree.value):
            draft.note(f"{format_path(path)} is a placeholder: fill it in")
    draft.note("what the old files leave to a default has sloth's default, such as the ranges of pods and Services")


def _unknown_format_error(file: str) -> ConfigError:
    if find_file_kind(Path(file)) == "compose":
        summary = f"{file} is a Compose file, which describes no cluster"
        return ConfigError("import/unknown-format", summary, where=file, detail=COMPOSE_ADVICE, hint=COMPOSE_HINT)
    return ConfigError(
        "import/unknown-format",
        f"{file} describes no cluster of a tool that sloth knows",
        where=file,
        detail="k0sctl, kind, eksctl: a document with their `apiVersion`\n"
        "hetzner-k3s: a document with `masters_pool`\n"
        "kubespray: an inventory with hosts in `kube_control_plane`\n"
        "k3s-ansible: an inventory with hosts in `server` or `master`, and the group `k3s_cluster` or a `k3s_version`",
        hint="sloth init --help",
    )
