"""Derives the command, permissions and OIDC provider (`spec.access.oidc`) of the addon `sloth-ui` from the spec."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

from sloth.model.spec import LOCAL_USER_PREFIX, AddonSpec, OidcSpec

NAME = "sloth-ui"
_FOLDER = "/etc/sloth-ui"


def build_ui_facts(addon_spec: AddonSpec, oidc: OidcSpec | None, reveal: Callable[[Mapping[str, Any]], str]) -> dict[str, Any]:
    """Return the values of `${cluster.ui.NAME}` for sloth-ui's manifests, or nothing for other addons.

    Raises CredentialsError.
    """
    if addon_spec.name != NAME:
        return {}
    host = addon_spec.values.get("host")
    command = ["sloth", "ui", "--listen=:8443", "--share=in-cluster"]
    command += ["--no-tls", f"--url=https://{host}"] if host else ["--url=https://localhost:8443"]
    command += [f"--oidc={_FOLDER}/oidc.json"] if oidc else []
    rules = [
        {"apiGroups": [""], "resources": [kind], "verbs": ["impersonate"], "resourceNames": names}
        for kind in ("users", "groups")
        if (names := [LOCAL_USER_PREFIX + name for name in addon_spec.values.get(kind, ())])  # none would mean all
    ]
    files = _render_files(oidc, reveal) if oidc else {}
    return {"ui.command": command, "ui.scheme": "HTTP" if host else "HTTPS", "ui.rules": rules, "ui.files": files}


def _render_files(oidc: OidcSpec, reveal: Callable[[Mapping[str, Any]], str]) -> dict[str, str]:
    fields: dict[str, Any] = {
        "issuer": oidc.issuer,
        "clientId": oidc.client_id,
        "usernameClaim": oidc.username_claim,
        "usernamePrefix": oidc.username_prefix,
        "groupsClaim": oidc.groups_claim,
        "groupsPrefix": oidc.groups_prefix,
        **({"scopes": oidc.scopes} if oidc.scopes else {}),
    }
    files = {}
    for name, reference in (("clientSecret", oidc.client_secret), ("certificateAuthority", oidc.certificate_authority)):
        if reference:
            files[name] = reference.source if isinstance(reference.source, str) else reveal(reference.source)
            fields[name] = {"file": f"{_FOLDER}/{name}"}
    return {**files, "oidc.json": json.dumps(fields)}
