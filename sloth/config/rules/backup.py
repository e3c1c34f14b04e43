"""Rules for `spec.backup`."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.addon_manager.volume_snapshot_settings import SNAPSHOTS
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.model.cron_to_systemd_calendar import convert_cron_to_calendar


def check_schedule(context: RuleContext) -> Iterator[Finding]:
    """The schedule must be a cron expression that a timer can express."""
    line = context.spec.backup.schedule
    try:
        if line:
            convert_cron_to_calendar(line)
    except ValueError as error:
        yield context.find(
            "config/backup-schedule",
            ("spec", "backup", "schedule"),
            f"invalid schedule: {error}",
            'use for example "0 */6 * * *" for every sixth hour',
            rule="five fields as in crontab(5), or @hourly, @daily, @weekly, @monthly, never",
            value=line,
        )


def check_location(context: RuleContext) -> Iterator[Finding]:
    """The nodes must be able to write to the location of scheduled backups."""
    backup = context.spec.backup
    if not backup.schedule:
        return
    if backup.to.startswith(("gs://", "azblob://")):
        problem = f"nodes cannot write to {backup.to.partition(':')[0]}://"
        google = "s3://BUCKET/PREFIX?endpoint=https://storage.googleapis.com&region=auto with an HMAC key"
        fix = f"use {google}" if backup.to.startswith("gs:") else "use an s3:// bucket, or file:///PATH of a mounted share"
    elif backup.to.startswith("s3://") and not (backup.access_key or backup.secret_key or backup.node_access_key):
        problem, fix = "nodes cannot write to the bucket without a key", "add `accessKey` and `secretKey`"
    else:
        return
    hint = f"{fix}, or set `schedule: never` for manual backups only"
    yield context.find(
        "config/backup-location", ("spec", "backup", "to"), problem, hint, rule="nodes store the scheduled backups"
    )


def check_access_keys(context: RuleContext) -> Iterator[Finding]:
    """Check that each access key comes with its secret key, and that keys are set only for an S3 backup location."""
    backup = context.spec.backup
    yield from _check_key(context, "accessKey", "secretKey", (bool(backup.access_key), bool(backup.secret_key)))
    yield from _check_key(context, "nodeAccessKey", "nodeSecretKey", (bool(backup.node_access_key), bool(backup.node_secret_key)))


def _check_key(context: RuleContext, access: str, secret: str, given: tuple[bool, bool]) -> Iterator[Finding]:
    backup = context.spec.backup
    has_access, has_secret = given
    if has_access != has_secret:
        there, missing = (access, secret) if has_access else (secret, access)
        yield context.find(
            "config/backup-key",
            ("spec", "backup", there),
            f"`{there}` needs `{missing}`",
            f"add `{missing}`, or remove `{there}`",
            rule="both or neither",
        )
    elif has_access and not backup.to.startswith("s3://"):
        yield context.find(
            "config/backup-key",
            ("spec", "backup", access),
            f"a key is not used for {backup.to or 'a directory'}",
            f"remove `{access}` and `{secret}`",
            rule="only for addresses that begin with s3://",
        )


def check_hooks(context: RuleContext) -> Iterator[Finding]:
    """Each field of a hook must have an effect."""
    for index, hook in enumerate(context.spec.backup.volumes.hooks):
        path = ("spec", "backup", "volumes", "hooks", index)
        has_command = bool(hook.before or hook.after)
        rule = "`stop`, commands, or `before` with `stop`"
        if not (has_command or hook.stop):
            yield context.find("config/backup-hook", path, "the hook does nothing", "add `before` or `stop: true`", rule=rule)
        elif hook.stop and hook.after:
            yield context.find(
                "config/backup-hook", (*path, "after"), "`stop` leaves no pod for `after`", "remove `after`", rule=rule
            )
        elif hook.container and not has_command:
            yield context.find(
                "config/backup-hook", (*path, "container"), "`container` needs a command", "remove `container`", rule=rule
            )


def refuse_snapshot_addon(context: RuleContext) -> Iterator[Finding]:
    """The addon for the snapshots of managed clusters cannot run in a cluster with sloth's own nodes."""
    for index, addon in enumerate(context.spec.addons):
        if addon.name == SNAPSHOTS and addon.enabled and not addon.external:
            summary, rule = f"{SNAPSHOTS} runs only on EKS, GKE and AKS", "`spec.backup` backs up the PVCs of other clusters"
            yield context.find("config/managed", ("spec", "addons", index), summary, f"remove `{SNAPSHOTS}`", rule=rule)


RULES: tuple[Rule, ...] = (check_schedule, check_location, check_access_keys, check_hooks, refuse_snapshot_addon)
