"""Rules for `spec.maintenance`."""

from __future__ import annotations

from collections.abc import Iterator

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.model.autoscaler_server_placement import has_sloth_on_nodes
from sloth.model.cron_to_systemd_calendar import convert_cron_to_calendar, find_next_run
from sloth.model.maintenance_settings import NEWER_SYSTEM
from sloth.model.spec import ClusterSpec, KeepSpec

_CODE = "config/maintenance"
_PATH = ("spec", "maintenance")
_SHORTEST, _LONGEST = 1800, 86400  # seconds; several rounds must fall into a window


def check_window(context: RuleContext) -> Iterator[Finding]:
    """Check that the window has a valid schedule, and lasts long enough for a maintenance run to start within the window."""
    maintenance = context.spec.maintenance
    if maintenance is None:
        return
    try:
        convert_cron_to_calendar(maintenance.window)
        problem = "" if find_next_run(maintenance.window, 0) else "there is no such day"
    except ValueError as error:
        problem = str(error)
    if problem:
        yield context.find(
            _CODE,
            (*_PATH, "window"),
            f"invalid window: {problem}",
            'use for example "0 3 * * 0" for Sundays at 03:00 UTC',
            rule="five fields as in crontab(5), or @daily, @weekly, @monthly",
            value=maintenance.window,
        )
    if not _SHORTEST <= maintenance.duration <= _LONGEST:
        summary = f"the window is too {'short' if maintenance.duration < _SHORTEST else 'long'}"
        yield context.find(_CODE, (*_PATH, "duration"), summary, "use for example 4h", rule="from 30m to 24h")


def check_prune(context: RuleContext) -> Iterator[Finding]:
    """Check that `prune` has a backup location and a retention rule (`spec.backup.keep`)."""
    maintenance, backup = context.spec.maintenance, context.spec.backup
    if maintenance and maintenance.prune and (not backup.to or backup.keep == KeepSpec()):
        yield context.find(
            _CODE,
            (*_PATH, "prune"),
            "`prune` needs `spec.backup.to` and `spec.backup.keep`",
            "add them, or remove `prune`",
            rule="without `keep`, all backups are kept",
            depends=(("spec", "backup"),),
        )


def check_prune_login(context: RuleContext) -> Iterator[Finding]:
    """Check that nodes can log in to the backup location to prune it. Nodes get only the credentials that the spec refers to."""
    backup = context.spec.backup
    has_login = not backup.to or backup.to.startswith("file://") or (backup.to.startswith("s3://") and backup.access_key)
    if context.spec.prunes_in_rounds and not has_login:
        summary = "`prune` needs a directory, or an S3 bucket with `spec.backup.accessKey` and `secretKey`"
        rule = "nodes cannot use the login of your shell"
        yield context.find(
            _CODE, (*_PATH, "prune"), summary, "add them, or remove `prune`", rule=rule, depends=(("spec", "backup"),)
        )


def check_image(context: RuleContext) -> Iterator[Finding]:
    """Refuse a control-plane image whose Python is known to be too old for sloth, before machines are paid for."""
    spec = context.spec
    for index, pool in enumerate(spec.pools):
        image = pool.options.get("image") or spec.providers.get(pool.provider, {}).get("image")
        if pool.role == "control-plane" and image == "ubuntu-22.04" and has_sloth_on_nodes(spec):
            summary = f"maintenance and autoscaling cannot run on {image}"
            yield context.find(_CODE, ("spec", "pools", index), summary, NEWER_SYSTEM, rule="its Python is too old")


def warn_of_ineffective_fields(spec: ClusterSpec) -> Iterator[str]:
    """Yield a warning for each valid field that has no automatic effect in this cluster."""
    service, maintenance = registry.managed(spec.kubernetes.distribution), spec.maintenance
    if spec.self_heal and not spec.has_rounds:
        yield "spec.selfHeal needs maintenance runs: add spec.maintenance or spec.notify, or run `sloth maintain` regularly"
    if service and spec.notify.list_references():
        yield f"spec.notify needs a maintenance run, and no node of {service.title} does one: run `sloth maintain` regularly"
    if service and maintenance and not service.updates_images:
        yield f"spec.maintenance has no effect, because {service.title} has no window: run `sloth nodes update` regularly"
    if not service and maintenance and "patches" in maintenance.updates and spec.kubernetes.version.count(".") > 1:
        yield "spec.maintenance installs no patch of Kubernetes while spec.kubernetes.version names one"


RULES: tuple[Rule, ...] = (check_window, check_prune, check_prune_login, check_image)
