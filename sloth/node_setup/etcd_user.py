"""The user `etcd`, who owns etcd's data with `hardening: cis`."""

from __future__ import annotations

from sloth.model.node_step_types import Do

_COMMENT = "etcd user made by sloth"  # tells it from the host's own


def create_etcd_user() -> Do:
    return Do(
        title="create the user etcd",
        unless="getent passwd etcd >/dev/null && getent group etcd >/dev/null",
        run=f"useradd --system --comment '{_COMMENT}' --shell /sbin/nologin --no-create-home --user-group etcd",
        hint="the node must have both the user and the group `etcd`, or neither",
    )


def delete_etcd_user() -> Do:
    return Do(
        title="delete the user etcd",
        unless=f"! getent passwd etcd | grep -qF ':{_COMMENT}:'",
        run="userdel --force etcd && { ! getent group etcd >/dev/null || groupdel etcd; }",
        hint="sloth down",
    )
