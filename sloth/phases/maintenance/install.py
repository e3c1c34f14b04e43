"""Sets up the control-plane nodes to run `sloth maintain` from a timer and to serve the autoscaler, or removes that setup."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from shlex import quote
from typing import Any, NamedTuple, Protocol

from sloth import __version__
from sloth.errors import ConfigError, CredentialsError, Interrupted, ManyErrors, SlothError, flat
from sloth.model.architecture import AMD64
from sloth.model.autoscaler_server_placement import has_sloth_on_nodes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.maintenance_settings import NEWER_SYSTEM, OLDEST_PYTHON
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, Upload, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.node_setup.maintenance import install_and_remove_steps
from sloth.node_setup.track_and_undo_host_changes import list_written_paths
from sloth.phases.assign_node_names_and_addresses import MakeKey
from sloth.phases.completion_marker import is_stamped, with_stamp

MAINTENANCE_KEY_NAME = "sloth-maintain"


class InheritedFile(NamedTuple):
    """A secret file that an environment's nodes received through the main cluster's secret reference."""

    name: str
    reference: str  # the key under which the nodes look for its value from now on


class Installer(Protocol):
    """Supplies sloth and its secrets from the operator's computer.

    `python` is a minor version number of Python 3. The methods can raise SlothError.
    """

    @property
    def rehearses(self) -> bool: ...

    @property
    def inherited(self) -> Mapping[str, InheritedFile]:
        """Maps each secret file to the inherited file whose value is kept if this computer lacks the secret."""

    @property
    def title(self) -> str:
        """Return the phase's title, which says what the phase sets up or removes."""

    def name_release(self, architecture: str, python: int) -> str:
        """Return a name that identifies this sloth and the libraries that the spec needs, without using the network."""

    def list_archives(self, architecture: str, python: int) -> Sequence[Upload]:
        """Return the steps that upload that release to a node."""

    def read_secrets(self, record: Record) -> Mapping[str, Mapping[str, Any] | CredentialsError]:
        """Map each secret file that maintenance runs need to its JSON content, or to the reason why this computer lacks it."""


@dataclass(frozen=True)
class CheckMaintenance:
    """A phase that reports early the problems that would make `InstallMaintenance` fail at the end of the run.

    The checks of individual nodes cover only the nodes that are known so far.
    """

    installer: Installer
    title: str = "Check maintenance"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from ()
        if not has_sloth_on_nodes(cluster.spec):
            return cluster
        self.installer.name_release(AMD64, OLDEST_PYTHON)  # raises for plugins and SDKs that nodes cannot install
        # Check the secrets only once it is known whether nodes already have them. On a computer without the state, only the
        # inspection reveals that existing hosts already form a cluster.
        has_hosts = any(pool.hosts for pool in cluster.spec.pools if pool.role == "control-plane")
        if not self.installer.rehearses and (cluster.facts or not (cluster.record.round_key or has_hosts)):
            for name, content in self.installer.read_secrets(cluster.record).items():
                former = self.installer.inherited.get(name)
                is_on_nodes = _list_nodes_with_secret(cluster, name) or (former and _list_nodes_with_secret(cluster, former.name))
                if isinstance(content, CredentialsError) and not is_on_nodes:
                    raise content
        for name, fact in cluster.facts.items():
            if fact.get("maintain.root_barred"):
                summary = f"maintenance runs could not log in to {name}: root's password is both locked and expired"
                hint = f"on {name}, end the expiry and keep the lock: sudo chage --lastday -1 root"
                raise ConfigError("config/maintenance", summary, where=name, hint=hint)
        for node in _list_servers(cluster):
            python = _choose_python(node.name, cluster.fact(node.name))
            if python and not _has_current_timer(self.installer, node, cluster):
                self.installer.list_archives(cluster.architecture(node.name), python)
        return cluster


@dataclass(frozen=True)
class AdmitRounds:
    """A phase that allows the control plane to log in to the nodes, if the cluster has maintenance runs."""

    title: str = "Allow maintenance runs"

    def run(self, cluster: Cluster) -> PhaseRun:
        nodes = [node for node in cluster.answering if cluster.record.round_key and not _accepts_maintenance_login(node, cluster)]
        if not nodes:
            return cluster
        keys = yield Each(title=self.title, scripts={node.name: _start_maintenance_sshd(node, cluster) for node in nodes})
        changes = {name: {"round_host_key": key} for name, key in keys.items()}
        record = yield UpdateRecord(change=lambda record: record.with_nodes(changes))
        return replace(cluster, record=record, changed=cluster.changed | frozenset(keys))


@dataclass(frozen=True)
class InstallMaintenance:
    """A phase that makes the nodes match `spec.maintenance`, `spec.notify` and `autoscale`."""

    installer: Installer
    make_key: MakeKey
    restores: bool = False  # during a restore, a failure is only a warning
    title: str = "Schedule maintenance"

    def run(self, cluster: Cluster) -> PhaseRun:
        try:
            return (
                yield from self._install_maintenance(cluster)
                if has_sloth_on_nodes(cluster.spec)
                else self._remove_maintenance(cluster)
            )
        except (SlothError, ManyErrors) as failure:
            if not self.restores or isinstance(failure, Interrupted):
                raise
            yield Say(text=f"maintenance is not set up: {flat([failure])[0].summary}; next: sloth up", warning=True)
            return replace(cluster, record=(yield UpdateRecord(change=lambda record: record)))

    def _install_maintenance(self, cluster: Cluster) -> PhaseRun:
        if not cluster.record.round_key:
            private, public = self.make_key(MAINTENANCE_KEY_NAME)
            record = yield UpdateRecord(change=partial(replace, round_key=private, round_public_key=public))
            cluster = replace(cluster, record=record)
        cluster = yield from AdmitRounds().run(cluster)
        secrets = yield from self._collect_secrets(cluster)
        if newer := [node.name for node in _list_servers(cluster) if _has_newer_sloth(node, cluster)]:
            text = f"the newer sloth on {', '.join(newer)} stays, with its timer and libraries: upgrade yours to change them"
            yield Say(text=text, warning=True)
        scripts, versions = {}, {}
        for node in _list_servers(cluster):
            updates = _build_secret_update_steps(cluster.fact(node.name), secrets)
            if not _has_current_timer(self.installer, node, cluster):
                scripts[node.name] = self._install_timer(node, cluster, updates)
                versions[node.name] = {"round_version": __version__}
            elif updates:
                scripts[node.name] = script_from_steps(updates)
        if scripts:
            yield Each(title=self.title, scripts=scripts)
        if versions:
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(versions))))
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def _collect_secrets(self, cluster: Cluster) -> Generator[PhaseRequest, Any, dict[str, str | None]]:
        """Map each secret file's name to its content.

        A secret that this computer lacks is read from a node, or is None if all control-plane nodes already have it.
        """
        key = cluster.record.round_key
        salt = _hash_text(key.reveal() if key else "")  # salt the files, because their digests appear in logs
        found: dict[str, str | None] = {}
        for name, content in self.installer.read_secrets(cluster.record).items():
            holders = _list_nodes_with_secret(cluster, name)
            if not isinstance(content, CredentialsError):
                found[name] = json.dumps({**content, "salt": salt}, sort_keys=True)
            elif all(node.name in holders for node in _list_servers(cluster)):
                found[name] = None
            elif holders:
                found[name] = yield from _read_secret(holders[0], name)
            elif (former := self.installer.inherited.get(name)) and (holders := _list_nodes_with_secret(cluster, former.name)):
                (value,) = json.loads((yield from _read_secret(holders[0], former.name)))["references"].values()
                found[name] = json.dumps({"references": {former.reference: value}, "salt": salt}, sort_keys=True)
            elif self.installer.rehearses:
                yield Say(text=f"`sloth up` needs more than this plan: {content.summary}", warning=True)
                found[name] = ""
            else:
                raise content
        return found

    def _install_timer(self, node: Node, cluster: Cluster, secrets: list[Step]) -> Script[None]:
        *_, answer = yield from run_steps(
            [*secrets, install_and_remove_steps.install_python(), install_and_remove_steps.ask_maintenance_facts()]
        )
        python = _choose_python(node.name, Facts.parse(answer.out)) or OLDEST_PYTHON  # A dry run has not installed Python.
        architecture = cluster.architecture(node.name)
        release = self.installer.name_release(architecture, python)
        if not (yield from run_step(install_and_remove_steps.ask_release_installed(release))).ok:
            archives = self.installer.list_archives(architecture, python)
            yield [*archives, install_and_remove_steps.unpack_release(release, python, archives)]
        timer = install_and_remove_steps.install_service_steps(node, cluster, release, python)
        yield with_stamp(
            install_and_remove_steps.TIMER_STAMP,
            timer,
            [*list_written_paths(timer), install_and_remove_steps.get_release_marker_path(release)],
        )

    def _remove_maintenance(self, cluster: Cluster) -> PhaseRun:
        nodes = [node for node in cluster.answering if not cluster.fact(node.name).is_untouched]
        having = [node.name for node in nodes if cluster.fact(node.name).get("maintain.installed")]
        if having:
            yield Each(
                title=self.title,
                scripts={name: script_from_steps(install_and_remove_steps.remove_maintenance()) for name in having},
            )
        if len(nodes) == len(cluster.nodes):  # otherwise keep the key, so that a later run cleans the other nodes
            cluster = replace(cluster, record=(yield UpdateRecord(change=_without_maintenance_keys)))
        return replace(cluster, changed=cluster.changed | frozenset(having))


def _read_secret(node: str, name: str) -> Generator[PhaseRequest, Any, str]:
    ask = Ask(title="read a secret for maintenance runs", run=f"cat {install_and_remove_steps.SECRETS}/{name}", secret=True)
    answers = yield Each(title=ask.title, scripts={node: run_step(ask)})
    return str(answers[node].out)


def _list_servers(cluster: Cluster) -> list[Node]:
    return [node for node in cluster.answering_control_plane if not cluster.fact(node.name).is_untouched]


def _list_nodes_with_secret(cluster: Cluster, secret: str) -> list[str]:
    return [node.name for node in cluster.answering_control_plane if cluster.fact(node.name).get(f"maintain.file.{secret}")]


def _choose_python(name: str, fact: Facts) -> int:
    """Return the minor version of the Python that will run sloth on the node, or 0 if the node has no Python.

    Raises ConfigError if the node's Python is too old.
    """
    minors = [int(word) for word in fact.get("maintain.pythons").split()]
    fitting = next((minor for minor in minors if minor >= OLDEST_PYTHON), 0)
    if not fitting and (minors or fact.get("os") == "ubuntu 22.04"):
        summary = f"{name} cannot run sloth for maintenance or autoscaling: its Python is older than 3.{OLDEST_PYTHON}"
        raise ConfigError("config/maintenance", summary, detail=f"system: {fact.get('os')}", where=name, hint=NEWER_SYSTEM)
    return fitting


def _has_current_timer(installer: Installer, node: Node, cluster: Cluster) -> bool:
    fact = cluster.fact(node.name)
    python = _choose_python(node.name, fact)
    release = installer.name_release(cluster.architecture(node.name), python)
    is_installed = is_stamped(
        fact, install_and_remove_steps.TIMER_STAMP, install_and_remove_steps.install_service_steps(node, cluster, release, python)
    )
    return (is_installed and not fact.get("maintain.stopped")) or _has_newer_sloth(node, cluster)


def _has_newer_sloth(node: Node, cluster: Cluster) -> bool:
    fact = cluster.fact(node.name)
    is_working = bool(fact.get("maintain.installed")) and not fact.get("maintain.stopped")
    return is_working and _rank_version(cluster.record.node(node.name).round_version) > _rank_version(__version__)


def _rank_version(version: str) -> tuple[tuple[int, ...], bool]:
    """Return a sort key for a sloth version, in which 0.3.0 comes after 0.3.0.dev0."""
    return parse_version_numbers(version)[:3], version.replace(".", "").isdigit()


def _accepts_maintenance_login(node: Node, cluster: Cluster) -> bool:
    fact = cluster.fact(node.name)
    is_known = fact.get("maintain.host_key") == cluster.record.node(node.name).round_host_key
    is_working = fact.is_untouched or (is_known and not fact.get("maintain.stopped"))
    return is_working and is_stamped(
        fact, install_and_remove_steps.SSH_STAMP, install_and_remove_steps.install_ssh_server_steps(node, cluster)
    )


def _start_maintenance_sshd(node: Node, cluster: Cluster) -> Script[str]:
    """Start the node's SSH server for maintenance runs, and return its host key."""
    wanted = install_and_remove_steps.install_ssh_server_steps(node, cluster)
    *_, answer = yield from run_steps(
        [
            *with_stamp(install_and_remove_steps.SSH_STAMP, wanted, list_written_paths(wanted)),
            install_and_remove_steps.ask_maintenance_facts(),
        ]
    )
    return Facts.parse(answer.out).get("maintain.host_key")


def _build_secret_update_steps(fact: Facts, secrets: Mapping[str, str | None]) -> list[Step]:
    present = fact.below("maintain.file.")
    updates: list[Step] = [
        Put(path=f"{install_and_remove_steps.SECRETS}/{name}", content=Secret(content, known=False), mode=0o600)
        for name, content in secrets.items()
        if content is not None and present.get(name) != _hash_text(content)
    ]
    unwanted = [f"{install_and_remove_steps.SECRETS}/{name}" for name in sorted(present.keys() - secrets.keys())]
    return [*updates, *(Do(title=f"remove {path}", run=f"rm -f {quote(path)}") for path in unwanted)]


def _without_maintenance_keys(record: Record) -> Record:
    record = record.with_nodes({name: {"round_host_key": "", "round_version": ""} for name in record.nodes})
    return replace(record, round_key=None, round_public_key="")


def _hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
