"""`sloth kube create configmap` and `create secret`."""

from __future__ import annotations

import base64
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

import msgspec

from sloth.cli.kube.arguments import GROUPS, Option, OptionGroup, verb
from sloth.cli.kube.target import KubeTarget
from sloth.cli.kube.verbs.create import Name, made
from sloth.cli.kube.writing import Object, Writing
from sloth.errors import UsageError
from sloth.model.options import Outcome

_KEY = re.compile(
    r"[-._a-zA-Z0-9]+"
)  # validation.IsConfigMapKey of apimachinery, which also refuses `.` and what begins with `..`
_VARIABLE = re.compile(r"[-._a-zA-Z][-._a-zA-Z0-9]*")
_MANY = list[str] | None
Type = Annotated[str, Option("--type", metavar="TYPE", help="Type of the secret. Default: Opaque.")]
Server = Annotated[str, Option("--docker-server", metavar="URL", help="Registry.")]
User = Annotated[str, Option("--docker-username", metavar="NAME", help="User name.")]
Password = Annotated[
    str,
    Option(
        "--docker-password", metavar="TEXT", help="Better leave it out: others see it in the process list. Then it is asked for."
    ),
]
Email = Annotated[str, Option("--docker-email", metavar="ADDRESS", help="Email address, if the registry wants one.")]
Cert = Annotated[Path, Option("--cert", help="Certificate with its chain (PEM).")]
Key = Annotated[Path, Option("--key", help="Private key of the certificate (PEM).")]

GROUPS["create secret"] = "Create a secret: generic, tls or docker-registry."


class Data(msgspec.Struct, OptionGroup, frozen=True):
    """Where keys and values come from."""

    files: Annotated[
        _MANY, Option("--from-file", metavar="[KEY=]PATH", help="File, or all files of a folder; KEY=- reads stdin; repeatable.")
    ] = None
    literals: Annotated[
        _MANY,
        Option("--from-literal", metavar="KEY=VALUE", help="One value; not for secrets: others see it in the process list."),
    ] = None
    variables: Annotated[_MANY, Option("--from-env-file", metavar="PATH", help="File with lines KEY=VALUE; repeatable.")] = None

    def read(self) -> dict[str, bytes]:
        """All of them. Raises UsageError."""
        found: dict[str, bytes] = {}
        for key, value in self._pairs():
            if not _KEY.fullmatch(key) or key == "." or key.startswith(".."):
                raise _wrong(f"`{key}` is not a valid key: use letters, digits, `-`, `_` and `.`")
            if key in found:
                raise _wrong(f"the key {key} is given twice")
            found[key] = value
        return found

    def _pairs(self) -> Iterator[tuple[str, bytes]]:
        for source in self.files or ():
            key, sign, path = source.rpartition("=")
            if sign and not (key and path):
                raise _wrong(f"`{source}` is not KEY=PATH")
            yield from _files(key, path)
        for source in self.literals or ():
            key, sign, value = source.partition("=")
            if not (key and sign):
                raise _wrong(f"`{source}` is not KEY=VALUE")
            yield key, value.encode()
        for source in self.variables or ():
            yield from _lines(source)


@verb("create configmap", "sloth kube create configmap app --from-file app.conf", many=True)
def configmap(target: KubeTarget, name: Name, *, data: Data, writing: Writing) -> Outcome:
    """Create a ConfigMap of files or values."""
    texts: dict[str, str] = {}
    others: dict[str, str] = {}
    for key, value in target.shared("data", data.read).items():
        try:
            texts[key] = value.decode()
        except UnicodeDecodeError:
            others[key] = _encoded(value)
    item: Object = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
    return made(target, writing, item | {key: each for key, each in (("data", texts), ("binaryData", others)) if each})


@verb("create secret generic", "sloth kube create secret generic db --from-file password=-", many=True)
def generic(target: KubeTarget, name: Name, *, data: Data, kind: Type = "", writing: Writing) -> Outcome:
    """Create a secret of files or values."""
    return _secret(target, writing, name, target.shared("data", data.read), kind)


@verb("create secret tls", "sloth kube create secret tls web --cert tls.crt --key tls.key", many=True)
def tls(target: KubeTarget, name: Name, *, cert: Cert, key: Key, writing: Writing) -> Outcome:
    """Create a secret of a certificate and its private key."""
    import ssl

    data = {"tls.crt": _content(str(cert)), "tls.key": _content(str(key))}
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(cert, key, password="")  # an encrypted key must not ask
    except (ssl.SSLError, ValueError) as error:
        raise _wrong(f"{key} is not the private key of {cert}", str(error)) from error
    return _secret(target, writing, name, data, "kubernetes.io/tls")


@verb(
    "create secret docker-registry",
    "sloth kube create secret docker-registry pull --docker-server ghcr.io --docker-username robot",
    many=True,
)
def docker_registry(
    target: KubeTarget,
    name: Name,
    *,
    data: Data,
    server: Server = "https://index.docker.io/v1/",
    user: User = "",
    password: Password = "",
    email: Email = "",
    writing: Writing,
) -> Outcome:
    """Create a secret to pull images with. The password is read from the terminal or from stdin."""
    import json

    if data.files:
        found = {
            ".dockerconfigjson" if key in ("config.json", ".dockerconfigjson") else key: value
            for key, value in data.read().items()
        }
        return _secret(target, writing, name, found, "kubernetes.io/dockerconfigjson")
    if not user:
        raise _wrong("name the user with --docker-username, or a file with --from-file")
    password = password or target.shared("password", _ask_password)
    entry = {
        "username": user,
        "password": password,
        **({"email": email} if email else {}),
        "auth": _encoded(f"{user}:{password}".encode()),
    }
    text = json.dumps({"auths": {server: entry}}, separators=(",", ":"))
    return _secret(target, writing, name, {".dockerconfigjson": text.encode()}, "kubernetes.io/dockerconfigjson")


def _ask_password() -> str:
    import getpass

    text = getpass.getpass("Password: ") if sys.stdin.isatty() else sys.stdin.readline().rstrip("\n")
    if not text:
        raise _wrong("the password is empty")
    return text


def _secret(target: KubeTarget, writing: Writing, name: str, data: dict[str, bytes], kind: str) -> Outcome:
    item: Object = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}}
    item |= {"data": {key: _encoded(value) for key, value in data.items()}} if data else {}
    return made(target, writing, item | ({"type": kind} if kind else {}))


def _encoded(value: bytes) -> str:
    return base64.b64encode(value).decode()


def _wrong(text: str, detail: str = "") -> UsageError:
    return UsageError("kube/data", text, detail=detail, hint="sloth kube create --help")


def _content(path: str) -> bytes:
    try:
        return sys.stdin.buffer.read() if path == "-" else Path(path).read_bytes()
    except OSError as error:
        raise UsageError("kube/no-file", f"cannot read {path}", detail=str(error), hint=f"ls {path}") from error


def _files(key: str, path: str) -> Iterator[tuple[str, bytes]]:
    """One file, or all files of a folder."""
    if not Path(path).is_dir():
        if path == "-" and not key:
            raise _wrong("stdin needs a key: --from-file KEY=-")
        yield key or Path(path).name, _content(path)
        return
    if key:
        raise _wrong(f"{path} is a folder: leave the key out")
    for each in sorted(Path(path).iterdir()):
        if each.is_file():
            yield each.name, _content(str(each))


def _lines(path: str) -> Iterator[tuple[str, bytes]]:
    """`KEY=VALUE` lines; a key alone takes its value from the environment, as in kubectl."""
    for number, line in enumerate(_content(path).decode("utf-8-sig").splitlines(), 1):
        text = line.lstrip()
        if not text or text.startswith("#"):
            continue
        key, sign, value = text.partition("=")
        if not _VARIABLE.fullmatch(key):
            raise _wrong(f"{path}:{number}: `{key}` is not a valid name of a variable")
        yield key, (value if sign else os.environ.get(key, "")).encode()
