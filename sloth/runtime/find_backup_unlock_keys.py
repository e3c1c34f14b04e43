"""Finds the SSH keys and the passphrase with which this computer can open the key file of the backups."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from sloth.contracts.read_user_ssh_config import DEFAULT_KEYS, Destination, find_files, read_config
from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.model.user_interaction import User
from sloth.runtime.load_spec_and_state import data_root
from sloth.ssh.keys import Encrypted, KeyFile, parse_private_key
from sloth.state.passphrase import find_passphrase_variable, passphrase, uses_generated_key

_PUBLIC_KEY = re.compile(r"(?:^|\s)((?:ssh|ecdsa|sk)-\S+)\s+(AAAA\S+)")
_NO_OWN_SHELL = re.compile(r"(^|,)(command=|cert-authority)", re.IGNORECASE)


def list_team_keys(spec: ClusterSpec) -> set[str]:
    """List the keys from the spec that get a shell on the control plane, where their owners can read the backup key anyway."""
    hosts = [spec.host, *(pool.host for pool in spec.pools if pool.role == "control-plane")]
    lines = [line.strip() for host in hosts for line in host.authorized_keys]
    return {f"{key[1]} {key[2]}" for line in lines if (key := _PUBLIC_KEY.search(line)) and not _NO_OWN_SHELL.search(line)}


def find_login_keys(spec: ClusterSpec) -> dict[str, KeyFile]:
    """Map public keys to the key in the spec, or else to the files that ssh offers to the control plane."""
    reference = spec.providers.get("ssh", {}).get("key")
    if reference and "file" in reference:
        return _read_keys([Path(reference["file"]).expanduser()])
    if reference:
        file = KeyFile(Path("spec.providers.ssh.key"))
        with suppress(SlothError, Encrypted):  # the login reports it
            file.private = resolve(reference)
            return {_format_public_key(parse_private_key(file.private).asbytes()): file}
    hosts = [host.address or host.name for pool in spec.pools if pool.role == "control-plane" for host in pool.hosts]
    paths = find_files(DEFAULT_KEYS)
    if hosts:
        with suppress(SlothError):
            paths = read_config(Destination(hosts[0])).identities.files
    return _read_keys(map(Path, paths))


def find_all_keys(spec: ClusterSpec) -> dict[str, KeyFile]:
    """Return the login keys and all other keys in ~/.ssh. A new computer may lack the SSH configuration that names them."""
    return _read_keys(sorted(Path("~/.ssh").expanduser().glob("*"))) | find_login_keys(spec)


def unlock_key(file: KeyFile, user: User) -> Secret | None:
    """Return the key unencrypted and in the OpenSSH format, or None if it cannot be read. May ask for its passphrase."""
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization as formats

    text = file.private.reveal().encode() if file.private else b""
    load = formats.load_ssh_private_key if b"OPENSSH PRIVATE KEY" in text else formats.load_pem_private_key
    with suppress(TypeError, ValueError, UnsupportedAlgorithm):
        try:
            key = load(text, None)
        except TypeError:  # the key is encrypted
            key = load(text, user.ask_secret(f"Passphrase for the key {file.path}:").encode() if user.can_answer else None)
        return Secret(key.private_bytes(formats.Encoding.PEM, formats.PrivateFormat.OpenSSH, formats.NoEncryption()).decode())
    return None


def find_state_passphrase(options: Options) -> Secret | None:
    """Return the state's passphrase, unless it is the generated key, which is lost with this computer. Raises SlothError."""
    root = data_root(options)
    return passphrase(root) if find_passphrase_variable() and not uses_generated_key(root) else None


def _read_keys(paths: Iterable[Path]) -> dict[str, KeyFile]:
    found: dict[str, KeyFile] = {}
    for file in map(KeyFile, filter(Path.is_file, paths)):
        with suppress(OSError, SlothError, Encrypted):
            file.read()
            if file.private and "PRIVATE KEY" in file.private.reveal():
                found[_format_public_key(file.public or parse_private_key(file.private).asbytes())] = file
    return found


def _format_public_key(key: bytes) -> str:
    kind = key[4 : 4 + int.from_bytes(key[:4])]
    return f"{kind.decode(errors='replace')} {base64.b64encode(key).decode()}"
