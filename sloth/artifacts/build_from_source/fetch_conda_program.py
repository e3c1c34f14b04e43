"""Takes a program that is not written in Go from its conda-forge package."""

from __future__ import annotations

import subprocess
from pathlib import Path

from sloth.artifacts.blob_store import Store, Stored
from sloth.errors import MachinesError
from sloth.model.node_binary_and_image_types import Need

_HINT = "set spec.artifacts.source to upstream, or spec.artifacts.mirror"


def fetch_program(need: Need, arch: str, store: Store) -> Stored:
    """Download the artifact's conda package with micromamba, and return the program, which must have the pinned digest.

    Raises MachinesError.
    """
    package, digest = need.conda
    if arch != "amd64":
        raise MachinesError("artifacts/no-recipe", f"cannot build {need.name} {need.version} for {arch}", hint=_HINT)
    if known := store.recall(digest):
        return known
    with store.scratch() as folder:
        command = ["micromamba", "create", "--yes", "--quiet", "--no-deps", "--platform=linux-64", "--channel=conda-forge"]
        try:
            subprocess.run([*command, "-r", folder, "-p", folder / "env", package], check=True, capture_output=True)
        except (OSError, subprocess.CalledProcessError) as error:
            summary = f"micromamba could not download {package}"
            raise MachinesError("artifacts/packages-failed", summary, detail=str(error), hint="micromamba --version") from None
        blob = store.put([(folder / "env/bin" / Path(need.path).name).read_bytes()], expect=digest, what=package)
    store.remember(digest, blob)
    return blob
