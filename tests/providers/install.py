"""Installs the pinned providers from conda-forge: `python -m tests.providers.install [CLOUD…]`. This needs the network."""

import sys
from pathlib import Path

from tests import tools

PINNED = {
    "aws": ("terraform-provider-aws", "6.46.0"),
    "azure": ("terraform-provider-azurerm", "4.74.0"),
    "gcp": ("terraform-provider-google", "7.33.0"),
}


def install(name: str) -> Path:
    """Return the program of a cloud's provider, and install it first if the cache lacks it."""
    package, version = PINNED[name]
    root = tools.conda(package, version).parent
    return next(root.glob(f"plugins/**/{package}_v{version}"))


if __name__ == "__main__":
    for cloud in sys.argv[1:] or PINNED:
        print(install(cloud))
