"""Compares the manifests of a commit with the cluster, as one apply set."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from sloth.errors import ManyErrors, SlothError, flat
from sloth.kube import Client
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.applying.plan_types import Change
from sloth.kube.workloads.typed_view_base import part
from sloth.model.common_command_options import Options
from sloth.runtime.list_and_connect_clusters import Fleet, Selection
from sloth.runtime.read_commit_files import GitFiles

SET_NAME, SET_NAMESPACE = "sloth-git", "kube-system"
_AUTOSCALER = "HorizontalPodAutoscaler"


def open_admin_client(options: Options, cluster: str) -> Client:
    """Open an audited API client as the cluster's administrator. Raises SlothError."""
    return Fleet(replace(options, log_file=False)).open_client(Selection(cluster=cluster))


def compare_commit_with_cluster(files: GitFiles, client: Client) -> Proposal:
    """Plan the changes that would apply the commit's manifests.

    Git overrides whoever else set a field, and the audit log identifies the plan by the commit. Raises SlothError or ManyErrors.
    """
    found = _plan_apply(client, files, {})
    if counts := _find_autoscaled_replicas(client, found):
        found = _plan_apply(client, files, counts)
    return replace(found, saved_digest=files.source.commit)


def _plan_apply(client: Client, files: GitFiles, counts: Mapping[tuple[str, str], int]) -> Proposal:
    manifests = (_prepare_manifest(each, counts.get((each.where, each.name))) for each in files.manifests)
    try:
        return client.manifests.plan(
            *manifests, set_name=SET_NAME, namespace=SET_NAMESPACE, prune_guarded=True, force=True, try_new=True
        )
    except (SlothError, ManyErrors) as failure:
        for error in flat([failure]):
            error.hint = error.hint.replace("use --recreate", "give the object another name in Git")
        raise


def _prepare_manifest(manifest: Manifest, replicas: int | None) -> Manifest:
    """Remove the fields that the cluster writes from a manifest.

    An exported object's version is soon stale, and aggregated rules would be emptied.
    """
    item = strip_stored_metadata(manifest.object)
    if item["kind"] == "ClusterRole" and item.get("aggregationRule"):
        item.pop("rules", None)
    return replace(manifest, object=item if replicas is None else {**item, "spec": {**item["spec"], "replicas": replicas}})


def _find_autoscaled_replicas(client: Client, proposal: Proposal) -> dict[tuple[str, str], int]:
    """Return the current replica counts that were removed from Git in favour of an autoscaler, by manifest.

    The API server would reset them to 1 unless the autoscaler has already written them.
    """
    wanted, counts = [each.object for each in proposal.changes if each.object], {}
    for change in proposal.changes:
        entry, before = change.entry, next((each.before for each in change.fields if each.path == "spec.replicas"), "")
        if before.isdecimal() and "replicas" not in part(change.object or {}, "spec"):
            coming = (x for x in wanted if x["kind"] == _AUTOSCALER and x["metadata"]["namespace"] == entry.namespace)
            targets = (part(part(x, "spec"), "scaleTargetRef") for x in (*coming, *client.list(_AUTOSCALER, entry.namespace)))
            if any((each.get("kind"), each.get("name")) == (entry.kind, entry.name) for each in targets):
                counts[change.where, entry.name] = int(before)
    return counts


def list_changes(proposal: Proposal) -> list[Change]:
    """List the proposal's entries that really change an object."""
    return [change for change in proposal.changes if change.action not in ("same", "keep")]


def format_object_name(entry: Entry) -> str:
    """Format an object's kind, namespace and name, such as `Deployment shop/web`."""
    return f"{entry.kind} {'/'.join(filter(None, (entry.namespace, entry.name)))}"
