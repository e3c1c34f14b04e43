"""Assumes the roles of AWS profiles that the engine cannot assume itself.

It cannot ask for an MFA code. And the key that `credential_source = Environment` needs would win over the profile.
"""

from __future__ import annotations

import os
import re
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from shlex import quote
from typing import Any

from sloth.errors import CredentialsError
from sloth.model.secret import Secret
from sloth.model.user import PROCESS

# The plugin prefers these to AWS_PROFILE (aws-sdk-go-v2, config/resolve_credentials.go).
_BEFORE_PROFILE = ("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_WEB_IDENTITY_TOKEN_FILE")
_FILES = {"AWS_CONFIG_FILE": "~/.aws/config", "AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials"}
_CLI_CACHE = "~/.aws/cli/cache"  # so one code serves the AWS CLI, kubectl and every later command


@dataclass(frozen=True)
class _Session:
    variables: Mapping[str, Secret]
    renew_at: float


_sessions: dict[tuple[object, ...], _Session] = {}
_assuming = threading.Lock()  # AWS accepts a code only once


def replace_aws_profile(login: Mapping[str, Secret | str], region: str) -> Mapping[str, Secret | str]:
    """Return the plugin's variables, with a session in place of a profile that it cannot use. Raises CredentialsError."""
    session = assume_role(find_profile({**os.environ, **login}.get), region)
    return {**login, "AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "", **session} if session else login


def find_profile(variable: Callable[[str], object]) -> str:
    """Name the profile with which the SDK logs in; "" if a variable wins over it."""
    if any(map(variable, _BEFORE_PROFILE)):
        return ""
    return str(variable("AWS_PROFILE") or variable("AWS_DEFAULT_PROFILE") or "default")


def find_mfa_key(profile: str | None, region: str | None) -> dict[str, str]:
    """Return the key for `boto3.Session` if this profile, or the shell's, needs MFA. Raises CredentialsError."""
    session = assume_role(profile or find_profile(os.environ.get), region, only_mfa=True)
    return {name.lower(): value.reveal() for name, value in session.items()}


def assume_role(profile: str, region: str | None, *, only_mfa: bool = False) -> Mapping[str, Secret]:
    """Return the variables of a session; none if the profile needs neither a code nor the shell's key.

    Raises CredentialsError.
    """
    files = b"".join(map(read_aws_file, _FILES)) if profile else b""
    # Importing botocore is slow, and kubectl comes here at every call.
    if not re.search(rb"(?i)mfa_serial|credential_source", files) or not find_spec("botocore"):
        return {}
    roles = _list_roles(profile)
    has_mfa = any("mfa_serial" in role for role in roles)
    reads_shell = any(role.get("credential_source", "").lower() == "environment" for role in roles)
    if not has_mfa and (only_mfa or not reads_shell):
        return {}
    key = (profile, files, os.environ.get("AWS_ACCESS_KEY_ID"))
    with _assuming:
        if key not in _sessions or _sessions[key].renew_at <= time.time():
            _sessions[key] = _start_session(profile, region, has_mfa=has_mfa)
        return _sessions[key].variables


def read_aws_file(variable: str) -> bytes:
    """Read the file of AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE; empty if that fails."""
    try:
        return Path(os.path.expanduser(os.environ.get(variable) or _FILES[variable])).read_bytes() + b"\n"
    except OSError:
        return b""


def read_region(profile: str) -> str:
    """Return the region of a profile that `assume_role` has a session of; "" if it names none."""
    return _list_roles(profile)[0].get("region", "")


def _list_roles(profile: str) -> list[Mapping[str, str]]:
    """List the settings of the roles on the way from a profile to its key."""
    from botocore.exceptions import BotoCoreError
    from botocore.session import Session

    try:
        remaining = dict(Session(profile=profile).full_config["profiles"])
    except BotoCoreError:
        return []  # the plugin has its own parser, and its own error
    roles = []
    settings = remaining.pop(profile, {})
    while "role_arn" in settings:
        roles.append(settings)
        settings = remaining.pop(settings.get("source_profile"), {})
        if "aws_access_key_id" in settings:
            break
    return roles


def _start_session(profile: str, region: str | None, *, has_mfa: bool) -> _Session:
    from botocore.exceptions import BotoCoreError, ClientError
    from botocore.session import Session
    from botocore.utils import JSONFileCache

    try:
        session: Any = Session(profile=profile)
        if region:
            session.set_config_variable("region", region)
        if has_mfa:
            provider = session.get_component("credential_provider").get_provider("assume-role")
            provider.cache = JSONFileCache(os.path.expanduser(_CLI_CACHE))
            provider._prompter = partial(_ask_code, profile)  # botocore has no public name for it, nor for the end
        credentials = session.get_credentials()
        key = credentials.get_frozen_credentials()
    except (BotoCoreError, ClientError, OSError, RuntimeError, ValueError) as error:
        summary = f"aws: cannot assume the role of the profile {profile}"
        raise CredentialsError("cloud/credentials", summary, detail=str(error), hint=_advise(profile)) from None
    variables = {"AWS_ACCESS_KEY_ID": key.access_key, "AWS_SECRET_ACCESS_KEY": key.secret_key, "AWS_SESSION_TOKEN": key.token}
    halfway = (time.time() + credentials._expiry_time.timestamp()) / 2
    return _Session({name: Secret(value) for name, value in variables.items()}, renew_at=halfway)


def _ask_code(profile: str, question: str) -> str:
    if not PROCESS.user.can_answer:
        summary = f"aws: the profile {profile} needs an MFA code, and there is no terminal to ask for it"
        raise CredentialsError("cloud/mfa-code", summary, hint=f"in a terminal: {_advise(profile)}")
    code = PROCESS.user.ask_secret(question.strip()).replace(" ", "")
    if not re.fullmatch("[0-9]{6}", code):  # it may be a password, which AWS's error would quote
        summary = f"aws: the MFA code for the profile {profile} must have six digits"
        raise CredentialsError("cloud/mfa-code", summary, hint="run the command again")
    return code


def _advise(profile: str) -> str:
    return f"aws sts get-caller-identity --profile {quote(profile)}"
