"""Renews an OIDC identity token under the kubeconfig's lock, so that one program asks the provider and others read the file.

A provider may take back a refresh token with its first use (RFC 6749, 6): two programs that use the same one at once would lock
their user out.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path

from sloth.files.encoding import decode_file
from sloth.kube.connection import Oidc
from sloth.kube.kubeconfig_write import lock_kubeconfig, read_provider_config, update_provider_config, write_kubeconfig
from sloth.kube.request_oidc_tokens import Tokens, build_no_refresh_token_error, read_token_expiry, refresh_tokens
from sloth.model.secret import Secret

_log = logging.getLogger(__name__)
_EXPIRY_MARGIN = 10.0  # seconds before its end that a token counts as over, as client-go has it


class OidcTokenRenewal:
    """Holds and renews the identity token of one OIDC provider entry. Not thread-safe: `Credentials` holds the lock."""

    def __init__(self, oidc: Oidc, now: Callable[[], float]) -> None:
        self._oidc, self._now = oidc, now
        self._token, self._refresh = oidc.id_token, oidc.refresh_token

    def token(self, refused: Callable[[Secret], bool]) -> Secret:
        """Return the token. If it is expired or `refused`, renew it from the file or the provider. Raises CredentialsError."""
        if self._token is None or self._is_expired(self._token) or refused(self._token):
            self._token = self._renew_token(self._token)
        return self._token

    def _renew_token(self, old: Secret | None) -> Secret:
        file = self._oidc.file
        if file is None:
            return self._request_tokens().identity
        try:
            with lock_kubeconfig(file) as note:
                if note:
                    _log.warning("%s", note)
                return self._renew_under_lock(file, old)
        except OSError as error:  # a folder that cannot be written, a lock that is not given back
            _log.warning("the renewed token is not kept in %s: %s", file, error)
            return self._request_tokens().identity

    def _renew_under_lock(self, file: Path, old: Secret | None) -> Secret:
        before = file.read_bytes()
        there = read_provider_config(before, self._oidc.user)
        found, refresh = (_wrap_secret(there.get(key)) for key in ("id-token", "refresh-token"))
        self._refresh = refresh or self._refresh
        if found and found != old and not self._is_expired(found):
            return found  # another program has renewed it meanwhile
        tokens = self._request_tokens()
        values = {"id-token": tokens.identity.reveal(), "refresh-token": tokens.refresh.reveal()}
        try:
            write_kubeconfig(file, update_provider_config(decode_file(before), self._oidc.user, values), before)
        except (OSError, ValueError) as error:
            # The token is good all the same; what a next program finds in the file may not be.
            _log.warning("the renewed token is not kept in %s: %s", file, error)
        return tokens.identity

    def _request_tokens(self) -> Tokens:
        if self._refresh is None:
            raise build_no_refresh_token_error(self._oidc)
        tokens = refresh_tokens(self._oidc, self._refresh)
        self._refresh = tokens.refresh
        return tokens

    def _is_expired(self, token: Secret) -> bool:
        at = read_token_expiry(token)
        return at is not None and self._now() >= at - _EXPIRY_MARGIN


def _wrap_secret(value: object) -> Secret | None:
    return Secret(value) if isinstance(value, str) and value else None
