"""Compares the manifests in Git with the cluster, as the last part of the drift check."""

from __future__ import annotations

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.common_command_options import Options
from sloth.model.drift import Drifted
from sloth.runtime.git_manifest_diff import compare_commit_with_cluster, format_object_name, list_changes, open_admin_client
from sloth.runtime.locate_spec_in_git import fetch_git_source
from sloth.runtime.read_commit_files import open_commit_files


def find_manifest_drift(options: Options) -> list[Drifted]:
    """Return a drift entry for each object that `sloth reconcile` would create, change or delete."""
    try:
        source = fetch_git_source(options)
        with open_commit_files(source) as files, open_admin_client(options, source.cluster) as client:
            changes = list_changes(compare_commit_with_cluster(files, client)) if files.manifests else []
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return [Drifted(layer="manifests", node="", what="not compared", detail=flat([error])[0].summary, unread=True)]
    return [
        Drifted(
            layer="manifests",
            node="",
            what=f"{change.action} {format_object_name(change.entry)}",
            detail=", ".join(field.path for field in change.fields) or change.where,
        )
        for change in changes
    ]
