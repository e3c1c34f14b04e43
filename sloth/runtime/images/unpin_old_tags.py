"""Unpins the loaded images that newer tags have replaced, so that deploys without a registry do not fill the disks."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from sloth.contracts.artifact_install_steps import RELEASED
from sloth.errors import ConnectError, CredentialsError, KubernetesError, ManyErrors
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.list_gc_pinned_images import strip_tag
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.hosts.copy_images_to_new_nodes import LABEL, SERVICE_IMAGE_PREFIX
from sloth.phases.hosts.unpin_images import build_image_label_step
from sloth.phases.injected_tools import Tools
from sloth.phases.unreachable import run_on_reachable_nodes
from sloth.runtime.images.load_list_remove_phases import get_ctr_command

if TYPE_CHECKING:
    from sloth.kube import Client

NEWEST_TAGS = 3  # of each repository; they may not have been deployed yet
_WORKLOADS = "pods replicasets deployments statefulsets daemonsets controllerrevisions replicationcontrollers jobs cronjobs"


@dataclass(frozen=True, kw_only=True)
class Release:
    """A phase that unpins the replaced images that nothing refers to, and removes them from the state.

    The kubelet deletes them when it needs the space.
    """

    tools: Tools
    loaded: Collection[str]  # by this command
    released: list[str] = field(default_factory=list)
    title: str = "Release old images"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Unpin the unused images, unless a node is unreachable or the images that the cluster needs are unknown."""
        old = [name for name in _list_superseded_images(cluster.record.loaded_images) if name not in self.loaded]
        if not old or cluster.silent:
            return cluster
        try:
            texts = yield build_api_request(
                "list used images", None, cluster, lambda client, _: list(self._read(client)), changes=False
            )
        except (ConnectError, CredentialsError, KubernetesError, ManyErrors) as error:
            yield Say(text=f"no older image is released: {error}", warning=True)
            return cluster
        unused = [name for name in old if not _is_image_referenced(name, [repr(cluster.spec.addons), *texts])]
        if not unused:
            return cluster
        # Without its label, the image counts as not loaded, so that loading it again pins it.
        steps = [
            build_image_label_step(get_ctr_command(self.tools.distribution), "unpin", name, f"{RELEASED} {LABEL}=")
            for name in unused
        ]
        cluster, _ = yield from run_on_reachable_nodes(
            cluster, self.title, {node.name: script_from_steps(list(steps)) for node in cluster.nodes}
        )
        if cluster.silent:  # the next load tries again
            return cluster

        def forget(record: Record) -> Record:
            return replace(record, loaded_images=tuple(name for name in record.loaded_images if name not in unused))

        self.released.extend(unused)
        return replace(cluster, record=(yield UpdateRecord(change=forget)))

    def _read(self, client: Client) -> Iterator[str]:
        """Yield the text of everything that can start a pod, now or after a rollback."""
        from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL
        from sloth.kube.applying.plan_types import ApplySet
        from sloth.kube.applying.rollback_history import FIRST_PARTS, read_public_objects

        for kind in _WORKLOADS.split():
            yield json.dumps([item.get("spec") or item.get("data") for item in client.list(kind, "*")])
        yield json.dumps([item.get("data") for item in client.list("configmaps", "*", labels=JOURNAL_LABEL)])
        firsts = [item["metadata"] for item in client.list("configmaps", "*", labels=FIRST_PARTS)]
        for name, namespace in {(meta["name"].rpartition(".apply-")[0], meta["namespace"]) for meta in firsts}:
            for revision in client.manifests.history(name, namespace):
                yield json.dumps(read_public_objects(revision, ApplySet(name, namespace), self.tools.seal))


def _list_superseded_images(names: Sequence[str]) -> list[str]:
    """List the images that newer tags have replaced. `names` are in the order of loading.

    `latest` is skipped because a pod may name it without its tag, and `sloth micro` removes its own images.
    """
    tagged = [
        name for name in names if "@" not in name and not name.endswith(":latest") and not name.startswith(SERVICE_IMAGE_PREFIX)
    ]
    repositories = list(map(strip_tag, tagged))
    return [name for at, name in enumerate(tagged) if repositories[at + 1 :].count(repositories[at]) >= NEWEST_TAGS]


def _is_image_referenced(image: str, texts: Sequence[str]) -> bool:
    """Return whether any of the `texts` contains the image's shortest name.

    The search covers the whole text, because an operator's pod may name an image in a variable.
    """
    pattern = re.compile(rf"{re.escape(image.rpartition('/')[2])}(?![\w.-])")
    return any(map(pattern.search, texts))
