"""`sloth kube create configmap` and `create secret`."""

from __future__ import annotations

import base64
import hashlib
import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Option, OptionGroup, verb
from sloth.cli.kube.validate_argument_values import read_file, split_commas
from sloth.cli.kube.verbs.create import Name, create_objects
from sloth.cli.kube.write_options import Creating
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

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
AppendHash = Annotated[bool, Option("--append-hash", help="Append a hash of the content to the name.")]

GROUPS["create secret"] = "Create a secret: generic, tls or docker-registry."


class Data(msgspec.Struct, OptionGroup, frozen=True):
    """The options that supply the keys and values of a ConfigMap or Secret."""

    files: Annotated[
        _MANY,
        Option("--from-file", metavar="[KEY=]PATH", help="File, or all files of a directory; KEY=- reads stdin; repeatable."),
    ] = None
    literals: Annotated[
        _MANY,
        Option("--from-literal", metavar="KEY=VALUE", help="One value; not for secrets: others see it in the process list."),
    ] = None
    variables: Annotated[_MANY, Option("--from-env-file", metavar="PATH", help="File with lines KEY=VALUE; repeatable.")] = None

    def read(self) -> dict[str, bytes]:
        """Read the keys and values from all sources. Raises UsageError."""
        found: dict[str, bytes] = {}
        for key, value in self._read_key_value_pairs():
            if not _KEY.fullmatch(key) or key == "." or key.startswith(".."):
                raise _build_data_error(f"`{key}` is not a valid key: use letters, digits, `-`, `_` and `.`")
            if key in found:
                raise _build_data_error(f"the key {key} is given twice")
            found[key] = value
        return found

    def _read_key_value_pairs(self) -> Iterator[tuple[str, bytes]]:
        for source in split_commas(self.files):
            key, sign, path = source.rpartition("=")
            if sign and not (key and path):
                raise _build_data_error(f"`{source}` is not KEY=PATH")
            yield from _read_data_files(key, path)
        for source in self.literals or ():
            key, sign, value = source.partition("=")
            if not (key and sign):
                raise _build_data_error(f"`{source}` is not KEY=VALUE")
            yield key, os.fsencode(value)
        for source in split_commas(self.variables):
            yield from _read_env_file(source)


@verb("create configmap", "sloth kube create configmap app --from-file app.conf", many=True)
def configmap(target: KubeTarget, name: Name, *, data: Data, hashed: AppendHash = False, writing: Creating) -> Outcome:
    """Create a ConfigMap of files or values."""
    texts: dict[str, str] = {}
    others: dict[str, str] = {}
    for key, value in target.shared("data", data.read).items():
        try:
            texts[key] = value.decode()
        except UnicodeDecodeError:
            others[key] = _encode_base64(value)
    item: Object = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
    item |= {key: each for key, each in (("data", texts), ("binaryData", others)) if each}
    return create_objects(target, writing, _with_hash_suffix(item) if hashed else item)


@verb("create secret generic", "sloth kube create secret generic db --from-file password=-", many=True)
def generic(
    target: KubeTarget, name: Name, *, data: Data, kind: Type = "", hashed: AppendHash = False, writing: Creating
) -> Outcome:
    """Create a secret of files or values."""
    return _create_secret(target, writing, name, target.shared("data", data.read), kind, hashed=hashed)


@verb("create secret tls", "sloth kube create secret tls web --cert tls.crt --key tls.key", many=True)
def tls(target: KubeTarget, name: Name, *, cert: Cert, key: Key, hashed: AppendHash = False, writing: Creating) -> Outcome:
    """Create a secret of a certificate and its private key."""
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    data = target.shared("data", lambda: {"tls.crt": read_file(cert), "tls.key": read_file(key)})  # pipes can be read once
    try:
        public = x509.load_pem_x509_certificates(data["tls.crt"])[0].public_key()
        matches = public == load_pem_private_key(data["tls.key"], None).public_key()
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise _build_data_error(f"{key} is not the private key of {cert}", str(error)) from None
    if not matches:
        raise _build_data_error(f"{key} is not the private key of {cert}")
    return _create_secret(target, writing, name, data, "kubernetes.io/tls", hashed=hashed)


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
    hashed: AppendHash = False,
    writing: Creating,
) -> Outcome:
    """Create a secret to pull images with. The password is read from the terminal or from stdin."""
    if data != Data():
        if user or password or email:
            raise _build_data_error("use --from-file or the options --docker-..., not both")
        found = target.shared("data", data.read)
        if len(found) == 1:
            found = {".dockerconfigjson": next(iter(found.values()))}
        return _create_secret(target, writing, name, found, "kubernetes.io/dockerconfigjson", hashed=hashed)
    if not user:
        raise _build_data_error("name the user with --docker-username, or a file with --from-file")
    password = password or target.shared("password", _ask_password)
    entry = {
        "username": user,
        "password": password,
        **({"email": email} if email else {}),
        "auth": _encode_base64(f"{user}:{password}".encode()),
    }
    text = _dump_json_like_go({"auths": {server: entry}})
    return _create_secret(
        target, writing, name, {".dockerconfigjson": text.encode()}, "kubernetes.io/dockerconfigjson", hashed=hashed
    )


def _ask_password() -> str:
    import getpass

    text = getpass.getpass("Password: ") if sys.stdin.isatty() else sys.stdin.readline().rstrip("\n")
    if not text:
        raise _build_data_error("the password is empty")
    return text


def _create_secret(
    target: KubeTarget, writing: Creating, name: str, data: dict[str, bytes], kind: str, *, hashed: bool
) -> Outcome:
    item: Object = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}}
    item |= {"data": {key: _encode_base64(value) for key, value in data.items()}} if data else {}
    item |= {"type": kind} if kind else {}
    return create_objects(target, writing, _with_hash_suffix(item) if hashed else item)


def _with_hash_suffix(item: Object) -> Object:
    """Append a hash of the content to the object's name, as kubectl does (pkg/util/hash).

    The hash has no vowels, so it spells no words.
    """
    name = item["metadata"]["name"]
    hashed = {"kind": item["kind"], "name": name, "data": item.get("data", {})}
    hashed |= {"type": item.get("type", "")} if item["kind"] == "Secret" else {}
    hashed |= {"binaryData": item["binaryData"]} if "binaryData" in item else {}
    digest = hashlib.sha256(_dump_json_like_go(hashed, sort_keys=True).encode()).hexdigest()[:10]
    return {**item, "metadata": {"name": f"{name}-{digest.translate(str.maketrans('013ae', 'ghkmt'))}"}}


def _dump_json_like_go(value: Object, *, sort_keys: bool = False) -> str:
    """Serialize `value` as Go's encoding/json does."""
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False, sort_keys=sort_keys)
    return re.sub("[<>&\u2028\u2029]", lambda found: f"\\u{ord(found[0]):04x}", text)


def _encode_base64(value: bytes) -> str:
    return base64.b64encode(value).decode()


def _build_data_error(text: str, detail: str = "") -> UsageError:
    return UsageError("kube/data", text, detail=detail, hint="sloth kube create --help")


def _read_data_files(key: str, path: str) -> Iterator[tuple[str, bytes]]:
    """Yield the key and content of one file, or of each file in a directory."""
    if not Path(path).is_dir():
        if path == "-" and not key:
            raise _build_data_error("stdin needs a key: --from-file KEY=-")
        yield key or Path(path).name, read_file(path)
        return
    if key:
        raise _build_data_error(f"{path} is a directory: leave the key out")
    for each in sorted(Path(path).iterdir()):
        if each.is_file() and not each.is_symlink():
            yield each.name, read_file(str(each))


def _read_env_file(path: str) -> Iterator[tuple[str, bytes]]:
    """Yield the pairs of a file with `KEY=VALUE` lines. A key alone takes its value from the environment, as in kubectl."""
    try:
        content = read_file(path).decode("utf-8-sig")
    except UnicodeDecodeError:
        raise _build_data_error(f"{path} is not UTF-8") from None
    for number, line in enumerate(content.split("\n"), 1):  # not splitlines: for Go, U+2028 and form feeds end no line
        text = line.removesuffix("\r").lstrip()
        if not text or text.startswith("#"):
            continue
        key, sign, value = text.partition("=")
        if not _VARIABLE.fullmatch(key):
            raise _build_data_error(f"{path}:{number}: `{key}` is not a valid name of a variable")
        yield key, (value if sign else os.environ.get(key, "")).encode()
