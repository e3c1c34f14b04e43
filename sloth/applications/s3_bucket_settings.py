"""Interprets an application's `bucket` value: the S3 settings, and the environment variables that pass them to the pods."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.model.spec import AddonSpec

GARAGE = "garage"  # the addon, its namespace, and the value that selects it
BUCKET_NAME = "BUCKET_NAME"
KEY_VARIABLES = {"accessKey": "AWS_ACCESS_KEY_ID", "secretKey": "AWS_SECRET_ACCESS_KEY"}
_REGION = "us-east-1"  # Garage's `s3_region`, and what most services without regions accept
_VARIABLES = {
    BUCKET_NAME: "name",
    "AWS_REGION": "region",
    "AWS_DEFAULT_REGION": "region",
    "AWS_ENDPOINT_URL": "endpoint",
    "AWS_ENDPOINT_URL_S3": "endpoint",
}


def uses_garage(entry: AddonSpec) -> bool:
    return entry.values.get("bucket") == GARAGE


def get_key_secret_name(entry: AddonSpec) -> str:
    """Return the name of the Secret with the key and the endpoint of a bucket in Garage."""
    return f"{entry.name}-bucket"


def get_bucket_settings(entry: AddonSpec) -> Mapping[str, str]:
    """Return the settings that follow from the spec: `name`, `region` and perhaps `endpoint`. Empty without a bucket."""
    if uses_garage(entry):  # with the namespace, a later entry of the same name cannot read another team's objects
        return {"name": f"{entry.namespace}.{entry.name}", "region": _REGION}
    given = entry.values.get("bucket")
    return {"region": _REGION, **given} if given else {}


def list_bucket_variables(entry: AddonSpec) -> dict[str, Mapping[str, str]]:
    """Return the standard variables as values of `env`. The key of the user's own bucket is among the secret variables."""
    if uses_garage(entry):
        keys = _VARIABLES | {variable: key for key, variable in KEY_VARIABLES.items()}
    else:
        keys = {variable: key for variable, key in _VARIABLES.items() if key in get_bucket_settings(entry)}
    return {variable: {"bucket": key} for variable, key in keys.items()}


def render_bucket_env_var(variable: str, entry: AddonSpec, key: str) -> Object:
    """Return the item of a container's `env` for `{bucket: KEY}`."""
    if uses_garage(entry) and key not in get_bucket_settings(entry):
        source = {"name": get_key_secret_name(entry), "key": key}
    elif key in KEY_VARIABLES:
        source = {"name": f"{entry.name}-env", "key": KEY_VARIABLES[key]}
    else:
        return {"name": variable, "value": get_bucket_settings(entry).get(key, "")}
    return {"name": variable, "valueFrom": {"secretKeyRef": source}}
