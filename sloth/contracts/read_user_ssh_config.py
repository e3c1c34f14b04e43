"""Reads the user's OpenSSH configuration for a host by running `ssh -G` (docs/decisions/0056-ssh-config.md)."""

from __future__ import annotations

import getpass
import hashlib
import os
import pwd
import re
import shutil
import socket
import subprocess
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from shlex import quote

from sloth.errors import ConfigError
from sloth.model.node import Identities
from sloth.model.timeout_factor import stretched

DEFAULT_KEYS = ("~/.ssh/id_rsa", "~/.ssh/id_ecdsa", "~/.ssh/id_ed25519")
_TIMEOUT = 60.0  # seconds, because `Match exec` can run the user's own commands
_WITHOUT_SSH = {
    "identityfile": DEFAULT_KEYS,
    "userknownhostsfile": ("~/.ssh/known_hosts ~/.ssh/known_hosts2",),
    "globalknownhostsfile": ("/etc/ssh/ssh_known_hosts",),
}
_USED = {
    *_WITHOUT_SSH,
    *("hostname", "port", "user", "hostkeyalias", "proxyjump", "proxycommand", "proxyusefdpass"),
    *("certificatefile", "identitiesonly", "identityagent", "stricthostkeychecking", "verifyhostkeydns"),
    *("bindaddress", "bindinterface", "revokedhostkeys", "knownhostscommand", "pkcs11provider"),
}


@dataclass(frozen=True)
class Destination:
    """A host as it is passed to ssh. Values that are set here override the SSH configuration."""

    name: str
    user: str = ""
    port: int = 0
    address: str = ""
    jumps: str = ""  # in the format of `ssh -J`


@dataclass(frozen=True)
class HostConfig:
    """The SSH settings for a destination, keyed by lower-case keyword."""

    name: str
    settings: Mapping[str, tuple[str, ...]]

    def get(self, keyword: str) -> str:
        """Return the value of a setting, or "" if the setting is unset or disabled."""
        value = self.settings.get(keyword, ("",))[0]
        return "" if value in ("none", "no", "false") else value

    @property
    def address(self) -> str:
        """Return the hostname to connect to. If the hostname differs from `name` only in case, `name` is returned."""
        found = self.settings["hostname"][0]
        return self.name if found.lower() == self.name.lower() else found

    @property
    def port(self) -> int:
        return int(self.settings["port"][0])

    @property
    def user(self) -> str:
        return self.settings["user"][0]

    @property
    def identities(self) -> Identities:
        """Return the keys that ssh would offer, skipping files that do not exist."""
        agent = self.settings.get("identityagent", ("SSH_AUTH_SOCK",))[0]
        if agent.startswith("$"):
            agent = os.environ.get(agent[1:]) or "none"
        return Identities(
            files=find_files(map(self._expand_path, self.settings.get("identityfile", ()))),
            certificates=find_files(map(self._expand_path, self.settings.get("certificatefile", ()))),
            only=bool(self.get("identitiesonly")),
            agent={"SSH_AUTH_SOCK": "", "none": None}.get(agent, agent),
        )

    @property
    def known_hosts_files(self) -> tuple[str, ...]:
        # ssh prints the paths with spaces between them, and without quotes.
        listed = f"{self.get('userknownhostsfile')} {self.get('globalknownhostsfile')}".strip()
        return find_files([*re.split(r" +(?=[/~])", listed), *listed.split()])

    @property
    def proxy_command(self) -> str:
        """Return ProxyCommand as a shell command, with its tokens expanded."""
        return self._expand_tokens(self.get("proxycommand"), quoted=True)

    @property
    def proxy_jump(self) -> str:
        """Return ProxyJump with its tokens expanded."""
        return self._expand_tokens(self.get("proxyjump"))

    def _expand_path(self, path: str) -> str:
        with_variables = re.sub(r"\$\{(\w+)\}", lambda found: os.environ.get(found[1], "").replace("%", "%%"), path)
        return self._expand_tokens(with_variables)

    def _expand_tokens(self, text: str, *, quoted: bool = False) -> str:
        """Expand the % tokens that `ssh -G` leaves unexpanded (ssh_config(5), TOKENS)."""
        if "%" not in text:
            return text
        here, jumps = socket.gethostname(), self.get("proxyjump")
        connection = f"{here}{self.address}{self.port}{self.user}{jumps}"
        tokens = {
            "C": hashlib.sha1(connection.encode(), usedforsecurity=False).hexdigest(),
            "d": _find_account_home(),
            "h": self.address,
            "i": str(os.getuid()),
            "j": jumps,
            "k": self.get("hostkeyalias") or self.name,
            "L": here.partition(".")[0],
            "l": here,
            "n": self.name,
            "p": str(self.port),
            "r": self.user,
            "u": local_user(),
        }
        values = {token: quote(value) if quoted else value for token, value in tokens.items()} | {"%": "%"}
        return re.sub("%(.)", lambda found: values.get(found[1], found[0]), text)


def local_user() -> str:
    """Return the user name that ssh logs in with by default."""
    with suppress(KeyError):
        return pwd.getpwuid(os.getuid()).pw_name
    with suppress(KeyError, OSError):
        return getpass.getuser()
    return "root"


def find_files(paths: Iterable[str]) -> tuple[str, ...]:
    """Return the paths that exist as files.

    A path in the home directory is also looked up under $HOME, because OpenSSH takes the home directory from passwd.
    """
    account_home = _find_account_home()
    homes = dict.fromkeys([os.environ.get("HOME") or account_home, account_home])
    found = []
    for path in paths:
        below = next((path.removeprefix(start) for start in ("~/", f"{account_home}/") if path.startswith(start)), None)
        found += [os.path.expanduser(path)] if below is None else [f"{home}/{below}" for home in homes]
    return tuple(path for path in dict.fromkeys(found) if os.path.isfile(path))


def default_config(destination: Destination) -> HostConfig:
    """Return the settings that ssh uses when there is no configuration."""
    settings = {
        "hostname": (destination.address or destination.name,),
        "port": (str(destination.port or 22),),
        "user": (destination.user or local_user(),),
    }
    return HostConfig(destination.name, {**_WITHOUT_SSH, **settings})


def read_config(destination: Destination) -> HostConfig:
    """Return the SSH settings for a destination. The result is cached until `forget_configs` is called. Raises ConfigError."""
    answer = _query_ssh_config(destination)
    if isinstance(answer, ConfigError):
        raise answer
    return answer


def read_configs(destinations: Iterable[Destination]) -> None:
    """Evaluate the settings for many hosts in parallel, so that `read_config` finds them in the cache."""
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(_query_ssh_config, destinations))


def forget_configs() -> None:
    """Clear the cached SSH settings, because the configuration can be edited while a long-running server is up."""
    _query_ssh_config.cache_clear()


@cache
def _query_ssh_config(destination: Destination) -> HostConfig | ConfigError:
    program = shutil.which("ssh")
    if not program:
        return _fall_back_to_defaults(destination, "ssh is not installed", "sudo apt-get install openssh-client")
    given = {"-l": destination.user, "-p": destination.port, "-J": destination.jumps}
    given["-o"] = destination.address and f"HostName={destination.address.replace('%', '%%')}"
    options = [word for flag, value in given.items() if value for word in (flag, str(value))]
    command = [program, "-G", "-T", *_build_config_file_options(), *options, "--", destination.name]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=stretched(_TIMEOUT), check=False)
    except (OSError, subprocess.TimeoutExpired) as cause:
        return _build_config_error(destination, str(cause))
    settings: dict[str, tuple[str, ...]] = {}
    for line in os.fsdecode(done.stdout).splitlines():
        keyword, _, value = line.partition(" ")
        if keyword in _USED:
            settings[keyword] = (*settings.get(keyword, ()), value)
    if done.returncode or not {"hostname", "port", "user"} <= settings.keys():
        evidence = done.stderr.decode(errors="replace").strip()
        if evidence.startswith("No user exists for uid"):  # happens in some pods, but not with sloth's own image
            return _fall_back_to_defaults(destination, evidence)
        return _build_config_error(destination, evidence)
    return HostConfig(destination.name, settings)


def _fall_back_to_defaults(destination: Destination, reason: str, hint: str = "") -> HostConfig | ConfigError:
    """Return the default settings when ssh cannot run, or an error if the user has an SSH configuration file.

    Ignoring that file could send the connection to a different host than the user intends.
    """
    if files := find_files(["~/.ssh/config"]):
        return _build_config_error(destination, f"{files[0]} exists, but ssh cannot run: {reason}", hint)
    return default_config(destination)


def _build_config_file_options() -> list[str]:
    """Return the ssh options that select the configuration file in $HOME, if ssh would use a different home directory."""
    home = os.environ.get("HOME", "")
    file = Path(home, ".ssh/config")
    is_other_home = bool(home) and os.path.realpath(home) != os.path.realpath(_find_account_home())
    return ["-F", str(file)] if is_other_home and os.path.isfile(file) else []


def _find_account_home() -> str:
    """Return the user's home directory from /etc/passwd, or $HOME if the user has no entry there."""
    try:
        return pwd.getpwuid(os.getuid()).pw_dir
    except KeyError:
        return os.environ.get("HOME", "")


def _build_config_error(destination: Destination, evidence: str, hint: str = "") -> ConfigError:
    summary = f"ssh cannot read its configuration for {destination.name}"
    return ConfigError("ssh/config-unreadable", summary, detail=evidence, hint=hint or f"ssh -G -- {quote(destination.name)}")
