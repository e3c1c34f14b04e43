"""Manages random token-signing keys in Secrets. Anyone who may read such a key can create tokens.

A gateway without a token issuer gets a key that no pod can see. A project that issues tokens gets a key in each of its
namespaces.
"""

from __future__ import annotations

import base64
from collections.abc import Sequence
from pathlib import Path

from joserfc.errors import JoseError
from msgspec.structs import replace

from sloth.errors import UsageError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.kube.wire import Object
from sloth.micro.gateway.jwt_keys_and_signing import create_key, project_issuer, public_jwks, sign_token
from sloth.micro.gateway.settings import GatewaySettings, Jwt
from sloth.model.common_command_options import Options, Outcome
from sloth.model.secret import Secret
from sloth.operations.micro.deployment.build_and_find_gateway import NAME, find_gateway
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.read_project_for_deploy import choose_namespace
from sloth.operations.micro.deployment.target_cluster import Target, TargetOptions, open_target, unless_forbidden
from sloth.operations.micro.load_project import load_project

ISSUER = NAME  # also the audience
_SECRET, KEY_FIELD = f"{NAME}-key", "key.json"


def trust_own_key(target: Target, home: Home, settings: GatewaySettings) -> tuple[GatewaySettings, list[Object]]:
    """Return gateway settings that trust the cluster's key, and the Secret that holds the key. Raises ApiError."""
    key, secret = _ensure_key(target, home, _SECRET)
    return replace(settings, jwt=Jwt(issuer=ISSUER, audience=ISSUER, jwks=public_jwks(key.reveal()))), [secret]


def login_key_secret_name(project: str) -> str:
    return f"{project}-login-key"


def ensure_login_key(target: Target, home: Home) -> tuple[Jwt, Object]:
    """Return the project's issuer in this namespace, and its Secret. Raises ApiError."""
    key, secret = _ensure_key(target, home, login_key_secret_name(home.project))
    return project_issuer(home.project, home.namespace, key.reveal()), secret


def load_or_create_login_key(file: Path, project: str, namespace: str) -> Jwt:
    """Return the issuer for the key in a file, which is created if it is missing. Raises SlothError."""
    if not file.exists():
        with explain_write_errors(file.parent):
            create_file(file, create_key().encode())
    try:
        return project_issuer(project, namespace, file.read_text(encoding="utf-8"))
    except (OSError, ValueError, TypeError, KeyError, JoseError):
        raise UsageError(
            "micro/no-key", f"cannot read a key from {file}", hint="give --login-key the name of a new file"
        ) from None


def _ensure_key(target: Target, home: Home, name: str) -> tuple[Secret, Object]:
    key = _read_key(target, name, home.namespace) or Secret(create_key())
    return key, home.create_object("v1", "Secret", name, data={KEY_FIELD: base64.b64encode(key.reveal().encode()).decode()})


def create_cluster_token(options: Options, where: TargetOptions, roles: Sequence[str], subject: str, seconds: float) -> Outcome:
    """Create a token that the cluster's gateway and services accept. Raises SlothError."""
    with open_target(options, where) as target:
        key, issuer, audience = _find_login_key(target, where) or (_require_gateway_key(target), ISSUER, ISSUER)
    token = sign_token(key.reveal(), issuer=issuer, audience=audience, subject=subject, roles=roles, seconds=seconds)
    return Outcome("Token", data={"token": token, "subject": subject, "roles": list(roles), "seconds": seconds}, text=token)


def _find_login_key(target: Target, where: TargetOptions) -> tuple[Secret, str, str] | None:
    """Return key, issuer and audience, if the project of this folder issues tokens."""
    try:
        project = load_project(Path())
    except UsageError:
        return None
    namespace = choose_namespace(project, where)
    key = unless_forbidden(lambda: _read_key(target, login_key_secret_name(project.name), namespace))
    if not key:
        return None
    jwt = project_issuer(project.name, namespace, key.reveal())
    return key, jwt.issuer, jwt.audience


def _require_gateway_key(target: Target) -> Secret:
    installed = find_gateway(target)
    jwt = installed.settings.jwt if installed and installed.settings else None
    if installed and jwt and jwt.issuer == ISSUER and (key := _read_key(target, _SECRET, installed.namespace)):
        return key
    if jwt and jwt.issuer != ISSUER:
        summary = f"the gateway of {target.name} accepts only tokens of {jwt.issuer}"
        raise UsageError("micro/no-key", summary, hint="get a token from that issuer")
    raise UsageError("micro/no-key", f"{target.name} has no gateway with a key that you may read", hint="sloth micro deploy")


def _read_key(target: Target, name: str, namespace: str) -> Secret | None:
    found = (target.find("secrets", name, namespace) or {}).get("data", {}).get(KEY_FIELD)
    if not found:
        return None
    try:
        public_jwks(key := base64.b64decode(found).decode())
    except (ValueError, TypeError, KeyError, JoseError):
        summary = f"{KEY_FIELD} of the Secret {name} is not a key: nothing was changed"
        raise UsageError("micro/no-key", summary, hint=f"sloth kube describe secret {name} --namespace {namespace}") from None
    return Secret(key)
