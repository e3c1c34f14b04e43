"""Builds the Pulumi service, the token source and the kubeconfig's exec entry for a managed cluster."""

from __future__ import annotations

import os
import shutil
import sys
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING

from sloth.files.data_and_cache_directories import cluster_dir
from sloth.managed.api_token_cache import TokenCache
from sloth.managed.saved_pool_layout import changed_fields, find_service_and_cloud
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.load_spec_and_state import data_root, find_spec_folder, find_state_option, state_address

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.engine.adapters import Adapters
    from sloth.pulumi.managed_cluster import PulumiManagedService
    from sloth.pulumi.workspace import Engine


def build_managed_service(options: Options, loaded: Loaded, record: Record, adapters: Adapters) -> PulumiManagedService:
    """Build a managed cluster's Pulumi service. A missing requirement raises MachinesError, ConfigError or CredentialsError."""
    from sloth.clouds.detect_own_public_ip import public_address
    from sloth.clouds.resolve_firewall_sources import resolve_access
    from sloth.pulumi.managed_cluster import PulumiManagedService
    from sloth.pulumi.supervise_parallel_stacks import ActivityTimer
    from sloth.pulumi.workspace import SCRATCH_KEY
    from sloth.runtime.pulumi import build_pulumi_settings

    spec = loaded.spec
    service, cloud = find_service_and_cloud(spec)
    made = build_pulumi_settings(
        cloud, spec, data_root(options), adapters.emit, state=state_address(options, spec.name), key=record.engine_key
    )
    made = replace(made, faults=(*service.faults, *made.faults), pulse=ActivityTimer(service.patience))
    if adapters.guard:
        made = replace(made, before_change=adapters.guard.before_change)

    def engine() -> Engine:
        nonlocal made
        if made.passphrase is SCRATCH_KEY:
            made = replace(made, passphrase=(adapters.state.load() or record).engine_key or SCRATCH_KEY)
        return made

    only_api = replace(spec, access=replace(spec.access, ssh=()))
    return PulumiManagedService(
        service=service,
        cloud=cloud,
        spec=spec,
        engine=engine,
        stop=adapters.stop,
        record=adapters.state.load,
        access=lambda: resolve_access(only_api, public_address).api,
        edited=changed_fields(record.document, loaded.raw) if record.document else (),
        written=frozenset(key for key in spec.kubernetes.options if loaded.is_written(("spec", "kubernetes", key))),
    )


def make_spec_tokens(options: Options, spec: ClusterSpec) -> TokenCache:
    return TokenCache(cluster_dir(data_root(options), spec.name), lambda: spec)


def make_recorded_tokens(options: Options, record: Record) -> TokenCache:
    """Return the cluster's token source, which uses the credentials that the recorded spec names."""

    @cache
    def spec() -> ClusterSpec:
        from sloth.config.load import load_recorded_spec

        return load_recorded_spec(record.document, find_spec_folder(options, record.cluster)).spec

    return TokenCache(cluster_dir(data_root(options), record.cluster), spec)


def localize_exec_entry(kubeconfig: str, options: Options, record: Record) -> str:
    """Rewrite the kubeconfig's exec entry so that it finds this sloth, the record and the login from any directory and shell."""
    import yaml

    from sloth.files.go_safe_yaml_writer import yaml_text

    document = yaml.safe_load(kubeconfig)
    entry = document["users"][0]["user"].get("exec")
    if entry is None:
        return kubeconfig
    found = shutil.which("sloth")
    if found and os.path.exists(sys.argv[0]) and os.path.samefile(found, sys.argv[0]):
        entry["command"] = os.path.abspath(found)
    else:
        entry.update(command=sys.executable, args=["-P", "-m", "sloth", *entry["args"]])
    if options.state_dir or os.environ.get("SLOTH_DATA_DIR"):
        entry["args"] += ["--state-dir", str(data_root(options).absolute())]
    entry["args"] += ["--state", state] if (state := find_state_option(options, record.cluster)) else []
    if login := _login_variables(record):
        entry["env"] = [{"name": name, "value": value} for name, value in login.items()]
    return yaml_text(document)


def _login_variables(record: Record) -> dict[str, str]:
    """Return the non-secret environment variables that select a cloud login, such as a profile, a project or a path."""
    from sloth.config.load import load_recorded_spec

    service, cloud = find_service_and_cloud(load_recorded_spec(record.document).spec)
    names = [name for each in cloud.credentials if not each.secret for name in (each.variable, *each.also)]
    found = {name: value for name in (*names, *service.token_files) if (value := os.environ.get(name))}
    return {name: os.path.abspath(os.path.expanduser(x)) if name in service.token_files else x for name, x in found.items()}
