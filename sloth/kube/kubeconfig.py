"""Finds and merges kubeconfig files, and builds a Connection from them.

The rules are those of kubernetes.io, "Organizing Cluster Access Using kubeconfig Files": an explicit file stands alone; else
the files of `KUBECONFIG`, else ~/.kube/config; missing files are passed over; the first file to have a name or a value wins;
relative paths are relative to the file that has them; `*-data` wins over its file.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import msgspec

from sloth.errors import UsageError
from sloth.files.msgspec_thread_safety import prepare
from sloth.kube.connection import Connection
from sloth.kube.read_kubeconfig_file_fields import broken, read_data_or_file
from sloth.model.secret import Secret

_INNER = {"clusters": "cluster", "users": "user", "contexts": "context"}
_PATHS = {"certificate-authority", "client-certificate", "client-key", "tokenFile"}
_FILE_FIELDS = {*_PATHS, "auth-provider", "exec"}  # fields that may name a file
_TEXTS = {
    *_PATHS, "certificate-authority-data", "client-certificate-data", "client-key-data", "server", "tls-server-name", "proxy-url",
    "token", "username", "password",
}  # fmt: skip
_INSECURE = "insecure-skip-tls-verify"
_TRUST = ("certificate-authority", "certificate-authority-data", _INSECURE)
# Fields that are no texts (client-go: tools/clientcmd/api/v1/types.go), and plain words as Go reads them.
_YES_OR_NO = {_INSECURE, "disable-compression", "provideClusterInfo"}
_YES, _NULL = ("y", "yes", "true", "on"), ("", "~", "null", "Null", "NULL")
_LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")  # nobody listens on the way: a fake API server of `sloth.testing`


class _Entry(msgspec.Struct):
    name: str | None = None
    cluster: dict[str, Any] | None = None
    user: dict[str, Any] | None = None
    context: dict[str, Any] | None = None


class _File(msgspec.Struct, rename={"current": "current-context"}):
    current: str | None = None
    clusters: list[_Entry | None] | None = None
    users: list[_Entry | None] | None = None
    contexts: list[_Entry | None] | None = None


class Overrides(msgspec.Struct, frozen=True):
    """Values that override the fields of a context's cluster and user, or that select another user of the kubeconfig."""

    cluster: Mapping[str, Any] = {}
    user: Mapping[str, Any] = {}
    user_name: str = ""

    def of_cluster(self, cluster: Mapping[str, Any]) -> dict[str, Any]:
        """Override a cluster's fields. A trust setting replaces all trust settings; a new server drops `tls-server-name`."""
        trusts = self.cluster.get(_INSECURE) or "certificate-authority" in self.cluster
        gone = [*(_TRUST if trusts else ()), *(["tls-server-name"] if "server" in self.cluster else ())]
        return {**{key: value for key, value in cluster.items() if key not in gone}, **self.cluster}

    def of_user(self, user: Mapping[str, Any]) -> dict[str, Any]:
        """Replace all of a user's credentials, or the server would prefer a client certificate's permissions to a token."""
        if not self.user:
            return dict(user)
        return {**{key: value for key, value in user.items() if key.startswith("as")}, **self.user}


NO_OVERRIDES = Overrides()


class Kubeconfig(msgspec.Struct):
    """Merged kubeconfig files: the entries by name, with absolute paths. `homes` maps each user to its file, if known."""

    clusters: dict[str, dict[str, Any]] = msgspec.field(default_factory=dict)
    users: dict[str, dict[str, Any]] = msgspec.field(default_factory=dict)
    contexts: dict[str, dict[str, Any]] = msgspec.field(default_factory=dict)
    current: str = ""
    homes: dict[str, Path] = msgspec.field(default_factory=dict)

    def connection(
        self, context: str = "", *, cluster: str = "", user: str = "", namespace: str = "", overrides: Overrides = NO_OVERRIDES
    ) -> Connection:
        """Build a context's connection, with overrides. Raises UsageError (unknown entry), KubernetesError (unusable)."""
        chosen = context or self.current
        if chosen and chosen not in self.contexts:
            raise self._unknown("context", chosen, self.contexts)
        entry = self.contexts.get(chosen, {})
        cluster, user = cluster or entry.get("cluster", ""), user or overrides.user_name or entry.get("user", "")
        if cluster or "server" not in overrides.cluster:
            self._check_cluster(cluster)
        if user and user not in self.users:
            raise self._unknown("user", user, self.users)
        default_namespace = namespace or entry.get("namespace") or "default"
        fields = overrides.of_cluster(self.clusters.get(cluster, {}))
        found = connection_of(
            chosen or cluster or fields["server"], fields, overrides.of_user(self.users.get(user, {})), default_namespace
        )
        if overrides.user and not (found.token or found.client_certificate or found.username):
            raise broken(found.name, "these credentials are incomplete, or would be sent without TLS: use an https:// address")
        if found.oidc:  # renewed tokens are written to its file
            found = replace(found, oidc=msgspec.structs.replace(found.oidc, user=user, file=self.homes.get(user)))
        return found

    def _check_cluster(self, cluster: str) -> None:
        if not cluster and not self.clusters:
            raise UsageError("kube/no-config", "no kubeconfig with a cluster was found", hint="sloth kubeconfig --merge")
        if not cluster:
            raise self._unknown("context", "", self.contexts)
        if cluster not in self.clusters:
            raise self._unknown("cluster", cluster, self.clusters)

    def _unknown(self, what: str, name: str, known: Mapping[str, object]) -> UsageError:
        import difflib  # for errors only: every `sloth kube` starts with this module
        import shlex

        there = sorted(context for context, entry in self.contexts.items() if entry.get("cluster") in self.clusters)
        near = difflib.get_close_matches(name, there, n=1) or there[:1]
        return UsageError(
            "kube/unknown-context",
            f"the kubeconfig has no {what} `{name}`" if name else "the kubeconfig has no current context",
            detail=f"known: {', '.join(sorted(known)) or 'none'}",
            hint=f"sloth kube get nodes --context {shlex.quote(near[0])}" if near else "sloth kubeconfig --merge",
        )


def paths(explicit: Path | None = None, env: Mapping[str, str] = os.environ) -> list[Path]:
    """Return the kubeconfig files to read, in order of precedence."""
    if explicit:
        return [explicit]
    listed = [Path(each) for each in env.get("KUBECONFIG", "").split(os.pathsep) if each]
    return listed or [Path(env.get("HOME") or Path.home(), ".kube", "config")]


def load(explicit: Path | None = None, env: Mapping[str, str] = os.environ) -> Kubeconfig:
    """Read and merge the kubeconfig files. Raises UsageError if `explicit` is missing, KubernetesError for an invalid file."""
    if explicit and not explicit.is_file():
        import shlex

        raise UsageError(
            "kube/no-config", f"the file {explicit} does not exist", hint=f"sloth kubeconfig > {shlex.quote(str(explicit))}"
        )
    found, files = [], []
    for path in dict.fromkeys(paths(explicit, env)):
        try:
            found.append((read(path.read_bytes(), str(path)), path.absolute().parent))
            files.append(path.absolute())
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError as error:
            raise broken(str(path), str(error)) from error
    return merge(found, files)


def read(text: bytes, name: str) -> dict[str, Any]:
    """Parse the first YAML document of a kubeconfig file, as kubectl does. Raises KubernetesError."""
    from sloth.files.compose_limited_yaml import UnreadableYaml, compose_documents, decode_yaml_bytes

    try:
        node = next(compose_documents(decode_yaml_bytes(text)), None)
    except UnreadableYaml as error:
        raise broken(name, f"line {error.line} is not valid YAML: {error.why}") from None
    try:
        document = _convert_yaml_node(node)
    except (TypeError, ValueError):  # a key that is a list
        raise broken(name, "it is not what a kubeconfig looks like") from None
    if document is not None and not isinstance(document, dict):
        raise broken(name, "it is not a mapping")
    return document or {}


def _convert_yaml_node(node: Any, name: str = "") -> Any:
    """Convert a YAML node to a value. Scalars stay strings whatever they look like, because a token may consist of digits."""
    if node is None or name == "extensions":
        from sloth.files.parse_yaml_like_go import NodeConverter

        return NodeConverter().of(node) if node else None
    if node.id == "scalar":
        if name in _YES_OR_NO:
            return not node.style and node.value.lower() in _YES
        return None if not node.style and node.value in _NULL else node.value
    if node.id == "sequence":
        return [_convert_yaml_node(each) for each in node.value]
    found: dict[str, Any] = {}
    for key, value in node.value:
        if key.value == "<<" and not key.style:
            for each in reversed(value.value if value.id == "sequence" else [value]):
                found |= _convert_yaml_node(each)
        else:
            found[key.value] = _convert_yaml_node(value, key.value)
    return found


def merge(documents: Sequence[tuple[dict[str, Any], Path]], files: Sequence[Path] = ()) -> Kubeconfig:
    """Merge documents, each given with its directory; the first entry of a name wins. `files` is needed only for writing back.

    Raises KubernetesError.
    """
    merged = Kubeconfig()
    for (document, folder), file in zip_longest(documents, files):
        try:
            found = msgspec.convert(document, prepare(_File))
        except msgspec.ValidationError as error:  # which names types and fields only
            raise broken(str(folder), str(error)) from None
        merged.current = merged.current or found.current or ""
        for section, inner in _INNER.items():
            mine: dict[str, dict[str, Any]] = getattr(merged, section)
            for entry in getattr(found, section) or ():
                if entry is None or entry.name is None or entry.name in mine:
                    continue
                body = getattr(entry, inner) or {}
                mine[entry.name] = body if body.keys().isdisjoint(_FILE_FIELDS) else _make_paths_absolute(body, folder)
                if file and section == "users":
                    merged.homes[entry.name] = file
    return merged


def _make_paths_absolute(body: dict[str, Any], folder: Path) -> dict[str, Any]:
    found = {
        **body,
        **{key: str(folder / body[key]) for key in _PATHS if isinstance(body.get(key), str) and body[key]},
    }
    provider = body.get("auth-provider")
    config = provider.get("config") if isinstance(provider, dict) else None
    ca = config.get("idp-certificate-authority") if isinstance(config, dict) else None
    if isinstance(provider, dict) and isinstance(config, dict) and isinstance(ca, str) and ca:
        found["auth-provider"] = {**provider, "config": {**config, "idp-certificate-authority": str(folder / ca)}}
    plugin = body.get("exec")
    command = plugin.get("command") if isinstance(plugin, dict) else None
    if (
        isinstance(plugin, dict)
        and isinstance(command, str)
        and not os.path.isabs(command)
        and os.path.basename(command) != command
    ):
        # A bare word is looked up in PATH; with a slash it is relative to the file.
        found["exec"] = {**plugin, "command": str(folder / command)}
    return found


def connection_of(name: str, cluster: Mapping[str, Any], user: Mapping[str, Any], namespace: str) -> Connection:
    """Validate a cluster entry and a user entry, read the files they name, and build the connection. Raises KubernetesError."""
    wrong = [key for key, value in (*cluster.items(), *user.items()) if key in _TEXTS and not isinstance(value, str | None)]
    if wrong:
        raise broken(name, f"`{wrong[0]}` is not a string")
    server = _read_server_url(cluster, name)
    if server.startswith("http://") and urlsplit(server).hostname not in _LOOPBACK_HOSTS:
        # As kubectl: credentials go over TLS only (client-go: tools/clientcmd/client_config.go, ClientConfig).
        user = {key: value for key, value in user.items() if key.startswith("as")}
    certificate, key = read_data_or_file(user, "client-certificate", name), read_data_or_file(user, "client-key", name)
    if certificate and not key:
        raise broken(name, "its user has a `client-certificate` and no `client-key`")
    if not user.get("as") and any(user.get(field) for field in ("as-groups", "as-uid", "as-user-extra")):
        raise broken(
            name, "its user impersonates groups, a UID or extras, but has no `as`: it would act with its own permissions"
        )
    token, file, password = user.get("token"), user.get("tokenFile"), user.get("password")
    found = Connection(
        server=server.rstrip("/"),
        ca=read_data_or_file(cluster, "certificate-authority", name),
        insecure=cluster.get(_INSECURE) is True,
        tls_server_name=cluster.get("tls-server-name") or "",
        proxy=cluster.get("proxy-url") or "",
        client_certificate=certificate,
        client_key=Secret(key.decode("ascii", "replace")) if key else None,
        token=Secret(token, quotable=False) if token else None,
        token_file=Path(file) if file else None,
        username=user.get("username") or "",
        password=Secret(password, quotable=False) if password else None,
        namespace=namespace,
        name=name,
    )
    if cluster.get("extensions") and server.startswith("https://"):
        from sloth.kube.api_failover import find_failover_route

        found = replace(found, route=find_failover_route(server, cluster))
    if user.get("exec") or user.get("auth-provider") or user.get("as"):
        from sloth.kube.parse_kubeconfig_auth import add_advanced_auth  # most users have only a certificate or a token

        return add_advanced_auth(found, cluster, user)
    return found


def _read_server_url(cluster: Mapping[str, Any], name: str) -> str:
    """Return the cluster's URL. A missing scheme is https if a trust setting exists (client-go: rest/url_utils.go)."""
    server = str(cluster.get("server") or "").strip()
    scheme, mark, rest = server.partition("://")
    if server and not mark and "/" not in server:
        trusted = any(cluster.get(key) for key in ("certificate-authority", "certificate-authority-data", _INSECURE))
        scheme, rest = "https" if trusted else "http", server
    if scheme.lower() not in ("https", "http") or not rest or not server.isprintable():
        raise broken(name, f"`server` is not a URL: {server!r}" if server else "its cluster has no `server`")
    return f"{scheme.lower()}://{rest}"
