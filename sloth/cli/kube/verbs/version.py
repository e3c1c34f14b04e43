"""`sloth kube version`: shows the versions of sloth and of the cluster."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.model.common_command_options import Outcome

Client = Annotated[bool, Option("--client", help="Only the version of sloth: do not ask the cluster.")]
Form = Annotated[Literal["text", "yaml", "json"], Option("--output", "-o", help="Output format.")]


@verb("version", "sloth kube version", many=True)
def version(target: KubeTarget, *, client: Client = False, form: Form = "text") -> Outcome:
    """Show the versions of sloth and of the cluster."""
    from sloth import __version__

    found: dict[str, Any] = {"clientVersion": {"gitVersion": f"v{__version__}"}}
    lines = [f"Client Version: sloth {__version__}"]
    if not client:
        with target.client() as server:
            found["serverVersion"] = server.version()
        lines.append(f"Server Version: {found['serverVersion']['gitVersion']}")
    if form == "text":
        return Outcome("KubeVersion", text="\n".join(lines))
    from sloth.cli.kube.formats.json_yaml import format_documents

    return Outcome("KubeVersion", text=format_documents([found], form, single=True))
