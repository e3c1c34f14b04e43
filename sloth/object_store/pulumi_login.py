"""Lets Pulumi open its state on S3 with the shell's login, as sloth does, even if the spec chooses another login.

The engine and its plugin share one environment. A profile in the state's address wins over that environment
(gocloud.dev, aws/aws.go; aws-sdk-go-v2, config/resolve_credentials.go).
"""

from __future__ import annotations

import atexit
import json
import os
import re
import tempfile
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

from sloth.contracts.assume_aws_roles import assume_role, find_profile, read_aws_file, read_region
from sloth.model.secret import Secret

_PROFILE = "sloth-state"
_KEY_VARIABLES = {
    "AccessKeyId": "AWS_ACCESS_KEY_ID",
    "SecretAccessKey": "AWS_SECRET_ACCESS_KEY",
    "SessionToken": "AWS_SESSION_TOKEN",
}
_ROLE_VARIABLES = {
    "web_identity_token_file": "AWS_WEB_IDENTITY_TOKEN_FILE",
    "role_arn": "AWS_ROLE_ARN",
    "role_session_name": "AWS_ROLE_SESSION_NAME",
}
_LOGIN_VARIABLES = ("AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE", *_KEY_VARIABLES.values())


def keep_shell_login(url: str, login: Mapping[str, Secret | str]) -> tuple[str, dict[str, Secret | str]]:
    """Return the state URL and extra variables that keep Pulumi's state on the shell's login, despite the cloud's `login`."""
    texts = {name: value.reveal() if isinstance(value, Secret) else value for name, value in login.items()}
    is_replaced = any(texts[name] != os.environ.get(name, "").strip() for name in _LOGIN_VARIABLES if name in texts)
    query = dict(parse_qsl(urlsplit(url).query))
    chosen = query.get("profile") or os.environ.get("AWS_PROFILE") or find_profile(os.environ.get)
    session = assume_role(chosen, query.get("region"), only_mfa=not is_replaced)
    if session:
        key = {field: session[name].reveal() for field, name in _KEY_VARIABLES.items()}
        profile, variables = _add_key_profile(key, read_region(chosen))
    elif is_replaced and "profile" not in query:
        profile, variables = _describe_shell_login()
    else:
        return url, {}
    return f"{url.partition('?')[0]}?{urlencode({**query, 'profile': profile})}", variables


def _describe_shell_login() -> tuple[str, dict[str, Secret | str]]:
    """Return a profile that stands for the shell's login, and the variables that it needs."""
    if named := os.environ.get("AWS_PROFILE"):
        return named, {}
    if os.environ.get("AWS_ACCESS_KEY_ID"):
        return _add_key_profile(_read_env_values(_KEY_VARIABLES))
    if os.environ.get("AWS_WEB_IDENTITY_TOKEN_FILE"):
        return _PROFILE, _add_profile(_read_env_values(_ROLE_VARIABLES))
    files = read_aws_file("AWS_CONFIG_FILE") + read_aws_file("AWS_SHARED_CREDENTIALS_FILE")
    if re.search(rb"(?m)^\s*\[(profile )?default]", files):
        return "default", {}
    return _PROFILE, _add_profile({})  # the role of the container or machine


def _add_key_profile(key: Mapping[str, str], region: str = "") -> tuple[str, dict[str, Secret | str]]:
    settings = {"credential_process": "printenv SLOTH_STATE_KEY", "region": region}  # so the key is in no file
    return _PROFILE, {"SLOTH_STATE_KEY": Secret(json.dumps({"Version": 1, **key})), **_add_profile(settings)}


def _add_profile(settings: Mapping[str, str]) -> dict[str, Secret | str]:
    section = "\n".join([f"[profile {_PROFILE}]", *(f"{key} = {value}" for key, value in settings.items() if value), ""])
    return {"AWS_CONFIG_FILE": _write_private_temp_file(read_aws_file("AWS_CONFIG_FILE") + section.encode())}


def _read_env_values(names: Mapping[str, str]) -> dict[str, str]:
    return {key: os.environ[name].strip() for key, name in names.items() if os.environ.get(name)}


@cache
def _write_private_temp_file(content: bytes) -> str:
    """Write a temporary file that only this user can read and that is deleted at exit. Return its path."""
    with tempfile.NamedTemporaryFile(prefix="sloth-aws-", delete=False) as file:
        file.write(content)
    atexit.register(Path(file.name).unlink, missing_ok=True)
    return file.name
