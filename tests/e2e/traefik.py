"""A mirror with the addon traefik, for machines that reach no image registry.

Its image is built here from conda-forge's Traefik; a build from source takes 12 minutes of CPU time.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from sloth.addon_manager.definition import load_addon
from sloth.artifacts.artifact_list_json_format import dump_index, parse_unknown_fields
from sloth.artifacts.blob_store import Store
from sloth.artifacts.local_mirror_directory import INDEX, Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.write_oci_archive import open_replacement, write_image
from sloth.files.data_and_cache_directories import cache_dir
from tests import release_files, tools

VERSION = "3.7.1"  # the only 3.7 in conda-forge: it stands in for every version of the addon
PROGRAM = "usr/local/bin/traefik"


def mirror(folder: Path) -> Path:
    """All that the local mirror has, and what the addon needs. Skips the test if this machine cannot have its files."""
    made = load_addon("traefik")
    image, *files = made.needs(made.releases[0])
    found = release_files.fetch(files)
    variant, store = Variant(need=image, origin="upstream"), Store(folder / "store")
    archive = folder / "image.tar"
    write_image(archive, variant.ref, {PROGRAM: program()}, entrypoint=[f"/{PROGRAM}"], base=[tools.debian_layer("libc6")])
    blob = store.adopt(archive)
    target = folder / "mirror"
    target.mkdir()
    shutil.copy(cache_dir() / "mirror" / INDEX, target)
    Mirror(target).publish([(variant.artifact(sha256=blob.sha256, size=blob.size), blob), *found])
    return target


def forget() -> None:
    """Take the image out of the local mirror again, where later clusters would take it for Traefik's own."""
    local = Mirror(cache_dir() / "mirror")
    with local._alone():
        index = local.root / INDEX
        more = parse_unknown_fields(index.read_text(encoding="utf-8"))
        entries = [each for each in local.entries() if each.name != "traefik"]
        with open_replacement(index) as stream:
            stream.write(dump_index(entries, more=more).encode())


def program() -> Path:
    """It is position-independent, so an image needs the loader of libc6 to start it."""
    return tools.conda("traefik", VERSION) / "traefik"
