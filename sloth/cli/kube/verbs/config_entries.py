"""Implements `sloth kube config` for the kubeconfig's clusters, users and single properties, as pipelines use it to log in."""

from __future__ import annotations

import base64
import binascii
import os
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.edit_kubeconfig_entries import Entry, edit_kubeconfig_file, load_kubeconfig
from sloth.cli.kube.validate_argument_values import read_file, refuse_if, split_commas
from sloth.cli.kube.verbs.label import split_changes
from sloth.errors import UsageError
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import make_printable

_MANY = list[str] | None
Name = Annotated[str, Argument("NAME", "Name of the entry.")]
Embed = Annotated[bool, Option("--embed-certs", help="Store the content of the files instead of their paths.")]
Property = Annotated[str, Argument("PROPERTY", "current-context, or clusters|users|contexts.NAME.FIELD.")]
_HINT = "sloth kube config --help"
_FLAGS = ("insecure-skip-tls-verify", "disable-compression")
_FIELDS = {
    "clusters": ("server", "tls-server-name", "certificate-authority", "certificate-authority-data", "proxy-url", *_FLAGS),
    "contexts": ("cluster", "user", "namespace"),
    "users": (
        *("client-certificate", "client-certificate-data", "client-key", "client-key-data"),
        *("token", "tokenFile", "username", "password", "as", "as-uid", "exec", "auth-provider"),
    ),
}


@verb("config set-cluster", "sloth kube config set-cluster shop --server https://10.0.0.1:6443 --certificate-authority ca.crt")
def set_cluster(
    target: KubeTarget,
    name: Name,
    *,
    server: Annotated[str | None, Option("--server", metavar="URL", help="Address of the API server.")] = None,
    authority: Annotated[str | None, Option("--certificate-authority", metavar="FILE", help="Its CA certificate (PEM).")] = None,
    embed: Embed = False,
    insecure: Annotated[bool | None, Option("--insecure-skip-tls-verify", help="Do not check its certificate.")] = None,
    tls_name: Annotated[str | None, Option("--tls-server-name", metavar="NAME", help="The name in its certificate.")] = None,
    proxy: Annotated[str | None, Option("--proxy-url", metavar="URL", help="Reach it through this proxy.")] = None,
) -> Outcome:
    """Create or change a cluster of the kubeconfig. An empty value removes a field."""
    problems = {
        "use --certificate-authority or --insecure-skip-tls-verify, not both": insecure and authority,
        "--embed-certs needs --certificate-authority": embed and not authority,
    }
    refuse_if(problems, _HINT)
    entry = Entry(target, "clusters", name)
    changes: dict[str, Any] = {} if server is None else {"tls-server-name": ""}  # it was that of the old address
    changes |= _without_none(
        {"server": server, "tls-server-name": tls_name, "proxy-url": proxy, "insecure-skip-tls-verify": insecure}
    )
    changes |= {"certificate-authority": "", "certificate-authority-data": ""} if insecure else {}
    changes |= {"insecure-skip-tls-verify": False} if authority else {}
    entry.update(changes | _build_file_fields(entry, "certificate-authority", authority, embed=embed))
    return Outcome("KubeContext", text=f'Cluster "{name}" set.')


class Plugins(msgspec.Struct, OptionGroup, frozen=True):
    """The options for credentials that come from a credential plugin or an identity provider."""

    command: Annotated[str | None, Option("--exec-command", metavar="PROGRAM", help="Credential plugin.")] = None
    version: Annotated[str | None, Option("--exec-api-version", metavar="VERSION", help="API version of the plugin.")] = None
    args: Annotated[_MANY, Option("--exec-arg", metavar="WORD", help="Argument of the plugin; repeatable.")] = None
    env: Annotated[_MANY, Option("--exec-env", metavar="NAME=VALUE", help="Variable of the plugin; NAME- removes it.")] = None
    mode: Annotated[
        Literal["", "IfAvailable", "Never", "Always"], Option("--exec-interactive-mode", help="Whether the plugin gets stdin.")
    ] = ""
    info: Annotated[bool | None, Option("--exec-provide-cluster-info", help="Tell the plugin about the cluster.")] = None
    provider: Annotated[str | None, Option("--auth-provider", metavar="NAME", help="Identity provider: oidc.")] = None
    settings: Annotated[_MANY, Option("--auth-provider-arg", metavar="KEY=VALUE", help="Its settings; KEY- removes one.")] = None

    def build_exec_changes(self, old: dict[str, Any]) -> dict[str, Any]:
        """The new `exec` of a user, if an option changes it. Raises UsageError."""
        given = _without_none({"command": self.command, "apiVersion": self.version, "provideClusterInfo": self.info})
        given |= {"interactiveMode": self.mode} if self.mode else {}
        given |= {"args": split_commas(self.args)} if self.args or self.command else {}
        if self.env:
            variables = _apply_key_value_changes({each["name"]: each["value"] for each in old.get("env") or ()}, self.env)
            given["env"] = [{"name": name, "value": value} for name, value in variables.items()]
        refuse_if({"the options --exec-... need --exec-command": given and not (old or self.command)}, _HINT)
        return {"exec": {key: value for key, value in (old | given).items() if value}} if given else {}

    def build_auth_provider_changes(self, old: dict[str, Any]) -> dict[str, Any]:
        """The new `auth-provider` of a user, if an option changes it. Raises UsageError."""
        if not (self.provider or self.settings):
            return {}
        name = self.provider or old.get("name")
        refuse_if({"--auth-provider-arg needs --auth-provider": not name}, _HINT)
        kept = old.get("config") or {} if name == old.get("name") else {}
        return {"auth-provider": {"name": name, "config": _apply_key_value_changes(kept, split_commas(self.settings))}}


@verb("config set-credentials", "sloth kube config set-credentials ci --client-certificate ci.crt --client-key ci.key")
def set_credentials(
    target: KubeTarget,
    name: Name,
    *,
    token: Annotated[str | None, Option("--token", help="Bearer token. Others can see it in the process list.")] = None,
    certificate: Annotated[str | None, Option("--client-certificate", metavar="FILE", help="Certificate (PEM).")] = None,
    key: Annotated[str | None, Option("--client-key", metavar="FILE", help="Its private key (PEM).")] = None,
    embed: Embed = False,
    username: Annotated[str | None, Option("--username", metavar="NAME", help="User for basic authentication.")] = None,
    password: Annotated[str | None, Option("--password", help="Password for basic authentication.")] = None,
    plugins: Plugins,
) -> Outcome:
    """Create or change a user of the kubeconfig. An empty value removes a field."""
    problems = {
        "use --token or --username and --password, not both": token and (username or password),
        "--embed-certs needs --client-certificate or --client-key": embed and not (certificate or key),
    }
    refuse_if(problems, _HINT)
    entry = Entry(target, "users", name)
    changes: dict[str, Any] = (
        {"token": "", "username": "", "password": ""} if token else {"token": ""} if username or password else {}
    )
    changes |= _without_none({"token": token, "username": username, "password": password})
    changes |= _build_file_fields(entry, "client-certificate", certificate, embed=embed)
    changes |= _build_file_fields(entry, "client-key", key, embed=embed)
    changes |= plugins.build_exec_changes(entry.fields.get("exec") or {})
    entry.update(changes | plugins.build_auth_provider_changes(entry.fields.get("auth-provider") or {}))
    return Outcome("KubeContext", text=f'User "{name}" set.')


@verb("config set", "sloth kube config set contexts.shop.namespace web")
def set_property(
    target: KubeTarget,
    path: Property,
    value: Annotated[str, Argument("VALUE", "The new value; base64 for fields that end with -data.")],
    *,
    raw: Annotated[bool, Option("--set-raw-bytes", help="The value of a -data field is not yet base64.")] = False,
) -> Outcome:
    """Set one property of the kubeconfig."""
    if path == "current-context":
        edit_kubeconfig_file(target, lambda document: document.put((path,), value))
    else:
        section, name, field = _parse_property(path)
        refuse_if({f"{path} is not a single value: use `config set-credentials`": field in ("", "exec", "auth-provider")}, _HINT)
        Entry(target, section, name).update({field: _parse_value(field, value, raw=raw)})
    return Outcome("KubeContext", text=f'Property "{path}" set.')


@verb("config unset", "sloth kube config unset contexts.shop.namespace")
def unset_property(target: KubeTarget, path: Property) -> Outcome:
    """Remove one property or one entry of the kubeconfig."""
    if path == "current-context":
        edit_kubeconfig_file(target, lambda document: document.put((path,), ""), current=True)
    else:
        section, name, field = _parse_property(path)
        entry = Entry(target, section, name).require()
        if field:
            entry.update({field: ""})
        else:
            entry.delete()
    return Outcome("KubeContext", text=f'Property "{path}" unset.')


@verb("config get-clusters", "sloth kube config get-clusters")
def get_clusters(target: KubeTarget) -> Outcome:
    """List the clusters of the kubeconfig."""
    return Outcome("KubeContexts", text="\n".join(["NAME", *map(make_printable, sorted(load_kubeconfig(target).clusters))]))


@verb("config get-users", "sloth kube config get-users")
def get_users(target: KubeTarget) -> Outcome:
    """List the users of the kubeconfig."""
    return Outcome("KubeContexts", text="\n".join(["NAME", *map(make_printable, sorted(load_kubeconfig(target).users))]))


@verb("config delete-cluster", "sloth kube config delete-cluster old")
def delete_cluster(target: KubeTarget, name: Name) -> Outcome:
    """Remove a cluster from the kubeconfig. The cluster itself stays."""
    return Outcome("KubeContext", text=f"deleted cluster {name} from {Entry(target, 'clusters', name).require().delete()}")


@verb("config delete-user", "sloth kube config delete-user old")
def delete_user(target: KubeTarget, name: Name) -> Outcome:
    """Remove a user from the kubeconfig."""
    return Outcome("KubeContext", text=f"deleted user {name} from {Entry(target, 'users', name).require().delete()}")


def _without_none(values: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value is not None}


def _apply_key_value_changes(old: dict[str, str], words: list[str]) -> dict[str, str]:
    stray, changes = split_changes(words, _HINT)
    refuse_if({"write KEY=VALUE, or KEY- to remove it": stray}, _HINT)
    return _without_none({**old, **changes})


def _build_file_fields(entry: Entry, field: str, file: str | None, *, embed: bool) -> dict[str, str]:
    """Return the changes that set `field` to a path, or with `embed` its `-data` field to the content.

    A path below the kubeconfig's directory is stored relative to that directory.
    """
    if not file:
        return _without_none({field: file})
    if embed:
        return {field: "", f"{field}-data": base64.b64encode(read_file(file)).decode()}
    path, folder = Path(os.path.abspath(file)), Path(os.path.abspath(entry.path)).parent
    return {field: str(path.relative_to(folder) if path.is_relative_to(folder) else path), f"{field}-data": ""}


def _parse_property(path: str) -> tuple[str, str, str]:
    """Split a property path into section, name and field. A name may contain dots. Raises UsageError."""
    section, _, rest = path.partition(".")
    name, _, field = rest.rpartition(".")
    if section not in _FIELDS or not rest:
        raise UsageError("kube/target", f"the kubeconfig has no property {path}", hint="sloth kube config set --help")
    return (section, name, field) if name and field in _FIELDS[section] else (section, rest, "")


def _parse_value(field: str, value: str, *, raw: bool) -> str | bool:
    if field in _FLAGS:
        refuse_if({f"{field} is true or false": value.lower() not in ("true", "false")}, _HINT)
        return value.lower() == "true"
    if not field.endswith("-data"):
        return value
    unwrapped = value.replace("\r", "").replace("\n", "")  # `base64` wraps its output, and Go's decoder skips line breaks
    try:
        return base64.b64encode(os.fsencode(value) if raw else base64.b64decode(unwrapped, validate=True)).decode()
    except (binascii.Error, ValueError):
        raise UsageError("kube/target", f"the value of {field} is not base64", hint="add --set-raw-bytes") from None
