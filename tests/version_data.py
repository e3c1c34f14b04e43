"""Edited copies of the version data."""

from sloth.versions.load_release_data import BUNDLED
from sloth.versions.parse_versions_toml import parse_data

OWN = parse_data(BUNDLED.read_bytes())
MINOR = OWN.default_minor
NEWEST = next(iter(OWN.releases["kubeadm"]))
NEXT = f"1.{int(MINOR[2:]) + 1}"


def without_newest_minor() -> str:
    """The data as an earlier sloth had it."""
    lines = BUNDLED.read_text().splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith((f'"v{MINOR}.', f'"{MINOR}"')))


def with_release(version: str, updated: object = OWN.updated) -> str:
    """The data with one more release of kubeadm, whose components are all newer."""
    row = f'"{version}" = {{ etcd = "3.9.1-0", coredns = "v9.0.0", pause = "9.0", containerd = "v9.0.0", runc = "v9.0.0" }}\n'
    text = BUNDLED.read_text().replace("[releases.kubeadm]\n", f"[releases.kubeadm]\n{row}")
    return text.replace(f"updated = {OWN.updated}", f"updated = {updated}")
