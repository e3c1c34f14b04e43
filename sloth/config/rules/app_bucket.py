"""Validates an application's `bucket` setting."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from sloth.applications.s3_bucket_settings import GARAGE, KEY_VARIABLES, get_bucket_settings, uses_garage
from sloth.config.rules.app_values import Problem
from sloth.model.spec import AddonSpec, ClusterSpec

_MAX_NAME = 63  # of an S3 bucket
_COPIES = 3


def check_bucket(entry: AddonSpec, spec: ClusterSpec, used: Sequence[str], installed: Collection[str]) -> Iterator[Problem]:
    """Yield the problems of an application's `bucket`.

    `used` has the KEY of each `{bucket: KEY}` among the entry's variables, and `installed` names the enabled addons.
    """
    bucket = get_bucket_settings(entry)
    if not bucket:
        if used:
            yield "env", "has variables from a bucket, but no `bucket`", f"add `bucket: {GARAGE}` to its values"
    elif uses_garage(entry):
        yield from _check_garage(entry, spec, installed)
    elif missing := [name for name in KEY_VARIABLES.values() if name not in entry.secrets and not entry.env_file]:
        yield "bucket", "has no key for its bucket", f"add {' and '.join(missing)} to the entry's `secrets`"
    elif "endpoint" in used and "endpoint" not in bucket:
        yield "bucket", "has a variable from the bucket's `endpoint`, which is not set", "add `endpoint` to `bucket`"


def _check_garage(entry: AddonSpec, spec: ClusterSpec, installed: Collection[str]) -> Iterator[Problem]:
    name, nodes = get_bucket_settings(entry)["name"], _count_permanent_nodes(spec)
    if GARAGE not in installed:
        yield "bucket", f"needs the addon {GARAGE} for its bucket", "switch that on, or name your own bucket"
    elif nodes < _COPIES:
        hint = "add nodes, set `schedulable: true` for the control plane, or name your own bucket"
        yield "bucket", f"needs {_COPIES} nodes without taints for its bucket, and the cluster has {nodes}", hint
    if len(name) > _MAX_NAME:
        yield "bucket", f"would get the bucket {name}, which has more than {_MAX_NAME} characters", "shorten its `namespace`"
    for variable in sorted(entry.secrets.keys() & KEY_VARIABLES.values()):
        yield "bucket", f"has the secret {variable}, which the key of its bucket would replace", "rename that secret"


def _count_permanent_nodes(spec: ClusterSpec) -> int:
    has_workers = any(pool.role == "worker" and pool.most for pool in spec.pools)
    pools = (pool for pool in spec.pools if pool.role == "worker" or pool.schedulable or not has_workers)
    return sum(pool.count for pool in pools if all(taint.endswith(":PreferNoSchedule") for taint in pool.taints))
