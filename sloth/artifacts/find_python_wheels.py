"""Finds the wheels of pinned libraries for a node in pip's configured sources. Packaged installations of sloth have no pip."""

from __future__ import annotations

import configparser
import hashlib
import html
import json
import os
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote, urldefrag, urljoin, urlsplit

from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.http_download import Http, Refused, tls_context
from sloth.errors import MachinesError
from sloth.net.http_client import split_url_credentials

PUBLIC_INDEX = "https://pypi.org/simple"
_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
_GLIBC = 35  # 2.35, of the oldest system that nodes may have
_HINT = "sloth explain artifacts/no-wheel"


@dataclass(frozen=True)
class Pin:
    """One entry of a requirements file."""

    name: str
    version: str
    hashes: tuple[str, ...]


@dataclass(frozen=True)
class Wheel:
    """A file that a pin allows. `url` has no password, and may be a path."""

    name: str
    sha256: str
    url: str


def normalize_name(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()  # PEP 503


def is_compatible_wheel(file: str, pin: Pin, architecture: str, python: int) -> bool:
    """Return whether this is a wheel of the pin that CPython 3.`python` can load on Linux with glibc."""
    from packaging import tags, utils  # slow to import, and not needed for wheels in the cache

    try:
        name, version, _, offered = utils.parse_wheel_filename(file)
    except ValueError:  # not a wheel
        return False
    if (name, utils.canonicalize_version(version)) != (pin.name, utils.canonicalize_version(pin.version)):
        return False
    systems = ["manylinux2014", *(f"manylinux_2_{minor}" for minor in range(_GLIBC + 1))]
    platforms = [f"{system}_{_MACHINES[architecture]}" for system in systems]
    compiled = tags.cpython_tags((3, python), [f"cp3{python}"], platforms)
    return not offered.isdisjoint([*compiled, *tags.compatible_tags((3, python), f"cp3{python}", platforms)])


def read_pip_settings() -> dict[str, str]:
    """Read pip's files and variables, in the order of pip.pypa.io/en/stable/topics/configuration. Raises MachinesError."""
    home, named = Path.home(), os.environ.get("PIP_CONFIG_FILE", "")
    folders = ["/etc/xdg/pip", "/etc", "/Library/Application Support/pip"]
    if not os.path.exists(named):
        folders += [f"{home}/.pip", f"{os.environ.get('XDG_CONFIG_HOME') or home / '.config'}/pip"]
        folders += [f"{home}/Library/Application Support/pip"]
    parser = configparser.RawConfigParser()
    for file in [] if named == os.devnull else [*(f"{folder}/pip.conf" for folder in (*folders, sys.prefix)), named]:
        try:
            parser.read(file, encoding="utf-8")
        except (configparser.Error, UnicodeError):  # its text may quote a password
            raise MachinesError("artifacts/no-wheel", f"cannot read pip's settings in {file}", hint="pip config debug") from None
    pairs = [pair for section in ("global", "install") if parser.has_section(section) for pair in parser.items(section)]
    pairs += [(name[4:], value) for name, value in os.environ.items() if name.startswith("PIP_") and value]
    return {normalize_name(name): value for name, value in pairs}


class WheelFinder:
    """Finds and downloads wheels. A file from any source is accepted if its hash is pinned. Methods raise MachinesError."""

    def __init__(self, store: Store, settings: Mapping[str, str], authorities: str = "") -> None:
        self._store = store
        self._logins: dict[str, dict[str, str]] = {}  # by host
        indexes = [settings.get("index-url", PUBLIC_INDEX), *settings.get("extra-index-url", "").split()]
        has_index = settings.get("no-index", "").lower() not in ("1", "true", "yes", "on")
        self._indexes = [self._extract_login(index).rstrip("/") for index in indexes if has_index]
        self._links = [self._extract_login(location) for location in settings.get("find-links", "").split()]
        if settings.get("proxy") and has_index and not (os.environ.get("https_proxy") or os.environ.get("HTTPS_PROXY")):
            summary = "pip has a proxy of its own, and sloth takes proxies only from the environment"
            raise MachinesError("artifacts/no-wheel", summary, hint="fill in `export HTTPS_PROXY=http://HOST:PORT`")
        with suppress(KeyError, OSError):  # the download then names the unknown authority
            authorities += "\n" + Path(settings["cert"]).expanduser().read_text("ascii", "ignore")
        self._http = Http(schemes=frozenset({"http", "https"}), context=tls_context(authorities.strip()))

    def is_public(self, wheel: Wheel) -> bool:
        """Return whether a node could download the wheel without this computer's pip settings."""
        return self._indexes == [PUBLIC_INDEX] and not self._logins and wheel.url.startswith("https://")

    def find(self, pin: Pin, architecture: str, python: int) -> Wheel:
        """Find the pin's wheel for this architecture and Python version. A cached wheel needs no network access."""
        key = "wheel-" + hashlib.sha256(repr((pin, architecture, python)).encode()).hexdigest()
        if (noted := self._store.note(key)) and self._store.get((known := Wheel(**json.loads(noted))).sha256):
            return known
        problems = []
        for location in (*self._links, *(f"{index}/{pin.name}/" for index in self._indexes)):
            try:
                wheel = next(
                    (
                        each
                        for each in self._list_compatible_wheels(location, pin, architecture, python)
                        if each.sha256 in pin.hashes
                    ),
                    None,
                )
            except (Refused, MachinesError, OSError) as error:
                problems.append(f"{location}: {error}")
                continue
            if wheel:
                self._store.note(key, json.dumps(vars(wheel)))
                return wheel
            problems.append(f"{location}: no such file with a pinned hash")
        summary = (
            f"found no wheel of {pin.name} {pin.version} for Python 3.{python} on {architecture}, which the nodes' sloth needs"
        )
        raise MachinesError("artifacts/no-wheel", summary, detail="\n".join(problems), hint=_HINT)

    def fetch(self, wheel: Wheel) -> Stored:
        """Get the wheel into the cache."""
        try:
            return self._store.get(wheel.sha256) or self._store.put(self._read(wheel.url), expect=wheel.sha256, what=wheel.name)
        except Refused as error:
            raise MachinesError("artifacts/no-wheel", f"cannot download {wheel.name}: {error}", hint=_HINT) from error

    def _list_compatible_wheels(self, location: str, pin: Pin, architecture: str, python: int) -> Iterator[Wheel]:
        if _is_remote(location):
            page = self._http.read(location, headers={"Accept": "text/html", **self._get_auth_headers(location)}, limit=1 << 26)
            links = re.findall(r"""href=["']([^"']+)""", page.decode(errors="replace"))
            files = [tuple(urldefrag(urljoin(location, html.unescape(link)))) for link in links]
        else:
            folder = Path(unquote(urlsplit(location).path) if location.startswith("file:") else location).expanduser()
            files = [(str(path), "") for path in sorted(folder.iterdir())]
        for url, fragment in files:
            name = unquote(url.rpartition("/")[2].partition("?")[0])
            if is_compatible_wheel(name, pin, architecture, python):
                kind, _, digest = fragment.partition("=")
                yield Wheel(name, digest if kind == "sha256" else self._store.put(self._read(url)).sha256, url)

    def _read(self, url: str) -> Iterator[bytes]:
        return self._http.chunks(url, headers=self._get_auth_headers(url)) if _is_remote(url) else iter([Path(url).read_bytes()])

    def _extract_login(self, url: str) -> str:
        """Remember the URL's user and password, and return the URL without these credentials."""
        url, headers = split_url_credentials(url)
        if headers:
            self._logins[urlsplit(url).netloc] = headers
        return url

    def _get_auth_headers(self, url: str) -> dict[str, str]:
        return self._logins.get(urlsplit(url).netloc, {})


def _is_remote(location: str) -> bool:
    return location.startswith(("http://", "https://"))
