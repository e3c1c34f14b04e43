"""A home that nobody has used: what every stage of the tests runs in, so that none lives on what another one left.

Standard library only: the first run (`tests/runner/first_run.py`) begins without a virtual environment.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

# Somebody's own.
_PLACES = ("SLOTH_DATA_DIR", "SLOTH_CACHE_DIR", "SLOTH_STATE", "SLOTH_VERSIONS", "XDG_RUNTIME_DIR", "KUBECONFIG")
# With these, a test could reach a contributor's own account, key service or model.
_CREDENTIALS = ("SLOTH_PASSPHRASE", "SLOTH_SECRETS_", "SLOTH_MODEL", "PULUMI_", "VAULT_", "CLOUDFLARE_")
_CREDENTIALS += ("ARM_", "AWS_", "AZURE_", "DIGITALOCEAN_", "GOOGLE_", "HCLOUD_", "LINODE_", "OS_", "VULTR_")
_XDG = {"XDG_CONFIG_HOME": "config", "XDG_DATA_HOME": "data", "XDG_STATE_HOME": "state", "XDG_CACHE_HOME": "cache"}


@contextmanager
def new_home(base: Mapping[str, str] = os.environ) -> Iterator[dict[str, str]]:
    """The environment of somebody who never used sloth, in folders that go afterwards.

    What was built and downloaded for sloth is linked in, so that nothing is built twice. So are Go's own caches.
    """
    with tempfile.TemporaryDirectory(prefix="sloth-home-", ignore_cleanup_errors=True) as folder:
        home = Path(folder)
        env = {key: value for key, value in base.items() if key not in _PLACES and not key.startswith(_CREDENTIALS)}
        env |= {"HOME": folder, **{key: str(home / name) for key, name in _XDG.items()}, **_go_caches(base)}
        env["SLOTH_VERSION_CHECK"] = "off"  # suites use the listed patch, whatever has been released since
        for name in _XDG.values():
            (home / name).mkdir()
        built = _cache(base)
        built.mkdir(parents=True, exist_ok=True, mode=0o700)
        (home / "cache" / "sloth").symlink_to(built)
        yield env


def memory() -> str | None:
    """A folder in memory, if it has room and programs can be started from it: tests sync thousands of small files."""
    place = "/dev/shm"
    try:
        found = os.statvfs(place)
    except OSError:
        return None
    return place if found.f_bavail * found.f_frsize > 4 << 30 and not found.f_flag & os.ST_NOEXEC else None


def _cache(base: Mapping[str, str]) -> Path:
    """As `sloth.files.data_and_cache_directories.cache_dir` has it."""
    own = base.get("SLOTH_CACHE_DIR")
    return Path(own) if own else Path(base.get("XDG_CACHE_HOME") or Path(base["HOME"]) / ".cache") / "sloth"


def _go_caches(base: Mapping[str, str]) -> dict[str, str]:
    names = ("GOCACHE", "GOMODCACHE")
    try:
        done = subprocess.run(["go", "env", *names], env=dict(base), capture_output=True, text=True, check=True, timeout=30)
    except (OSError, subprocess.SubprocessError):  # no Go here: it has no caches either
        return {}
    return dict(zip(names, done.stdout.splitlines(), strict=True))
