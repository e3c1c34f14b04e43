"""What addons talk to: a private Git repository, and moto for AWS. They run in this process and listen inside a node."""

import ctypes
import logging
import os
import secrets
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
from werkzeug import Request, Response
from werkzeug.serving import make_server

from tests.e2e.cluster import docker

NODE = "control-1"
NO_METADATA = {"name": "AWS_EC2_METADATA_DISABLED", "value": "true"}  # for every pod with the SDK of AWS
CLONE_NEWNET = 0x40000000


@contextmanager
def serving(lab, application, tls=None):
    """Yield the URL of a WSGI application. `tls`: the files of its certificate and key."""
    if os.geteuid():
        pytest.skip("only root can listen in the network of a node")
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    address, process = lab.address(NODE), docker("inspect", "--format", "{{.State.Pid}}", lab.container(NODE))

    def listen():
        with Path(f"/proc/{process}/ns/net").open() as network:
            assert ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET) == 0
        return socket.create_server((address, 0))

    with ThreadPoolExecutor(1) as thread, thread.submit(listen).result() as listener:  # only that thread changes its network
        port = listener.getsockname()[1]
        server = make_server(address, port, application, threaded=True, ssl_context=tls, fd=listener.fileno())
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"{'https' if tls else 'http'}://{address}:{port}"
    finally:
        server.shutdown()
        server.server_close()


def self_signed(folder, name, days=1):
    """The files of a certificate for `DNS:NAME` or `IP:ADDRESS`, and of its key."""
    certificate, key = folder / "tls.crt", folder / "tls.key"
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", str(days), "-subj", "/CN=test"]
    command += ["-addext", f"subjectAltName={name}", "-out", certificate, "-keyout", key]
    subprocess.run(command, check=True, capture_output=True)
    return certificate, key


@dataclass(frozen=True)
class Aws:
    url: str
    access_key = "AKIATEST"
    secret_key = "testing-secret-key"

    def client(self, service):
        import boto3

        session = boto3.Session(self.access_key, self.secret_key, region_name="us-east-1")
        return closing(session.client(service, endpoint_url=self.url))


class Git:
    """A repository behind `git http-backend`, for those who have the token."""

    def __init__(self, folder, address):
        self.tree, self.token, self.url = folder / "cluster.git", secrets.token_hex(12), ""
        self.certificate, self.key = self_signed(folder, f"IP:{address}")
        self.tree.mkdir()
        self._git("init", "--initial-branch=main")

    def commit(self, files):
        """Path -> text, or None to delete the file."""
        for name, text in files.items():
            path = self.tree / name
            path.parent.mkdir(exist_ok=True)
            if text is None:
                path.unlink()
            else:
                path.write_text(text)
        self._git("add", "--all")
        self._git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--message=change")

    @Request.application
    def answer(self, request):
        if not request.authorization or request.authorization.password != self.token:
            return Response(status=401, headers={"WWW-Authenticate": 'Basic realm="git"'})
        variables = {name: value for name, value in request.environ.items() if name.isupper() and isinstance(value, str)}
        variables |= {"GIT_PROJECT_ROOT": str(self.tree.parent), "GIT_HTTP_EXPORT_ALL": "1"}
        head, _, body = self._git("http-backend", stdin=request.get_data(), **variables).partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().splitlines())
        return Response(body, headers.pop("Status", 200), headers)

    def _git(self, *words, stdin=b"", **variables):
        env = {"PATH": os.environ["PATH"], **variables}
        return subprocess.run(["git", *words], cwd=self.tree, env=env, input=stdin, capture_output=True, check=True).stdout
