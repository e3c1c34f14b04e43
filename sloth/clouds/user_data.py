"""User-data (cloud-config) for a machine's first boot: logins, host key, packages.

The same request always gives the same text. The output is JSON, which is unambiguous YAML.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.resources import files
from typing import Any

from sloth.model.cloud_plugin_types import EMPTY, NatRoute, Volume
from sloth.model.plan import MachineRequest
from sloth.model.secret import Secret

MAX_USER_DATA_BYTES = 16384  # bytes; the least of what clouds take (AWS)
_MAX_LABEL_LENGTH = 16  # characters of an ext4 label
_LABEL_PREFIX = "sloth-"
_KEY_NAMES = {"ssh-ed25519": "ed25519", "ssh-rsa": "rsa"}
_SSHD = "PermitRootLogin no\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n"
_VOLUMES = "/usr/local/sbin/sloth-volumes"
_UNITS = "/etc/systemd/system"
_NAT_ROUTE_SERVICE = "sloth-way-out"


def render_user_data(
    request: MachineRequest,
    packages: Sequence[str] = (),
    volumes: Sequence[Volume] = (),
    user: str = "sloth",
    *,
    files: Mapping[str, str] = EMPTY,
    way_out: NatRoute | None = None,
) -> Secret:
    """Render a machine's cloud-config, which is at most LIMIT bytes. `packages` are Debian packages for the node.

    `files` maps paths to contents that must exist before sshd starts. `way_out` is the internet route for clouds without NAT.
    """
    prepare = ["cloud-init-per", "once", "sloth-prepare", "sh", "-c", read_template("prepare.sh"), "sh", *dict.fromkeys(packages)]
    public = bool(request.placement.get("public", request.options.get("public", True)))
    config: dict[str, Any] = {
        "hostname": request.name,
        "preserve_hostname": False,
        "manage_etc_hosts": "localhost",  # sudo looks the name up, and must not wait for a DNS server that does not know it
        "locale": "false",  # a string: the schema of cloud-init 22.4 (Debian 12) takes no boolean
        "disable_root": True,
        "ssh_pwauth": False,
        "users": [
            {
                "name": user,
                "shell": "/bin/bash",
                "lock_passwd": True,
                "sudo": "ALL=(ALL) NOPASSWD:ALL",
                "ssh_authorized_keys": [request.ssh_public_key],
            }
        ],
        **host_key(request),
        # cloud-init's own `packages` are installed after sshd has started, while sloth would already wait for them.
        "bootcmd": [
            *(_write_file_command(path, content) for path, content in files.items()),
            *_boot_commands(way_out, prepare, public=public),
        ],
        # Read before the file of cloud-init: of two settings, sshd takes the first.
        "write_files": [_file_entry("/etc/ssh/sshd_config.d/00-sloth.conf", _SSHD), *_volume_files(volumes)],
    }
    if volumes:
        config["runcmd"] = ["systemctl daemon-reload && systemctl enable --now --no-block sloth-volumes.service"]
    return Secret("#cloud-config\n" + json.dumps(config) + "\n", known=False)


def _boot_commands(way: NatRoute | None, prepare: list[str], *, public: bool) -> list[list[str]]:
    """Return the commands that run before sshd starts: the preparation, and internet access for private nodes without NAT."""
    if way is None or (public and not way.forwards):
        return [prepare]
    if public:
        forward = ["sh", "-c", read_template("forward.sh"), "sh", way.network]
        return [forward, prepare, forward]  # again, since the preparation may bring the program that it takes
    # Nothing can be fetched yet (templates/cloud/sloth-way-out says why): sloth installs over SSH what the preparation would.
    return [
        _write_file_command(f"/usr/local/sbin/{_NAT_ROUTE_SERVICE}", read_template(_NAT_ROUTE_SERVICE)),
        _write_file_command("/etc/sloth/way-out", f"{way.router} {' '.join(way.resolvers)}\n"),
        _write_file_command(f"{_UNITS}/{_NAT_ROUTE_SERVICE}.service", read_template(f"{_NAT_ROUTE_SERVICE}.service")),
        # Without waiting: units wait for cloud-init at this point of the boot.
        ["systemctl", "enable", "--now", "--no-block", f"{_NAT_ROUTE_SERVICE}.service"],
    ]


def _write_file_command(path: str, content: str) -> list[str]:
    """Return a boot command that writes a file directly, because cloud-init's `write_files` runs later."""
    code = 'mkdir -p "${1%/*}" && printf %s "$2" >"$1"'
    return ["cloud-init-per", "once", f"sloth-{path.replace('/', '-')}", "sh", "-c", code, "sh", path, content]


def host_key(request: MachineRequest) -> dict[str, Any]:
    """Return the one-time host key as cloud-config's `ssh_keys`, or an empty mapping if the request has no such key."""
    if request.boot_key_private is None:
        return {}
    name = _KEY_NAMES.get(request.boot_key_public.split()[0], "ecdsa")
    private: str = request.boot_key_private.reveal()
    return {"ssh_keys": {f"{name}_private": private, f"{name}_public": request.boot_key_public}}


@cache
def read_template(name: str) -> str:
    """A file of templates/cloud."""
    return files("sloth.templates").joinpath("cloud", name).read_text(encoding="utf-8")


def filesystem_label(volume: str) -> str:
    """Return the label of a volume's file system. The disks of images do not use the label's prefix."""
    if len(volume) <= _MAX_LABEL_LENGTH - len(_LABEL_PREFIX):
        return _LABEL_PREFIX + volume
    return f"{_LABEL_PREFIX}{hashlib.sha256(volume.encode()).hexdigest()[: _MAX_LABEL_LENGTH - len(_LABEL_PREFIX)]}"


def _volume_files(volumes: Sequence[Volume]) -> list[dict[str, str]]:
    if not volumes:
        return []
    lines = "".join(f"{filesystem_label(volume.name)} {volume.size} {volume.mount or '-'}\n" for volume in volumes)
    return [
        _file_entry("/etc/sloth/volumes", lines),
        _file_entry(_VOLUMES, read_template("sloth-volumes"), "0755"),
        _file_entry(f"{_UNITS}/sloth-volumes.service", read_template("sloth-volumes.service")),
    ]


def _file_entry(path: str, content: str, mode: str = "0644") -> dict[str, str]:
    return {"path": path, "content": content, "permissions": mode}
