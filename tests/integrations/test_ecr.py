"""The real ecr-credential-provider against moto, and the real kubelet's verdict on its configuration."""

import json
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import yaml

from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.files.data_and_cache_directories import cache_dir
from tests.e2e.cloud_bed import Lab
from tests.providers.namespace import loopback_only
from tests.unit.node_setup.test_credential_provider import NEED, prepare, read_flags
from tests.unit.state.aws_server import serving

REGISTRY = "123456789012.dkr.ecr.eu-west-1.amazonaws.com"
ROLE = {"Code": "Success", "AccessKeyId": "ASIANODE", "SecretAccessKey": "s", "Token": "t", "Expiration": "2099-01-01T00:00:00Z"}
STEPS = prepare("kubeadm", ecr=True)
FLAGS, _ = read_flags(STEPS)
FOLDER, PATH = FLAGS.values()
[CONFIG] = [step.content for step in STEPS if getattr(step, "path", "") == PATH]


class Metadata(BaseHTTPRequestHandler):
    """The metadata service of an instance with a role. As sloth sets it up, it answers only with a token (IMDSv2)."""

    def do_PUT(self):
        self._answer(200, "token")

    def do_GET(self):
        if self.headers["X-aws-ec2-metadata-token"] != "token":
            self._answer(401, "")
        else:
            self._answer(200, json.dumps(ROLE) if self.path.endswith("/nodes") else "nodes")

    def _answer(self, status, text):
        self.send_response(status)
        self.send_header("X-aws-ec2-metadata-token-ttl-seconds", "60")
        self.end_headers()
        self.wfile.write(text.encode())


@contextmanager
def serving_metadata():
    with HTTPServer(("127.0.0.1", 0), Metadata) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    folder = tmp_path_factory.mktemp("providers")
    [(_, built)] = GoBuilder(Store(cache_dir()), folder, lambda _event: None).build([NEED])
    (folder / NEED.name).write_bytes(built.path.read_bytes())
    (folder / NEED.name).chmod(0o755)
    return folder / NEED.name


@pytest.fixture(scope="module")
def lab():
    lab = Lab("ecr")
    try:
        lab.start()
        yield lab
    finally:
        lab.stop()


def test_the_program_logs_in_with_the_role_alone_and_in_the_region_of_the_image(program):
    [provider] = yaml.safe_load(CONFIG)["providers"]
    request = {"apiVersion": provider["apiVersion"], "kind": "CredentialProviderRequest", "image": f"{REGISTRY}/shop:1"}

    def log_in():
        with serving() as aws, serving_metadata() as metadata:
            aws.authorizations.clear()
            env = {"AWS_ENDPOINT_URL": aws.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata}
            return subprocess.check_output([program], input=json.dumps(request), env=env, text=True), aws.authorizations

    with loopback_only() as call:
        printed, [signature] = call(log_in)
    answer = json.loads(printed)
    assert (answer["apiVersion"], answer["auth"][REGISTRY]["username"]) == (provider["apiVersion"], "AWS")
    assert "Credential=ASIANODE/" in signature
    assert "/eu-west-1/ecr/" in signature
    assert NEED.version in subprocess.check_output([program, "--version"], text=True)


# Without an API server and without pods, until it has passed the check of its providers or has exited.
KUBELET = f"""
mkdir -p /etc/sloth && cat >{PATH}
[ -e /dev/kmsg ] || ln -s /dev/null /dev/kmsg
containerd >/dev/null 2>&1 &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done
kubelet --fail-swap-on=false --fail-cgroupv1=false --cgroups-per-qos=false --enforce-node-allocatable= --oom-score-adj=0 \\
  {" ".join(f"--{name}={value}" for name, value in FLAGS.items())} >/tmp/log 2>&1 &
while kill -0 $! 2>/dev/null && ! grep -q 'Started kubelet' /tmp/log; do sleep 0.2; done
cat /tmp/log
"""


@pytest.mark.parametrize(
    ("config", "verdict"),
    [(CONFIG, "Started kubelet"), (CONFIG.replace("defaultCacheDuration", "duration"), "Failed to register CRI auth plugins")],
    ids=["as written", "with a fault"],
)
def test_the_kubelet_accepts_the_configuration(lab, program, config, verdict):
    options = [*lab._options, "--network=none", f"--label={lab.label}", f"--volume={program.parent}:{FOLDER}:ro"]
    command = ["docker", "run", "--rm", "-i", *options, "--entrypoint=sh", lab.image, "-c", KUBELET]
    said = subprocess.run(command, input=config, capture_output=True, text=True, timeout=180, check=True).stdout
    assert verdict in said, said[-3000:]
