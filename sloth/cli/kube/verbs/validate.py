"""`sloth kube validate`: checks manifests against the cluster's schemas and with a server-side dry run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.cli.kube.manifest_sources import ManifestOptions
from sloth.errors import KubernetesError
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import pluralize

if TYPE_CHECKING:
    from sloth.manifests.read_apply_sources import Sources

Local = Annotated[bool, Option("--local", help="Check against the schemas only, without a server-side dry run.")]


@verb("validate", "sloth kube validate -f app.yaml", many=True)
def validate(target: KubeTarget, *, given: ManifestOptions, local: Local = False) -> Outcome:
    """Check manifests without changing anything, and name file, line and column of each error."""
    return check_manifests(target, given.sources(target), local=local)


def check_manifests(target: KubeTarget, sources: Sources, *, local: bool) -> Outcome:
    """Check manifests against the cluster's schemas and, unless `local`, with a server-side dry run. Raises SlothError."""
    from sloth.cli.kube.manifest_sources import read_manifests, require_objects
    from sloth.files.data_and_cache_directories import cache_dir
    from sloth.kube.applying.parse_manifests import prepare_for_apply
    from sloth.kube.applying.schema_cache import SchemasFile

    found = require_objects(read_manifests(target, sources), "validate")
    with target.client() as client:
        checked = client.manifests.validate(*found, cache=SchemasFile(cache_dir() / "kube" / "openapi"))
        if checked.findings:
            raise KubernetesError(
                "kube/invalid",
                f"{pluralize(len(checked.findings), 'error')} in these manifests",
                detail="\n".join(checked.findings),
                where=checked.findings[0].partition(": ")[0],
                hint="correct the fields that are named",
            )
        if not local:
            # Who owns a field now says nothing of whether the manifest is good.
            client.manifests.plan(*map(prepare_for_apply, found), force=True)
    lines = [f"{each}: the cluster has no schema for this kind" for each in checked.unknown]
    words = "its schemas" if local else "its schemas and a dry run of the server"
    return Outcome("KubeValidate", text="\n".join([*lines, f"{len(found)} objects are valid by {words}"]))
