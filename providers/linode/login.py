"""Reads a login from Linode's config file, as its SDK does (linode/linodego, config.go and NewClientFromEnv)."""

from __future__ import annotations

import configparser
import os
from collections.abc import Mapping
from dataclasses import dataclass

from sloth.api import CredentialsError, Secret

_FILES = ("~/.config/linode", "~/.config/linode-cli")


@dataclass(frozen=True)
class Profile:
    """A profile in Linode's config file, converted to environment variables for Pulumi."""

    title: str
    variables: Mapping[str, Secret | str]


def read_profile() -> Profile | None:
    """Return the profile that the environment selects, or None if there are no profiles. Raises CredentialsError."""
    path = os.environ.get("LINODE_CONFIG") or next((name for name in _FILES if os.path.isfile(os.path.expanduser(name))), "")
    sections = _read_sections(path) if path else {}
    if not sections:
        return None
    defaults = sections.get("default", {})
    usual = "default" if defaults.get("token") else defaults.get("default-user", "default")  # linode-cli writes that
    name = (os.environ.get("LINODE_PROFILE") or usual).lower()
    settings = {**defaults, **sections[name]} if name in sections else {}
    if not settings.get("token"):
        raise _credentials_error(f"{path} has no profile {name} with a token", f"profiles: {', '.join(sections)}")
    variables: dict[str, Secret | str] = {"LINODE_TOKEN": Secret(settings["token"])}
    if url := settings.get("api_url"):
        variables["LINODE_URL"] = url if "://" in url else f"https://{url}"
    if version := settings.get("api_version"):
        variables["LINODE_API_VERSION"] = version
    return Profile(f"the profile {name} of {path}", variables)


def _read_sections(path: str) -> dict[str, dict[str, str]]:
    parser = configparser.ConfigParser(interpolation=None, strict=False, default_section="", inline_comment_prefixes=("#", ";"))
    try:
        with open(os.path.expanduser(path), encoding="utf-8-sig") as file:
            parser.read_file(["[default]", *map(str.strip, file)])
    except OSError as error:
        raise _credentials_error(f"cannot read {path}", str(error)) from None
    except (configparser.Error, ValueError):  # its text quotes the line, which may have a token
        raise _credentials_error(f"{path} is not a valid INI file") from None
    sections: dict[str, dict[str, str]] = {}
    for name in parser.sections():
        for key, value in parser.items(name):
            sections.setdefault(name.lower(), {})[key] = value.strip("\"'")
    return sections


def _credentials_error(summary: str, detail: str = "") -> CredentialsError:
    return CredentialsError("cloud/no-credentials", f"linode: {summary}", detail=detail, hint="export LINODE_TOKEN=…")
