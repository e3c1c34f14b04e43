"""Assumes AWS roles for the profiles that Pulumi cannot handle itself.

Pulumi cannot prompt for an MFA code. It also cannot use `credential_source = Environment`, because the access key in the
environment would take precedence over the profile.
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
from sloth.model.user_interaction import PROCESS

# Pulumi's AWS plugin prefers these variables to AWS_PROFILE (aws-sdk-go-v2, config/resolve_credentials.go).
_BEFORE_PROFILE = ("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_WEB_IDENTITY_TOKEN_FILE")
_FILES = {"AWS_CONFIG_FILE": "~/.aws/config", "AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials"}
_CLI_CACHE = "~/.aws/cli/cache"  # Sharing this cache lets a single MFA code serve the AWS CLI, kubectl and later sloth commands.


@dataclass(frozen=True)
class _Session:
    variables: Mapping[str, Secret]
    renew_at: float


_sessions: dict[tuple[object, ...], _Session] = {}
_assuming = threading.Lock()  # AWS accepts each MFA code only once


def replace_aws_profile(login: Mapping[str, Secret | str], region: str) -> Mapping[str, Secret | str]:
    """Return the Pulumi plugin's environment, replacing a profile that the plugin cannot use with session credentials.

    Raises CredentialsError.
    """
    session = assume_role(find_profile({**os.environ, **login}.get), region)
    return {**login, "AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "", **session} if session else login


def find_profile(variable: Callable[[str], object]) -> str:
    """Return the name of the profile that the AWS SDK will use, or "" if an environment variable takes precedence."""
    if any(map(variable, _BEFORE_PROFILE)):
        return ""
    return str(variable("AWS_PROFILE") or variable("AWS_DEFAULT_PROFILE") or "default")


def find_mfa_key(profile: str | None, region: str | None) -> dict[str, str]:
    """Return credentials for `boto3.Session` if the AWS profile requires MFA, or else an empty dict.

    The profile defaults to the one that the environment selects. Raises CredentialsError.
    """
    session = assume_role(profile or find_profile(os.environ.get), region, only_mfa=True)
    return {name.lower(): value.reveal() for name, value in session.items()}


def assume_role(profile: str, region: str | None, *, only_mfa: bool = False) -> Mapping[str, Secret]:
    """Assume the profile's role and return the session credentials as environment variables.

    The result is empty if the profile needs neither an MFA code nor an access key from the environment. Raises CredentialsError.
    """
    files = b"".join(map(read_aws_file, _FILES)) if profile else b""
    # Avoid the slow botocore import where possible, because this code runs on every kubectl call.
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
    """Read the file that AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE points to. Return b"" if it is unreadable."""
    try:
        return Path(os.path.expanduser(os.environ.get(variable) or _FILES[variable])).read_bytes() + b"\n"
    except OSError:
        return b""


def read_region(profile: str) -> str:
    """Return the profile's region, or "" if the profile sets no region.

    `assume_role` must already have returned a session for the profile.
    """
    return _list_roles(profile)[0].get("region", "")


def _list_roles(profile: str) -> list[Mapping[str, str]]:
    """Follow the chain of source profiles to the access key, and return the settings of each role in the chain."""
    from botocore.exceptions import BotoCoreError
    from botocore.session import Session

    try:
        remaining = dict(Session(profile=profile).full_config["profiles"])
    except BotoCoreError:
        return []  # the Pulumi plugin parses the file itself and will report its own error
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
            # Botocore has no public API for the MFA prompt or for the expiry time.
            provider._prompter = partial(_ask_mfa_code, profile)
        credentials = session.get_credentials()
        key = credentials.get_frozen_credentials()
    except (BotoCoreError, ClientError, OSError, RuntimeError, ValueError) as error:
        summary = f"aws: cannot assume the role of the profile {profile}"
        raise CredentialsError("cloud/credentials", summary, detail=str(error), hint=_suggest_identity_command(profile)) from None
    variables = {"AWS_ACCESS_KEY_ID": key.access_key, "AWS_SECRET_ACCESS_KEY": key.secret_key, "AWS_SESSION_TOKEN": key.token}
    halfway = (time.time() + credentials._expiry_time.timestamp()) / 2
    return _Session({name: Secret(value) for name, value in variables.items()}, renew_at=halfway)


def _ask_mfa_code(profile: str, question: str) -> str:
    if not PROCESS.user.can_answer:
        summary = f"aws: the profile {profile} needs an MFA code, and there is no terminal to ask for it"
        raise CredentialsError("cloud/mfa-code", summary, hint=f"in a terminal: {_suggest_identity_command(profile)}")
    code = PROCESS.user.ask_secret(question.strip()).replace(" ", "")
    if not re.fullmatch("[0-9]{6}", code):  # The input may be a password, which the AWS error message would reveal.
        summary = f"aws: the MFA code for the profile {profile} must have six digits"
        raise CredentialsError("cloud/mfa-code", summary, hint="run the command again")
    return code


def _suggest_identity_command(profile: str) -> str:
    return f"aws sts get-caller-identity --profile {quote(profile)}"
