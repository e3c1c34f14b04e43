"""Reads the administrator's kubeconfig from a node."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping

from sloth.api import Ask, Script, Secret, run_step


def read() -> Script[Secret]:
    """Read admin.conf as a single line of JSON (valid YAML), so that secret masking does not hide ordinary lines."""
    import yaml

    ask = Ask(title="read the administrator's kubeconfig", run="cat /etc/kubernetes/admin.conf | base64 -w0", secret=True)
    document = yaml.safe_load(base64.b64decode((yield from run_step(ask)).out)) or {}
    for user in document.get("users", ()) if isinstance(document, Mapping) else ():
        Secret(str(user["user"].get("client-key-data", "")))  # known to the masker on its own from here on
    return Secret(json.dumps(document))
