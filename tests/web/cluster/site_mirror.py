"""A mirror with Traefik and cert-manager for a local cluster that serves a site."""

import os
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

from sloth.files.data_and_cache_directories import cache_dir
from tests.home.mirror import fill_mirror
from tests.mirrored import mirror


@contextmanager
def use_site_mirror(bed):
    """Yield the line of the spec that selects the mirror, and destroy the cluster afterwards."""
    # The image of Traefik is not upstream's, so it must not get into this machine's mirror.
    with tempfile.TemporaryDirectory(prefix="site-", dir=cache_dir()) as scratch:
        artifacts = shutil.copytree(mirror(), Path(scratch) / "mirror", copy_function=os.link)
        fill_mirror(artifacts, [], ("cert-manager", "traefik"))
        bed.env["SLOTH_CACHE_DIR"] = f"{scratch}/cache"
        try:
            yield f"  artifacts: {{source: mirror, mirror: {artifacts}}}\n"
        finally:
            bed.destroy()
