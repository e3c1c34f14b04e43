"""`sloth kubeconfig`: print the kubeconfig, or merge it into the user's."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

Merge = Annotated[bool, typer.Option("--merge", help="Merge into $KUBECONFIG or ~/.kube/config; other contexts stay.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "kubeconfig")
    def kubeconfig(options: Options, merge: Merge = False) -> Outcome:
        """Print the administrator's kubeconfig, or merge it into yours."""
        return give_kubeconfig(options, merge=merge)


def give_kubeconfig(options: Options, *, merge: bool) -> Outcome:
    """The verb without its command line. Raises SlothError."""
    from sloth.files.paths import cluster_dir
    from sloth.kube.pem import unfit
    from sloth.runtime.api_access import connection_in, is_api_closed, load_admin_kubeconfig
    from sloth.runtime.kubeconfig_merge import merge as merge_into_files
    from sloth.runtime.kubeconfig_remove import remember
    from sloth.runtime.spec import data_root

    record, text = load_admin_kubeconfig(options)
    name = record.cluster
    if is_api_closed(record):
        options.user.notify(
            f"nobody reaches the API of {name} from outside: this file works on its nodes; here: sloth kube --cluster {name} …"
        )
    if not merge:
        return Outcome("Kubeconfig", data={"cluster": name, "kubeconfig": text}, text=text)
    path, notes = merge_into_files(text)
    remember(cluster_dir(data_root(options), name), path)
    for note in notes:
        options.user.notify(note)
    over = unfit(connection_in(text).client_certificate)
    after = f"its client certificate {over}\nnext: sloth certs rotate --cluster {name}" if over else "next: kubectl get nodes"
    return Outcome(
        "Kubeconfig", data={"cluster": name, "merged": str(path)}, text=f"context {name} is now current in {path}\n{after}"
    )
