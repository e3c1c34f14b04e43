"""A real headscale, with its own relay and STUN, in the lab. Nodes get the programs that sloth builds from source."""

from __future__ import annotations

import json
import subprocess
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.files.data_and_cache_directories import cache_dir
from sloth.mesh.tailscale import release
from sloth.mesh.tailscale.node_steps import build_required_policy
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.secret import Reference, Secret
from sloth.model.spec import TailscaleSpec
from tests.e2e.long.addons.programs import HEADSCALE
from tests.mesh.lab import Host, Lab, until

_CACHE = cache_dir().resolve()  # read now: tests change the environment
TAG = "tag:node"


@cache
def programs() -> tuple[Delivery, Path]:
    """Tailscale in this machine's mirror, and headscale."""
    artifacts = ensure_artifacts(
        release.list_needed_artifacts(), source="build", cache=_CACHE, source_dirs=Path(), emit=lambda _: None
    )
    return Delivery(artifacts=artifacts, base=f"file://{_CACHE}/mirror"), HEADSCALE.build()


def server_files(address: str, folder: Path) -> dict[str, str]:
    """The files in /run of a headscale that knows no other server, except its policy."""
    subject = ["-subj", "/CN=lab", "-addext", f"subjectAltName=IP:{address}", "-keyout", "tls.key", "-out", "tls.crt"]
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    subprocess.run(["openssl", "req", "-x509", *key, *subject], cwd=folder, check=True, capture_output=True)
    relay = {"enabled": True, "region_id": 999, "region_code": "lab", "region_name": "lab", "ipv4": address}
    relay |= {"stun_listen_addr": "0.0.0.0:3478", "private_key_path": "/run/derp.key"}
    config = {
        "server_url": f"https://{address}",
        "listen_addr": ":443",
        "metrics_listen_addr": "",
        "unix_socket": "/run/headscale.sock",
        "tls_cert_path": "/run/tls.crt",
        "tls_key_path": "/run/tls.key",
        "disable_check_updates": True,
        "logtail": {"enabled": False},
        "noise": {"private_key_path": "/run/noise.key"},
        "database": {"type": "sqlite", "sqlite": {"path": "/run/db"}},
        "prefixes": {"v4": "100.64.0.0/10", "v6": "fd7a:115c:a1e0::/48"},
        "policy": {"mode": "database"},
        "dns": {"magic_dns": False, "override_local_dns": False},
        "derp": {"urls": [], "auto_update_enabled": False, "server": relay},
    }
    return {"config.yaml": json.dumps(config), **{name: (folder / name).read_text() for name in ("tls.crt", "tls.key")}}


class Tailnet(Lab):
    """A lab with a headscale that has the policy which sloth prints."""

    def __init__(self, folder: Path) -> None:
        self.delivery, program = programs()
        super().__init__()
        self.server = self.host("head").public(5)
        self._command, self._files = f"{program} -c /run/config.yaml", server_files(self.server.address, folder)
        for name, text in self._files.items():
            self.server.put(f"/run/{name}", text)
        self.serve()
        self.settings = TailscaleSpec(server=f"https://{self.server.address}", tags=(TAG,))
        self.set_policy()
        self.key = self.headscale(f"preauthkeys create --reusable --tags {TAG}")["key"]
        self.settings = replace(self.settings, auth_key=Reference({"env": "TS_AUTHKEY"}, lambda _: Secret(self.key)))

    def serve(self) -> None:
        self.server.start(f"echo $$ >/run/pid; exec {self._command} serve >/run/log 2>&1")
        until(lambda: ":443" in self.server("ss -Hltn"))

    def headscale(self, words: str) -> Any:
        return json.loads(
            self.server(f"{self._command} {words} -o json 2>/run/errors || {{ cat /run/errors; false; }}") or "null"
        )

    def set_policy(self, **changes: Any) -> None:
        self.server.put("/run/policy.json", json.dumps(build_required_policy(self.cluster(**self.mesh()).spec) | changes))
        self.server(f"{self._command} policy set -f /run/policy.json")

    def devices(self) -> dict[str, Any]:
        return {each["name"]: each for each in self.headscale("nodes list") or ()}

    def trust(self, host: Host) -> Host:
        host("cat >/etc/ssl/certs/ca-certificates.crt", stdin=self._files["tls.crt"])
        return host

    def member(self, host: Host, role: Any = "worker", **machine: Any) -> Host:
        host("sysctl -qw net.ipv4.conf.all.rp_filter=1")  # the strictest hosts
        return super().member(self.trust(host), role, **machine)

    def cluster(self, **mesh: Any) -> Cluster:
        return replace(super().cluster(**mesh), delivery=self.delivery)

    def mesh(self, **changes: Any) -> dict[str, Any]:
        """Fields of `spec.mesh`."""
        return {"kind": "tailscale", "mtu": 1280, "tailscale": replace(self.settings, **changes)}

    def join(self, **changes: Any) -> Cluster:
        return self.up(**self.mesh(**changes))

    def own_tailscale(self, host: Host, flags: str) -> None:
        """Tailscale as the host's owner has installed it and logged it in."""
        for each in self.delivery.artifacts:
            host(f"install {_CACHE}/mirror/{each.file} /usr/local/sbin/")
        host.start("exec tailscaled --no-logs-no-support --statedir=/var/lib/tailscale >/run/tailscaled.log 2>&1")
        until(lambda: "NeedsLogin" in host("tailscale status --json", check=False))
        host(f"tailscale up --login-server={self.settings.server} --auth-key=file:/dev/stdin {flags}", stdin=self.key)
