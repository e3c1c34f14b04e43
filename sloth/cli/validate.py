"""`sloth validate`: report all problems of a spec."""

from __future__ import annotations

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import pluralize
from sloth.runtime.cli_command import SpecFile, subcommand, take_spec_argument


def register(app: typer.Typer) -> None:
    """Register the `sloth validate` command."""

    @subcommand(app, "validate", adapt=take_spec_argument)
    def validate(options: Options, file: SpecFile = None) -> Outcome:
        """Check the cluster spec and report all problems."""
        from sloth import registry
        from sloth.addon_manager.spec_warnings import list_addon_warnings
        from sloth.config.default_addons import with_defaults
        from sloth.config.rules.maintenance import warn_of_ineffective_fields
        from sloth.contracts.read_and_check_cloud_settings import CloudSpec
        from sloth.runtime.check_addon_files import require_addon_paths
        from sloth.runtime.kubernetes_version import untested_warnings
        from sloth.runtime.load_spec_and_state import list_installed_addons, load, peek_local_record
        from sloth.versions.removed_settings import find_removed_settings

        loaded = load(options, offline=True)
        require_addon_paths(loaded, lambda: list_installed_addons(options, loaded.spec))
        spec = loaded.spec
        count = sum(pool.count for pool in spec.pools)
        data = {"cluster": spec.name, "nodes": count, "pools": [pool.name for pool in spec.pools]}
        text = f"{spec.name}: valid, {pluralize(count, 'node')} in {pluralize(len(spec.pools), 'pool')}"
        plugins = [registry.provider(name) for name in dict.fromkeys(pool.provider for pool in spec.pools)]
        cautions = [f"{plugin.name}: {plugin.caution}" for plugin in plugins if isinstance(plugin, CloudSpec) and plugin.caution]
        cautions += untested_warnings(spec, spec.kubernetes.version)
        cautions += find_removed_settings(spec, spec.kubernetes.version)
        cautions += list_addon_warnings(with_defaults(spec, peek_local_record(options, spec.name)), spec.kubernetes.version)
        if spec.kubernetes.args.get("etcd", {}).get("wal-dir"):
            cautions.append("no backup can be restored with spec.kubernetes.etcd.args.wal-dir: sloth explain backup/wal-dir")
        cautions += warn_of_ineffective_fields(spec)
        return Outcome("Validation", data=data, text="\n".join([text, *cautions]), warnings=(*loaded.warnings, *cautions))
