"""Chooses the endpoints of a container registry and authenticates with them: mirrors, logins and tokens.

Sources: distribution/distribution, docs/content/spec/auth (token.md, oauth.md); containerd, docs/hosts.md (mirrors).
"""

from __future__ import annotations

import json
import re
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from urllib.parse import urlencode, urlsplit

from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.read_docker_credentials import HUB, Login, LoginUnreadableError, normalize_registry_name, read_stored_login
from sloth.artifacts.tls_proxy_errors import is_tls_or_proxy_error
from sloth.errors import MachinesError
from sloth.model.secret import Secret
from sloth.model.spec import RegistryLogin

_CHALLENGE = re.compile(r'(\w+)="([^"]*)"')
_TOKEN = re.compile(r"[!-~]+\Z")  # what a header can carry
_REJECTED = (HTTPStatus.BAD_REQUEST, HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)


@dataclass(frozen=True, kw_only=True)
class Endpoint:
    """A server that has the images of a registry."""

    root: str  # of its API: `https://HOST/v2`
    http: Http
    namespace: str = ""  # for a mirror, the registry that it stands for

    @property
    def name(self) -> str:
        """The registry name under which the endpoint's login is stored."""
        return normalize_registry_name(self.root)


def build_origin_endpoint(registry: str, http: Http) -> Endpoint:
    """Return the endpoint of the registry's own server. It uses https, unless `http` allows only plain HTTP."""
    host = "registry-1.docker.io" if registry == HUB else registry
    return Endpoint(root=f"{'https' if 'https' in http.schemes else 'http'}://{host}/v2", http=http)


@dataclass(kw_only=True)
class Registries:
    """The mirrors and logins of one run. Several threads may use it."""

    mirrors: Mapping[str, Sequence[str]] = field(default_factory=dict)  # registry -> addresses
    logins: Mapping[str, RegistryLogin] = field(default_factory=dict)  # of the spec, by host; they come before Docker's
    note: Callable[[str], None] = lambda text: None
    _found: dict[str, Login | None] = field(default_factory=dict, init=False)
    _down: set[str] = field(default_factory=set, init=False)
    _lock: threading.Lock = field(default_factory=threading.Lock, init=False)

    def list_mirrors(self, registry: str, http: Http) -> list[Endpoint]:
        """Return the registry's mirrors in order, without the mirrors that could not be reached in this run."""
        found = [_build_mirror_endpoint(address, registry, http) for address in self.mirrors.get(registry, ())]
        return [each for each in found if each.root not in self._down]

    def report_failure(self, mirror: Endpoint, ref: str, error: Refused | MachinesError) -> None:
        """Report why a mirror is skipped, and remember an unreachable mirror.

        A mirror that only nodes can reach must not delay every image.
        """
        if is_tls_or_proxy_error(error) or (isinstance(error, MachinesError) and error.code == "artifacts/unreachable"):
            self._down.add(mirror.root)
        self.note(f"the registry mirror {mirror.name} did not deliver {ref}: {error}")

    def authorize(self, endpoint: Endpoint, refused: Refused) -> dict[str, str]:
        """Return the Authorization header for the challenge of a 401 response. Raises Refused or MachinesError."""
        challenge = refused.header("WWW-Authenticate")
        scheme, fields = challenge.partition(" ")[0].lower(), dict(_CHALLENGE.findall(challenge))
        # After a redirect the challenge is another server's, which must not say where this login goes.
        own = refused.host == urlsplit(endpoint.root).netloc
        login = self._login(endpoint.name) if own else None
        if scheme == "basic" and login and login.username:
            return {"Authorization": f"Basic {login.basic().reveal()}"}
        if scheme != "bearer" or "realm" not in fields:
            raise refused
        try:
            token = _fetch_token(endpoint.http, fields, login)
        except Refused as error:
            if login is None or error.status not in _REJECTED:
                raise
            self._discard_login(endpoint.name, f"{endpoint.name} rejected the login ({error})")  # public images need none
            token = _fetch_token(endpoint.http, fields, None)
        return {"Authorization": f"Bearer {token.reveal()}"}

    def _login(self, name: str) -> Login | None:
        with self._lock:  # a keychain asks its owner once
            if name not in self._found:
                given = next((login for host, login in self.logins.items() if normalize_registry_name(host) == name), None)
                try:
                    login = Login(username=given.username, secret=given.password.value) if given else read_stored_login(name)
                except LoginUnreadableError as error:
                    login = None
                    self.note(f"{error}: pulling from {name} without a login")
                self._found[name] = login
            return self._found[name]

    def _discard_login(self, name: str, why: str) -> None:
        with self._lock:
            if self._found[name]:
                self._found[name] = None
                self.note(f"{why}: pulling without it")


def _build_mirror_endpoint(address: str, registry: str, http: Http) -> Endpoint:
    """Return the endpoint of a registry mirror. As on nodes, an address with a path is the root of the API."""
    parts = urlsplit(address.rstrip("/"))
    brief = replace(http, schemes=http.schemes | {parts.scheme}, attempts=min(http.attempts, 2))
    return Endpoint(root=f"{parts.scheme}://{parts.netloc}{parts.path or '/v2'}", http=brief, namespace=registry)


def _fetch_token(http: Http, challenge: Mapping[str, str], login: Login | None) -> Secret:
    realm, query = challenge["realm"], {key: challenge[key] for key in ("service", "scope") if key in challenge}
    if login and not login.username:
        form = {**query, "grant_type": "refresh_token", "client_id": "sloth", "refresh_token": login.secret.reveal()}
        body = http.post(realm, form)
    else:
        headers = {"Authorization": f"Basic {login.basic().reveal()}"} if login else {}
        body = http.read(f"{realm}{'&' if '?' in realm else '?'}{urlencode(query)}", headers=headers)
    try:
        answer = json.loads(body)
        token = str(answer.get("token") or answer.get("access_token") or "")
    except (ValueError, AttributeError):
        token = ""
    if not _TOKEN.match(token):
        raise MachinesError(
            "artifacts/image-damaged",
            f"the response from {realm} is not a token for the registry",
            hint="run the command again; if the error persists, check the proxy",
        )
    return Secret(token, known=False)
