"""Processor architectures, by the names that Go, Kubernetes and image registries use."""

from __future__ import annotations

import os

AMD64, ARM64 = "amd64", "arm64"
ARCHITECTURES = (AMD64, ARM64)


def get_local_platform() -> tuple[str, str]:
    """Return the operating system and architecture of the machine that runs sloth, such as `("darwin", "arm64")`."""
    name = os.uname()
    return name.sysname.lower(), ARM64 if name.machine in ("aarch64", "arm64") else AMD64
