"""Runs the start script of the addon `garage` with the real Garage, as three processes on loopback."""

import json
import os
import secrets
import signal
import subprocess
import time
from contextlib import contextmanager, suppress

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.render_manifest_templates import build_reference_scope, render_addon_manifests
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.model.spec import AddonSpec, ClusterSpec
from tests import tools
from tests.ports import free_port


def render_garage():
    made = load_addon("garage")
    chosen = SelectedAddon(
        addon=made, release=made.releases[0], spec=AddonSpec(name="garage"), cluster=build_cluster_facts(ClusterSpec(name="a"))
    )
    images = {image["name"]: image["name"] for image in made.images}
    return render_addon_manifests(made, build_reference_scope(made, chosen.release, {}, images, chosen.cluster))


class Member:
    """A pod whose volume is a folder."""

    def __init__(self, name, folder, rpc_secret):
        self.name, self.process = name, None
        self.volume, self.tools, self.log = folder / name, folder / f"{name}-tools", folder / f"{name}.log"
        self.ports = {port: free_port() for port in (3900, 3901, 3903)}
        self.tools.mkdir()
        (self.tools / "busybox").symlink_to(tools.debian("busybox-static") / "bin/busybox")
        self.program = tools.conda("garage", "2.2.0") / "garage"
        self.env = {"POD": name, "TOOLS": str(self.tools), "DATA": str(self.volume), "GARAGE": str(self.program)}
        self.env |= {"GARAGE_CONFIG_FILE": str(self.tools / "garage.toml"), "GARAGE_RPC_SECRET": rpc_secret, "RUST_LOG": "warn"}

    def configure(self, files, members):
        text = files["garage.toml"].replace('"/data/', f'"{self.volume}/')
        text = f'rpc_public_addr = "127.0.0.1:{self.ports[3901]}"\n{text}'
        for port, free in self.ports.items():
            text = text.replace(f"0.0.0.0:{port}", f"127.0.0.1:{free}")
        for member in members:
            text = text.replace(f"{member.name}.peers.garage.svc.cluster.local:3901", f"127.0.0.1:{member.ports[3901]}")
        (self.tools / "garage.toml").write_text(text)
        (self.tools / "start.sh").write_text(files["start.sh"])

    @property
    def has_joined(self):
        return self.process is not None and (self.tools / "joined").exists()

    def start(self):
        (self.tools / "joined").unlink(missing_ok=True)
        with self.log.open("a") as log:
            command = [self.tools / "busybox", "sh", self.tools / "start.sh"]
            self.process = subprocess.Popen(command, env=self.env, stdout=log, stderr=log, start_new_session=True)

    def signal(self, number):
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    @contextmanager
    def paused(self):
        self.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal(signal.SIGCONT)

    def kill(self):
        if self.process:
            self.signal(signal.SIGKILL)
            self.process.wait()
            self.process = None

    def run(self, *words, stdin=b""):
        return subprocess.run([self.program, *words], env=self.env, input=stdin, capture_output=True, check=False)

    def call(self, operation, request=None):
        done = self.run("json-api", operation, "-", stdin=json.dumps(request).encode())
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def request(self, key, method, path, body=b""):
        """Return the status and the body of an S3 request."""
        command = ["curl", "-s", "-m", "100", "--noproxy", "*", "-X", method, "-w", "%{http_code}"]
        command += ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{key['accessKey']}:{key['secretKey']}"]
        command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *(["--data-binary", "@-"] if body else [])]
        done = subprocess.run(
            [*command, f"http://127.0.0.1:{self.ports[3900]}/{path}"], input=body, capture_output=True, check=False
        )
        return int(done.stdout[-3:]), done.stdout[:-3]


def create_members(folder, stack):
    files = next(item["data"] for item in render_garage() if item["kind"] == "ConfigMap")
    rpc_secret = secrets.token_hex(32)
    members = [Member(f"garage-{number}", folder, rpc_secret) for number in range(3)]
    for member in members:
        member.configure(files, members)
        stack.callback(member.kill)
    return members


def start_members(*members):
    for member in members:
        member.start()
    await_members(*members)


def await_members(*members):
    end = time.monotonic() + 180
    while not all(member.has_joined for member in members):
        assert time.monotonic() < end, [member.log.read_text()[-1500:] for member in members]
        time.sleep(0.2)
