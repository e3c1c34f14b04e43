"""Parses a repository's address, and determines its forge (hosting service) and the token for its host."""

from __future__ import annotations

import os
import re
from base64 import b64encode
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from urllib.parse import unquote, urlsplit

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import ConfigError, CredentialsError
from sloth.model.secret import Secret
from sloth.model.spec import GitSpec
from sloth.net.http_client import is_url_allowed

_SCP = re.compile(r"(?:[^/@]+@)?(\[[^\]]+\]|[^/:]+):(?!//)(.+)")  # git-clone(1), "GIT URLS"
_LOGIN = re.compile(r"(https?://)([^/]*)@(.*)")
_PUBLIC = {"github.com": "github", "gitlab.com": "gitlab", "gitea.com": "gitea", "codeberg.org": "gitea"}
# Variables that name a forge's host: `gh help environment`, glab's README, tea's modules/context, and the forges' CI.
_HOSTS = {
    "gitea": ("GITEA_SERVER_URL", "GITEA_INSTANCE_URL", "GITEA_HOST"),
    "gitlab": ("GITLAB_HOST", "GL_HOST", "GITLAB_URI", "CI_SERVER_URL"),
    "github": ("GH_HOST", "GITHUB_SERVER_URL"),
}


@dataclass(frozen=True)
class Remote:
    """A Git remote.

    `url` has no password; `login` is the `USER:PASSWORD` from a checkout's remote URL, and `settings` are that checkout's Git
    settings.
    """

    url: str
    git: GitSpec = field(default_factory=GitSpec)
    login: Secret | None = None
    settings: Mapping[str, str] = field(default_factory=dict, repr=False)

    @cached_property
    def _site_and_path(self) -> tuple[str, str]:
        """The web address of the remote's host, and the repository's path. Both are empty for a local directory."""
        if found := _SCP.fullmatch(self.url):
            return f"https://{found[1].lower()}", found[2]
        parts = urlsplit(self.url)
        host = parts.netloc.rpartition("@")[2].lower()
        if parts.scheme == "ssh":
            return "https://" + re.sub(r":\d+$", "", host), parts.path
        return (f"{parts.scheme}://{host}", unquote(parts.path)) if parts.scheme in ("http", "https") else ("", "")

    @property
    def site(self) -> str:
        """The URL of the forge's start page; empty for a local directory."""
        return self.git.forge_url.rstrip("/") or self._site_and_path[0]

    @property
    def project(self) -> str:
        """The repository as `OWNER/NAME`. At GitLab, subgroups come between the two."""
        path = self._site_and_path[1].strip("/").removesuffix(".git")
        below = urlsplit(self.site).path.strip("/")
        return path.removeprefix(f"{below}/") if below and self.url.startswith("http") else path

    @property
    def forge(self) -> str:
        """The kind of forge: `github`, `gitlab` or `gitea`; empty if unknown."""
        host = _parse_host(self.site)
        named = (kind for kind, names in _HOSTS.items() if host and host in _read_hosts_from_env(names))
        by_name = (kind for kind in _HOSTS if host.startswith(f"{kind}."))
        cloud = "github" if host.endswith(".ghe.com") else ""
        return self.git.forge or _PUBLIC.get(host) or cloud or next(named, "") or next(by_name, "")

    @cached_property
    def token(self) -> Secret | None:
        """The access token from the spec or from the environment, or None. Raises CredentialsError."""
        name = next((name for name in self.list_token_variables() if os.environ.get(name, "").strip()), "")
        found = resolve(self.git.token or {"env": name}) if self.git.token or name else None
        if found and not re.fullmatch(r"[!-~]+", found.reveal()):
            summary = f"the token for {self.site} has blanks, line breaks or other characters that no token has"
            raise CredentialsError("git/token", summary, hint="correct the token")
        return found

    def list_token_variables(self) -> list[str]:
        """The variables whose tokens are meant for this host."""
        host, kind = _parse_host(self.site), self.forge
        named = _read_hosts_from_env(_HOSTS.get(kind, ()))
        # These tokens belong to no host by default. A host's name alone does not earn them.
        chosen = host in named if named else bool(self.git.forge)
        if kind == "gitlab":
            return ["GITLAB_TOKEN", "GITLAB_ACCESS_TOKEN"] if host == (named or ["gitlab.com"])[0] else []
        if kind == "gitea":
            return ["GITEA_TOKEN", "GITEA_SERVER_TOKEN"] if chosen else []
        if kind != "github":
            return []
        job = _read_hosts_from_env(["GITHUB_SERVER_URL"])
        usual = host in job if job else host == "github.com" or host.endswith(".ghe.com")
        enterprise = ["GH_ENTERPRISE_TOKEN", "GITHUB_ENTERPRISE_TOKEN"] if chosen and host != "github.com" else []
        return [*enterprise, *(["GH_TOKEN", "GITHUB_TOKEN"] if usual else [])]

    def build_auth_settings(self) -> Mapping[str, str]:
        """Return Git settings that send the token only to this URL. Without a token, Git's credential helpers apply."""
        if not self.url.startswith("http"):
            return self.settings
        token = self.token if self.git.token or _parse_host(self.url) == _parse_host(self.site) else None
        login = f"{'oauth2' if self.forge == 'gitlab' else 'x-access-token'}:{token.reveal()}" if token else ""
        login = login or (self.login.reveal() if self.login else "")
        if not login:
            return self.settings
        header = f"Authorization: Basic {b64encode(login.encode()).decode()}"
        return {**self.settings, f"http.{self.url}.extraHeader": header, "http.followRedirects": "false"}


def parse_remote(address: str, git: GitSpec) -> Remote:
    """Parse a repository URL. Raises ConfigError if the URL is not encrypted, because an interceptor could change the cluster."""
    login = None
    if found := _LOGIN.fullmatch(address):
        user, colon, password = map(unquote, found[2].partition(":"))
        address = found[1] + found[3]
        if colon or len(user) >= 20:  # a token can stand in the place of the user
            login = Secret(f"{user}:{password}")
            Secret(password or user)
    for url in (address, git.forge_url):
        if url.startswith(("http://", "git://")) and not is_url_allowed(url):
            raise ConfigError("git/not-encrypted", f"{url} is not encrypted", hint="use an address with https or ssh in spec.git")
    return Remote(address, git, login)


def _parse_host(address: str) -> str:
    """Return the host of a URL, with the port unless it is 443."""
    return (address.partition("://")[2] or address).partition("/")[0].lower().removesuffix(":443")


def _read_hosts_from_env(variables: tuple[str, ...] | list[str]) -> list[str]:
    return [_parse_host(os.environ[name]) for name in variables if os.environ.get(name)]
