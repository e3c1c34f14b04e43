"""`sloth kubeconfig`: prints the kubeconfig of the administrator or of a login, or merges it into the local kubeconfig."""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption

if TYPE_CHECKING:
    from sloth.model.saved_cluster_state import Record
    from sloth.operations.logins.actions import Kubeconfig

_NOT_OWNER = stat.S_IRWXG | stat.S_IRWXO

Merge = Annotated[bool, typer.Option("--merge", help="Merge into $KUBECONFIG or ~/.kube/config; other contexts stay.")]
User = Annotated[str | None, typer.Option("--user", help="Create a short-lived login for this user.", show_default=False)]
Groups = Annotated[list[str] | None, typer.Option("--group", help="A group of the login; can be repeated.", show_default=False)]
Ttl = Annotated[
    float | None,
    DurationOption(
        "--ttl",
        min="10m",  # the API refuses less (CertificateSigningRequestSpec, expirationSeconds)
        max="30d",  # a certificate cannot be revoked, so it should end soon
        code="kubeconfig/ttl",
        empty_is_zero=True,
        help="How long the login lasts: 10m to 30d. Default: 8h.",
    ),
]
Tenant = Annotated[
    str | None, typer.Option("--tenant", help="Require the login to be a member, and select its namespace.", show_default=False)
]
Namespace = Annotated[str | None, typer.Option("--namespace", "-n", help="The login's default namespace.", show_default=False)]
Oidc = Annotated[bool, typer.Option("--oidc", help="Log in at the provider of spec.access.oidc.")]
Token = Annotated[bool, typer.Option("--token", help="Print a token for a managed cluster, as its kubeconfig asks for.")]


def register(app: typer.Typer) -> None:
    """Register the `sloth kubeconfig` command."""

    @subcommand(app, "kubeconfig")
    def kubeconfig(
        options: Options,
        *,
        merge: Merge = False,
        user: User = None,
        group: Groups = None,
        ttl: Ttl = None,
        tenant: Tenant = None,
        namespace: Namespace = None,
        oidc: Oidc = False,
        token: Token = False,
    ) -> Outcome:
        """Print the administrator's kubeconfig or a short-lived one for a person, or merge it into yours."""
        # By None, not by truth: `--user "$UNSET"` must not hand out the administrator's key.
        values = {"--user": user, "--group": group or None, "--ttl": ttl, "--tenant": tenant, "--namespace": namespace}
        given = {name: value for name, value in values.items() if value is not None}
        if token:
            from sloth.cli.kubeconfig_credential_plugin import issue_exec_credential

            return issue_exec_credential(options, alone=not (given or oidc or merge))
        if not given and not oidc:
            return export_admin_kubeconfig(options, merge=merge)
        _check_options(given, oidc=oidc)
        from sloth.operations.logins.actions import create_login, create_oidc_login

        if oidc:
            made = create_oidc_login(options, namespace=namespace or "")
        else:
            made = create_login(options, user, group or (), ttl=ttl or 0, tenant=tenant or "", namespace=namespace or "")
        return _print_or_merge_login(options, made, merge=merge, has_key=not oidc)


def _check_options(given: Mapping[str, object], *, oidc: bool) -> None:
    from sloth.errors import UsageError

    if empty := [name for name, value in given.items() if not value]:
        summary = f"{empty[0]} is empty"
    elif oidc and (others := sorted(given.keys() - {"--namespace"})):
        summary = f"{others[0]} does not go with --oidc: the provider says who somebody is, and for how long"
    elif not oidc and not given.keys() & {"--user", "--group"}:
        summary = f"{next(iter(given))} needs --user or --group: the administrator's kubeconfig cannot be limited"
    else:
        return
    raise UsageError("kubeconfig/options", summary, hint="sloth kubeconfig --help")


def _print_or_merge_login(options: Options, made: Kubeconfig, *, merge: bool, has_key: bool) -> Outcome:
    _notify_if_api_closed(options, made.record)
    for note in made.notes:
        options.user.notify(note)
    data = {"cluster": made.record.cluster, "context": made.context, **made.facts}
    if not merge:
        if has_key:
            _make_output_private(options)
        return Outcome("Kubeconfig", data={**data, "kubeconfig": made.text}, text=made.text)
    path = _merge_kubeconfig(options, made.record.cluster, made.text)
    text = f"context {made.context} is now current in {path}\nnext: kubectl auth whoami"
    return Outcome("Kubeconfig", data={**data, "merged": str(path)}, text=text)


def export_admin_kubeconfig(options: Options, *, merge: bool) -> Outcome:
    """Return the administrator's kubeconfig, or with `merge` add it to the local kubeconfig. Raises SlothError."""
    from sloth.kube.pem import describe_validity_problem
    from sloth.runtime.connect_kubernetes_client import load_admin_kubeconfig, parse_kubeconfig

    record, text = load_admin_kubeconfig(options)
    name = record.cluster
    _notify_if_api_closed(options, record)
    if not merge:
        _make_output_private(options)
        return Outcome("Kubeconfig", data={"cluster": name, "kubeconfig": text}, text=text)
    path = _merge_kubeconfig(options, name, text)
    over = describe_validity_problem(parse_kubeconfig(text).client_certificate)
    after = f"its client certificate {over}\nnext: sloth certs rotate --cluster {name}" if over else "next: kubectl get nodes"
    return Outcome(
        "Kubeconfig", data={"cluster": name, "merged": str(path)}, text=f"context {name} is now current in {path}\n{after}"
    )


def _make_output_private(options: Options) -> None:
    """If stdout is a file, make it private before a key is written, because a shell's `>` usually lets everybody read it."""
    try:
        descriptor = sys.stdout.fileno()
        mode = os.fstat(descriptor).st_mode
    except (OSError, ValueError):  # a stream in memory, or a closed one
        return
    if not stat.S_ISREG(mode) or not mode & _NOT_OWNER:
        return
    with suppress(OSError):
        os.fchmod(descriptor, mode & stat.S_IRWXU)
    if os.fstat(descriptor).st_mode & _NOT_OWNER:  # some file systems accept the change and ignore it
        options.user.warn("the output file cannot be made private, so other users may read this kubeconfig")


def _notify_if_api_closed(options: Options, record: Record) -> None:
    from sloth.runtime.connect_kubernetes_client import is_api_closed

    name = record.cluster
    if is_api_closed(record):
        options.user.notify(
            f"nobody reaches the API of {name} from outside: this file works on its nodes; here: sloth kube --cluster {name} …"
        )


def _merge_kubeconfig(options: Options, cluster: str, text: str) -> Path:
    from sloth.files.data_and_cache_directories import cluster_dir
    from sloth.runtime.kubeconfig_merge import load, merge_kubeconfig
    from sloth.runtime.kubeconfig_remove import remember_merged_file
    from sloth.runtime.load_spec_and_state import data_root
    from sloth.runtime.update_kubeconfig_address import remember_address

    path, notes = merge_kubeconfig(text)
    folder = cluster_dir(data_root(options), cluster)
    remember_merged_file(folder, path)
    remember_address(folder, load(text)["clusters"][0]["cluster"]["server"])
    for note in notes:
        options.user.notify(note)
    return path
