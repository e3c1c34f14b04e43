"""Phases: list an addon's revisions, and roll the addon back to an earlier revision."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.helm_revision_store import DEPLOYED, SUPERSEDED
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.rollback import find_rollback_losses, roll_back_addon
from sloth.addon_manager.rollback_target import Target, find_target, list_revisions
from sloth.applications import read_and_apply_revisions
from sloth.applications.application import Application, list_applications
from sloth.applications.deploy_lock_and_history_store import read_journal
from sloth.applications.deployed_revision_configmap import AT, AUTHOR, UNSTORED, read_deployed_image
from sloth.kube.response_cache import cache_reads
from sloth.kube.retry import retry_through_outages
from sloth.model.addon_plan import AddonLoss
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import DeployedImage, Record
from sloth.model.spec import AddonSpec
from sloth.phases.addons.apply import get_digest_key
from sloth.phases.allow_calls_between_addons import allow_earlier_calls
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


@dataclass(frozen=True)
class ListRevisions:
    """A phase that passes the rows of an addon's history to `report`."""

    name: str
    report: Callable[[list[dict[str, Any]]], None]
    title: str = "List revisions"

    def run(self, cluster: Cluster) -> PhaseRun:
        read = partial(list_revisions, self.name, get_digest_key(cluster.record))
        rows = yield build_api_request("read the history", None, cluster, read, changes=False)
        for app in list_applications(cluster.spec):
            if app.name == self.name:
                rows = yield build_api_request(
                    "read the deploys", None, cluster, partial(_add_deploys_without_revision, app, rows), changes=False
                )
        self.report(rows)
        return cluster


def _add_deploys_without_revision(
    app: Application, rows: list[dict[str, Any]], client: Client, _say: object
) -> list[dict[str, Any]]:
    """Add the deploys that were made with only a kubeconfig. Such a deploy has no revision, and therefore the number 0."""
    rows = [{**row} for row in rows]
    for deploy in read_journal(app, client).deploys:
        if deploy.get(UNSTORED) and (deployed := read_deployed_image(deploy)):
            row = {"revision": 0, "when": deploy.get(AT, ""), "status": DEPLOYED, "version": parse_image_version(deployed[0])}
            rows.append({**row, "by": "sloth", "author": deploy.get(AUTHOR, "")})
    if any(not row["revision"] for row in rows):
        rows.sort(key=lambda row: row["when"])
        for row in [row for row in rows if row["status"] == DEPLOYED][:-1]:
            row["status"] = SUPERSEDED
    return rows


@dataclass(frozen=True)
class FindRollbackTarget:
    """A phase that passes the `target` revision of a rollback and its `losses` to `report`."""

    spec: AddonSpec
    number: int  # 0 for the previous revision
    report: Callable[[Mapping[str, Any]], None]
    seal: Seal
    restores_secrets: bool = False
    title: str = "Find the previous version"

    def run(self, cluster: Cluster) -> PhaseRun:
        if self.spec.use:
            target, losses = yield build_api_request("read the history", None, cluster, self._find_revision, changes=False)
            self.report({"target": target, "losses": losses})
            return cluster
        installed = cluster.record.addons.get(self.spec.name, "")
        key = get_digest_key(cluster.record)
        read = partial(find_target, self.spec, installed, self.number, seal=self.seal, key=key)
        target = yield build_api_request("read the history", None, cluster, read, changes=False)
        judge = partial(find_rollback_losses, self.spec, target, seal=self.seal, key=key)
        losses = yield build_api_request("find what is lost", None, cluster, judge, changes=False)
        self.report({"target": target, "losses": losses})
        return cluster

    def _find_revision(self, client: Client, say: Say) -> tuple[Target, list[AddonLoss]]:
        with retry_through_outages(say, self.spec.namespace):
            return read_and_apply_revisions.find_rollback_target(
                self.spec, self.number, client, seal=self.seal, restores_secrets=self.restores_secrets
            )


@dataclass(frozen=True)
class RollBack:
    """A phase that applies an earlier revision, then saves its version in the state."""

    spec: AddonSpec
    target: Target
    seal: Seal
    restores_secrets: bool = False
    title: str = "Roll back"

    def run(self, cluster: Cluster) -> PhaseRun:
        key = get_digest_key(cluster.record)
        switch = (
            partial(read_and_apply_revisions.roll_back, restores_secrets=self.restores_secrets)
            if self.spec.use
            else partial(roll_back_addon, silent=cluster.silent_members)
        )
        work = partial(switch, self.spec, self.target, seal=self.seal, key=key, consent=Consent.of(cluster))
        if self.spec.use:
            yield from allow_earlier_calls(self.spec, self._read_objects, cluster, self.seal)
        # Saved first: a rollback that does not become ready has changed the objects too.
        yield UpdateRecord(change=lambda record: record.with_rollback(self.spec.name))
        order = build_api_request(f"install {self.spec.name} {self.target.version}", None, cluster, work, awaits=True)
        yield replace(order, may_need_nodes=True)
        return replace(cluster, record=(yield UpdateRecord(change=self._record_rollback)))

    @cache_reads()
    def _read_objects(self, client: Client) -> list[Object]:
        stored = read_and_apply_revisions.Revisions(Application.from_entry(self.spec), client, self.seal)
        return stored.read_target(self.spec, self.target, restores_secrets=self.restores_secrets)

    def _record_rollback(self, record: Record) -> Record:
        """Return the state with the target's version, and with the target's image if the image is not the spec file's."""
        name, written = self.spec.name, self.spec.written_image
        image = DeployedImage(image=self.target.image, written=written) if written and self.target.image else None
        return replace(record.with_deploy(name, image), addons={**record.addons, name: self.target.version})
