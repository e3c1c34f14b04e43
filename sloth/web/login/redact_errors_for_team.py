"""Rewrites errors for team members, who should see neither details of the server's machine nor advice about its kubeconfigs."""

from __future__ import annotations

import logging

from sloth.errors import CredentialsError, SlothError, StateError
from sloth.kube import ApiError
from sloth.web.caller_and_session_types import CURRENT_CALLER

_log = logging.getLogger(__name__)
# They quote paths, the output of credential plugins, or the names of clusters that are not shared.
_SERVER_ERROR_CODES = ("kube/config-broken", "kube/no-config", "kube/unknown-context", "kube/vault-unknown", "kubeconfig/none")
_FOR_CALLER = ("web/", "plan/moved", "state/locked", "assistant/stale-plan", "assistant/plan-at-work")
_CAUSES = """\
The provider logged you in, but the API server does not trust it, cannot reach it, or expects other claims.
Its log names the cause, after "Unable to authenticate the request"."""


def hide_server_details(error: SlothError) -> SlothError:
    """Log a failure of the server's own files or credentials, and return a generic error instead.

    Such a failure can occur before RBAC has authorized the caller.
    """
    caller = CURRENT_CALLER.get()
    is_own = isinstance(error, (CredentialsError, StateError)) and not error.code.startswith(_FOR_CALLER)
    if caller is None or caller.actor.is_owner or not (is_own or error.code in _SERVER_ERROR_CODES):
        return error
    _log.error("%s: %s\n%s\nnext: %s", error.code, error.summary, error.detail, error.hint)
    summary, hint = "the server cannot use its own files or credentials", "ask an administrator to read the output of `sloth ui`"
    return CredentialsError("web/server-failed", summary, detail=f"cause: {error.code}", hint=hint)


def explain_api_rejection(error: ApiError) -> SlothError:
    """Return the API server's error, with advice that a team member can act on."""
    caller = CURRENT_CALLER.get()
    if caller is None or caller.actor.is_owner:
        return error
    if error.status == 401 and caller.actor.token:
        hint = "ask an administrator to check spec.access.oidc and to run `sloth up`"
        return CredentialsError("web/token-rejected", "the cluster does not accept your ID token", detail=_CAUSES, hint=hint)
    if error.status == 401:
        error.hint = "ask an administrator to renew the credentials that this server has for the cluster"
    elif error.status == 403 and "cannot impersonate" in error.detail:
        error.hint = f"ask an administrator to let this server impersonate {caller.name} and the groups of that user"
    elif error.status == 403 and error.code == "kube/forbidden":
        error.hint = f"choose a namespace that you may use, or ask an administrator to bind a role to {caller.name}"
    return error
