"""Explains certificate and proxy errors that the user can fix. Neither a retry nor a build from source should hide them."""

from __future__ import annotations

import ssl
import time
from http import HTTPStatus
from urllib.parse import urlsplit

from sloth.errors import MachinesError
from sloth.net.http_client import TunnelRefused

_CODES = ("artifacts/untrusted-certificate", "artifacts/proxy-login")
# `verify_code` is OpenSSL's X509_V_ERR_* (x509_vfy.h) or, with truststore on macOS, an errSec* (SecBase.h).
_OUT_OF_DATE = (9, 10, -67818, -67819)
_OTHER_NAME = (62, 64, -67602)
_TRUST = "add your network's CA to spec.network.certificateAuthorities, or to this machine's trust store"


def is_tls_or_proxy_error(error: BaseException) -> bool:
    """Return whether the error reports an untrusted certificate or a required proxy login. Its hint must reach the user."""
    return isinstance(error, MachinesError) and error.code in _CODES


def explain_tls_or_proxy_error(url: str, error: BaseException) -> MachinesError | None:
    """Return the error for a certificate that is not trusted, or for a proxy that wants a login; else None."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return _explain_certificate(url, error)
    if isinstance(error, TunnelRefused) and error.status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
        return MachinesError(
            "artifacts/proxy-login",
            f"cannot reach {urlsplit(url).hostname}: the proxy wants a login, or has refused the given one",
            detail=f"{url}: {error}",
            hint="fill in `export HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT`",
        )
    return None


def _explain_certificate(url: str, error: ssl.SSLCertVerificationError) -> MachinesError:
    if error.verify_code in _OUT_OF_DATE:
        problem = "has expired, or is not valid yet"
        advice = f"This machine's clock says {time.strftime('%Y-%m-%d %H:%M', time.gmtime())} UTC."
        hint = "check this machine's clock with `date -u`"
    elif error.verify_code in _OTHER_NAME:
        problem = "is for another name"
        advice = "A network's login page may respond in the server's place."
        hint = f"open https://{urlsplit(url).hostname} in a browser, and log in if the network asks for it"
    else:
        problem = "is not trusted"
        advice = "A company's proxy needs its CA in spec.network.certificateAuthorities; a network's login page, a login."
        hint = _TRUST
    return MachinesError(
        "artifacts/untrusted-certificate",
        f"the certificate of {urlsplit(url).hostname} {problem}",
        detail=f"{url}: {error}\n{advice}",
        hint=hint,
    )
