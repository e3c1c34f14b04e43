"""Reads and installs the pinned libraries that sloth.micro itself needs."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from sloth.operations.micro.dependencies.read_and_check_declarations import parse_requirement_name
from sloth.operations.micro.dependencies.uv import configure_uv
from sloth.operations.micro.load_project import PACKAGE

_ONLY_FOR_COMMANDS = {"jsonschema", "packaging", "paramiko", "pyrage", "python-dotenv", "rich", "typer", "uv", "watchfiles"}


def read_pins() -> dict[str, str]:
    """Return the hashed pins of the libraries that services import, by requirement.

    Libraries that only commands need are omitted.
    """
    places = (PACKAGE / "micro-requirements.txt", PACKAGE.parent / "requirements/micro.txt")
    blocks = re.split(r"^(?=\w)", next(path for path in places if path.is_file()).read_text("utf-8"), flags=re.M)[1:]
    wanted = {"sloth-kubernetes"}
    users = {block: set(re.findall(r"^ +# (?:via| ) ([\w.-]+)", block, re.M)) for block in blocks}
    while more := {parse_requirement_name(block) for block in blocks if users[block] & wanted} - _ONLY_FOR_COMMANDS - wanted:
        wanted |= more
    return {
        re.sub(r"\[.*?\]", "", block.partition(" \\")[0]): block for block in blocks if parse_requirement_name(block) in wanted
    }


def install_pins(pins: Iterable[str], site: Path, *options: str | Path) -> None:
    """Unpack the pinned wheels into a directory, from any index whose files match the hashes. Raises MachinesError."""
    file = site.with_name("sloth-requirements.txt")
    file.write_text("\n".join(pins), encoding="utf-8")
    words = [
        "pip",
        "install",
        "--no-deps",
        "--require-hashes",
        "--only-binary",
        ":all:",
        "--index-strategy",
        "unsafe-first-match",
    ]
    # Outside of the project, whose overrides and constraints are not for these.
    uv = configure_uv(Path(site.anchor))
    uv.run(*words, "--target", site, "--requirement", file, *options, failure="cannot get the wheels that sloth pins")
