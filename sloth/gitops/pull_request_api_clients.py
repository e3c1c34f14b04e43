"""Pull requests at GitHub, GitLab and Gitea.

Sources: docs.github.com/en/rest/pulls/pulls, docs.gitlab.com/api/merge_requests, and Gitea's /api/swagger.
"""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, ClassVar
from urllib.parse import quote, urlencode, urlsplit

from sloth.errors import ConfigError, ConnectError, CredentialsError, SlothError, StateError
from sloth.git.parse_remote_url import Remote
from sloth.model.redaction import redact
from sloth.model.secret import Secret
from sloth.model.timeout_factor import stretched
from sloth.net.http_client import Rules, StatusError, open_url, read_body

_MAX_RESPONSE_BYTES = 16 << 20  # bytes of an answer
_MOST_PAGES = 200


@dataclass(frozen=True)
class PullRequest:
    """An open pull request."""

    number: int
    url: str
    title: str
    body: str


@dataclass(frozen=True)
class Forge(ABC):
    """One repository at a forge. The methods raise SlothError."""

    remote: Remote
    token: Secret
    # The forge's names for number, address, text, branch and target of a pull request, and its method for a change.
    NAMES: ClassVar[tuple[str, str, str, str, str]] = ("number", "html_url", "body", "head", "base")
    UPDATE: ClassVar[str] = "PATCH"

    @property
    @abstractmethod
    def address(self) -> str:
        """The API URL of the repository's pull requests."""

    @abstractmethod
    def find(self, branch: str, base: str) -> PullRequest | None:
        """Return the open pull request from `branch` of this repository, not of a fork, into `base`."""

    def create(self, branch: str, base: str, title: str, body: str) -> PullRequest:
        return self._read(self._call("POST", "", dict(zip(("title", *self.NAMES[2:]), (title, body, branch, base), strict=True))))

    def update(self, request: PullRequest, body: str) -> PullRequest:
        """Replace the body of a pull request. The title stays, because people edit it and use it to mark drafts."""
        return self._read(self._call(self.UPDATE, f"/{request.number}", {self.NAMES[2]: body}))

    def _list(self, **query: object) -> list[Any]:
        found = self._call("GET", f"?{urlencode(query)}")
        if not isinstance(found, list) or not all(isinstance(each, dict) for each in found):
            raise self._refuse_answer()
        return found

    def _read(self, item: Any) -> PullRequest:
        number, url, body = self.NAMES[:3]
        try:
            request = PullRequest(int(item[number]), str(item[url]), str(item["title"]), str(item.get(body) or ""))
        except (KeyError, TypeError, ValueError):
            raise self._refuse_answer() from None
        if not request.url.startswith(("https://", "http://")):  # it becomes a link
            raise self._refuse_answer()
        return request

    def _call(self, method: str, path: str, fields: dict[str, str] | None = None) -> Any:
        """Call the forge's API, and return the JSON response. Redirects are not followed: the token is for this URL only."""
        headers = {"Authorization": f"Bearer {self.token.reveal()}", "Content-Type": "application/json"}
        body = json.dumps(fields).encode() if fields else None
        try:
            with open_url(self.address + path, Rules(timeout=stretched(30)), headers, body, method) as response:
                return json.loads(read_body(response, _MAX_RESPONSE_BYTES))
        except StatusError as error:
            raise self._explain(error) from None
        except OSError as error:
            summary, detail = f"cannot reach the API of {self.remote.site}", str(error)
            raise ConnectError("git/unreachable", summary, detail=detail, hint="run the same command again") from None
        except (ValueError, RecursionError):
            raise self._refuse_answer() from None

    def _explain(self, error: StatusError) -> SlothError:
        site, status, again = self.remote.site, error.status, "run the same command again"
        detail = redact(error.body.decode(errors="replace"))[:500]
        if status == 429 or error.headers.get("x-ratelimit-remaining") == "0" or error.headers.get("retry-after"):
            return ConnectError(
                "git/unreachable", f"{site} limits the rate of requests", detail=detail, hint=f"wait, then {again}"
            )
        if status >= 500:
            return ConnectError("git/unreachable", f"{site} responded with HTTP {status}", detail=detail, hint=again)
        if status in (401, 403, 404):  # 404 also hides a private repository
            summary = f"{site} refused the token for the pull requests of {self.remote.project} (HTTP {status})"
            return CredentialsError("git/denied", summary, detail=detail, hint="use a token that may write pull requests there")
        hint = "correct the repository's address: it has moved" if status < 400 else again
        return StateError("git/forge-refused", f"{site} refused the pull request (HTTP {status})", detail=detail, hint=hint)

    def _refuse_answer(self) -> ConfigError:
        summary = f"{self.remote.site} does not respond as {type(self).__name__} does"
        return ConfigError("git/no-forge", summary, hint="correct spec.git.forge or spec.git.forgeUrl")


class GitHub(Forge):
    """A repository at GitHub, GitHub Enterprise Server, or GitHub Enterprise Cloud on ghe.com."""

    @property
    def address(self) -> str:
        host = urlsplit(self.remote.site).netloc
        api = f"https://api.{host}" if host == "github.com" or host.endswith(".ghe.com") else f"{self.remote.site}/api/v3"
        return f"{api}/repos/{quote(self.remote.project)}/pulls"

    def find(self, branch: str, base: str) -> PullRequest | None:
        owner = self.remote.project.partition("/")[0]
        return next(map(self._read, self._list(state="open", head=f"{owner}:{branch}", base=base)), None)


class GitLab(Forge):
    """A repository at GitLab, where pull requests are called merge requests."""

    NAMES = ("iid", "web_url", "description", "source_branch", "target_branch")
    UPDATE = "PUT"

    @property
    def address(self) -> str:
        return f"{self.remote.site}/api/v4/projects/{quote(self.remote.project, safe='')}/merge_requests"

    def find(self, branch: str, base: str) -> PullRequest | None:
        found = self._list(state="opened", source_branch=branch, target_branch=base, per_page=100)
        return next((self._read(x) for x in found if x.get("source_project_id") == x.get("target_project_id")), None)


class Gitea(Forge):
    """A repository at Gitea or Forgejo."""

    @property
    def address(self) -> str:
        return f"{self.remote.site}/api/v1/repos/{quote(self.remote.project)}/pulls"

    def find(self, branch: str, base: str) -> PullRequest | None:
        """Search all open pull requests, because Gitea cannot filter by branch and /pulls/BASE/HEAD also finds closed ones."""
        for page in range(1, _MOST_PAGES):
            found = self._list(state="open", limit=50, page=page)
            for each in found:
                head, target = each.get("head") or {}, each.get("base") or {}
                if (head.get("ref"), target.get("ref"), head.get("repo_id")) == (branch, base, target.get("repo_id")):
                    return self._read(each)
            if not found:
                break
        return None


def open_forge(remote: Remote) -> Forge:
    """Return the API client for the remote's forge, without sending a request. Raises ConfigError, CredentialsError."""
    kinds: dict[str, type[GitHub | GitLab | Gitea]] = {"github": GitHub, "gitlab": GitLab, "gitea": Gitea}
    if not remote.site or remote.forge not in kinds:
        summary = (
            f"sloth does not know which forge has {remote.url}" if remote.site else f"{remote.url} is a directory, not a forge"
        )
        hint = "set spec.git.forge to github, gitlab or gitea" if remote.site else "push it to a forge, and add that as origin"
        raise ConfigError("git/no-forge", summary, hint=hint)
    if remote.token is None:
        variable = next(iter(remote.list_token_variables()), "")
        hint = f"read -rs {variable} && export {variable}" if variable else "set spec.git.token, such as {env: FORGE_TOKEN}"
        detail = "a token in the environment goes to its own host only"
        raise CredentialsError("git/token", f"there is no token for {remote.site}", detail=detail, hint=hint)
    return kinds[remote.forge](remote, remote.token)
