"""Defines the pinned release of Tailscale, and how to download or build it."""

from __future__ import annotations

from pathlib import Path

from sloth.model.node_binary_and_image_types import Need

VERSION = "v1.102.5"
FOLDER = "/usr/local/lib/sloth/tailscale"  # not in PATH: a host may have a Tailscale of its own
_ARCHIVE = "https://pkgs.tailscale.com/stable/tailscale_{number}_{arch}.tgz"
# A build from source lacks what talks to others than the coordination server, and what a node does not use.
_OMITTED = (
    "logtail clientupdate captiveportal portmapper cloud aws "
    "ssh kube drive taildrop webclient tpm tap systray bird synology acme serve qrcodes debugportmapper netlog identityfederation"
)


def list_needed_artifacts() -> tuple[Need, ...]:
    """Describe the two required binaries, `tailscaled` and `tailscale`."""
    stamps = " ".join(f"-X tailscale.com/version.{name}={VERSION.removeprefix('v')}" for name in ("longStamp", "shortStamp"))
    return tuple(
        Need(
            name=name,
            version=VERSION,
            kind="binary",
            roles=(),  # the mesh installs them, before the distribution installs what has a role
            path=f"{FOLDER}/{name}",
            url=_ARCHIVE,
            checksum_url=f"{_ARCHIVE}.sha256",
            member=f"tailscale_{{number}}_{{arch}}/{name}",
            source=str(Path(__file__).parent / "source"),
            package=f"tailscale.com/cmd/{name}",
            tags=",".join(f"ts_omit_{part}" for part in _OMITTED.split()),
            ldflags=f"-s -w {stamps}",
        )
        for name in ("tailscaled", "tailscale")
    )
