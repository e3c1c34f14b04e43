"""Configures team mode: which clusters are shared, and which identity provider logs users in."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from sloth.config.load_ui_oidc_settings import load_oidc, resolve_oidc_file_paths
from sloth.errors import UsageError
from sloth.fleet import ClusterInfo
from sloth.model.common_command_options import Options
from sloth.model.spec import OidcSpec
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec
from sloth.runtime.spec_location import find_spec_location
from sloth.web.login.identify_caller import Team
from sloth.web.login.oidc_client import Provider


def configure_team(options: Options, known: Sequence[ClusterInfo], share: Sequence[str], oidc_file: Path | None) -> Team:
    """Configure a team that shares the clusters in `share`, or else all clusters that sloth created. Raises SlothError."""
    shared = _select_shared_clusters(known, share)
    recorded = {each.name: _read_applied_oidc(options, each.name) for each in shared if each.source == "record"}
    wanted = load_oidc(oidc_file) if oidc_file else _choose_provider(recorded)
    if wanted and oidc_file:
        wanted = resolve_oidc_file_paths(wanted, oidc_file.resolve().parent, options.user.warn)
    names = frozenset(each.name for each in shared)
    if wanted is None:
        return Team(names)
    # A record says whom its cluster trusts. Of other clusters only the operator knows it, who says so with --oidc.
    trusting = {name for name, own in recorded.items() if own and _get_issuer_and_client(own) == _get_issuer_and_client(wanted)}
    return Team(names, Provider(wanted), frozenset(trusting | (names - set(recorded) if oidc_file else set())))


def _select_shared_clusters(known: Sequence[ClusterInfo], share: Sequence[str]) -> list[ClusterInfo]:
    names = [each.name for each in known]
    detail = f"known: {', '.join(names) or 'none'}"
    if unknown := [name for name in share if name not in names]:
        raise UsageError("fleet/not-found", f"cluster {unknown[0]} not found", detail=detail, hint="sloth kube clusters list")
    if shared := [each for each in known if (each.name in share if share else each.source == "record")]:
        return shared
    summary = "no cluster to share: sloth has created none, and others are shared only by name"
    raise UsageError("web/nothing-shared", summary, detail=detail, hint="add --share NAME")


def _read_applied_oidc(options: Options, cluster: str) -> OidcSpec | None:
    """Read a cluster's OIDC settings from the state. The spec file is not used, because API servers trust what was applied."""
    oidc = load_selected_spec(replace(options, cluster=cluster)).spec.access.oidc
    spec_location = find_spec_location(data_root(options), cluster)
    return (
        resolve_oidc_file_paths(oidc, Path(spec_location.files[0]).parent, options.user.warn) if oidc and spec_location else oidc
    )


def _choose_provider(recorded: dict[str, OidcSpec | None]) -> OidcSpec | None:
    providers = {_get_issuer_and_client(each): each for each in recorded.values() if each}
    if len(providers) > 1:
        detail = "\n".join(f"{name}: {each.issuer}, client {each.client_id}" for name, each in recorded.items() if each)
        summary, hint = "the shared clusters trust different providers or clients", "choose clusters of one with --share NAME"
        raise UsageError("web/several-providers", summary, detail=detail, hint=hint)
    return next(iter(providers.values()), None)


def _get_issuer_and_client(spec: OidcSpec) -> tuple[str, str]:
    return spec.issuer, spec.client_id
